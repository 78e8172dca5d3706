"""A member of the planned committee signs a report, deals if it is a dealer, and consents to the result.

With its *report* the member takes its seat in the ceremony. The report has the one-time key to which the dealers seal
its share.
"""

import shutil
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from veil.base.types import Digest, Epoch, PeerId
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import NotFound, Untrusted
from veil.model.wire.dealers import TWIN_RUNS, decode_epoch
from veil.model.wire.peers.consents import OperatorConsent
from veil.model.wire.peers.key_renewal import BegunRenewal, RenewalPlan
from veil.node.conditions.health import ConditionVerdict
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.peers.member import LocalMember
from veil.node.renewal import verdicts
from veil.node.renewal.dealer import OwnDealer
from veil.node.renewal.ledger import UNUSUAL_MAX, RenewalGrounds, RenewalLedger
from veil.node.renewal.ports import RenewalMachine
from veil.node.renewal.statuses import CommitteeStatuses, name_in
from veil.node.renewal.usability import older_nodes, planned_epoch
from veil.secrecy.ceremony.committee import sign_report
from veil.secrecy.ceremony.joint.files import CeremonyFiles, unfinished_epoch
from veil.secrecy.ceremony.post.leftovers import STATE
from veil.secrecy.ceremony.sealing_keys import SealingKeys

DEALERS_STAYING_MIN = 2
"""In a founded cluster a new ceremony may follow an unfinished one if this many of its dealers stay.

Each of them has the evidence of how the other behaved.
"""


