"""Gathers the evidence of a placement from this node and others, and lets :mod:`veil.secrecy.placement.audit` judge it.

A member of the round's committee may ask for the leaf and the coordinator's transcript, which has the marks of only those nodes
whose keys the committee was asked for. A home node of the workload may ask for the leaf, which each renewal brings it anyway, and
for a takeover, which names only leaves of its namespace. Other nodes get nothing. Telemetry is never sent: a node that has it
repeats the evaluation itself.
"""

import asyncio
import base64
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from veil.base.identity import peer_id_text
from veil.base.types import SHARDS, Digest, Obj, ObjectId, PeerId, RoundId, Shard, namespace_of
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import DigestMismatch, Forbidden, InvalidInput, NotFound, VeilError
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal import Binding
from veil.model.store.rows import LogRow
from veil.model.store.transcripts import Role, Transcripts
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.merkle import leaf_hash, proof_of, root_of
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.audits import (
    AuditAnswer,
    AuditQuestion,
    MarkAuditAnswer,
    SignedAuditAnswer,
    TakeoverAuditAnswer,
    answer_with,
    read_answer,
)
from veil.model.wire.placement.rounds import Bound, Countersigned, Leaf, LeafBatch, Transcript, read_bound
from veil.secrecy.access.access import Access
from veil.secrecy.access.table import Content, Party
from veil.secrecy.placement.audit import CheckState, Evidence, Report, audit, is_proof_for
from veil.secrecy.placement.committee.request import demand_vector
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_signed
from veil.secrecy.placement.log.records import has_digest_in, is_of_other_round, is_takeover_of, is_transcript_of
from veil.secrecy.placement.messages import read_commits, read_round
from veil.secrecy.placement.rules.draws import places_of

log = logging.getLogger(__name__)

Verify = Callable[[Shard, int, Digest, Sequence[Digest]], Awaitable[bool]]
"""Whether the contract has a leaf (shard, sequence, leaf, Merkle proof)."""

AUDIT = "audit/1"
ASK_DEADLINE_S = 5.0
"""How long to wait for another node's answer, or for a content."""

VERDICTS = {CheckState.OK: "agreed", CheckState.LIE: "lie", CheckState.MISSING: "incomplete"}


