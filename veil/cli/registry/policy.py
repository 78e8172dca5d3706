"""Implements `veil policy`, which shows and changes the cluster's rules in the registry."""

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.notices import warn_of_announced, warn_of_notice
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    optional_directory_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.channel import standby_contract
from veil.cli.registry.least_version import LeastVersion, check_members, lowering_warnings
from veil.cli.registry.signers import signers, trust_signer
from veil.cli.registry.values import ADDRESS, ANY_ETHER, ether
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.groups import CommandGroup

if TYPE_CHECKING:
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.records import StakeTerms
    from veil.cluster.mesh.blobs import BlobStore
    from veil.model.store.projection import Projection
    from veil.model.wire.images import ImageList
    from veil.model.wire.policy import ClusterPolicy


class _Manifest(click.ParamType[bytes]):
    """Parses an image into the digest of its manifest."""

    name = "image"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bytes:
        from veil.errors import InvalidInput
        from veil.model.wire.images import manifest_of

        try:
            return manifest_of(value)
        except InvalidInput as error:
            self.fail(f"{error.message}: {error.hint}", param, ctx)


MANIFEST = _Manifest()


STANDBY = b"standby"


class _Channel(click.ParamType[bytes]):
    """Parses the address of a contract, ``none`` or ``standby``."""

    name = "address"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bytes:
        if value == "standby":
            return STANDBY
        return b"" if value == "none" else bytes.fromhex(ADDRESS.convert(value, param, ctx)[2:])


CHANNEL = _Channel()


@click.group(cls=CommandGroup)
def policy() -> None:
    """Show and change the cluster's rules."""


policy.add_command(trust_signer)
policy.add_command(signers)


@policy.command(short_help="show the policy")
@output_option
@optional_directory_option
@click.pass_obj
def get(connection: NodeConnection, output: str, directory: Path | None) -> None:
    """Show the policy that all nodes apply. With --dir it is read from the chain, otherwise from the kubeconfig's node."""

    async def read(directory: Path) -> ClusterPolicy:
        async with registry_read(directory, None) as (_, projection):
            warn_of_announced(projection)
            return _policy_of(projection)

    if directory is None:
        _print(_policy_of_node(connection), output)
    else:
        _show(asyncio.run(read(directory)), output)


def _policy_of_node(connection: NodeConnection) -> dict[str, Any]:
    """Returns the policy's fields as the kubeconfig's node has them. Raises NotFound."""
    from veil.client.kinds import CLUSTERPOLICIES
    from veil.errors import NotFound

    with connection.client() as client:
        items = client.list(CLUSTERPOLICIES)["items"]
    if fields := {name: value for item in items for name, value in item["spec"].items() if name != "images"}:
        return fields
    raise NotFound("this node has not read the policy", hint="see `veil doctor`, or read it from the chain with --dir")


@policy.command("set", short_help="change the policy")
@click.option("--profile", type=click.Choice(["default", "precise"]), help="the profile of all placement rounds")
@click.option("--transcript-retention-s", type=click.IntRange(0, 365 * 24 * 3600), help="how many seconds a round can be audited")
@click.option(
    "--decisions-per-candidate",
    type=click.IntRange(1, 1_000_000),
    help="how often one node may be a candidate in a key epoch; the default, 512, binds only epochs without pads",
)
@click.option(
    "--finality",
    type=click.Choice(["latest", "safe", "finalized"]),
    help="how final a placement's block must be before any node starts the replica",
)
@click.option(
    "--min-candidates",
    type=click.IntRange(1, 64),
    help="the fewest nodes of other operators that a workload may select without their permission",
)
@click.option(
    "--replicas-per-hour",
    type=click.IntRange(0, 1_000_000),
    help="how many replicas an organisation may offer to other operators' nodes in an hour; 0 for no limit",
)
@click.option("--own-nodes-first", type=bool, metavar="yes|no", help="let BinPack try an organisation's own nodes first")
@click.option(
    "--sealed-by-default", type=bool, metavar="yes|no", help="make new Workloads confidential unless they say otherwise"
)
@click.option(
    "--channel",
    type=CHANNEL,
    help="`standby` to keep working while the chain stands, an address from `veil registry channel` to use always, or `none`",
)
@click.option(
    "--terms",
    type=click.Choice(["hours"]),
    help="change a shard's coordinators every hour instead of every 256 blocks; cannot be undone",
)
@click.option(
    "--least-version",
    type=LeastVersion(),
    help="the oldest version that takes part in placement, or `none`; that version's rules and formats then apply",
)
@click.option(
    "--notice-s", type=click.IntRange(0, 30 * 24 * 3600), help="how many seconds nodes keep a limit after it was weakened"
)
@click.option("--force", is_flag=True, help="set --least-version even if members run older or unknown versions")
@output_option
@keystore_option
@directory_option
def set_(output: str, keystore: Path | None, directory: Path, force: bool, **given: Any) -> None:
    """Change the given settings of the policy, and keep the others. Nodes follow within a block.

    With a current least version, nodes apply a weaker limit only after a notice, by default of three days. That also holds
    for undoing a stricter one.

    The active key epoch must have circuits for the profile, or nothing is placed: see `veil key show`. Update all nodes to this
    release before you set --finality, --min-candidates, --replicas-per-hour, --channel or --terms.

    These wait for the notice: a lower --min-candidates, --least-version or --notice-s; a higher or no --replicas-per-hour or
    `veil policy limit`; the profile precise, whose decisions tell more scores apart; and a higher --decisions-per-candidate, or
    its default, which is no limit in an epoch with pads. So do `--sealed-by-default no`, a signer of images that is added to
    others, the removal of the last one, and the role ASK_FREELY, whose notice begins after the timelock's delay. Nothing waits
    before the first key epoch, or in a cluster of `veil dev`.
    """
    changes = {name: value for name, value in given.items() if value is not None}
    if any(changes.get("least_version", ())) and not force:
        check_members(directory, changes["least_version"])
    _show(asyncio.run(_set(changes, keystore, directory)), output)


