"""Nodes that renew their keys in virtual time: real renewers, gates and ceremonies, with the mathematics of hashes."""

import asyncio
import dataclasses
from collections.abc import Callable
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.epochs.published import MATERIAL, others, published
from tests.unit.node.world import World
from tests.unit.secrecy.ceremony.joint.toy import CIRCUIT, ToyMathematics, Twist
from tests.unit.secrecy.ceremony.joint.world import CommandKilled, SeatedDealer
from veil.base.identity import Identity
from veil.base.types import Address, Epoch, PeerId, Secret, SystemRandom
from veil.errors import VeilError
from veil.model.store.rows import EpochRow, NodeRow
from veil.model.wire.codec import decode, digest, encode, sha256
from veil.model.wire.nodes import KeyEpoch, NodeInfo
from veil.model.wire.peers.joint_ceremony import CeremonyTerms
from veil.model.wire.peers.key_renewal import RenewalPlan, RenewalStatus
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.epochs.gate import EpochGate
from veil.node.peers.member import LocalMember
from veil.node.renewal.plan import PlanFacts
from veil.node.renewal.ports import OwnKeys
from veil.node.renewal.renewer import SYNC_S, KeyRenewer
from veil.node.renewal.statuses import KEY_RENEWAL
from veil.secrecy.ceremony.committee import Committee, read_report
from veil.secrecy.ceremony.joint.lifecycle import DealerTask, own_files, prepare, run_attempt
from veil.secrecy.ceremony.joint.mathematics import KeysOnTrial
from veil.secrecy.ceremony.keyplan import ENCODING
from veil.secrecy.ceremony.unattended.lines import DealerOrder, DealerOutcome, outcome_of

BLANK, _ = published(*others())
_SORTED = sorted((Identity(Secret(bytes([n]) * 32)) for n in range(8)), key=lambda one: one.peer_id)
IDENTITIES = dict(zip("abcdefgh", _SORTED, strict=True))


def peers(names: str) -> tuple[PeerId, ...]:
    return tuple(IDENTITIES[name].peer_id for name in names)


def row_of(name: str, organisation: str) -> NodeRow:
    (peer,) = peers(name)
    info = NodeInfo(peer=peer, sequence=1, name=f"node-{name}", addresses=(), hostname=name)
    return NodeRow(peer=peer, operator=Address(organisation), status="Active", proven=True, info=info, registered_rv=ord(name))


def facts_of(owners: str, seats: int, threshold: int, left: str = "") -> PlanFacts:
    """The nodes a, b, c and so on belong to ``owners``, and the first ones have the seats."""
    rows = [row_of(name, owner) for name, owner in zip(IDENTITIES, owners, strict=False)]
    active = replace(BLANK, committee=tuple(row.peer for row in rows[:seats]), threshold=threshold)
    members = {row.peer: row for row in rows if row.peer not in peers(left)}
    return PlanFacts(active, ENCODING, 2, members, {row.peer: row.organisation for row in rows}.get)


class PlannedMathematics(ToyMathematics):
    plan: RenewalPlan

    async def keys(self, context: bytes, parts: list[bytes]) -> KeysOnTrial:
        keys, members = await super().keys(context, parts), len(self.plan.committee)
        material = dataclasses.replace(
            keys.material,
            epoch=Epoch(self.plan.epoch),
            parameters=self.plan.parameters,
            members=members,
            threshold=self.plan.threshold,
            encoding=MATERIAL.encoding,
            circuits=(*MATERIAL.circuits, CIRCUIT),
        )
        return KeysOnTrial(material=material, boxes=[keys.boxes[0]] * members, result=keys.result)


