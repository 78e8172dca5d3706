"""Takes an epoch that the dealers have made to the registry, and activates it once that interrupts no placement."""

from collections.abc import Awaitable, Callable
from functools import partial

from veil.base.types import Epoch, ObjectId, namespace_of
from veil.model.store.rows import EpochRow
from veil.node.conditions.health import ConditionVerdict
from veil.node.peers.member import LocalMember
from veil.node.renewal import verdicts
from veil.node.renewal.ports import EpochWrites
from veil.node.renewal.statuses import CommitteeStatuses, name_in
from veil.node.renewal.usability import older_nodes, planned_epoch
from veil.secrecy.ceremony.epoch_admin import left_behind

SETTLE_S = 20.0
SETTLE_PER_NODE_S = 1.0
"""Once the committee is prepared, all nodes get this long to have their pads checked. They are not asked: any could refuse."""

DEMANDS_PATIENCE_S = 3600.0
"""How long an activation waits for workloads' demands. A namespace whose home nodes are off must not let the keys run out."""

WRITE_AGAIN_S = 60.0
"""A write is repeated after this long, if the registry does not show it."""


class EpochHandover:
    """Writes an epoch's steps to the registry if this node may, and otherwise says which party has to.

    Methods raise VeilError.
    """

    def __init__(self, member: LocalMember, writes: EpochWrites) -> None:
        self._member = member
        self._writes = writes
        self._ready_s: dict[bytes, float] = {}
        """When the committee was first seen prepared."""
        self._awaited: set[ObjectId] = set()
        """The workloads that have lacked a demand since then. A busy cluster always has newer ones, whose home nodes run."""
        self._written_s: dict[tuple[bytes, str], float] = {}

    @property
    def is_writer(self) -> bool:
        return self._member.identity.peer_id in self._writes.writers()

    async def publish(self, statuses: CommitteeStatuses, epoch_digest: bytes) -> ConditionVerdict:
        """Publishes the epoch once all its members have consented."""
        if lack := statuses.lack("consent to the new keys", lambda _, status: status.made == epoch_digest) or older_nodes(
            self._member
        ):
            return verdicts.waits(lack)
        epoch = await planned_epoch(self._member, statuses.plan, epoch_digest)
        dealer = name_in(self._member.projection, statuses.plan.dealers[0])
        command = f"`veil key publish $VEIL_DIR/renewal/epoch --keystore FILE` on {dealer}"
        return await self._write(epoch_digest, "publish", command, partial(self._writes.publish, epoch))

    async def activate(self, statuses: CommitteeStatuses, epoch_digest: bytes) -> ConditionVerdict:
        """Activates the published epoch once all its members are prepared, and workloads can be placed in it."""
        projection = self._member.projection
        now_s = self._member.clock.monotonic_s()
        number = Epoch(statuses.plan.epoch)
        lack = statuses.lack(
            "NextKeysReady (`veil doctor` there)", lambda _, status: status.made == epoch_digest and status.is_prepared
        )
        if lack := lack or older_nodes(self._member):
            return verdicts.waits(lack)
        members = projection.members().keys()  # no home node of an expelled organisation will ever send a demand
        behind = {
            workload_id
            for workload_id in left_behind(projection, number)
            if members & projection.namespace(namespace_of(workload_id)).homes
        }
        if epoch_digest not in self._ready_s:
            self._ready_s = {epoch_digest: now_s}
            self._awaited = behind
        self._awaited = self._awaited & behind
        waited_s = now_s - self._ready_s[epoch_digest]
        if waited_s < SETTLE_S + SETTLE_PER_NODE_S * len(projection.members()):
            return verdicts.under_way("the committee is prepared, and nodes make their pads")
        if self._awaited and waited_s < DEMANDS_PATIENCE_S:
            return verdicts.waits(f"{len(self._awaited)} workloads have no demand for it yet: start their namespaces' home nodes")
        command = f"`veil key activate {number}{' --force' if self._awaited else ''} --keystore FILE`"
        return await self._write(epoch_digest, "activate", command, partial(self._writes.activate, number))

    async def withdraw(self, row: EpochRow) -> ConditionVerdict:
        """Retires a prepared epoch that has lost a member."""
        command = f"`veil key retire {row.epoch}`"
        return await self._write(row.digest, "retire", command, partial(self._writes.withdraw, row.epoch))

    async def _write(
        self, epoch_digest: bytes, verb: str, command: str, write: Callable[[], Awaitable[None]]
    ) -> ConditionVerdict:
        by_hand = f"a vote or a holder of KEY_ADMIN runs {command}"
        now_s = self._member.clock.monotonic_s()
        if not (writers := self._writes.writers()):
            return verdicts.needs_administrator(f"no node's account may {verb} it: {by_hand}")
        is_vote = self._member.projection.council() is not None
        if is_vote and not self.is_writer:
            return verdicts.waits(f"waiting for the organisations' seats to {verb} it")
        if not self.is_writer:
            names = " or ".join(name_in(self._member.projection, peer) for peer in writers)
            return verdicts.waits(f"waiting for {names} to {verb} it, which needs `veil key renewal on` there; or {by_hand}")
        if (last_s := self._written_s.get((epoch_digest, verb))) is None or now_s - last_s >= WRITE_AGAIN_S:
            await write()
            self._written_s = {(epoch_digest, verb): now_s}
        if is_vote:
            return verdicts.waits(f"this node has voted to {verb} the keys, which more than half of the organisations have to do")
        return verdicts.waits(f"this node has asked the registry to {verb} it")