async def _set(changes: dict[str, Any], keystore: Path | None, directory: Path) -> ClusterPolicy:
    from veil.base.types import Address
    from veil.cluster.channel.contract import check_channel
    from veil.errors import ConfigInvalid
    from veil.model.wire.forms import least_version_hint
    from veil.model.wire.policy import changed, read_policy, write_policy

    if not changes:
        raise ConfigInvalid("nothing to change", hint="give at least one option: see `veil policy set --help`")
    if "channel" in changes:
        changes = changes | {"channel_standby": changes["channel"] == STANDBY}
    async with registry_read(directory, None) as (_, projection):
        old_policy = read_policy(projection.announced_policy())
        warn_of_notice(projection, content := write_policy(changed(old_policy, changes)))
    new_policy = read_policy(content)
    if changes.get("own_nodes_first") and not new_policy.own_nodes_first:
        raise ConfigInvalid("the policy allows nodes that cannot read --own-nodes-first", hint=least_version_hint())
    _check_sealing(old_policy, new_policy, asked=changes.get("sealed_by_default"))
    for warning in lowering_warnings(old_policy.least_version, new_policy.least_version):
        click.echo(f"warning: {warning}", err=True)
    async with registry(directory, keystore) as chain:
        if changes.get("channel_standby"):
            new_policy = changed(new_policy, {"channel": bytes.fromhex((await standby_contract(chain, old_policy))[2:])})
            content = write_policy(new_policy)
        elif channel := new_policy.channel_address if "channel" in changes else "":
            await check_channel(chain, Address(channel))
        await chain.set_policy(content)
    return new_policy


def _check_sealing(old_policy: ClusterPolicy, new_policy: ClusterPolicy, *, asked: bool | None) -> None:
    """Raises ConfigInvalid, or warns, if the least version keeps new Workloads from being sealed."""
    from veil.errors import ConfigInvalid
    from veil.model.wire.compatibility import SEALED_BY_DEFAULT

    reason = f"the policy allows nodes before {SEALED_BY_DEFAULT.version}, which do not seal by default"
    if asked and not new_policy.sealed_by_default:
        raise ConfigInvalid(reason, hint=f"update all nodes, and add `--least-version {SEALED_BY_DEFAULT.version}`")
    if asked is None and old_policy.sealed_by_default and not new_policy.sealed_by_default:
        click.echo(f"warning: this turns --sealed-by-default off: {reason}", err=True)


@policy.command("allow-image", short_help="limit which images may run")
@click.argument("images", nargs=-1, type=MANIFEST)
@click.option("--remove", is_flag=True, help="remove IMAGES from the list")
@click.option("--any", "every", is_flag=True, help="allow every image again")
@output_option
@keystore_option
@directory_option
def allow_image(
    images: tuple[bytes, ...], remove: bool, every: bool, output: str, keystore: Path | str | None, directory: Path
) -> None:
    """Add IMAGES (NAME@sha256:… or sha256:…) to the list of allowed images. Once there is a list, only its images may run.

    The registry stores the list's Merkle root. The node in --dir keeps the list, and the other nodes fetch it from there.
    """
    from veil.errors import ConfigInvalid

    if bool(images) == every:
        raise ConfigInvalid("which images?", hint="name images by digest, or all of them with --any")
    image_list = asyncio.run(_allow(images, remove, every, keystore, directory))
    fields = {"root": image_list.root.hex(), "images": image_list.names}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


