"""Administers a real registry: rights, stakes, disputes, key epochs, images, roles."""

from abc import abstractmethod
from collections.abc import Sequence
from typing import Any

from veil.base.types import Address, Digest, Epoch, NamespaceId, PeerId, Shard
from veil.cluster.chain.contract import Contract
from veil.cluster.chain.events import logs
from veil.cluster.chain.records import (
    Bond,
    Dispute,
    EpochDigests,
    EpochRecord,
    EpochStatus,
    NamespaceOwner,
    Right,
    StakeTerms,
    role_id,
)
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.errors import Conflict, HeadMismatch, Refused

NOBODY = Address("0x" + "0" * 40)

EPOCH_STATUSES = tuple(EpochStatus)
"""The statuses stand in the order of the contract's enum."""


class AdministrationClient:
    """Implements :class:`veil.cluster.chain.administration.Administration`, and the further calls that the command line makes."""

    _contract: Contract

    @abstractmethod
    async def _send(self, function: str, *args: Any, value_wei: int = 0) -> SentReceipt: ...

    # what the registry's code can do

    async def asks_consent(self) -> bool:
        """True if the registry asks an account before it becomes an operator or an owner.

        The release that added this also brought organisations, :meth:`add_evidence`, and leaving during a guardian's pause.
        """
        return await self._read_newer("organisationOf", NOBODY) is not None

    async def _require_consent_release(self, action: str) -> None:
        """Raises Conflict if the registry's code is older than the release that brought consent, and ``action`` with it."""
        if not await self.asks_consent():
            raise too_old(action)

    async def _read_newer(self, function: str, *args: Any) -> Any:
        """Calls a view that never reverts, and returns its value; None if the registry's code is too old to have the view."""
        try:
            return await self._contract.read(function, *args)
        except Refused:
            return None

    # namespaces

    async def set_access(self, namespace: NamespaceId, account: Address, rights: Right) -> None:
        await self._send("setAccess", namespace, account, int(rights))

    async def rights_of(self, namespace: NamespaceId, account: Address) -> Right:
        return Right(await self._contract.read("rightsOf", namespace, account))

    async def set_namespace_owner(self, namespace: NamespaceId, owner: Address) -> None:
        """Offers a namespace, as its owner or an administrator; the same call by ``owner`` accepts it.

        That ends the rights that the old owner gave, and its home nodes. Naming the present owner withdraws an offer. If
        :meth:`asks_consent` is false, the first call hands the namespace over.
        """
        await self._send("setNamespaceOwner", namespace, owner)

    async def set_namespace_owner_role(self, namespace: NamespaceId, role: bytes) -> None:
        """Offers a namespace to all holders of ``role`` (32 bytes); the same call by one of them accepts it."""
        await self._send("setNamespaceOwnerRole", namespace, role)

    async def offered_owner(self, namespace: NamespaceId) -> Address | None:
        """Returns the account that may accept the namespace, or a role's address; None without an offer."""
        return _address_or_none(await self._read_newer("offeredOwner", namespace))

    async def namespace_owner(self, namespace: NamespaceId) -> NamespaceOwner:
        address, role = await self._contract.read("ownerOf", namespace)
        return NamespaceOwner(Address(address), bytes(role) if any(role) else b"")

    async def set_home_peers(self, namespace: NamespaceId, peers: Sequence[PeerId]) -> None:
        await self._send("setHomePeers", namespace, list(peers))

    async def home_peers_digest(self, namespace: NamespaceId) -> Digest:
        """Returns Keccak-256 over the ABI encoding of the list of home nodes; zero if there are none."""
        return Digest(bytes(await self._contract.read("homePeersDigest", namespace)))

    async def set_decision_limit(self, namespace: NamespaceId, per_epoch: int) -> None:
        """Limits the decisions of one key epoch for ``namespace``; 0 sets no limit.

        A namespace of 16 zero bytes sets the default for namespaces without a limit of their own. Committee members count the
        decisions in their journals.
        """
        await self._send("setDecisionLimit", namespace, per_epoch)

    async def decision_limit(self, namespace: NamespaceId) -> int:
        return int(await self._contract.read("decisionLimit", namespace))

    async def set_restricted(self, restricted: bool) -> None:
        """Sets whether only holders of REQUESTER create namespaces."""
        await self._send("setRestricted", restricted)

    async def is_restricted(self) -> bool:
        return bool(await self._contract.read("isRestricted"))

    # nodes and stakes

    async def set_node_labels(self, peer: PeerId, labels: Digest) -> None:
        """Sets the digest of a node's labels. An administrator or the node's operator may, and the event names the account."""
        await self._send("setNodeLabels", peer, labels)

    async def node_labels(self, peer: PeerId) -> Digest:
        return Digest(bytes(await self._contract.read("nodeLabels", peer)))

    async def approve_node_of(self, peer: PeerId, operator: Address) -> None:
        """Makes a Pending node Active if ``operator`` is still its operator. Raises Conflict otherwise.

        If the registry's code is too old for ``approveNodeOf``, this checks the operator first, and then approves the node.
        """
        if await self._knows_payees():
            await self._send("approveNodeOf", peer, operator)
            return
        present_operator = Address((await self._contract.read("getNode", peer))[0])
        if present_operator != operator:
            raise Conflict(f"the node is operated by {present_operator} now", hint="verify its proof and approve that")
        await self._send("approveNode", peer)

    async def set_operator(self, peer: PeerId, operator: Address, proof: bytes) -> None:
        """Offers a node to ``operator``, which accepts by the same call. The node's payee offers it, or else its operator.

        Naming the present operator withdraws an offer. If :meth:`asks_consent` is false, the first call hands the node over.
        ``proof`` is as for a registration.
        """
        await self._require_payees()
        await self._send("setOperator", peer, operator, proof)

    async def offered_operator(self, peer: PeerId) -> Address | None:
        """Returns the account that may accept the node, or None without an offer."""
        return _address_or_none(await self._read_newer("offeredOperator", peer))

    async def awaits_operator(self, peer: PeerId) -> bool:
        """True if an administrator registered the node, and cannot approve it until its operator confirms."""
        return bool(await self._read_newer("awaitsOperator", peer))

    async def reassign_node(self, peer: PeerId, operator: Address) -> None:
        """Replaces a squatter's Pending registration by one for ``operator``, without a proof. Only an administrator may."""
        await self._require_consent_release("replace a registration")
        await self._send("reassignNode", peer, operator)

    async def organisation_of(self, account: Address) -> Address:
        """Returns the approved account from which ``account`` took over its first node, else ``account`` itself."""
        return _address_or_none(await self._read_newer("organisationOf", account)) or account

    async def take_turn(self, shard: Shard) -> int:
        """Reserves the shard's next free turn: a time in which no other organisation appends to its placement log.

        Returns when the turn begins, in Unix time.
        """
        receipt = await self._send("takeTurn", shard)
        return int.from_bytes(_log_of(receipt, "TurnTaken").data, "big")

    async def set_payee(self, peer: PeerId, payee: Address) -> None:
        """Names the account that gets the stake back in place of the operator.

        The operator names the first payee. After that, only the payee may name another.
        """
        await self._require_payees()
        await self._send("setPayee", peer, payee)

    async def payee_of(self, peer: PeerId) -> Address | None:
        """Returns the node's payee, or None if the operator is paid.

        A registry whose code is too old for payees always pays the operator.
        """
        return _address_or_none(await self._read_newer("payeeOf", peer))

    async def _knows_payees(self) -> bool:
        """True if the registry's code has payees. The same release brought ``setOperator`` and ``approveNodeOf``."""
        return await self._read_newer("payeeOf", bytes(32)) is not None

    async def _require_payees(self) -> None:
        if not await self._knows_payees():
            raise too_old("change a node's operator or payee")

    async def stake(self, peer: PeerId, amount_wei: int) -> None:
        """Stakes ether of this account for a node. The node's operator or payee can withdraw it after the node has left."""
        await self._send("stake", peer, value_wei=amount_wei)

    async def slash(self, peer: PeerId, amount_wei: int, reason: Digest) -> None:
        await self._send("slash", peer, amount_wei, reason)

    async def pay_pool(self, to: Address, amount_wei: int) -> None:
        """Credits ``to`` with a part of what was forfeited. Only an administrator may."""
        await self._send("payPool", to, amount_wei)

    async def withdraw(self, to: Address) -> None:
        """Withdraws everything that this account is credited with."""
        await self._send("withdraw", to)

    async def set_stake_terms(self, terms: StakeTerms) -> None:
        """Sets the terms of stakes. If there are stakes, new periods and a higher bond wait for the present unbonding period.

        If a period grows, they wait for TERMS_NOTICE_S at least.
        """
        values = (terms.min_stake_wei, terms.dispute_bond_wei, terms.unbond_period_s, terms.resolve_period_s)
        await self._send("setStakeTerms", values)

    async def stake_terms(self) -> StakeTerms:
        stake, bond, unbond, resolve = await self._contract.read("stakeTerms")
        return StakeTerms(
            min_stake_wei=int(stake), dispute_bond_wei=int(bond), unbond_period_s=int(unbond), resolve_period_s=int(resolve)
        )

    async def dispute_bond(self) -> int:
        """Returns the bond that a dispute needs now, in wei. It is below that of :meth:`stake_terms` while a raise is pending."""
        bond = await self._read_newer("disputeBond")
        return (await self.stake_terms()).dispute_bond_wei if bond is None else int(bond)

    async def stake_of(self, peer: PeerId) -> Bond:
        amount, unbond_at, disputes = await self._contract.read("stakeOf", peer)
        return Bond(int(amount), int(unbond_at), int(disputes))

    async def credit_of(self, account: Address) -> int:
        """Returns what ``account`` can withdraw, in wei."""
        return int(await self._contract.read("creditOf", account))

    async def slashed_pool(self) -> int:
        """Returns what the pool of forfeited stakes holds, in wei."""
        return int(await self._contract.read("slashedPool"))

    # disputes

    async def dispute_placement(
        self,
        shard: Shard,
        sequence: int,
        leaf: Digest,
        proof: Sequence[Digest],
        *,
        accused: PeerId,
        evidence: Digest,
        bond_wei: int,
    ) -> Digest:
        """Opens a dispute over a leaf of the log, and returns its id. Raises NotFound if the leaf is not in the log."""
        arguments = (shard, sequence, leaf, list(proof), accused, evidence)
        return _dispute_of(await self._send("disputePlacement", *arguments, value_wei=bond_wei))

    async def dispute_append(self, shard: Shard, sequence: int, *, accused: PeerId, evidence: Digest, bond_wei: int) -> Digest:
        """Opens a dispute over a whole append, and returns its id. Raises NotFound if the append is not in the log."""
        return _dispute_of(await self._send("disputeAppend", shard, sequence, accused, evidence, value_wei=bond_wei))

    async def dispute_deployment(self, assignment: Digest, *, accused: PeerId, evidence: Digest, bond_wei: int) -> Digest:
        """Opens a dispute over an assignment that ``anchor_deployment`` has recorded for audits, and returns its id."""
        return _dispute_of(await self._send("disputeDeployment", assignment, accused, evidence, value_wei=bond_wei))

    async def add_evidence(self, dispute: Digest, evidence: Digest) -> None:
        """Adds evidence to an open dispute. Any account may, without a bond."""
        await self._require_consent_release("add evidence to a dispute")
        await self._send("addEvidence", dispute, evidence)

    async def resolve_dispute(self, dispute: Digest, *, upheld: bool, slash_wei: int, reason: Digest) -> None:
        """Decides a dispute, which only an arbiter may. ``slash_wei`` counts if it is upheld."""
        await self._send("resolveDispute", dispute, upheld, slash_wei, reason)

    async def lapse_dispute(self, dispute: Digest) -> None:
        """Lets a dispute lapse. Any account may, after the deadline."""
        await self._send("lapseDispute", dispute)

    async def get_dispute(self, dispute: Digest) -> Dispute:
        accused, by, deadline, status, bond = await self._contract.read("getDispute", dispute)
        return Dispute(PeerId(bytes(accused)), Address(by), int(deadline), logs.DISPUTE_STATUSES[status], int(bond))

    # key epochs

    async def publish_epoch(self, epoch: Epoch, digest: Digest, parts: EpochDigests) -> None:
        """Publishes an epoch as prepared, or as active if no other is."""
        await self._send("publishEpoch", epoch, digest, _digests_to_abi(parts))

    async def activate_epoch(self, epoch: Epoch) -> None:
        await self._send("activateEpoch", epoch)

    async def retire_epoch(self, epoch: Epoch) -> None:
        await self._send("retireEpoch", epoch)

    async def get_epoch(self, epoch: Epoch) -> EpochRecord:
        digest, status_index, values = await self._contract.read("getEpoch", epoch)
        status = EPOCH_STATUSES[status_index]
        return EpochRecord(status, Digest(bytes(digest)), None if status is EpochStatus.NONE else _digests_from_abi(values))

    async def active_epoch(self) -> Epoch:
        """Returns the active epoch, or 0 if there is none."""
        return Epoch(int(await self._contract.read("activeEpoch")))

    # images

    async def set_image_root(self, root: Digest, images: Digest) -> None:
        """Allows the images under ``root`` and no others (zero: all). ``images`` is the digest of their list."""
        await self._send("setImageRoot", root, images)

    async def is_image_allowed(self, manifest: Digest, proof: Sequence[Digest]) -> bool:
        return bool(await self._contract.read("isImageAllowed", manifest, list(proof)))

    async def commit_image(self, name: Digest, manifest: Digest) -> None:
        """Binds a name to a manifest; ``name`` is the Keccak-256 of the reference without a digest.

        A zero manifest removes the binding.
        """
        await self._send("commitImage", name, manifest)

    async def image_manifest(self, name: Digest) -> Digest:
        """Returns the manifest that is committed for ``name``, or zero if there is none."""
        return Digest(bytes(await self._contract.read("imageManifest", name)))

    # roles and pause

    async def grant_role(self, role: str, account: Address) -> None:
        """Grants a role by its name; ``DEFAULT_ADMIN_ROLE`` stands above all other roles."""
        await self._send("grantRole", role_id(role), account)

    async def revoke_role(self, role: str, account: Address) -> None:
        await self._send("revokeRole", role_id(role), account)

    async def set_role_admin(self, role: str, admin_role: str) -> None:
        """Lets the holders of ``admin_role`` grant and revoke ``role`` from now on."""
        await self._send("setRoleAdmin", role_id(role), role_id(admin_role))

    async def has_role(self, role: str, account: Address) -> bool:
        return bool(await self._contract.read("hasRole", role_id(role), account))

    async def set_paused(self, paused: bool) -> None:
        """Begins or ends a pause. A guardian pauses, once and for PAUSE_MAX_S; an administrator ends it."""
        await self._send("pause" if paused else "unpause")


