"""What a node has to offer, its part in rounds, and what runs on it."""

import asyncio
import logging
from dataclasses import replace

from eth_utils.address import to_checksum_address

from veil.agent.agent import Agent
from veil.agent.machine.capacity import MeasuredCapacity, disk_in_use_bytes, measure_machine
from veil.agent.machine.consent import Consent
from veil.agent.machine.gpus import Gpus
from veil.agent.machine.pressure import Pressures
from veil.agent.volumes.directories import Volumes
from veil.agent.volumes.nfs import NfsMounts
from veil.manifest.marks import APART, belongs_to_nodes, marked_place
from veil.node.allowed_images import AllowedImages
from veil.node.draining import Draining
from veil.node.grants import Grants
from veil.node.loop import LevelLoop
from veil.node.parts.knowing import Knowing
from veil.node.runtimes import make_networks, make_services, most_given
from veil.placement.rules.eligibility import anchored
from veil.placement.rules.policies import Traits
from veil.placement.service import PlacementService
from veil.placement.settings import PRESETS
from veil.store.pads import PadFiles
from veil.store.transcripts import Transcripts
from veil.types import ObjectId, ReplicaKey


class Working(Knowing):
    """What it does with what it knows."""

    _events: asyncio.AbstractEventLoop
    _serving: LevelLoop

    def _make_placement(self) -> None:
        """What the node has to offer, and its part in rounds."""
        settings, directory = self.settings, self.settings.directory
        self.pressures = Pressures(self.runtime, self._clock)
        self.gpus = Gpus(self.runtime)
        self.capacity = MeasuredCapacity(
            self._clock,
            directory,
            share=settings.capacity_share,
            most=most_given(settings),
            measure=lambda path: measure_machine(path, gpu_count=self.gpus.usable_count if self.classes.give_gpus else 0),
            closed=lambda: bool(self.pressures.active),
            disk_taken=lambda: disk_in_use_bytes(directory) - self.agent.disk_within_requests_bytes,
            instances_max=settings.instances,
        )
        self.transcripts = Transcripts(directory / "transcripts", self._clock, retention_s=self.view.transcript_retention_s)
        self.placement = PlacementService(
            identity=self.identity,
            cluster=self.chain.cluster,
            mesh=self.mesh,
            chain=self.chain,
            view=self.view,
            journal=self.journal,
            capacity=self.capacity,
            reports=self.reports,
            clock=self._clock,
            random=self._random,
            settings=replace(PRESETS[settings.preset], finality=settings.finality),
            transcripts=self.transcripts,
            pads=PadFiles(directory / "pads"),
            next_epoch=lambda: self.epochs.next_parts,
            traits=Traits(
                priority=settings.priority,
                cost=settings.cost,
                latencies_ms=dict(settings.latencies_ms),
                quota=settings.quota,
                owners=self._allowed_owners(),
                gives=lambda workload, need: self.given.has(workload, need),
                overhead_bytes=self.classes.overhead_bytes,
            ),
        )

    def _make_agent(self) -> None:
        """What runs here, and how the node is rid of it."""
        settings, directory = self.settings, self.settings.directory
        self.allowed_images = AllowedImages(self.projection, self.mesh)
        self.consent = Consent(
            network=settings.host_network == "yes",
            pid=settings.host_pid == "yes",
            ipc=settings.host_ipc == "yes",
            ports=settings.host_ports,
        )
        nfs = NfsMounts(settings.nfs_mounts)
        self.given = Grants(self.consent, paths=settings.host_paths, nfs=nfs, owns=self._is_own)
        self.services = make_services(settings, self._services_told)
        self.agent = Agent(
            self.runtime,
            self.journal,
            self._clock,
            directory / "logs",
            self.placement.status_changed,
            node=settings.name,
            on_gone=self._instance_gone,
            volumes=Volumes(directory / "volumes", host_paths=settings.host_paths, nfs=nfs),
            networks=make_networks(settings, self.services),
            image_policy=self.allowed_images,
            gpus=self.gpus,
            consent=self.consent,
            classes=self.classes,
        )
        for handler in logging.getLogger().handlers:
            handler.addFilter(self.agent.figures)
        self.draining = Draining(
            self.placement,
            name=self._own_name,
            status=self._own_status,
            clock=self._clock,
            belongs=self._belongs_to_nodes,
            astray=self._is_astray,
            given_up=lambda: self.agent.given_up,
        )

    def _is_own(self, workload: ObjectId) -> bool:
        """Whether its namespace belongs to this node's operator."""
        return self.view.access.is_own(self.identity.peer_id, workload[:16])

    def _belongs_to_nodes(self, workload: ObjectId) -> bool:
        found = anchored(self.view, workload)
        return found is not None and belongs_to_nodes(found.envelope.labels)

    def _is_astray(self, replica: ReplicaKey) -> bool:
        """Whether its data is on another node."""
        found = anchored(self.view, replica.object_id)
        return found is not None and marked_place(found.envelope.labels, replica.replica) not in ("", APART, self.place)

    def _instance_gone(self, key: ReplicaKey) -> None:
        self.placement.release(key)

    def _services_told(self) -> None:
        """From another thread: it waits until the file is written."""
        self._events.call_soon_threadsafe(lambda: self._serving.poke())

    def _allowed_owners(self) -> frozenset[str]:
        """The operator's own account always is, once any is named."""
        named = {str(to_checksum_address(account)) for account in self.settings.owners}
        return frozenset(named | {self.chain.operator} if named else ())