@policy.command("stake-terms", short_help="show or set the terms of stakes and disputes")
@click.option("--min-stake", "min_stake_wei", type=ANY_ETHER, help="the ether that a node must stake to be Active")
@click.option("--dispute-bond", "dispute_bond_wei", type=ANY_ETHER, help="the least ether needed to open a dispute")
@click.option(
    "--unbond-period-s",
    type=click.IntRange(0, 365 * 24 * 3600),
    help="how many seconds a stake can be slashed after its node leaves",
)
@click.option(
    "--resolve-period-s", type=click.IntRange(0, 365 * 24 * 3600), help="how many seconds an arbiter has to decide a dispute"
)
@click.option("--force", is_flag=True, help="set periods that are too long for an operator to leave before an upgrade")
@output_option
@keystore_option
@directory_option
def stake_terms(output: str, keystore: Path | str | None, directory: Path, force: bool, **given: int | None) -> None:
    """Show or change the terms of stakes and disputes. A node that is already leaving keeps its date.

    If there are stakes, a new bond and new periods apply only after an operator who disagrees could leave. Both periods and
    three days of notice must fit into the timelock's delay.
    """
    changes = {name: value for name, value in given.items() if value is not None}
    fields = asyncio.run(_terms(changes, force, keystore, directory))
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


async def _terms(changes: dict[str, int], force: bool, keystore: Path | str | None, directory: Path) -> dict[str, Any]:
    from dataclasses import replace

    async with registry(directory, keystore) as chain:
        if changes:
            new_terms = replace(await chain.stake_terms(), **changes)
            if changes.keys() & {"unbond_period_s", "resolve_period_s"}:
                await _check_periods(chain, new_terms, force)
            await chain.set_stake_terms(new_terms)
        terms = await chain.stake_terms()
        return {
            "minStakeEther": ether(terms.min_stake_wei),
            "disputeBondEther": ether(terms.dispute_bond_wei),
            "unbondPeriodSeconds": terms.unbond_period_s,
            "resolvePeriodSeconds": terms.resolve_period_s,
        }


async def _check_periods(chain: RegistryChain, new_terms: StakeTerms, force: bool) -> None:
    """Raises ConfigInvalid if the periods do not fit into the timelock's delay.

    It only warns with ``force``, and if leaving takes no longer than under the present terms.
    """
    from veil.cluster.chain.governance import upgrades
    from veil.cluster.chain.governance.time_to_leave import safe_delay_s, too_short
    from veil.errors import ConfigInvalid

    delay_s = await upgrades.timelock_delay_s(chain)
    periods = (new_terms.unbond_period_s, new_terms.resolve_period_s)
    if delay_s is None or not (problem := too_short(delay_s, *periods)):
        return
    present_terms = await chain.stake_terms()
    if not force and sum(periods) > present_terms.unbond_period_s + present_terms.resolve_period_s:
        delay_command = f"veil registry set-delay {safe_delay_s(*periods)}"
        raise ConfigInvalid(problem, hint=f"choose shorter periods, or run `{delay_command}` first, or add --force")
    click.echo(f"warning: {problem}", err=True)