class RenewingNode(SeatedDealer):
    """One node with its machine."""

    def __init__(self, cluster: RenewingCluster, name: str) -> None:
        unused: Any = None
        super().__init__(unused, len(cluster.nodes), IDENTITIES[name], cluster.directory / name, unused, unused, patience_s=40)
        self.table = self.cluster = cluster  # type: ignore[assignment]
        self.directory.mkdir()
        self.consents = ConsentFiles(self.directory)
        self.mesh = cluster.world.network.mesh(self.peer)
        self.used: dict[int, float] = {}
        self.lost: set[int] = set()
        self.prepares = True
        self.lies: Callable[[PeerId, RenewalStatus], RenewalStatus] = lambda asker, status: status
        self.twist: Twist = lambda run, what, right: right
        self.starts = self.dealing = 0

    @property
    def ceremonies(self) -> int:
        """Returns in how many attempts this dealer has signed a step."""
        return len({attempt for attempt, _ in self.signed})

    async def start(self) -> None:
        projection, self.down = self.cluster.projection, False
        await self.mesh.start()
        self.mesh.allow({one.peer_id: () for one in IDENTITIES.values() if one is not self.identity})
        await self.mesh.put(MATERIAL.encoding)
        self.gate = EpochGate(
            identity=self.identity,
            projection=projection,
            mesh=self.mesh,
            files=self.consents,
            caught_up=lambda: True,
            accepts_any=False,
            on_accepted=lambda: None,
        )
        member = LocalMember(self.identity, projection.cluster, self.mesh, projection, self.cluster.clock)
        self.renewer = KeyRenewer(member, self.directory, keys=self._keys, machine=self, writes=self.cluster.writes_of(self))
        self.mesh.serve(KEY_RENEWAL, unchecked(self._serve))

    async def stop(self) -> None:
        self.down = True
        await self.renewer.close()
        await self.mesh.close()

    def shows(self, reason: str, *words: str) -> bool:
        verdict = self.renewer.verdict
        return verdict.reason == reason and all(word in verdict.message for word in words)

    async def _serve(self, peer: PeerId, payload: bytes) -> bytes:
        return encode(self.lies(peer, decode(await self.renewer.serve(peer, payload), RenewalStatus)))

    def _keys(self) -> OwnKeys | None:
        rows = self.cluster.projection.active_epoch(), self.cluster.projection.next_epoch()
        active, prepared = (self.cluster.epochs[row.epoch] if row and self.gate.admits(row) else None for row in rows)
        if self.consents.follows_members and not self.consents.accepted():
            return None
        assert active is not None, "placement would pause: this node has not accepted the active epoch"
        return OwnKeys(active, self.used.get(active.epoch, 0), active.epoch in self.lost, prepared if self.prepares else None)

    def check_evaluator(self) -> None:
        pass

    async def deal(self, order: DealerOrder, note: Callable[[str], None]) -> DealerOutcome:
        task, site = self._task(order), dataclasses.replace(self.site, cluster=self.cluster.projection.cluster)
        self.starts, self.dealing = self.starts + 1, self.dealing + 1
        try:
            with own_files(site) as files:
                await prepare(site, files, task.names)
                epoch = await run_attempt(site, files, task, SystemRandom())
        except CommandKilled:
            return DealerOutcome("interrupted", "killed")
        except VeilError as error:
            return outcome_of(error)
        finally:
            self.dealing -= 1
        return DealerOutcome("made", digest=await self.mesh.put(encode(epoch)))

    def _task(self, order: DealerOrder) -> DealerTask:
        plan, cluster = order.plan, self.cluster.projection.cluster
        entries = zip(order.reports, plan.committee, strict=True)
        committee = Committee(tuple(read_report(text, cluster, PeerId(peer)) for text, peer in entries))
        shared = ("version", "epoch", "dealers", "runs", "mode", "parameters", "threshold", "committee")
        terms = CeremonyTerms(
            **{name: getattr(plan, name) for name in shared},
            encoding=sha256(plan.sizes),
            sealing_keys=committee.sealing_keys(Epoch(plan.epoch)),
            determinism_class=bytes(32),
            circuits=((CIRCUIT.name, bytes(32)),),
        )
        mathematics = PlannedMathematics(0, len(plan.dealers), self.twist)
        mathematics.plan = plan
        names = dict(zip(map(PeerId, plan.dealers), order.names, strict=True))
        return DealerTask(terms=terms, committee=committee, names=names, mathematics=mathematics, out=Path(order.out))


class RenewingCluster:
    """Has nodes by their letters, and is the registry that they all read and write."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.world, self.clock = directory, World(), LoopClock()
        self.projection = self.world.projection
        self.nodes: dict[str, RenewingNode] = {}
        self.epochs: dict[int, KeyEpoch] = {}
        self.administrators = "a"
        self.world.write(lambda writer: writer.put_policy(write_policy(NEW_CLUSTER)))

    @property
    def dealers(self) -> list[RenewingNode]:
        return list(self.nodes.values())

    @property
    def active(self) -> int:
        return min((row.epoch for row in self.projection.epochs() if row.active), default=0)

    async def found(self, committee: str = "abc", threshold: int = 2) -> list[RenewingNode]:
        """Starts a node of its own organisation for each member of a first epoch."""
        await self.publish(replace(BLANK, committee=peers(committee), threshold=threshold))
        return [await self.join(name, name) for name in committee]

    async def join(self, name: str, organisation: str) -> RenewingNode:
        self.world.write(lambda writer: writer.put_node(row_of(name, organisation)))
        node = self.nodes[name] = RenewingNode(self, name)
        node.consents.give_standing()
        await node.start()
        await node.mesh.put(encode(self.epochs[self.active]))
        return node

    async def remove(self, name: str) -> None:
        row = self.projection.members()[self.nodes[name].peer]
        self.world.write(lambda writer: writer.put_node(dataclasses.replace(row, status="Gone", former=((row.operator, 1),))))
        await self.nodes[name].stop()

    def spend(self, part: float = 0.8) -> None:
        for node in self.dealers:
            node.used[self.active] = part

    async def run(self, for_s: float, *, step_s: float = 10.0) -> None:
        for _ in range(int(for_s / step_s)):
            running = [node for node in self.dealers if not node.down]
            await asyncio.gather(*(part.sync() for node in running for part in (node.gate, node.renewer)))
            await asyncio.sleep(step_s)

    async def until(self, holds: Callable[[], object], *, step_s: float = 2 * SYNC_S) -> None:
        for _ in range(200):
            if holds():
                return
            await self.run(step_s, step_s=step_s)
        raise AssertionError({name: node.renewer.verdict for name, node in self.nodes.items()})

    async def renewed(self) -> KeyEpoch:
        before = self.active
        await self.until(lambda: self.active > before)
        return self.epochs[self.active]

    def writes_of(self, node: RenewingNode) -> Any:
        return self

    def writers(self) -> list[PeerId]:
        return list(peers(self.administrators))

    async def publish(self, epoch: KeyEpoch) -> None:
        assert epoch.epoch not in self.epochs
        self.epochs[epoch.epoch] = epoch
        self._put(epoch.epoch, active=True)

    async def activate(self, epoch: int) -> None:
        for number in range(self.active, epoch):
            self.retire(number)

    def retire(self, number: int) -> None:
        self._put(number, active=False)

    def _put(self, number: int, *, active: bool) -> None:
        row = EpochRow(epoch=Epoch(number), digest=digest(self.epochs[number]), active=active)
        self.world.write(lambda writer: writer.put_epoch(row))
