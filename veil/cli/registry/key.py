"""Implements `veil key`: node keys, entries for a committee file, and publishing, activating and retiring key epochs."""

import asyncio
import hashlib
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.base.durable import ORDINARY_MODE, replacing
from veil.cli.consent import accept, check_accepted, consent, to_decrypt
from veil.cli.registry.administration import (
    PATH,
    directory_option,
    keystore_option,
    optional_directory_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.ceremony import ceremony
from veil.cli.registry.dealers import check_independent, check_usable, doubted_trust
from veil.cli.registry.epoch_fields import epoch_fields, warn_of_open_marks
from veil.cli.registry.registration import fetched_epoch
from veil.cli.registry.sealed_marks import OR_FORCE
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns

if TYPE_CHECKING:
    from veil.model.store.projection import Projection
    from veil.model.wire.nodes import KeyEpoch
    from veil.secrecy.ceremony.epoch_admin import EpochState


@click.group(cls=CommandGroup)
def key() -> None:
    """Create and rotate the cluster's keys. Each set of keys is an epoch. For a node's own key, see `veil node key`."""


@click.command("key", short_help="create a node's key file")
@click.argument("file", type=PATH)
def node_key(file: Path) -> None:
    """Create a node's key in FILE, and print its peer ID. The command never replaces a file."""
    from veil.base.identity import Identity, peer_id_text
    from veil.errors import AlreadyExists

    identity = Identity.generate()
    try:
        identity.save(file)
    except FileExistsError as error:
        raise AlreadyExists(f"{file} already exists", hint="a node's key is never replaced: name another file") from error
    click.echo(peer_id_text(identity.peer_id))


key.add_old_name("generate", node_key)
key.add_command(ceremony)
key.add_command(consent)
key.add_command(accept)


@key.command(short_help="let the keys renew themselves, or stop that")
@click.argument("choice", type=click.Choice(["on", "off"]))
@click.option("--founders", type=int, help="in a founded cluster, how many organisations the first keys wait for (2 to 5)")
@directory_option
def renewal(choice: str, founders: int | None, directory: Path) -> None:
    """Give or withdraw the standing consent of the node in --dir. It takes effect without a restart.

    Once all members of the committee have it, they make the next epoch when the keys are 80 % spent, or a member has left or has
    lost its share. The threshold stays, and no organisation gains a seat. A node whose account has KEY_ADMIN publishes and
    activates the epoch. `veil why keys` shows how far it is.

    On a node that has founded or joined a cluster, the committee follows the organisations instead, and their seats vote for each
    epoch. `on` and `off` keep these terms.

    `on` also lets a node go on that shows RenewalStopped. `off` interrupts a ceremony, and leaves the consent to keys that are
    already made.

    The epoch is activated when every member is prepared, and all nodes have had 20 s plus 1 s for each node to make their pads.
    The activation waits up to an hour for workloads' demands. After that a workload without one keeps running, and its new
    replicas wait for a home node.

    In a founded cluster, if a dealer of runs is expelled midway, the others go on unless one of them is on record as a cheat,
    or as having stopped after the pick. Telling who stopped can take them 30 minutes. New runs need two of the old dealers, so
    only two that collude gain another chance. The seats retire a published epoch that loses a member before it is active.

    One member's word can cause a ceremony, and so can an administrator. So a ceremony is unusual unless it is the first for
    worn keys, a day or more after the last one. Keys are worn when the node itself or two organisations have counted half of
    their decisions, and the policy's decisionsPerCandidate is at least its default. In a founded cluster, the first ceremony
    after a join or a departure is never unusual.

    A renewal stops when a dealer has cheated, given up or disagreed: see `veil help key ceremony`. It also stops after 12
    interruptions of this dealer, and after 3 unusual ceremonies in a row: find out what causes them. If too few members are
    left, add a node to the organisation that lost one. If an unfinished ceremony with runs has lost a dealer, ask its operator,
    who may have evidence of a cheat; every member then has to turn the renewal on again.
    """
    from veil.errors import NotFound
    from veil.node.epochs.consent_files import ConsentFiles

    if not presence.is_file(directory / "peer.key"):
        raise NotFound(f"{directory} is not a node's directory", hint="name the directory that the node runs with in --dir")
    if founders is not None:
        if choice == "off" or (terms := ConsentFiles(directory).membership()) is None:
            raise click.UsageError("--founders goes with `on`, on a node that has founded or joined a cluster")
        ConsentFiles(directory).follow_members(terms.plan, founders)
        click.echo(f"standing consent given: the first keys wait for {founders} organisations, once each seat says so")
    elif choice == "on":
        ConsentFiles(directory).give_standing()
        click.echo("standing consent given: `veil why keys` names the members that lack it")
    else:
        ConsentFiles(directory).withdraw_standing()
        click.echo("standing consent withdrawn")


@key.command(short_help="print this node's entry for a committee file")
@click.option("--parameters", type=click.Choice(["plain", "flooded"]), help="the ceremony's parameter set")
@click.option("--epoch", type=click.IntRange(1), help="the number of the ceremony's epoch (default: the next one)")
@click.option("--no-one-time-key", is_flag=True, help="print an entry for a ceremony that a release without such keys holds")
@directory_option
def classes(parameters: str | None, epoch: int | None, no_one_time_key: bool, directory: Path) -> None:
    """Check that this machine can evaluate, and print its signed entry for a committee file.

    Run it on each member's machine. It needs neither a running node nor an epoch.

    The entry has a one-time key for one epoch, to which the ceremony seals this node's share. Its secret half stays in --dir
    until the node has opened the share, so --dir has to be the directory that the node runs with.
    """
    if no_one_time_key and epoch is not None:
        raise click.UsageError("--epoch says which epoch the one-time key is for: leave it out with --no-one-time-key")
    asyncio.run(_classes(parameters, epoch, directory, with_key=not no_one_time_key))


async def _classes(parameters: str | None, number: int | None, directory: Path, *, with_key: bool) -> None:
    from veil.base.identity import Identity
    from veil.cli.dev_cluster.steps import Steps
    from veil.secrecy.ceremony.committee import entry, sign_report
    from veil.secrecy.ceremony.dealing import next_number
    from veil.secrecy.ceremony.keyplan import DEFAULT_PARAMETERS
    from veil.secrecy.ceremony.sealing_keys import SealingKeys
    from veil.secrecy.fhe.circuits.spec import Parameters
    from veil.secrecy.fhe.evaluation import installed

    parameter_set: Parameters = "flooded" if parameters == "flooded" else "plain" if parameters else DEFAULT_PARAMETERS
    steps = Steps()
    identity = Identity.load(directory / "peer.key")
    async with registry_read(directory, None) as (chain, projection):
        cluster = chain.cluster
        epoch = next_number(projection, number)
        keys = SealingKeys(directory)
    installed.check()
    report = sign_report(identity, cluster, parameter_set, (epoch, keys.make(epoch)) if with_key else None)
    if with_key:
        steps.note(f"one-time key for epoch {epoch} in {keys.path(epoch)}: the node deletes it once it has its share")
    click.echo(entry(identity.peer_id, report), nl=False)


@key.command(short_help="announce a new epoch on the chain")
@click.argument("epoch_directory", type=PATH)
@keystore_option
@directory_option
def publish(epoch_directory: Path, keystore: Path | None, directory: Path) -> None:
    """Give a ceremony's files to the node in --dir, and announce the epoch on the chain.

    The other nodes fetch the files from that node. The first epoch is active at once. A later one waits for `veil key activate`.
    Nodes use an epoch only with the operators' consent: see `veil key consent`.
    An epoch is refused while a member is too old for it, or its version is unknown (docs/reference/compatibility.md).
    An epoch of several dealers needs the signatures of all its dealers, which are members of different organisations.
    """
    asyncio.run(_publish(epoch_directory, keystore, directory))


async def _publish(epoch_directory: Path, keystore: Path | None, directory: Path) -> None:
    from veil.base.types import Epoch
    from veil.cluster.chain.records import EpochDigests
    from veil.cluster.mesh.blobs import BlobStore
    from veil.model.wire.codec import digest
    from veil.model.wire.dealers import dealers_of
    from veil.secrecy.ceremony.epoch_files import hand_over, load_epoch

    epoch, _ = load_epoch(epoch_directory)
    if epoch.seals_marks or dealers_of(epoch) or not epoch.has_archives:  # nodes may have joined since the ceremony
        async with registry_read(directory, None) as (_, projection):
            check_independent(epoch, projection.members())
            check_usable(epoch, projection, directory)
    async with registry(directory, keystore) as chain:
        hand_over(epoch_directory, BlobStore(directory / "blobs"))
        await chain.publish_epoch(Epoch(epoch.epoch), digest(epoch), EpochDigests.of(epoch))
    click.echo(f"epoch {epoch.epoch} published")


@key.command(short_help="switch to a published epoch")
@click.argument("epoch", type=click.IntRange(1))
@click.option("--force", is_flag=True, help="switch even if some workloads cannot be placed in it, or some nodes are too old")
@keystore_option
@directory_option
def activate(epoch: int, force: bool, keystore: Path | None, directory: Path) -> None:
    """Switch to EPOCH, and retire all epochs before it. Containers keep running.

    The command refuses while a workload's demand is missing, fewer members than the threshold have their shares, your node has
    not accepted the epoch, or a node is too old for it. For a leaked key add --force: workloads without a demand keep running,
    and their new replicas wait (DemandNotInEpoch).
    """

    async def act() -> None:
        from veil.base.types import Epoch
        from veil.secrecy.ceremony import epoch_admin

        async with registry_read(directory, keystore) as (chain, projection):
            epoch_state = epoch_admin.state_of(projection, epoch)
            epoch_here = fetched_epoch(directory, epoch_state.digest)
            if epoch_state.state == "Prepared" and not force:
                _check_successor(epoch_here, projection, directory)
            threshold = epoch_here.threshold if epoch_here is not None else 0
            retired = await epoch_admin.activate(chain, projection, Epoch(epoch), threshold=threshold, force=force)
        for number in retired:
            click.echo(f"epoch {number} retired")
        click.echo(f"epoch {epoch} active")

    asyncio.run(act())


def _check_successor(epoch: KeyEpoch | None, projection: Projection, directory: Path) -> None:
    """Raises Conflict if the node in ``directory`` has not accepted the next epoch, or if a member is too old for it.

    Such a member may have joined since the epoch was published. ``epoch`` is None if the node has not fetched it.
    """
    if epoch is not None:
        check_accepted(epoch, directory)
        check_usable(epoch, projection, directory, otherwise=OR_FORCE)


@key.command(short_help="retire an epoch for good")
@click.argument("epoch", type=click.IntRange(1))
@click.option(
    "--force", is_flag=True, help="retire even the only epoch, which stops all placement, or one that older nodes still need"
)
@keystore_option
@directory_option
def retire(epoch: int, force: bool, keystore: Path | None, directory: Path) -> None:
    """Retire EPOCH for good, so that no new round uses it. This also withdraws an epoch that was never activated."""

    async def act() -> None:
        from veil.base.types import Epoch
        from veil.secrecy.ceremony import epoch_admin

        async with registry_read(directory, keystore) as (chain, projection):
            successor = projection.next_epoch()
            if successor is not None and epoch_admin.state_of(projection, epoch).state == "Active" and not force:
                _check_successor(fetched_epoch(directory, successor.digest), projection, directory)
            await epoch_admin.retire(chain, projection, Epoch(epoch), force=force)
        click.echo(f"epoch {epoch} retired")

    asyncio.run(act())


@key.command("list", short_help="list the key epochs")
@output_option
@optional_directory_option
@click.pass_obj
def list_(connection: NodeConnection, output: str, directory: Path | None) -> None:
    """List the key epochs.

    DEMAND counts the workloads that can be placed in an epoch. SHARES counts the members that have accepted their share. Without
    --dir the kubeconfig's node answers, with only the epochs and their states.
    """

    async def read(directory: Path) -> list[dict[str, Any]]:
        from veil.secrecy.ceremony.epoch_admin import states

        async with registry_read(directory, None) as (_, projection):
            return [_state_fields(state) for state in states(projection)]

    epochs = _epochs_of_node(connection) if directory is None else asyncio.run(read(directory))
    if output == "json":
        click.echo(json.dumps(epochs, indent=2))
    elif not epochs:
        click.echo("no key epochs", err=True)
    elif directory is None:
        click.echo("\n".join(columns(("EPOCH", "STATE"), [(row["epoch"], row["state"]) for row in epochs])))
    else:
        rows = [
            (row["epoch"], row["state"], f"{row['demands']}/{row['workloads']}", row["sharesTaken"], row["digest"][:16])
            for row in epochs
        ]
        click.echo("\n".join(columns(("EPOCH", "STATE", "DEMAND", "SHARES", "DIGEST"), rows)))


def _epochs_of_node(connection: NodeConnection) -> list[dict[str, Any]]:
    """Returns each epoch's number and state as the kubeconfig's node has them, oldest first."""
    from veil.client.kinds import KEYEPOCHS

    with connection.client() as client:
        items = client.list(KEYEPOCHS)["items"]
    phases = sorted((item["spec"]["epoch"], item["status"]["phase"]) for item in items)
    return [{"epoch": epoch, "state": "Prepared" if phase in ("Next", "Later") else phase} for epoch, phase in phases]


@key.command(short_help="show an epoch's committee and circuits")
@click.argument("epoch", type=click.IntRange(1), required=False)
@output_option
@directory_option
def show(epoch: int | None, output: str, directory: Path) -> None:
    """Show the committee, threshold and circuits of EPOCH, or of the active one. The node in --dir must have fetched it.

    organisationsToDecrypt is the fewest organisations that can read everything together: 1 if a single dealer made the keys.
    decisionsAllowed is the least of all limits on the epoch's decisions. Only a member of the committee counts them, and shows
    decisionsLeft.
    """

    async def read() -> dict[str, Any]:
        from veil.model.wire.dealers import check_dealers
        from veil.secrecy.ceremony.epoch_admin import state_of

        async with registry_read(directory, None) as (chain, projection):
            epoch_state = state_of(projection, epoch or _active_epoch(projection))
            members = projection.members()
            epoch_here = fetched_epoch(directory, epoch_state.digest)
            guarantees = _guarantee_fields(epoch_here, projection, directory) if epoch_here is not None else {}
        if epoch_here is None:
            click.echo("warning: this node has not fetched the epoch yet: only what the chain says is shown", err=True)
            return _state_fields(epoch_state)
        check_dealers(chain.cluster, epoch_here)
        all_fields = _state_fields(epoch_state) | epoch_fields(epoch_here) | guarantees
        if doubt := doubted_trust(epoch_here, members):
            click.echo(f"warning: {doubt}", err=True)
            all_fields["trust"] = doubt
        return all_fields

    fields = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)
        if fields["state"] != "Retired":
            warn_of_open_marks(fields)


