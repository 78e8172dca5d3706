"""Implements the Chain port over a real registry: the sender makes one account's writes, the informer reads every event."""

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from veil.base.identity import cluster_id
from veil.base.types import Address, Clock, ClusterId, Digest, Generation, ObjectId, PeerId, Shard
from veil.cluster.chain.client_organisations import OrganisationsClient
from veil.cluster.chain.contract import ROUTINE, Contract, load_web3
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import RpcAnswer, RpcRefused
from veil.cluster.chain.events.informer import Informer
from veil.cluster.chain.events.pace import PollIntervals, PollPace
from veil.cluster.chain.ports import (
    ENVELOPE_MAX_BYTES,
    INFO_MAX_BYTES,
    NODE_STATUSES,
    POLICY_MAX_BYTES,
    Block,
    BlockEvents,
    Finality,
    Finalized,
    NodeStatus,
    RegistryHead,
    Rollback,
)
from veil.cluster.chain.queries import try_call
from veil.cluster.chain.records import ObjectState
from veil.cluster.chain.signed_messages import by_signer, mark_down_message, signer_of
from veil.cluster.chain.standstill import Standstill
from veil.cluster.chain.transactions.object_batches import Application, Applying, no_objects
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ChainUnavailable, ConfigInvalid, Forbidden, LimitExceeded, VeilError


