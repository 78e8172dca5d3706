"""Lets an organisation's name stand for an account on the command line, and finds the names for accounts that are printed.

Both read the registry of the node in ``--dir``, and need no key.
"""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from veil.base.output.account_names import accounts_in
from veil.cli.registry.values import ADDRESS
from veil.errors import VeilError

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.organisations.accounts import OrganisationAccounts

T = TypeVar("T")

OPENED = "veil.opened"
"""A command's context has under this key the directory whose registry it has opened."""

_NAME = re.compile(r"[a-z][a-z0-9-]{0,31}")


def is_name(text: str) -> bool:
    """True if ``text`` has the form of an organisation's name, which no account has."""
    return _NAME.fullmatch(text) is not None


def organisation_called(name: str, directory: Path) -> OrganisationAccounts:
    """Returns the accounts of an organisation, from the registry's checked history. Raises NotFound, and as ``read_registry``."""
    from veil.cluster.chain.events.history import read_registry
    from veil.cluster.chain.organisations.accounts import accounts_of

    async def find(chain: RegistryChain) -> OrganisationAccounts:
        with closing(await read_registry(chain)) as projection:
            return accounts_of(projection, name)

    return asyncio.run(_read(directory, find))


def names_in(text: str) -> dict[str, str]:
    """Returns the names for the accounts in ``text``, if the command has opened a registry. Call it outside an event loop.

    The command has done its work by now, so a registry that does not answer costs only the names.
    """
    context = click.get_current_context(silent=True)
    accounts = accounts_in(text)
    if context is None or OPENED not in context.meta or not accounts:
        return {}
    from veil.client.command_line.account_names import NAMES_WAIT_S
    from veil.cluster.chain.organisations.accounts import names_for

    try:
        return asyncio.run(asyncio.wait_for(_read(context.meta[OPENED], lambda chain: names_for(chain, accounts)), NAMES_WAIT_S))
    except VeilError, TimeoutError:
        return {}


async def _read(directory: Path, read: Callable[[RegistryChain], Awaitable[T]]) -> T:
    from veil.base.settings.loading import load_settings
    from veil.base.types import Address
    from veil.cluster.chain.governance.unsigned import UnsignedRegistry

    settings = load_settings(directory)
    chain = UnsignedRegistry(settings.rpc_urls, Address(settings.contract), None, deploy_block=settings.contract_block)
    try:
        await chain.start()
        return await read(chain)
    finally:
        await chain.close()


class NamedAccounts(click.ParamType[T]):
    """Parses an account, or an organisation's name. ``of_name`` chooses among the accounts of that organisation."""

    name = "address"

    def __init__(self, of_name: Callable[[OrganisationAccounts], T], of_account: Callable[[Address], T]) -> None:
        self._of_name = of_name
        self._of_account = of_account

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> T:
        directory = ctx.params.get("directory") if ctx is not None and not ctx.resilient_parsing else None
        if directory is not None and is_name(value):
            return self._of_name(organisation_called(value, directory))
        return self._of_account(ADDRESS.convert(value, param, ctx))


ACCOUNT: NamedAccounts[Address] = NamedAccounts(lambda accounts: accounts.key, lambda account: account)
"""A name stands for the organisation's key."""

OWNER: NamedAccounts[Address] = NamedAccounts(lambda accounts: accounts.owner, lambda account: account)
"""A name stands for what owns the organisation's namespaces."""

OPERATORS: NamedAccounts[tuple[Address, ...]] = NamedAccounts(
    lambda accounts: accounts.operators or (accounts.key,), lambda account: (account,)
)
"""A name stands for the accounts of the organisation's nodes, which are what uses a right."""

EVERY_ACCOUNT: NamedAccounts[tuple[Address, ...]] = NamedAccounts(lambda accounts: accounts.all, lambda account: (account,))
"""A name stands for all accounts of the organisation, so that none keeps what is taken away."""


class _Signature(click.ParamType[bytes]):
    """Parses a signature in hexadecimal digits; a contract's stands behind its account and a colon (ERC-1271)."""

    name = "signature"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bytes:
        account, _, signature = str(value).rpartition(":")
        try:
            raw = bytes.fromhex(signature.removeprefix("0x"))
        except ValueError:
            self.fail(f"{value!r} is not a signature: hexadecimal digits, for a contract 0xACCOUNT:0x…", param, ctx)
        return bytes.fromhex(ACCOUNT.convert(account, param, ctx).removeprefix("0x")) + raw if account else raw


SIGNATURE = _Signature()
