"""What a node says of its own parts: one small check for each condition (docs/reference/conditions.md has them all)."""

from collections.abc import Callable
from functools import partial

from veil.agent.machine.capacity import MeasuredCapacity
from veil.agent.machine.gpus import LIBRARY, Gpus
from veil.agent.machine.pressure import Pressure, Pressures
from veil.agent.warnings import InstanceWarnings
from veil.chain.endpoints.failover import Endpoints
from veil.errors import NotFound
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh, PeerState
from veil.node.chain_follower import ChainFollower
from veil.node.conditions.disk import DiskCheck
from veil.node.conditions.faults import Faults
from veil.node.conditions.funds import Funds
from veil.node.conditions.health import Condition, ConditionVerdict
from veil.node.conditions.reachability import judge
from veil.node.controllers import ControllersChild
from veil.node.epochs.budget import DecryptionBudget
from veil.node.epochs.keeper import EpochKeeper
from veil.node.image_grants import ImagesGiven
from veil.node.peers.reachability import Reachability
from veil.runtime.ports import Runtime
from veil.services.supervisor import Running
from veil.store.projection import Projection
from veil.types import Address, PeerId


class NodeConditions:
    """Reads the node's parts, and changes none."""

    def __init__(
        self,
        *,
        peer: PeerId,
        operator: Address,
        projection: Projection,
        follower: ChainFollower,
        endpoints: Endpoints,
        missing_level: Callable[[], str],
        mesh: Mesh,
        epochs: EpochKeeper,
        pads_problem: Callable[[], str],
        budget: DecryptionBudget,
        disk: DiskCheck,
        runtime: Runtime,
        standing: InstanceWarnings,
        images_given: ImagesGiven,
        services: Running | None,
        doors: Reachability,
        pressures: Pressures,
        capacity: MeasuredCapacity,
        gpus: Gpus,
        controllers: ControllersChild,
        funds: Funds,
        faults: Faults,
    ) -> None:
        self._peer = peer
        self._operator = operator
        self._projection = projection
        self._follower = follower
        self._endpoints = endpoints
        self._missing_level = missing_level
        self._mesh = mesh
        self._epochs = epochs
        self._pads_problem = pads_problem
        self._budget = budget
        self._disk = disk
        self._runtime = runtime
        self._standing = standing
        self._images_given = images_given
        self._services = services
        self._doors = doors
        self._pressures = pressures
        self._capacity = capacity
        self._gpus = gpus
        self._controllers = controllers
        self._funds = funds
        self._faults = faults

    def all(self) -> list[Condition]:
        """In the order in which they are shown."""
        return [
            Condition("Registered", "Active", "NotActive", self._registered),
            Condition("ChainSynced", "CaughtUp", "NotSynced", self._synced),
            Condition("ChainEndpointsAgree", "Agree", "EndpointLeft", self._endpoints_agree),
            Condition("BlocksFinal", "Known", "NoSuchBlocks", self._final),
            Condition("Funded", "Enough", "NoEther", self._funded),
            Condition("MeshJoined", "MembersSeen", "Alone", self._joined),
            Condition("Dialled", "ByPeers", "ByNobody", self._dialled),
            Condition("KeysReady", "EpochComplete", "EpochIncomplete", self._keyed),
            Condition("NextKeysReady", "Prepared", "NotPrepared", self._prepared),
            Condition("BudgetLeft", "Enough", "NearlySpent", self._budgeted),
            Condition("FheReady", "InClass", "EvaluatorAway", self._evaluates),
            Condition("JournalWritable", "Writable", "NotWritable", self._journal_writable),
            Condition("ClockRight", "AgreesWithChain", "DiffersFromChain", self._clock_right),
            Condition("RuntimeReady", "Answers", "Away", self._runtime_answers),
            Condition("DiskFree", "Enough", "DiskPressure", partial(self._relaxed, Pressure.DISK)),
            Condition("MemoryFree", "Enough", "MemoryPressure", partial(self._relaxed, Pressure.MEMORY)),
            Condition("PidsFree", "Enough", "PidPressure", partial(self._relaxed, Pressure.PIDS)),
            Condition("OnDuty", "InHours", "OutsideHours", self._on_duty),
            Condition("GpusReady", "Counted", "NvmlAway", self._gpus_counted),
            Condition("NetworkGiven", "Given", "NetworkForbidden", self._network_given),
            Condition("ImagesGiven", "Given", "RegistryForbidden", self._images_given.check),
            Condition("Isolated", "RulesLoaded", "RulesRefused", self._isolated),
            Condition("ServicesReady", "Listening", "NotListening", self._serves),
            Condition("SitesReady", "Listening", "NotListening", self._sites_served),
            Condition("RestartsPossible", "Possible", "NotRestartable", self._restarts_possible),
            Condition("ControllersRunning", "Running", "NotRunning", self._controlled),
            Condition("Working", "NoErrors", "UnexpectedError", self._working),
        ]

    async def _relaxed(self, pressure: Pressure) -> str:
        return "nothing new is placed here until it has been over for a while" if pressure in self._pressures.active else ""

    async def _on_duty(self) -> str | ConditionVerdict:
        """It is as its operator wants it, so it is well either way."""
        if not self._capacity.off_duty:
            return ""
        return ConditionVerdict(True, "OutsideHours", "nothing new comes, and what runs is handed over, until VEIL_HOURS begin")

    async def _gpus_counted(self) -> str | ConditionVerdict:
        if self._gpus.problem or self._gpus.seen:
            return self._gpus.problem
        return ConditionVerdict(True, "NoGpus", f"this node offers no GPU: {LIBRARY} finds none, or is not there")

    async def _registered(self) -> str | ConditionVerdict:
        row = self._projection.node(self._peer)
        if row is None:
            return "the registry does not have this peer: `veil node register`"
        if row.operator != self._operator and row.status != "Gone":
            said = f"{row.operator} operates it, and it signs as {self._operator}"
            return ConditionVerdict(False, "OtherOperator", said)
        if not row.proven:
            return "the registry has no valid proof of possession of this peer"
        if row.down_incarnation is not None:
            return ConditionVerdict(
                False, "MarkedDown", "others marked this node down; it comes back by itself once it sees most of them"
            )
        if row.status == "Active" and row.info is None:
            said = f"the registry has no info of it from {row.operator} yet: until then it has none of that account's rights"
            return ConditionVerdict(True, "NotPublished", said)
        if row.status == "Cordoned":
            return ConditionVerdict(True, "Cordoned", "it takes nothing new: `veil node uncordon` ends that")
        if row.status == "Pending":
            return f"it is registered and waits for an administrator: `veil node approve {peer_id_text(self._peer)} --dir …`"
        return "" if row.status == "Active" else f"the registry says {row.status}"

    async def _funded(self) -> str:
        return self._funds.problem

    async def _working(self) -> str:
        return self._faults.problem

    async def _synced(self) -> str:
        return self._follower.problem

    async def _endpoints_agree(self) -> str:
        return "; ".join(self._endpoints.complaints)

    async def _final(self) -> str:
        level = self._missing_level()
        return f"the chain has no {level} block, and placements wait for one before they start" if level else ""

    async def _joined(self) -> str:
        others = [member for member in self._mesh.members() if member.peer != self._peer]
        alive = any(member.state is PeerState.ALIVE for member in others)
        return "" if alive or not others else f"none of {len(others)} other members answers"

    async def _dialled(self) -> ConditionVerdict:
        return judge(self._mesh.reach(), self._name)

    def _name(self, peer: PeerId) -> str:
        row = self._projection.node(peer)
        return row.name if row is not None and row.name else peer_id_text(peer)

    async def _keyed(self) -> str:
        return self._epochs.problem or self._pads_problem()

    async def _prepared(self) -> ConditionVerdict:
        return self._epochs.prepared

    async def _budgeted(self) -> str:
        return self._budget.problem

    async def _evaluates(self) -> ConditionVerdict:
        return self._epochs.fhe

    async def _journal_writable(self) -> str:
        return self._disk.problem

    async def _clock_right(self) -> str:
        return self._follower.clock_problem

    async def _runtime_answers(self) -> str:
        await self._runtime.version()
        return ""

    async def _network_given(self) -> str:
        return ", ".join(self._standing.forbidden())

    async def _isolated(self) -> str | ConditionVerdict:
        networks = self._standing.networks
        if networks is None:
            return ConditionVerdict(True, "NoNetworks", "plain processes have this machine's own network")
        if networks.by_runtime:
            return ConditionVerdict(
                True, "OwnAlone", "its runtime keeps nobody apart: only this operator's instances get a network"
            )
        if isinstance(networks.problem, NotFound):
            return ConditionVerdict(False, "NftMissing", networks.problem.message)
        if networks.problem is not None:
            return networks.problem.message
        shared = self._standing.not_apart()
        return ConditionVerdict(False, "OldLinks", ", ".join(shared)) if shared else ""

    async def _serves(self) -> str | ConditionVerdict:
        if self._services is None:
            return ConditionVerdict(True, "NoNetworks", "its runtime's containers have no network of this node's")
        if self._services.problem or not self._doors.closed:
            return self._services.problem
        return ConditionVerdict(False, "NodesClosed", f"no connection to {', '.join(self._doors.closed)}")

    async def _sites_served(self) -> ConditionVerdict:
        if self._services is None or not self._services.sites:
            return ConditionVerdict(True, "NoSites", "no Ingress leads here")
        told = self._services.told
        return ConditionVerdict(not told.reason, told.reason or "Listening", told.message)

    async def _restarts_possible(self) -> str:
        return ", ".join(self._standing.without_place())

    async def _controlled(self) -> str:
        return "" if self._controllers.pid else "the controllers' process is not running"