def _active_epoch(projection: Projection) -> int:
    """Returns the number of the active epoch. Raises NotFound."""
    from veil.errors import NotFound

    if (row := projection.active_epoch()) is None:
        raise NotFound("the cluster has no active key epoch", hint="name one of those that `veil key list` shows")
    return row.epoch


def _guarantee_fields(epoch: KeyEpoch, projection: Projection, directory: Path) -> dict[str, int]:
    """Returns how many organisations can decrypt in ``epoch``, and how many decisions it allows and has left.

    It leaves the decisions out while the node lacks the epoch's encoding, which it fetches only for an accepted epoch.
    """
    from veil.base.types import Digest
    from veil.cluster.mesh.blobs import BlobStore
    from veil.model.store.journal.journal import read_only
    from veil.model.store.journal.rounds import Rounds
    from veil.model.store.journal.shares import StoredShares
    from veil.model.store.weakening import limits_in
    from veil.node.epochs.budget import limit_by
    from veil.secrecy.fhe.encoding import parse_encoding
    from veil.secrecy.placement.promises import nearest_limit

    fields = {"organisationsToDecrypt": to_decrypt(epoch, projection)}
    blobs = BlobStore(directory / "blobs")
    policy = limits_in(projection.policy())
    if policy is None or not blobs.has(Digest(epoch.encoding)):
        return fields
    padded = parse_encoding(blobs.read(Digest(epoch.encoding))).demands == "pads"
    fields["decisionsAllowed"] = nearest_limit(epoch, policy, padded=padded).allowed
    if presence.exists(directory / "journal.db"):
        with read_only(directory / "journal.db") as journal:
            if epoch.epoch in StoredShares(journal).epochs():
                fields["decisionsLeft"] = limit_by(Rounds(journal), epoch, policy, padded=padded).left
    return fields