class Auditing:
    """Implements the API's Auditor, and answers other nodes' auditors."""

    def __init__(
        self,
        *,
        local: Local,
        access: Access,
        mesh: Mesh,
        transcripts: Transcripts,
        bindings: Callable[[], list[Binding]],
        verify: Verify | None = None,
        name_of: Callable[[Envelope], str] = lambda envelope: envelope.name,
    ) -> None:
        self._local = local
        self._access = access
        self._verify = verify
        self._name_of = name_of
        self._mesh = mesh
        self._transcripts = transcripts
        self._bindings = bindings
        self._evaluating = asyncio.Lock()
        """Audits evaluate one at a time, so that they cannot fill the evaluator's queue."""
        mesh.serve(AUDIT, CheckedHandler(self._check, self._serve))

    # for this node's users

    async def audit(self, name: str, *, leaf: str = "", ask_contract: bool = False) -> Obj:
        """Returns the report on the Placement ``name``. Raises NotFound, InvalidInput.

        With ``ask_contract`` the contract verifies the leaf, which tells the RPC endpoint what a user here cares about.
        """
        row, batch, index, gaps = await self._leaf_of(name, leaf)
        evidence = await self._gather_evidence(row, batch, index, gaps, ask_contract=ask_contract)
        return self._format_report(_name_of(row, index) if leaf else name, evidence, audit(self._local, evidence))

    async def transcript(self, name: str, *, leaf: str = "") -> Obj:
        """Returns what this node itself keeps of the placement, in canonical encoding (base64).

        Raises NotFound, Forbidden, InvalidInput, DigestMismatch.
        """
        row, batch, index, _ = await self._leaf_of(name, leaf)
        bound = self._own_bound(Digest(batch.leaves[index])) if batch and index < len(batch.leaves) else None
        transcripts: dict[Role, Transcript] = {}
        if bound is not None:
            for role in _ROLES:
                if (transcript := self._own_transcript(bound.leaf, role)) is not None:
                    transcripts[role] = transcript
        if bound is None:
            raise NotFound(f"this node has no record of placement {name}", hint="ask the node that coordinated or runs it")
        if not self._may_show(bound):
            raise Forbidden(
                f"placement {name} is of a namespace that this node may not view",
                hint=f"its operator finds the files transcripts/{bound.leaf.round.hex()}.* in the node's directory",
            )
        return {
            "placement": _name_of(row, index) if leaf else name,
            "shard": row.shard,
            "sequence": row.sequence,
            "bound": _to_base64(encode(bound)),
            "transcripts": [
                {"role": role, "content": _to_base64(encode(transcript))} for role, transcript in transcripts.items()
            ],
        }

    async def _leaf_of(self, name: str, leaf: str) -> tuple[LogRow, LeafBatch | None, int, dict[str, str]]:
        shard, sequence, index = parse_name(name)
        row = self._local.view.log_at(shard, sequence) if shard < SHARDS else None
        if row is None or (index is not None and index >= row.count):
            raise NotFound.of_object("placements.veil.dev", name, hint="`veil get placements` lists the newest")
        gaps: dict[str, str] = {}
        try:
            batch = decode(await self._mesh.get(row.data, deadline_s=ASK_DEADLINE_S), LeafBatch)
        except VeilError as error:
            batch = None
            gaps["batch"] = error.message
        if index is None and leaf and batch is not None:
            index = _index_of(leaf, row, batch)
        if index is None and row.count > 1:
            last = row.count - 1
            raise InvalidInput(f"append {name} has {row.count} leaves", hint=f"name one of them: {name}-0 to {name}-{last}")
        return row, batch, index or 0, gaps

    # evidence

    async def _gather_evidence(
        self, row: LogRow, batch: LeafBatch | None, index: int, gaps: dict[str, str], *, ask_contract: bool
    ) -> Evidence:
        fields: dict[str, Any] = {}
        if batch is not None and index < len(batch.leaves):
            leaf = Digest(batch.leaves[index])
            fields |= await self._collect_records(row, leaf, gaps)
            fields["verified"] = await self._verify_on_chain(row, batch, index, gaps) if ask_contract else None
        bound: Bound | None = fields.get("bound")
        member = self._find_transcript(bound.leaf, "member", gaps) if bound is not None else None
        in_committee = self._local.epoch is not None and self._local.peer in self._local.epoch.key_epoch.committee
        evaluation = await self._evaluate_again(member, gaps) if member is not None else None
        return Evidence(
            row=row,
            index=index,
            batch=batch,
            member=member,
            in_committee=in_committee,
            evaluation=evaluation,
            gaps=gaps,
            **fields,
        )

    async def _verify_on_chain(self, row: LogRow, batch: LeafBatch, index: int, gaps: dict[str, str]) -> bool | None:
        """Returns whether the contract has the leaf; None if it cannot be asked, or does not answer."""
        if self._verify is None:
            return None
        leaves = [Digest(leaf) for leaf in batch.leaves]
        try:
            return await self._verify(Shard(row.shard), row.sequence, leaves[index], proof_of(leaves, index))
        except VeilError as error:
            gaps["verified"] = error.message
            return None

    async def _collect_records(self, row: LogRow, leaf: Digest, gaps: dict[str, str]) -> dict[str, Any]:
        """Returns the leaf and the coordinator's transcript, as fields of Evidence.

        It looks on this node first, then asks the appender's nodes, and then all other live members. A record that does not
        belong to the leaf counts only if no node has one that does, so that it hides nothing and its supplier can be named.
        """
        answers = [(self._local.peer, self._own_records(leaf, gaps)[1])]
        appenders = {node.peer for node in self._local.view.nodes() if node.confirmed_operator == row.sender}
        alive = [member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE]
        others = [peer for peer in alive if peer != self._local.peer]
        for group in ([peer for peer in others if peer in appenders], [peer for peer in others if peer not in appenders]):
            fitting = self._fitting_records(answers, row, leaf)
            if "bound" in fitting and fitting.keys() & {"coordinator", "takeover"}:
                break
            answers += await self._ask(group, leaf)
        return _first_records(answers) | self._fitting_records(answers, row, leaf)

    def _fitting_records(self, answers: Sequence[tuple[PeerId, AuditAnswer]], row: LogRow, digest: Digest) -> dict[str, Any]:
        """Returns the first record of each kind that belongs to the leaf, as fields of Evidence."""
        fields: dict[str, Any] = {}
        for peer, answer in answers:
            if answer.bound is not None and leaf_hash(answer.bound.leaf) == digest and is_proof_for(answer.bound, row):
                fields = {"bound": answer.bound, "bound_from": peer}
                break
        if not fields:
            return fields
        leaf = fields["bound"].leaf
        cluster = self._local.cluster
        for peer, answer in reversed(answers):
            kept = answer.transcript
            if kept is not None and kept.open.signer == peer and is_transcript_of(kept, leaf, cluster):
                fields |= {"coordinator": kept, "coordinator_from": peer}
            if isinstance(answer, TakeoverAuditAnswer) and is_takeover_of(answer.takeover, leaf, cluster):
                fields |= {"takeover": answer.takeover, "takeover_from": peer}
            signed = _signed_in(answer)
            if signed is not None and signed.leaf == leaf and is_signed(self._local, signed):
                fields |= {"signed": signed}
        return fields

    async def _ask(self, peers: Sequence[PeerId], leaf: Digest) -> list[tuple[PeerId, AuditAnswer]]:
        question = encode(AuditQuestion(leaf=leaf))

        async def ask_peer(peer: PeerId) -> tuple[PeerId, AuditAnswer] | None:
            try:
                answer = await self._mesh.request(peer, AUDIT, question, deadline_s=ASK_DEADLINE_S)
                return peer, read_answer(answer)
            except VeilError as error:
                log.info("%s reports nothing about leaf %s: %s", peer_id_text(peer)[-8:], leaf.hex()[:16], error.message)
                return None

        return [answer for answer in await asyncio.gather(*(ask_peer(peer) for peer in peers)) if answer is not None]

    async def _evaluate_again(self, member: Transcript, gaps: dict[str, str]) -> Digest | None:
        """Repeats the round's evaluation on this node's telemetry. On failure, returns None and puts the reason in ``gaps``."""
        parts = self._local.epoch
        try:
            opened, inputs = read_round(self._local, member.open, member.inputs)
            commits = read_commits(self._local, opened, inputs)
            if parts is None or parts.key_epoch.epoch != opened.epoch or parts.evaluator is None:
                raise NotFound("no evaluator of that key epoch runs here (see `veil doctor`)")
            vectors = dict(zip(commits, member.telemetry, strict=False))
            places = places_of(opened, vectors)
            telemetry = [vectors.get(peer) for peer in places.order]
            demand = demand_vector(self._local, opened, await self._mesh.get(Digest(opened.demand), deadline_s=ASK_DEADLINE_S))
            if demand is None:
                raise DigestMismatch("the workload's demand is not the one that the opening names, or its proof is invalid")
            async with self._evaluating:
                return sha256(places.lot + (await parts.evaluator.evaluate_for_audit(opened.circuit, demand, telemetry)).result)
        except VeilError as error:
            gaps["evaluation"] = error.message
            return None

    # what this node keeps

    def _own_bound(self, leaf: Digest) -> Bound | None:
        """Returns the leaf's Bound if this node has it, as the round's coordinator or as its winner."""
        if (bound := self._transcripts.find_leaf(leaf)) is not None:
            return bound
        held = (read_bound(binding.bound) for binding in self._bindings() if binding.bound)
        return next((bound for bound in held if isinstance(bound, Bound) and leaf_hash(bound.leaf) == leaf), None)

    def _own_records(self, leaf: Digest, gaps: dict[str, str]) -> tuple[Leaf | None, AuditAnswer]:
        """Returns what the leaf stands for, and this node's records of it. A damaged file is missing, and noted in ``gaps``."""
        try:
            bound = self._own_bound(leaf)
            signed = self._transcripts.find_signed(leaf)
            decision = bound or signed  # another node may have appended what this one decided
            takeover = self._transcripts.find_takeover(RoundId(decision.leaf.round)) if decision else None
        except VeilError as error:
            log.error("%s", error.message)
            gaps["bound"] = error.message
            decision = None
        if decision is None:
            return None, AuditAnswer(bound=None, transcript=None)
        if takeover is not None and is_takeover_of(takeover, decision.leaf, self._local.cluster):
            return decision.leaf, TakeoverAuditAnswer(bound=bound, transcript=None, takeover=takeover)
        transcript = self._find_transcript(decision.leaf, "coordinator", gaps)
        return decision.leaf, answer_with(bound, transcript, signed)

    def _own_transcript(self, leaf: Leaf, role: Role) -> Transcript | None:
        """Returns this node's transcript of the leaf's round. Raises DigestMismatch.

        A member's own evaluation may differ from the one that the leaf names, and an audit has to show that.
        """
        transcript = self._transcripts.find(RoundId(leaf.round), role)
        if transcript is None or is_of_other_round(transcript, leaf, self._local.cluster):
            return None
        return transcript if role == "member" or has_digest_in(transcript, leaf) else None

    def _find_transcript(self, leaf: Leaf, role: Role, gaps: dict[str, str]) -> Transcript | None:
        try:
            return self._own_transcript(leaf, role)
        except VeilError as error:
            log.error("%s", error.message)
            gaps[role] = error.message
            return None

    # for others

    async def _check(self, peer: PeerId, payload: bytes) -> AuditAnswer:
        """Returns the records of a leaf that another node may read. Raises Forbidden, NotFound."""
        leaf, answer = self._own_records(Digest(decode(payload, AuditQuestion).leaf), {})
        if leaf is None:
            raise NotFound("no such leaf is known here")
        epoch = self._local.epoch.key_epoch if self._local.epoch else None
        is_in_committee = epoch is not None and epoch.epoch == leaf.epoch and peer in epoch.committee
        namespace = namespace_of(leaf.object_id)
        if Content.TRANSCRIPTS in self._access.readable_contents(
            AUDIT, peer, namespace, [Party.COMMITTEE] if is_in_committee else []
        ):
            return answer
        self._access.check(AUDIT, peer, namespace)
        return answer if isinstance(answer, TakeoverAuditAnswer) else AuditAnswer(bound=answer.bound, transcript=None)

    async def _serve(self, readable: AuditAnswer) -> bytes:
        return encode(readable)

    # what is shown

    def _format_report(self, name: str, evidence: Evidence, report: Report) -> Obj:
        bound = evidence.bound
        document: Obj = {
            "placement": name,
            "verdict": VERDICTS[report.state],
            "block": evidence.row.block,
            "reevaluated": evidence.evaluation is not None,
            "checks": [
                {
                    "check": result.check,
                    "state": str(result.state),
                    "message": result.message,
                    "liars": [self._describe_node(peer) for peer in result.liars],
                }
                for result in report.results
            ],
            "liars": [self._describe_node(peer) for peer in report.liars],
        }
        if bound is not None:
            document |= {"checked": bound.leaf.checked, "round": bound.leaf.round.hex(), "epoch": bound.leaf.epoch}
        if bound is not None and self._may_show(bound):
            row = self._local.view.object(KINDS["Workload"], ObjectId(bound.leaf.object_id))
            envelope = envelope_of(row) if row is not None else None
            document |= {
                "workload": f"{envelope.namespace}/{self._name_of(envelope)}" if envelope else bound.leaf.object_id.hex(),
                "replica": bound.leaf.replica,
                "winner": self._describe_node(PeerId(bound.leaf.peer)),
            }
        return document

    def _may_show(self, bound: Bound) -> bool:
        """True if this node's users may learn which replica was placed. Every committee member still checks the placement."""
        own = self._local.peer
        winner = PeerId(bound.leaf.peer)
        is_host = own == winner or self._access.are_siblings(own, winner)
        return is_host or self._local.view.shows_replicas(own, ObjectId(bound.leaf.object_id))

    def _describe_node(self, peer: PeerId) -> Obj:
        node = next((row for row in self._local.view.nodes() if row.peer == peer), None)
        return {"node": node.name if node else "", "peer": peer_id_text(peer)}


