"""Where people come in, what they are told, and what the node does for the objects that it keeps."""

import asyncio
from functools import partial
from pathlib import Path

from veil.agent.plan.builds import Builds
from veil.agent.volumes.data_directories import Claims
from veil.agent.volumes.directories import CLAIMS
from veil.agent.volumes.nfs import LABEL as NFS_LABEL
from veil.api.server import ApiServer
from veil.channel.channel import Channel
from veil.channel.contract import ChannelContract
from veil.errors import ConfigInvalid
from veil.manifest.references import Objects as Contents
from veil.mesh.ports import PeerState
from veil.node.access.console import ConsoleListener
from veil.node.access.guests import Guests
from veil.node.channel import ChannelSwitch
from veil.node.conditions.checks import NodeConditions
from veil.node.conditions.health import NodeHealth
from veil.node.conditions.readiness import Readiness
from veil.node.controllers import ControllersChild
from veil.node.drafts import PolicyDrafts
from veil.node.epochs.facts import facts_of, sealing_keys
from veil.node.events.nodes import NodeEvents
from veil.node.gitops.previews import Previews
from veil.node.image_grants import ImagesGiven
from veil.node.instances.claim_places import ClaimPlaces
from veil.node.instances.endings import Endings
from veil.node.instances.everywhere import Everywhere
from veil.node.loop import LevelLoop
from veil.node.membership import Membership
from veil.node.parts.talking import Talking
from veil.node.runtimes import registries_of
from veil.node.sites.certificates import SiteCertificates
from veil.node.sites.certified import pem_in
from veil.node.sites.directory import SiteDirectory
from veil.node.timelock_queue import TimelockQueue
from veil.objects.replication import Replication
from veil.objects.resealing import Resealing
from veil.objects.resharing import whose_turn
from veil.objects.writer import ChainWriter
from veil.types import GIVEN, Address, Obj, PeerId
from veil.wire.nodes import HOSTNAME_LABEL, LEAVE_LABEL
from veil.wire.objects import LABELS_MAX, object_id
from veil.wire.presence import agreed_digest