@key.command(short_help="write the public keys to a file")
@click.argument("file", type=PATH)
@directory_option
def public(file: Path, directory: Path) -> None:
    """Write the public keys of all epochs that are not retired to FILE, for VEIL_ZAMA_PUBLICKEY_FILE.

    The node in --dir must have fetched the epochs. Every node writes the same file.
    """

    async def read() -> dict[int, bytes]:
        from veil.base.types import Digest
        from veil.cluster.mesh.blobs import BlobStore
        from veil.errors import NotFound
        from veil.secrecy.ceremony.epoch_admin import states

        async with registry_read(directory, None) as (_, projection):
            epoch_states = [epoch_state for epoch_state in states(projection) if epoch_state.state != "Retired"]
        keys = {}
        for epoch_state in epoch_states:
            epoch = fetched_epoch(directory, epoch_state.digest)
            if epoch is None:
                raise NotFound(
                    f"the node in {directory} has not fetched epoch {epoch_state.epoch}", hint="run it until KeysReady is True"
                )
            keys[epoch.epoch] = BlobStore(directory / "blobs").read(Digest(epoch.public_key))
        return keys

    from veil.errors import NotFound

    keys = asyncio.run(read())
    if not keys:
        hint = "in a founded cluster, see `veil status`; elsewhere an administrator holds a key ceremony first"
        raise NotFound("the registry has no key epoch", hint=hint)
    with replacing(file, mode=ORDINARY_MODE) as stream:
        stream.writelines(keys.values())
    for epoch, content in keys.items():
        click.echo(f"epoch {epoch}: SHA-256 {hashlib.sha256(content).hexdigest()}")


def _state_fields(epoch_state: EpochState) -> dict[str, Any]:
    return {
        "epoch": epoch_state.epoch,
        "state": epoch_state.state,
        "demands": epoch_state.demands,
        "workloads": epoch_state.workloads,
        "sharesTaken": epoch_state.taken,
        "digest": epoch_state.digest.hex(),
    }
