"""Implements `veil key consent` and `veil key accept`: an operator agrees to a key epoch (:mod:`veil.node.epochs.gate`)."""

import asyncio
import json
import re
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.base.types import Digest, Epoch
from veil.cli.registry.administration import directory_option, output_option, print_fields, registry_read
from veil.cli.registry.registration import fetched_epoch
from veil.errors import Conflict, NotFound

if TYPE_CHECKING:
    from veil.model.store.projection import Projection
    from veil.model.wire.nodes import KeyEpoch

FETCH_PATIENCE_S = 15
"""How long a command waits for its node to fetch an epoch that was just published."""


class _WholeDigest(click.ParamType[Digest]):
    """Accepts a digest only with all 64 digits, because a publisher can search for an epoch whose digest begins alike."""

    name = "digest"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Digest:
        if not re.fullmatch(r"(0x)?[0-9a-fA-F]{64}", value):
            self.fail("give all 64 hexadecimal digits of the digest that `veil key ceremony` printed", param, ctx)
        return Digest(bytes.fromhex(value[-64:]))


_digest_argument = click.argument("digest", type=_WholeDigest())
_one_organisation_option = click.option(
    "--allow-one-organisation", "allow_one", is_flag=True, help="agree even if one organisation alone can then decrypt everything"
)


@click.command(short_help="agree to a published epoch")
@_digest_argument
@_one_organisation_option
@output_option
@directory_option
def consent(digest: Digest, allow_one: bool, output: str, directory: Path) -> None:
    """Agree to the epoch with DIGEST, for the node in --dir. Take DIGEST from the ceremony's dealers, not from the chain.

    Nodes use an epoch once all its members consent, and a threshold of the last committee, of more than half of its
    organisations. For a cluster's first epoch every node needs its own operator's consent. `veil key ceremony` consents for the
    node on which it runs.

    A node that was away accepts the epochs that it missed in turn, by the consents that other nodes keep. A node with
    VEIL_KEY_EPOCHS=any, as in `veil dev`, accepts and consents to every epoch: set that only where you hold KEY_ADMIN alone.
    """
    _show(asyncio.run(_agree(digest, directory, alone=False, allow_one=allow_one)), output)


@click.command(short_help="use an epoch without the committee's consent")
@_digest_argument
@_one_organisation_option
@output_option
@directory_option
def accept(digest: Digest, allow_one: bool, output: str, directory: Path) -> None:
    """Consent to the epoch with DIGEST, and have the node in --dir use it whatever the other nodes say.

    This is for a cluster whose committee is lost, and for a new node before its first start. The epoch's committee can read all
    that the node seals, so take DIGEST from operators that you trust, not from the chain.

    A node keeps what it has accepted in VEIL_DIR/consents. Without that folder it counts as new. A node that was away trusts
    the last committee that it knew: if a threshold of those members may have been broken into since, remove the folder and run
    `veil key accept DIGEST` before you start the node.
    """
    _show(asyncio.run(_agree(digest, directory, alone=True, allow_one=allow_one)), output)


def consent_as_dealer(epoch: KeyEpoch, projection: Projection, directory: Path) -> None:
    """Records the consent of the operator that has just made ``epoch``.

    If that consent needs --allow-one-organisation, it prints a warning instead.
    """
    from veil.model.wire.codec import digest

    try:
        _check_not_lowered(epoch, projection, directory)
    except Conflict as error:
        command = f"veil key consent {digest(epoch).hex()} --allow-one-organisation"
        click.echo(f"warning: {error.message}. This node consents only if you run `{command}` once it is published", err=True)
    else:
        _record(Epoch(epoch.epoch), digest(epoch), directory, alone=False)


def check_accepted(epoch: KeyEpoch, directory: Path) -> None:
    """Raises Conflict if the node in ``directory`` asks for consent, and has not accepted ``epoch``."""
    from veil.node.epochs.consent_files import ConsentFiles

    files = ConsentFiles(directory)
    if files.has_begun and epoch.epoch not in files.accepted():
        raise Conflict(
            f"the node in {directory} has not accepted epoch {epoch.epoch}, and would place nothing in it",
            hint="NextKeysReady in `veil doctor` says whose consent is missing; or give --force",
        )