_ROLES: tuple[Role, ...] = ("coordinator", "member")


def _first_records(answers: Sequence[tuple[PeerId, AuditAnswer]]) -> dict[str, Any]:
    """Returns the first record of each kind, unchecked, as fields of Evidence."""
    fields: dict[str, Any] = {}
    for peer, answer in reversed(answers):
        if answer.bound is not None:
            fields |= {"bound": answer.bound, "bound_from": peer}
        if answer.transcript is not None:
            fields |= {"coordinator": answer.transcript, "coordinator_from": peer}
        if isinstance(answer, TakeoverAuditAnswer):
            fields |= {"takeover": answer.takeover, "takeover_from": peer}
        if (signed := _signed_in(answer)) is not None:
            fields |= {"signed": signed}
    return fields


def _signed_in(answer: AuditAnswer) -> Countersigned | None:
    return answer.signed if isinstance(answer, SignedAuditAnswer | MarkAuditAnswer) else None


def _index_of(leaf: str, row: LogRow, batch: LeafBatch) -> int:
    """Returns the leaf's index in the batch, or 0 if a forged batch lacks it.

    Raises NotFound only if the batch is sound. The audit of a forged one must go on, to name the liar.
    """
    leaves = [digest.hex() for digest in batch.leaves]
    if leaf in leaves:
        return leaves.index(leaf)
    if len(leaves) == row.count and root_of([Digest(digest) for digest in batch.leaves]) == row.root:
        raise NotFound(
            f"append {row.shard}-{row.sequence} has no leaf {leaf[:16]}", hint="`veil get placements` lists the newest"
        )
    return 0


def _name_of(row: LogRow, index: int) -> str:
    return f"{row.shard}-{row.sequence}-{index}"


def parse_name(name: str) -> tuple[int, int, int | None]:
    """Returns shard, sequence and index of a Placement's name, ``3-17-0``; the index may be left out. Raises InvalidInput."""
    parts = name.split("-")
    if len(parts) not in (2, 3) or not all(part.isascii() and part.isdigit() and len(part) < 16 for part in parts):
        raise InvalidInput(
            f"{name!r} is not the name of a placement", hint="write shard-sequence-index, as `veil get placements` shows it"
        )
    shard, sequence, *index = map(int, parts)
    return shard, sequence, index[0] if index else None


def _to_base64(content: bytes) -> str:
    return base64.b64encode(content).decode()
