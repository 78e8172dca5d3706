"""Runs one dealer of a joint ceremony: it checks the preconditions, and connects the protocol to the node and the chain.

The command imports this module only for a joint ceremony.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from veil.base.identity import Identity, peer_id_text
from veil.base.processes import child
from veil.base.settings.loading import load_settings
from veil.base.types import Epoch, PeerId
from veil.cli.consent import consent_as_dealer
from veil.cli.dev_cluster.steps import Steps
from veil.cli.registry.administration import registry_read
from veil.cli.registry.dealer_names import chosen_dealers
from veil.cli.registry.dealers import check_all_read_joint, too_old_for_twins
from veil.cli.registry.sealed_marks import check_committee_has_circuits
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.unsigned import sender_of
from veil.cluster.chain.later_blocks import LaterBlocks
from veil.cluster.chain.ports import Finality
from veil.cluster.members_chain.status import ask_for_block
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow
from veil.model.wire.dealers import TWIN_RUNS
from veil.model.wire.policy import least_version_in, read_policy
from veil.secrecy.ceremony.committee import read_committee
from veil.secrecy.ceremony.dealing import Dealt, next_number
from veil.secrecy.ceremony.joint.holding import JointRequest, give_up, hold_jointly, runs_of, unfinished_epoch
from veil.secrecy.ceremony.joint.ports import PATIENCE_S, DealerSite
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.ceremony.post.client import NodePost
from veil.secrecy.ceremony.post.leftovers import STATE


@dataclass(frozen=True, slots=True, kw_only=True)
class JointOptions:
    """Holds what the operator has typed. ``dealers`` are names or peer IDs."""

    committee: Path
    dealers: Sequence[str]
    runs: int | None
    patience_s: float
    epoch: int | None
    out: Path | None


async def deal_jointly(plan: KeyPlan, options: JointOptions, directory: Path) -> tuple[Dealt, Path]:
    """Begins or resumes the ceremony, and returns what it made and where that is."""
    async with _open_site(directory, options.patience_s, needs_blocks=True) as (site, projection, post, blocks):
        members = projection.members()
        unfinished = unfinished_epoch(site.directory)
        dealers = chosen_dealers(options.dealers, members, site.identity.peer_id)
        if unfinished is None:  # a member that is away meanwhile does not stop a ceremony; `veil key publish` checks again
            check_all_read_joint(directory, members)
        committee = read_committee(options.committee, site.cluster, members)
        if unfinished is None:
            check_committee_has_circuits(directory, members, committee.peers)
        if unfinished is not None and options.epoch in (None, unfinished):
            epoch = unfinished
        else:
            epoch = next_number(projection, options.epoch)
        await post.check()
        await blocks.check()
        names = {peer: row.name for peer, row in dealers.items()}
        plan = plan.for_cluster(least_version_in(projection.policy()))
        request = JointRequest(plan=plan, committee=committee, epoch=epoch, dealers=names, runs=options.runs)
        begins_twins = unfinished is None and runs_of(request, site.directory) == TWIN_RUNS
        if begins_twins and (older := too_old_for_twins(directory, projection)):
            site.progress.note(f"the dealers cannot be twins while these nodes run an older version: {', '.join(older)}")
            request = replace(request, all_read_twins=False)
        _print_dealers(site, dealers, runs_of(request, site.directory))
        out = options.out or Path.cwd() / f"epoch-{epoch}"
        dealt = await hold_jointly(request, site, out=out)
        consent_as_dealer(dealt.epoch, projection, directory)
        return dealt, out


async def give_up_unfinished(directory: Path) -> Epoch | None:
    """Ends this dealer's unfinished ceremony, and returns its epoch; None if there was none."""
    async with _open_site(directory, PATIENCE_S) as (site, *_):
        return await give_up(site)


@asynccontextmanager
async def _open_site(
    directory: Path, patience_s: float, *, needs_blocks: bool = False
) -> AsyncIterator[tuple[DealerSite, Projection, NodePost, LaterBlocks]]:
    child.harden()  # before any seed is read
    progress = Steps()
    post = NodePost(directory, progress.note)
    async with registry_read(directory, None) as (chain, projection):
        if needs_blocks:
            await chain.sender.require_blocks()
        blocks = _blocks(chain, _finality(projection, directory), progress, directory)
        site = DealerSite(
            identity=Identity.load(directory / "peer.key"),
            cluster=chain.cluster,
            directory=directory / STATE,
            post=post,
            blocks=blocks,
            progress=progress,
            patience_s=patience_s,
        )
        try:
            yield site, projection, post, blocks
        finally:
            post.close()


def _finality(projection: Projection, directory: Path) -> Finality:
    """Returns how final the node wants a block: as the cluster's policy says, else as its settings do."""
    return Finality(read_policy(projection.policy()).finality or load_settings(directory).finality)


def _blocks(chain: RegistryChain, level: Finality, progress: Steps, directory: Path) -> LaterBlocks:
    account = sender_of(chain)
    send_empty = None if account is None else partial(chain.sender.send, account, b"")
    return LaterBlocks(chain.endpoints, level, send_empty=send_empty, note=progress.note, wake=partial(ask_for_block, directory))


def _print_dealers(site: DealerSite, dealers: Mapping[PeerId, NodeRow], runs: int) -> None:
    """Prints the dealers and a cheat's chance. Nodes choose their own names, so each is shown with its organisation."""
    for peer, row in sorted(dealers.items()):
        site.progress.note(f"dealer {row.name}: {peer_id_text(peer)}, organisation {row.organisation}")
    if runs == TWIN_RUNS:
        site.progress.note("the dealers are twins: two of them compute every message, so a single cheat has no chance")
        return
    site.progress.note(f"a dealer that cheats in one of the {runs} runs is caught with a probability of {1 - 1 / runs:.1%}")
