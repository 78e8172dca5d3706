"""These parts take part in placement rounds, run what the node wins, and rid the node of it again."""

import asyncio
import logging
from dataclasses import dataclass, replace
from functools import partial

from eth_utils.address import to_checksum_address

from veil.agent.agent import Agent, AgentSetup
from veil.agent.volumes.directories import Volumes
from veil.node.allowed_images import AllowedImages
from veil.node.draining import Draining
from veil.node.parts.circles import Circles, Duty
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.foundation import Foundation
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.parts.supply import Supply
from veil.node.runtimes import make_networks, make_services
from veil.placement.rules.policies import Traits
from veil.placement.service import Participant, PlacementService, PlacementStorage
from veil.placement.settings import PRESETS
from veil.services.supervisor import CarrierSupervisor
from veil.store.pads import PadFiles
from veil.store.transcripts import Transcripts


@dataclass(frozen=True, slots=True, kw_only=True)
class Execution:
    """Holds placement, the agent, and what serves the agent's Instances."""

    transcripts: Transcripts
    placement: PlacementService
    allowed_images: AllowedImages
    services: CarrierSupervisor | None
    """None where Instances have no network of this node's."""
    agent: Agent
    draining: Draining


def make_execution(base: Foundation, state: ClusterState, keys: KeyEpochs, supply: Supply, circles: Circles) -> Execution:
    """Makes the parts, and has the log hide the agent's figures from now on."""
    settings, directory = base.settings, base.settings.directory
    transcripts = Transcripts(
        directory / "transcripts", base.clock, retention_s=lambda: state.view.policy().transcript_retention_s
    )
    placement = _placement(base, state, keys, supply, transcripts)
    allowed_images = AllowedImages(state.projection, state.mesh)
    services = make_services(settings, partial(_wake_from_thread, asyncio.get_running_loop(), circles))
    agent = Agent(
        base.runtime,
        base.journal,
        base.clock,
        directory / "logs",
        placement.status_changed,
        setup=AgentSetup(
            node=settings.name,
            volumes=Volumes(directory / "volumes", host_paths=settings.host_paths, nfs=supply.nfs),
            networks=make_networks(settings, services),
            image_policy=allowed_images,
            gpus=supply.gpus,
            consent=supply.consent,
            classes=base.classes,
        ),
        on_gone=placement.release,
    )
    for handler in logging.getLogger().handlers:
        handler.addFilter(agent.figures)
    draining = Draining(
        placement,
        name=state.viewpoint.name,
        status=state.viewpoint.status,
        clock=base.clock,
        belongs=state.viewpoint.belongs_to_nodes,
        astray=state.viewpoint.is_astray,
        given_up=lambda: agent.given_up,
    )
    return Execution(
        transcripts=transcripts,
        placement=placement,
        allowed_images=allowed_images,
        services=services,
        agent=agent,
        draining=draining,
    )


def _placement(
    base: Foundation, state: ClusterState, keys: KeyEpochs, supply: Supply, transcripts: Transcripts
) -> PlacementService:
    settings = base.settings
    return PlacementService(
        node=Participant(
            identity=base.identity,
            cluster=base.chain.cluster,
            view=state.view,
            clock=base.clock,
            random=base.random,
            settings=replace(PRESETS[settings.preset], finality=settings.finality),
            next_epoch=lambda: keys.epochs.next_parts,
            traits=Traits(
                priority=settings.priority,
                cost=settings.cost,
                latencies_ms=dict(settings.latencies_ms),
                quota=settings.quota,
                owners=_allowed_owners(base),
                gives=supply.grants.has,
                overhead_bytes=base.classes.overhead_bytes,
            ),
        ),
        storage=PlacementStorage(journal=base.journal, transcripts=transcripts, pads=PadFiles(settings.directory / "pads")),
        mesh=state.mesh,
        chain=base.chain,
        capacity=supply.capacity,
        reports=state.reports,
    )


def _wake_from_thread(loop: asyncio.AbstractEventLoop, circles: Circles) -> None:
    """Wakes the services' loop from the thread that waits until their file is written."""
    loop.call_soon_threadsafe(circles.wake, Duty.SERVICES)


def _allowed_owners(base: Foundation) -> frozenset[str]:
    """Returns the accounts that the settings name, with the operator's own if they name any."""
    named = {str(to_checksum_address(account)) for account in base.settings.owners}
    return frozenset(named | {base.chain.operator} if named else ())