async def _agree(digest: Digest, directory: Path, *, alone: bool, allow_one: bool) -> dict[str, Any]:
    from veil.cli.registry.epoch_fields import epoch_fields
    from veil.model.wire.dealers import check_dealers
    from veil.node.epochs.consent_files import ConsentFiles

    if not presence.is_file(directory / "peer.key"):
        raise NotFound(f"{directory} is not a node's directory", hint="name the directory that the node runs with in --dir")
    async with registry_read(directory, None) as (_, projection):
        row = next((row for row in projection.epochs() if row.digest == digest and row.active), None)
        if row is None:
            raise NotFound(
                "the registry has no active or prepared epoch with this digest",
                hint="wait until it is published. If `veil key list` shows another digest for it, agree to nothing",
            )
        fields: dict[str, Any] = {"epoch": row.epoch, "digest": digest.hex()}
        has_accepted_any = bool(ConsentFiles(directory).accepted())
        if (epoch := await _fetched(directory, digest) if has_accepted_any else fetched_epoch(directory, digest)) is not None:
            check_dealers(projection.cluster, epoch)
            if not allow_one:
                _check_not_lowered(epoch, projection, directory)
            fields |= {name: value for name, value in epoch_fields(epoch).items() if name in ("threshold", "committee", "madeBy")}
            fields["organisationsToDecrypt"] = to_decrypt(epoch, projection)
    _record(row.epoch, digest, directory, alone=alone)
    return fields


async def _fetched(directory: Path, digest: Digest) -> KeyEpoch:
    for _ in range(FETCH_PATIENCE_S):
        if (epoch := fetched_epoch(directory, digest)) is not None:
            return epoch
        await asyncio.sleep(1)
    raise NotFound(f"the node in {directory} has not fetched the epoch", hint="start it, and the node that published the epoch")


def to_decrypt(epoch: KeyEpoch, projection: Projection) -> int:
    """Returns the fewest of the registry's organisations that can decrypt together."""
    from veil.secrecy.placement.promises import organisation_in, organisations_to_decrypt

    return organisations_to_decrypt(epoch, partial(organisation_in, projection))


def _check_not_lowered(epoch: KeyEpoch, projection: Projection, directory: Path) -> None:
    """Raises Conflict if one organisation can decrypt in ``epoch``, unless that is so in the node's last one."""
    from veil.node.epochs.consent_files import ConsentFiles

    earlier = [record for number, record in sorted(ConsentFiles(directory).accepted().items()) if number < epoch.epoch]
    if not earlier or to_decrypt(epoch, projection) > 1:
        return
    last = fetched_epoch(directory, Digest(([record for record in earlier if record.was_active] or earlier)[-1].digest))
    if last is None or to_decrypt(last, projection) > 1:
        before = f", where epoch {last.epoch} needs {to_decrypt(last, projection)}" if last is not None else ""
        raise Conflict(
            f"in epoch {epoch.epoch} one organisation alone can decrypt everything{before}",
            hint="hold a joint ceremony in which no organisation has a threshold of the seats, or give --allow-one-organisation",
        )


def _record(epoch: Epoch, digest: Digest, directory: Path, *, alone: bool) -> None:
    """Records the operator's consent. It keeps what `veil key accept` has recorded for the same digest."""
    from veil.model.wire.peers.consents import OperatorConsent
    from veil.node.epochs.consent_files import ConsentFiles

    files = ConsentFiles(directory)
    if files.consents().get(epoch) != OperatorConsent(digest=digest, alone=True):
        files.put_consent(epoch, OperatorConsent(digest=digest, alone=alone))


def _show(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)
        click.echo("recorded: `veil doctor` shows when the node uses the epoch", err=True)