class Parts(Talking):
    """All of them. Whoever runs them makes the loops that they wake."""

    _placing: LevelLoop

    def _make_parts(self) -> None:
        self._events = asyncio.get_running_loop()
        self._make_state()
        self._make_placement()
        self._make_agent()
        self._make_talk()
        self._make_doors()

    async def _builds_of(self, namespace: str, template: Obj, contents: Contents, confidential: bool) -> dict[str, str]:
        """See :mod:`veil.agent.plan.builds`: also a GitSource of another operator's namespace has this node ask registries."""
        own = self._is_own(object_id(namespace, ""))
        return await self._builds.of(template, contents, confidential=confidential, own=own)

    def _make_doors(self) -> None:
        """Where others come in, and what they are told."""
        settings, directory = self.settings, self.settings.directory
        self.channel = ChannelSwitch(
            directory=directory,
            chain=self.chain,
            projection=self.projection,
            make=self._make_channel,
            caught_up=lambda: self.follower.caught_up,
        )
        self._builds = Builds(self.runtime, registries_of(settings))
        self.writer = ChainWriter(
            identity=self.identity,
            chain=self.chain,
            mesh=self.mesh,
            projection=self.projection,
            store=self.store,
            keys=lambda: sealing_keys(self.epochs.parts),
            objects=self.channel,
            concerned=self.placement.coordinators_of,
            builds=self._builds_of,
        )
        self.api = ApiServer(
            store=self.store,
            writer=self.writer,
            logs=self.logs,
            auditor=self.auditing,
            drainer=self.draining,
            previewer=Previews(
                self.store,
                self.endpoint.socket,
                directory / "previews",
                operator=self.chain.operator,
                git_paths=settings.git_paths,
                git_hosts=settings.git_hosts,
            ),
            execs=self.execs,
            use=self.use,
            rounds=self.rounds,
            drafts=PolicyDrafts(self.chain, self.projection, self.mesh),
            schedule=TimelockQueue(self.chain, self.projection, self._clock),
            lacks=lambda: self.readiness.lacks(),
            pids=self._pids,
            access_log=self.access_log,
        )
        guests = Guests(self.api, self.store, self.projection, self.view.access, directory / "guests", self.chain.operator)
        self.console = ConsoleListener(
            settings,
            self.endpoint,
            guests,
            chain_id=lambda: self.chain.chain_id,
            words=self._words,
            access_log=self.access_log,
            clock=self._clock,
            random=self._random,
        )
        self.controllers = ControllersChild(
            self.endpoint.controllers_socket,
            directory / "controllers.log",
            everybody=self.endpoint.socket,
            operator=self.chain.operator,
            git_paths=settings.git_paths,
            git_hosts=settings.git_hosts,
        )
        self.replication = Replication(
            mesh=self.mesh,
            projection=self.projection,
            store=self.store,
            copies=self.writer.copies,
            clock=self._clock,
        )
        self.resealing = Resealing(
            mesh=self.mesh,
            projection=self.projection,
            store=self.store,
            contents=self.contents,
            copies=self.writer.copies,
            apply=self.writer.apply,
        )
        self.endings = Endings(
            self.store, self._clock, acts=self.sources.acts, apply=self.writer.apply, delete=self.writer.delete
        )
        self.claim_places = ClaimPlaces(self.store, acts=self.sources.acts, apply=self.writer.apply)
        self.claims_on_disk = Claims(directory / CLAIMS, self._clock)
        self.everywhere = Everywhere(self.store, self.view, acts=self.sources.acts, apply=self.writer.apply)
        self.membership = Membership(
            identity=self.identity,
            name=settings.name,
            chain=self.chain,
            mesh=self.mesh,
            projection=self.projection,
            journal=self.journal,
            addresses=lambda: self.mesh.published,
            labels=self._labels(),
            taints=dict(settings.taints),
            claims=self.claims,
            bootstrap=self._bootstrap,
            local=self._is_local,
            agreed=self._agreed,
            abstains=lambda: self.epochs.abstains,
        )
        self._make_sites()
        self.health = NodeHealth(
            self.store, self._own_name, self._conditions().all(), self._now, lambda: facts_of(self.epochs.parts)
        )
        self.node_events = NodeEvents(self.store, self.reports.events)
        self.readiness = Readiness(lambda: self.health.found)

    def _make_sites(self) -> None:
        """Host names under which clients from outside reach services of namespaces that this operator owns."""
        settings, running = self.settings, self.services
        self.certificates = SiteCertificates(
            store=self.store,
            apply=self.writer.apply,
            acts=self._certifies,
            sites=lambda: running.sites if running is not None else (),
            clock=self._clock,
            directory=settings.acme_directory,
            authorities=str(settings.acme_authorities or ""),
        )
        self.site_directory = SiteDirectory(
            store=self.store,
            running=running,
            ports=settings.site_ports,
            me=self.identity.peer_id,
            entrances=self._entrances_of,
            hosts=lambda: self.doors.published(self.identity.peer_id),
            certificates=self.certificates,
            own=partial(pem_in, settings.site_certificate),
            clock=self._clock,
            node=settings.name,
            note=self.reports.events.note,
        )

    def _entrances_of(self, namespace: str) -> list[PeerId]:
        """The home nodes that its owner operates."""
        half, access = object_id(namespace, "")[:16], self.view.access
        return [peer for peer in access.homes(half) if access.is_own(peer, half)]

    def _certifies(self, namespace: str) -> bool:
        """Whether this is the first of them that is alive."""
        gone = {member.peer for member in self.mesh.members() if member.state in (PeerState.DEAD, PeerState.LEFT)}
        return whose_turn(self._entrances_of(namespace), lambda peer: peer not in gone) == self.identity.peer_id

    def _make_channel(self, path: Path, address: Address) -> Channel:
        return Channel(
            path=path,
            address=address,
            chain_id=self.chain.chain_id,
            chain=self.chain,
            contract=ChannelContract(self.chain, address),
            signer=self._signer,
            mesh=self.mesh,
            projection=self.projection,
            clock=self._clock,
        )

    def _coordination_changed(self) -> None:
        self.api.reset_watches()
        self._placing.poke()

    def _labels(self) -> dict[str, str]:
        """Raises ConfigInvalid for more than others would read."""
        nfs = {NFS_LABEL: GIVEN} if self.settings.nfs_mounts else {}
        given = self.consent.labels | self.classes.labels | nfs | self._leave()
        found = {HOSTNAME_LABEL: self.settings.name, **given, **dict(self.settings.labels)}
        if len(found) > LABELS_MAX:
            raise ConfigInvalid(
                f"this node has {len(found)} labels, LABELS_MAX is {LABELS_MAX}: {', '.join(found)}",
                hint="take some out of VEIL_NODE_LABELS, VEIL_HOST_PORTS or VEIL_RUNTIMES",
            )
        return found

    def _leave(self) -> dict[str, str]:
        """All nodes of a development cluster are one person's."""
        return {LEAVE_LABEL: GIVEN} if self.settings.preset == "dev" else {}

    def _conditions(self) -> NodeConditions:
        return NodeConditions(
            peer=self.identity.peer_id,
            operator=self.chain.operator,
            projection=self.projection,
            follower=self.follower,
            endpoints=self.chain.endpoints,
            missing_level=self._missing_level,
            mesh=self.mesh,
            epochs=self.epochs,
            pads_problem=lambda: self.placement.pads_problem,
            budget=self.budget,
            disk=self.disk,
            runtime=self.runtime,
            standing=self.agent.standing,
            images_given=ImagesGiven(self.agent.standing, registries_of(self.settings), self._clock),
            services=self.services,
            doors=self.doors,
            pressures=self.pressures,
            capacity=self.capacity,
            gpus=self.gpus,
            controllers=self.controllers,
            funds=self.funds,
            faults=self.faults,
        )

    def _agreed(self) -> bytes:
        """Which policy this node applies; empty while it does not have all of it."""
        root = self.allowed_images.root
        return agreed_digest(self.projection.policy(), root) if root is not None else b""

    def _pids(self) -> dict[str, int]:
        named = {"meshd": self.mesh.pid or 0, "evald": self.epochs.evaluator_pid, "controllers": self.controllers.pid}
        return {name: pid for name, pid in named.items() if pid}