class RegistryChain(OrganisationsClient):
    """Implements :class:`veil.cluster.chain.ports.Registry`.

    ``rpc``: one endpoint or several of the same chain. ``deploy_block``: the registry's first block, where reading starts.
    ``levels``: the levels of finality that :meth:`follow` reports. ``unproven``: a file for the logs that a first sync has read,
    so that a restart goes on from there.
    """

    cluster: ClusterId

    def __init__(
        self,
        rpc: str | Sequence[str],
        registry: Address,
        signer: Signer,
        *,
        deploy_block: int = 0,
        intervals: PollIntervals | None = None,
        levels: Sequence[Finality] = (Finality.SAFE, Finality.FINALIZED),
        unproven: Path | None = None,
        clock: Clock | None = None,
    ) -> None:
        intervals = intervals or PollIntervals()
        self.operator = signer.address
        self.registry = registry
        self.deploy_block = deploy_block
        self._signer = signer
        self.endpoints = Endpoints([rpc] if isinstance(rpc, str) else rpc, registry, compare_s=intervals.compare_s, clock=clock)
        self._contract = Contract(self.endpoints, registry)
        self._sender = Sender(self.endpoints, signer, clock=clock)
        self._applying = Applying(ask=self._ask, send=self._apply)
        self._pace = PollPace(intervals.poll_s, intervals.idle_s, far=not self.endpoints.are_local, clock=clock)
        self._sender.pause = self._pace.until_announced
        self._informer = Informer(
            self.endpoints, registry, deploy_block=deploy_block, pace=self._pace, levels=levels, unproven=unproven
        )
        self._chain_id = 0
        self._judge: Callable[[], Standstill | None] = lambda: None
        self.on_sent: Callable[[str, str], None] = lambda function, result: None
        """The client passes this a call that its account may not make. A receipt means that the call was made another way."""
        self.on_forbidden: Callable[[Address, bytes], Awaitable[SentReceipt | None]] | None = None
        """The client calls this with a call that its account may not make. A receipt says that it was made another way."""

    async def start(self) -> None:
        """Checks that the chain answers and the registry is there. Raises ChainUnavailable, ConfigInvalid."""
        await self.endpoints.start()
        empty_batch = {"to": self.registry, "data": "0x" + no_objects().hex()}
        chain_id, code, batch_answer = await self.endpoints.to_check().batch(
            [("eth_chainId", []), ("eth_getCode", [self.registry, "latest"]), ("eth_call", [empty_batch, "latest"])]
        )
        served_id = int(chain_id.value(str), 16)
        if self.endpoints.are_unchecked and served_id != self._chain_id:
            raise ConfigInvalid(
                f"VEIL_CHAIN_RPC leads to chain {served_id}, and this node started with the state of chain {self._chain_id}",
                hint="correct VEIL_CHAIN_RPC, and restart the node",
            )
        self._chain_id = served_id
        if code.value(str) == "0x":
            raise ConfigInvalid(
                f"there is no contract at {self.registry} on chain {self._chain_id}",
                hint="check VEIL_CONTRACT_ADDRESS and the RPC endpoint, or outside a founded cluster run `veil registry deploy`",
            )
        self._applying.takes_many = _has_function(batch_answer)
        self.cluster = cluster_id(self._chain_id, self.registry)
        self.endpoints.are_unchecked = False

    def assume(self, chain_id: int) -> None:
        """Names the cluster by the chain id of an earlier start. Nothing is read or sent until :meth:`start` confirms that id."""
        self.cluster = cluster_id(chain_id, self.registry)
        self._chain_id = chain_id
        self.endpoints.are_unchecked = True

    def set_standstill_source(self, judge: Callable[[], Standstill | None]) -> None:
        """Makes ``judge`` the source of :attr:`standstill`."""

        async def ask() -> Standstill | None:
            return judge()

        self._judge = judge
        self._sender.ask_standstill = ask

    async def close(self) -> None:
        await self._sender.close()
        await self._applying.close()
        await self.endpoints.close()

    @property
    def chain_id(self) -> int:
        """Returns the chain's id, which is known once the client is started."""
        return self._chain_id

    @property
    def sender(self) -> Sender:
        """Returns the sender, for transactions of the same account to other contracts."""
        return self._sender

    def encode(self, function: str, *args: Any) -> bytes:
        """Returns the calldata of one of the registry's functions, for a call that another account makes."""
        return self._contract.encode(function, *args)

    async def read(self, function: str, *args: Any) -> Any:
        """Returns the value of one of the registry's views."""
        return await self._contract.read(function, *args)

    def expect(self, reason: str) -> None:
        self._pace.expect(reason)

    async def _send(self, function: str, *args: Any, value_wei: int = 0) -> SentReceipt:
        if function not in ROUTINE:
            await load_web3()
        with self._counted(function):
            return await self.call(self.registry, self._contract.encode(function, *args), value_wei=value_wei)

    async def call(self, to: Address, data: bytes, *, value_wei: int = 0) -> SentReceipt:
        """Sends a call to the registry or its timelock from this account. If that is forbidden, tries :attr:`on_forbidden`."""
        try:
            return await self._sender.send(to, data, value_wei=value_wei)
        except Forbidden:
            if self.on_forbidden is None or value_wei or (receipt := await self.on_forbidden(to, data)) is None:
                raise
            return receipt

    @contextlib.contextmanager
    def _counted(self, function: str) -> Iterator[None]:
        """Wraps one transaction: polls the chain more often around it, and counts its result."""
        from veil.base.monitoring import metrics  # commands that only read start faster without it

        self.expect(f"{function} is on its way")
        result = "unknown"
        try:
            yield
            result = "mined"
        except VeilError as error:
            result = error.reason
            raise
        finally:
            self.expect(f"{function} was sent")
            metrics.TRANSACTIONS.labels(function, result).inc()
            self.on_sent(function, result)

    async def _ask(self, call: bytes) -> bytes:
        """Simulates ``call`` from this account, and returns what the registry would return."""
        return await try_call(self.endpoints, self.registry, call, sender=self.operator)

    async def _apply(self, call: bytes, left: Callable[[], None]) -> SentReceipt:
        with self._counted("applyObjects"):
            return await self._sender.send(self.registry, call, left=left)

    # objects

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        _check_size("envelope", envelope, ENVELOPE_MAX_BYTES, "ENVELOPE_MAX_BYTES")
        await load_web3()
        return await self._applying(Application(kind, object_id, expected, envelope, finalizers))

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        await self._send("deleteObject", kind, object_id, expected)

    async def object_state(self, kind: int, object_id: ObjectId) -> ObjectState:
        _, owner, generation, finalizers, _, _ = await self._contract.read("getObject", kind, object_id)
        return ObjectState(int(generation), exists=int(owner, 16) != 0, finalizers=int(finalizers))

    async def apply_in_order(
        self, kind: int, object_id: ObjectId, state: ObjectState, envelopes: Sequence[bytes], *, finalizers: int
    ) -> Generation:
        for envelope in envelopes:
            _check_size("envelope", envelope, ENVELOPE_MAX_BYTES, "ENVELOPE_MAX_BYTES")
        expected = [state.generation if state.exists else 0, *range(state.generation + 1, state.generation + len(envelopes))]
        steps = zip(expected, envelopes, strict=True)
        return await self._applying.in_order(
            [Application(kind, object_id, Generation(generation), envelope, finalizers) for generation, envelope in steps]
        )

    async def remove_finalizer(self, kind: int, object_id: ObjectId, mask: int) -> None:
        await self._send("removeFinalizer", kind, object_id, mask)

    # placement log

    async def append_placements(self, shard: Shard, sequence: int, root: Digest, count: int, data: Digest) -> SentReceipt:
        return await self._send("appendPlacements", shard, sequence, root, count, data)

    async def placement_sequence(self, shard: Shard) -> int:
        return int(await self._contract.read("placementSequence", shard))

    async def verify_placement(self, shard: Shard, sequence: int, leaf: Digest, proof: Sequence[Digest]) -> bool:
        return bool(await self._contract.read("verifyPlacement", shard, sequence, leaf, list(proof)))

    async def anchor_deployment(self, assignment: Digest) -> bool:
        await self._send("anchorDeployment", assignment)
        return True

    # nodes

    async def register_node(self, peer: PeerId, operator: Address) -> None:
        await self._send("registerNode", peer, operator)

    async def prove_node(self, peer: PeerId, proof: bytes) -> None:
        await self._send("proveNode", peer, proof)

    async def register_node_with_proof(self, peer: PeerId, operator: Address, proof: bytes) -> None:
        await self._send("registerNodeWithProof", peer, operator, proof)

    async def approve_node(self, peer: PeerId) -> None:
        await self._send("approveNode", peer)

    async def remove_node(self, peer: PeerId) -> None:
        await self._send("removeNode", peer)

    async def publish_node_info(self, peer: PeerId, info: bytes) -> None:
        _check_size("node info", info, INFO_MAX_BYTES, "INFO_MAX_BYTES")
        await self._send("publishNodeInfo", peer, info)

    async def set_node_status(self, peer: PeerId, status: NodeStatus) -> None:
        await self._send("setNodeStatus", peer, NODE_STATUSES.index(status))

    async def sign_mark_down(self, peer: PeerId, incarnation: int) -> bytes:
        return await self._signer.sign_typed(self._accusation(peer, incarnation))

    def mark_down_signer(self, peer: PeerId, incarnation: int, signature: bytes) -> Address | None:
        return signer_of(self._accusation(peer, incarnation), signature)

    async def down_floor(self, peer: PeerId) -> int:
        return int((await self._contract.read("getNode", peer))[-1])

    async def down_signers(self) -> int:
        return int(await self._contract.read("downSigners"))

    async def mark_down(self, peer: PeerId, incarnation: int, signatures: Sequence[bytes]) -> None:
        ordered = by_signer(self._accusation(peer, incarnation), signatures)
        await self._send("markDown", peer, incarnation, ordered)

    async def mark_up(self, peer: PeerId, incarnation: int) -> None:
        await self._send("markUp", peer, incarnation)

    def _accusation(self, peer: PeerId, incarnation: int) -> dict[str, Any]:
        if not self._chain_id:
            raise ChainUnavailable("the chain client is not started", hint="call start() first")
        return mark_down_message(self._chain_id, self.registry, peer, incarnation)

    # policy

    async def set_policy(self, policy: bytes) -> None:
        _check_size("policy", policy, POLICY_MAX_BYTES, "POLICY_MAX_BYTES")
        await self._send("setClusterPolicy", policy)

    async def get_policy(self) -> bytes:
        return bytes(await self._contract.read("getClusterPolicy"))

    async def set_down_signers(self, count: int) -> None:
        await self._send("setDownSigners", count)

    # reading

    @property
    def looked_s(self) -> float:
        return self._pace.looked_s

    @property
    def standstill(self) -> Standstill | None:
        return self._judge()

    @property
    def missing_levels(self) -> list[Finality]:
        """Returns the ``levels`` that the chain does not seem to have."""
        return self._informer.missing_levels

    async def head(self) -> RegistryHead:
        rv, accumulator = await self._contract.read("head")
        return RegistryHead(int(rv), bytes(accumulator))

    def follow(
        self, *, from_block: int, from_head: RegistryHead, known: Sequence[Block] = ()
    ) -> AsyncIterator[BlockEvents | Rollback | Finalized]:
        return self._informer.follow(from_block=from_block, from_head=from_head, known=known)


def _check_size(what: str, value: bytes, limit_bytes: int, limit_name: str) -> None:
    if len(value) > limit_bytes:
        raise LimitExceeded(f"{what} of {len(value)} bytes, {limit_name} is {limit_bytes}", hint="shorten it")


def _has_function(answer: RpcAnswer) -> bool:
    """True if the registry has the function that was called. Such a registry gives a reason when it refuses the call."""
    try:
        return len(answer.value(str)) > len("0x")
    except RpcRefused as error:
        return bool(error.revert)