def _address_or_none(account: str | None) -> Address | None:
    return None if account in (None, NOBODY) else Address(str(account))


def too_old(what: str) -> Conflict:
    return Conflict(
        f"the registry's code is from an earlier release, which cannot {what}",
        hint="run `veil registry upgrade`, by a vote or as an administrator",
    )


def _digests_to_abi(parts: EpochDigests) -> tuple[Any, ...]:
    return (parts.public_key, parts.evaluation_keys, parts.circuits, parts.committee, parts.size, parts.threshold)


def _digests_from_abi(values: Any) -> EpochDigests:
    key, evaluation, circuits, committee, size, threshold = values
    return EpochDigests(
        public_key=Digest(bytes(key)),
        evaluation_keys=Digest(bytes(evaluation)),
        circuits=Digest(bytes(circuits)),
        committee=Digest(bytes(committee)),
        size=int(size),
        threshold=int(threshold),
    )


def _dispute_of(receipt: SentReceipt) -> Digest:
    return Digest(_log_of(receipt, "DisputeOpened").topics[2])


def _log_of(receipt: SentReceipt, event: str) -> logs.RawLog:
    for log in receipt.logs:
        if log.topics[0] == logs.topic_of(event):
            return log
    raise HeadMismatch(f"a receipt has no event {event}", hint="ask another RPC endpoint")
