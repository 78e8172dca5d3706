"""Parses values as people write them on the command line: accounts, peers, amounts of ether, digests."""

from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from veil.base.types import Address, Digest, PeerId

WEI_PER_ETHER = 10**18


class _Address(click.ParamType["Address"]):
    """Parses an Ethereum account."""

    name = "address"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Address:
        from eth_utils.address import is_address, to_checksum_address

        from veil.base.types import Address

        if not is_address(value):
            hint = "`veil get nodes -o yaml` has each node's as `operator`"
            self.fail(f"{value!r} is not an account: 0x and 40 hexadecimal digits; {hint}", param, ctx)
        return Address(to_checksum_address(value))


class _Accounts(click.ParamType["tuple[Address, ...]"]):
    """Parses accounts, comma separated, each once."""

    name = "accounts"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> tuple[Address, ...]:
        from veil.cluster.chain.governance.deploy import VOTERS_MAX

        if isinstance(value, tuple):
            return value
        accounts = tuple(_Address().convert(word.strip(), param, ctx) for word in value.split(","))
        if duplicate := next((account for account in accounts if accounts.count(account) > 1), None):
            self.fail(f"{duplicate} is named twice, and has one vote", param, ctx)
        if len(accounts) > VOTERS_MAX:
            self.fail(f"{len(accounts)} accounts, at most {VOTERS_MAX} at first; admit the others later by a vote", param, ctx)
        return accounts


class _Peer(click.ParamType["PeerId"]):
    """Parses a peer ID as libp2p writes it."""

    name = "peer"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> PeerId:
        from veil.base.identity import parse_peer_id
        from veil.errors import ConfigInvalid, VeilError

        try:
            return parse_peer_id(value)
        except (VeilError, ValueError) as error:
            raise ConfigInvalid(
                f"{value!r} is not a peer ID (12D3KooW…). A name is not enough here, because each node chooses its own",
                hint="ask the node's operator for its peer ID; `veil get nodes -o json` has all IDs",
            ) from error


class _Ether(click.ParamType[int]):
    """Parses an amount of ether, and gives it in wei."""

    name = "ether"

    def __init__(self, *, least_wei: int = 1) -> None:
        self._least_wei = least_wei

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        from veil.base.settings.values import wei

        try:
            return wei(value, least=self._least_wei)
        except ValueError as error:
            self.fail(f"{value!r} {error}", param, ctx)


class _Digest(click.ParamType["Digest"]):
    """Parses 32 bytes in hexadecimal digits."""

    name = "digest"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Digest:
        from veil.base.types import Digest

        try:
            raw = bytes.fromhex(str(value).removeprefix("0x"))
        except ValueError:
            raw = b""
        if len(raw) != 32:
            self.fail(f"{value!r} is not a digest: 64 hexadecimal digits", param, ctx)
        return Digest(raw)


class _Content(click.ParamType[bytes]):
    """Reads the file that is named, and gives its contents."""

    name = "file"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bytes:
        try:
            return Path(value).expanduser().read_bytes()
        except OSError as error:
            self.fail(f"{value}: {error.strerror}", param, ctx)


ADDRESS = _Address()
PEER = _Peer()
ETHER = _Ether()
DIGEST = _Digest()
CONTENT = _Content()
ACCOUNTS = _Accounts()
ANY_ETHER = _Ether(least_wei=0)
"""This type also accepts zero."""


def ether(amount_wei: int) -> str:
    """Returns an amount in ether, as people write it."""
    return f"{Decimal(amount_wei) / WEI_PER_ETHER:f}"