class OwnSeat:
    """Does this node's part up to its consent. Methods raise VeilError and OSError."""

    def __init__(self, member: LocalMember, directory: Path, machine: RenewalMachine) -> None:
        self.ledger = RenewalLedger(directory, member.clock)
        self.dealer = OwnDealer(member, directory, self.ledger, machine)
        self._member = member
        self._peer = member.identity.peer_id
        self._directory = directory
        self._machine = machine
        self._consents = ConsentFiles(directory)
        self._files = CeremonyFiles(directory / STATE)
        self._reported: dict[RenewalPlan, str] = {}

    @property
    def follows_members(self) -> bool:
        """True in a founded cluster, if the operator has consented that the committee follows its organisations."""
        return self._consents.follows_members and self._member.projection.council() is not None

    def report(self, plan: RenewalPlan) -> str:
        """Returns this member's report for ``plan``; empty until it is willing to begin."""
        begun = self.ledger.begun
        return begun.reports[plan.committee.index(self._peer)] if begun and begun.plan == plan else self._reported.get(plan, "")

    async def begin(self, statuses: CommitteeStatuses) -> ConditionVerdict:
        """Makes the report, and binds this member to the ceremony once all have one."""
        records = self._member.projection.organisations() if self.follows_members else ()
        organisations = tuple(row.joined for row in records if row.has_vote)
        plan = statuses.plan
        grounds = RenewalGrounds(statuses.is_worn(self._peer), organisations)
        if refusal := self._refusal(plan, grounds):
            return verdicts.stopped(refusal)
        if lack := statuses.absence(plan.committee) or older_nodes(self._member):
            return verdicts.waits(lack)
        self.ledger.note_report(plan)
        if plan not in self._reported:
            self._machine.check_evaluator()
            number = Epoch(plan.epoch)
            sealing = (number, SealingKeys(self._directory).make(number))
            self._reported = {plan: sign_report(self._member.identity, self._member.cluster, plan.parameters, sealing)}
        if lack := statuses.lack("a report with a one-time key (`veil why keys` there)", statuses.has_report):
            return verdicts.waits(lack)
        reports = tuple(statuses.heard[peer].report for peer in plan.committee)
        shutil.rmtree(self.ledger.out, ignore_errors=True)
        self.ledger.begin(BegunRenewal(plan=plan, reports=reports), grounds)
        return verdicts.under_way("all members have reported")

    async def make(self, begun: BegunRenewal, statuses: CommitteeStatuses) -> ConditionVerdict:
        """Deals, or waits for the epoch that all dealers name."""
        if self._peer in begun.plan.dealers:
            return self.dealer.advance(begun, statuses)
        if made := statuses.agreed_digest():
            await planned_epoch(self._member, begun.plan, made)
            self.ledger.update(replace(begun, made=made))
        return statuses.dealers_verdict()

    def consent(self, begun: BegunRenewal) -> bool:
        """Consents to the epoch that was made. False if the operator has consented to another one of its number."""
        number = Epoch(begun.plan.epoch)
        if (consent := self._consents.consents().get(number)) is None:
            self._consents.put_consent(number, consent := OperatorConsent(digest=begun.made, alone=False))
        return consent.digest == begun.made

    def is_checking(self, begun: BegunRenewal) -> bool:
        """True while this node's dealer checks the other dealers, after one of the ceremony's runs was picked.

        Ending it then would leave all of them suspected of cheating.
        """
        return self.dealer.is_running and not self._suspects().isdisjoint(begun.plan.dealers)

    async def leave(self, begun: BegunRenewal, present: RenewalPlan) -> None:
        """Ends a ceremony whose plan is not the present one, or stops if the next one would be a cheat's new chance."""
        await self.dealer.close()
        has_lost = self.follows_members and not set(begun.plan.dealers) <= self._member.projection.members().keys()
        if begun.plan.follows == present.follows and not (has_lost and self._suspects().isdisjoint(present.dealers)):
            if begun.stopped:
                return
            if self._suspects().intersection(begun.plan.dealers):
                reason = "the plan changed before the ceremony was checked, and a new ceremony could give a cheat another chance"
                self.ledger.update(replace(begun, stopped=f"{reason}. End this one with `veil key ceremony --give-up`"))
                return
        if unfinished_epoch(self._directory / STATE) == begun.plan.epoch:
            with self._files.locked():
                self._files.discard()
        if begun.made and begun.made not in {row.digest for row in self._member.projection.epochs()}:
            self._drop_unpublished(begun)
        shutil.rmtree(self.ledger.out, ignore_errors=True)
        self.ledger.update(None)

    def _drop_unpublished(self, begun: BegunRenewal) -> None:
        self._consents.drop_consent(Epoch(begun.plan.epoch), begun.made)
        if self._peer in begun.plan.dealers:
            blobs = BlobStore(self._directory / "blobs")
            with suppress(NotFound, Untrusted):
                blobs.drop(Digest(decode_epoch(blobs.read(Digest(begun.made))).evaluation_keys))

    def _refusal(self, plan: RenewalPlan, grounds: RenewalGrounds) -> str:
        projection = self._member.projection
        if plan.epoch in self._consents.consents():
            path = self._consents.consent_path(Epoch(plan.epoch))
            return f"this node's operator has held a ceremony for it: publish that epoch, or delete {path}"
        dealing = {row.organisation for row in projection.nodes() if row.peer in plan.dealers}
        for peer in sorted(self._suspects().difference(plan.dealers)):  # the ceremony itself refuses a dealer
            if (row := projection.node(peer)) is not None and row.organisation in dealing:
                return (
                    f"{name_in(projection, peer)} has cheated or stopped in an earlier ceremony, and another node of its "
                    f"organisation would deal. The record is in {self._directory / STATE}"
                )
        for earlier in self.ledger.unfinished(plan):
            staying = len(set(earlier.dealers).intersection(plan.dealers))
            if self.follows_members and (plan.runs == TWIN_RUNS or staying >= DEALERS_STAYING_MIN):
                continue
            if lost := ", ".join(name_in(projection, peer) for peer in earlier.dealers if peer not in plan.dealers):
                return (
                    f"an unfinished ceremony has lost {lost}, and a new one could give a cheat another chance. Only dealers have "
                    "the evidence: ask their operators how it ended"
                )
        if not self.ledger.allows(plan, grounds):
            return f"this node has begun {UNUSUAL_MAX} unusual ceremonies in a row"
        return ""

    def _suspects(self) -> set[PeerId]:
        """Returns the nodes that have cheated, or that may have escaped a check by stopping."""
        stopped = {row.peer for row in self._member.projection.nodes() if self._files.stops_of(row.peer, besides=None)}
        return stopped | {PeerId(evidence.cheat) for evidence in self._files.evidence().values()}