@policy.command("pin-image", short_help="tie an image name to a digest")
@click.argument("image")
@click.option("--remove", is_flag=True, help="remove the pin of IMAGE")
@output_option
@keystore_option
@directory_option
def pin_image(image: str, remove: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Tie an image's name to a digest, given as NAME:TAG@sha256:…. Nodes then start only that image under the name."""
    fields = asyncio.run(_pin(image, remove, keystore, directory))
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


async def _pin(image: str, remove: bool, keystore: Path | str | None, directory: Path) -> dict[str, str]:
    from veil.base.types import Digest
    from veil.errors import ConfigInvalid
    from veil.host.runtime.images.reference import parse_reference
    from veil.node.allowed_images import image_name

    reference = parse_reference(image)
    if bool(reference.digest) == remove:
        raise ConfigInvalid("which manifest?", hint="name it as NAME:TAG@sha256:…, or NAME:TAG with --remove")
    async with registry(directory, keystore) as chain:
        name = image_name(image)
        manifest = Digest(bytes.fromhex(reference.digest.removeprefix("sha256:").rjust(64, "0")))
        await chain.commit_image(name, manifest)
        pinned_digest = await chain.image_manifest(name)
    return {"image": str(reference).partition("@")[0], "manifest": f"sha256:{pinned_digest.hex()}" if any(pinned_digest) else ""}


async def _allow(images: tuple[bytes, ...], remove: bool, every: bool, keystore: Path | str | None, directory: Path) -> ImageList:
    from veil.base.types import Digest
    from veil.cluster.mesh.blobs import BlobStore
    from veil.errors import Untrusted
    from veil.model.wire.codec import encode
    from veil.model.wire.images import ImageList

    blobs = BlobStore(directory / "blobs")
    async with registry(directory, keystore) as chain:
        old_list = ImageList() if every else await _allowed(chain, blobs)
        new_list = old_list.drafted(**{"removed" if remove else "added": images}, every=every)
        await chain.set_image_root(new_list.root, blobs.put(encode(new_list)))
        for manifest in () if remove else images:
            if not await chain.is_image_allowed(Digest(manifest), new_list.proof(manifest)):
                raise Untrusted(
                    f"the registry does not allow {manifest.hex()} after all",
                    hint="another account changed the list: run the command again",
                )
    return new_list


async def _allowed(chain: RegistryChain, blobs: BlobStore) -> ImageList:
    """Returns the list of allowed images that the registry names. Raises NotFound when this node does not have it."""
    from veil.cluster.chain.images import image_list_digest
    from veil.errors import NotFound
    from veil.model.wire.codec import decode
    from veil.model.wire.images import ImageList

    digest = await image_list_digest(chain)
    if digest is None:
        return ImageList()
    try:
        return decode(blobs.read(digest), ImageList)
    except NotFound as error:
        raise NotFound(
            f"the list of allowed images {digest.hex()} is not on this node",
            hint="use the directory of the node where it was made, or start a new list after `veil policy allow-image --any`",
        ) from error


@policy.command(short_help="show or set a namespace's decision limit")
@click.argument("namespace", required=False, default="")
@click.option("--default", "everybody", is_flag=True, help="the limit of all namespaces that have none of their own")
@click.option("--decisions", type=click.IntRange(0, 2**32 - 1), help="the new limit; 0 removes it")
@output_option
@keystore_option
@directory_option
def limit(
    namespace: str, everybody: bool, decisions: int | None, output: str, keystore: Path | str | None, directory: Path
) -> None:
    """Show or set how many placement decisions NAMESPACE may use in one key epoch.

    The committee counts the decisions. At the limit, the namespace's workloads wait with the reason NamespaceLimit.
    """
    from veil.errors import ConfigInvalid

    if bool(namespace) == everybody:
        raise ConfigInvalid("whose limit?", hint="name a namespace, or all that have none of their own with --default")
    decision_limit = asyncio.run(_limit(namespace, decisions, keystore, directory))
    fields = {"namespace": namespace or "*", "decisionsPerEpoch": decision_limit or "unlimited"}
    if output == "json":
        click.echo(json.dumps({**fields, "decisionsPerEpoch": decision_limit}, indent=2))
    else:
        print_fields(fields)


async def _limit(namespace: str, decisions: int | None, keystore: Path | str | None, directory: Path) -> int:
    from veil.model.store.projection import EVERY_NAMESPACE
    from veil.model.wire.objects import namespace_id

    scope = namespace_id(namespace) if namespace else EVERY_NAMESPACE
    async with registry(directory, keystore) as chain:
        if decisions is not None:
            await chain.set_decision_limit(scope, decisions)
        return await chain.decision_limit(scope)


@policy.command(short_help="limit who may create namespaces")
@click.option("--on/--off", "restricted", default=None, help="turn the restriction on or off (default: show it)")
@output_option
@keystore_option
@directory_option
def restrict(restricted: bool | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Show or set whether creating a namespace needs the role REQUESTER. This limits who can request placements.

    Existing namespaces keep their owners. Grant the role with `veil registry role grant REQUESTER ACCOUNT`. An owner admits
    others to a namespace with `veil namespace rights grant NAMESPACE ACCOUNT edit request`.
    """

    async def act() -> bool:
        async with registry(directory, keystore) as chain:
            if restricted is not None:
                await chain.set_restricted(restricted)
            return await chain.is_restricted()

    fields = {"namespacesRestricted": asyncio.run(act())}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


@policy.command("down-signers", short_help="show or set how many mark a node down")
@click.argument("count", type=click.IntRange(0, 16), required=False)
@output_option
@keystore_option
@directory_option
def down_signers(count: int | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Show or set how many organisations must sign that a node is dead before it is marked down.

    A COUNT of 0 means a majority of the organisations, but at most 3. Replicas move without a mark, when their lease ends.
    """

    async def act() -> int:
        async with registry(directory, keystore) as chain:
            if count is not None:
                await chain.set_down_signers(count)
            return await chain.down_signers()

    fields = {"downSigners": asyncio.run(act())}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


def _policy_of(projection: Projection) -> ClusterPolicy:
    from veil.model.wire.policy import read_policy

    return read_policy(projection.policy())


def _show(cluster_policy: ClusterPolicy, output: str) -> None:
    from veil.model.wire.policy import policy_fields

    _print(policy_fields(cluster_policy), output)


def _print(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields | ({"signers": [signer["name"] for signer in fields["signers"]]} if "signers" in fields else {}))
