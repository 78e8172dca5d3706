"""Finds this node's next step of a renewal, answers the other nodes, and words the condition KeysRenewed."""

import logging
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from msgspec.structs import replace

from veil.base.types import Digest, PeerId
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import VeilError
from veil.model.manifest.bundled import bundled_plan
from veil.model.wire.codec import digest, encode
from veil.model.wire.dealers import decode_epoch
from veil.model.wire.peers.key_renewal import BegunRenewal, MembershipTerms, RenewalPlan, RenewalStatus, StandingConsent
from veil.model.wire.policy import least_version_in
from veil.node.conditions.health import ConditionVerdict
from veil.node.epochs.budget import WARN_PART
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.peers.member import LocalMember
from veil.node.renewal import verdicts
from veil.node.renewal.handover import EpochHandover
from veil.node.renewal.plan import NoPlan, PlanFacts, first_plan, next_plan, oldest_organisations, seats_in
from veil.node.renewal.ports import EpochWrites, OwnKeys, RenewalMachine
from veil.node.renewal.seat import OwnSeat
from veil.node.renewal.statuses import CommitteeStatuses, ask_committee
from veil.secrecy.ceremony.dealing import next_number
from veil.secrecy.ceremony.keyplan import KeyPlan, read_plan
from veil.secrecy.fhe.encoding import parse_encoding
from veil.secrecy.placement.promises import organisation_in

log = logging.getLogger(__name__)

SYNC_S = 2.0
IDLE_S = 20.0
"""How often an idle node checks. While a renewal advances or the first keys are missing, it checks every SYNC_S."""

HURRY_S = 0.2
HURRY_FOR_S = 3.0
"""Founders wait for the first keys. So for HURRY_FOR_S after each step towards them, the node checks every HURRY_S."""

HURRIED_STEPS_MAX = 40
"""An honest founding has about ten steps. A seat that keeps changing its answers hurries the others only for so many."""

PATIENCE_S = 120.0
"""A wait for the same thing turns the condition False after this long. Shorter ones are part of every renewal."""

WORN_PART = 0.5


class KeyRenewer:
    """Renews the keys with the other nodes. :meth:`sync` is level-triggered. ``keys`` returns None while the node has none."""

    def __init__(
        self,
        member: LocalMember,
        directory: Path,
        *,
        keys: Callable[[], OwnKeys | None],
        machine: RenewalMachine,
        writes: EpochWrites,
    ) -> None:
        self._member = member
        self._keys = keys
        self._consents = ConsentFiles(directory)
        self._seat = OwnSeat(member, directory, machine)
        self._handover = EpochHandover(member, writes)
        self._consent: StandingConsent | None = None
        self._seats: tuple[PeerId, ...] = ()
        self._status = RenewalStatus(state="on")
        self._last_verdict = verdicts.not_due("this node has not read the chain yet")
        self._verdict_since_s = 0.0
        self._steps = 0
        """How often the verdict has changed."""
        self._next_s = 0.0
        self.serve = CheckedHandler(any_member, self._answer)

    @property
    def verdict(self) -> ConditionVerdict:
        """Returns how far the renewal is, and who has to act."""
        is_fresh = self._member.clock.monotonic_s() - self._verdict_since_s < PATIENCE_S
        return (
            verdicts.under_way(self._last_verdict.message)
            if is_fresh and self._last_verdict.reason == "RenewalWaits"
            else self._last_verdict
        )

    @property
    def is_hurried(self) -> bool:
        """True if the next pass is due after HURRY_S."""
        is_fresh = self._member.clock.monotonic_s() - self._verdict_since_s < HURRY_FOR_S
        return is_fresh and self._steps <= HURRIED_STEPS_MAX and self._is_founding

    @property
    def _is_founding(self) -> bool:
        return bool(self._seats) and self._member.projection.active_epoch() is None

    async def _answer(self, request: AdmittedRequest[bytes]) -> bytes:
        """Answers with what the last pass found, so that a question causes no work."""
        return encode(RenewalStatus(state="stopped") if self._last_verdict.reason == "RenewalStopped" else self._status)

    async def sync(self) -> None:
        """Does the next step, if there is one."""
        now_s = self._member.clock.monotonic_s()
        try:
            consent = self._consent
            self._consent = self._consents.standing()
            seats = self._seats
            self._seats = seats_in(self._member.projection) if self._seat.follows_members else ()
            is_founding = self._is_founding
            if (consent, seats) == (self._consent, self._seats) and now_s < self._next_s and not is_founding:
                return
            begun = self._seat.ledger.begun
            verdict = await self._step()
            if is_founding and begun != self._seat.ledger.begun:
                verdict = await self._step()
        except NoPlan as error:
            await self.close()
            verdict = verdicts.stopped(error.message)
        except VeilError as error:
            verdict = verdicts.waits("; ".join(filter(None, (error.message, error.hint))))
        except OSError as error:
            verdict = verdicts.waits(f"{error.filename or 'the directory of this node'}: {error.strerror}")
        if verdict != self._last_verdict:
            self._last_verdict = verdict
            self._verdict_since_s = now_s
            self._steps += 1
            if self._consent is not None:
                log.info("renewal of the keys: %s", verdict.message or "not due")
        self._next_s = now_s if self.verdict.reason == "RenewalUnderWay" else now_s + IDLE_S

    async def close(self) -> None:
        """Ends the dealer."""
        await self._seat.dealer.close()

    async def _step(self) -> ConditionVerdict:
        seat = self._seat
        projection = self._member.projection
        if self._consent is None:
            self._status = RenewalStatus(state="off")
            await self.close()
            return verdicts.OFF
        if seat.ledger.follow(self._consent):
            seat.dealer.hurry()
        keys = self._keys()
        terms = self._consents.membership() if self._seats else None
        active = projection.active_epoch()
        if active is None and terms:
            return await self._make_first(terms)
        if keys is None or active is None or digest(keys.active) != active.digest:
            self._status = RenewalStatus(state="on")
            return verdicts.waits(
                "the keys are published, and this node has not accepted and loaded them yet (KeysReady)"
                if active
                else "this node does not work with an active epoch (KeysReady)"
            )
        return await self._follow_plan(await self._kept_plan(active.digest) or await self._next_plan(keys), keys)

    async def _make_first(self, terms: MembershipTerms) -> ConditionVerdict:
        if len(self._seats) < terms.founders:
            self._status = RenewalStatus(state="on")
            await self.close()
            fewer = f", or run `veil key renewal on --founders {len(self._seats)}` on each seat" if len(self._seats) > 1 else ""
            return verdicts.waits(
                f"the first keys wait for {terms.founders} organisations, and the cluster has {len(self._seats)}: invite the "
                f"next{fewer}"
            )
        number = next_number(self._member.projection, None)
        seats = oldest_organisations(self._seats)
        wanted = _key_plan(terms.plan).for_cluster(least_version_in(self._member.projection.policy()))
        return await self._follow_plan(await self._kept_plan(b"") or first_plan(wanted, number, seats), None)

    async def _follow_plan(self, plan: RenewalPlan, keys: OwnKeys | None) -> ConditionVerdict:
        seat = self._seat
        projection = self._member.projection
        if obstacle := await self._settle(plan):
            return obstacle
        self._status = self._own_status(plan, keys)
        if self._member.identity.peer_id not in plan.committee and not self._handover.is_writer:
            if keys is None:
                return verdicts.waits("the organisations' seats make the first keys (`veil why keys` there)")
            return verdicts.not_due("this node has no seat in the next committee, whose members renew the keys")
        statuses = await ask_committee(self._member.mesh, projection, plan, self._status)
        if keys is None:
            subject = f"the first keys ({plan.threshold} of {len(plan.committee)})"
        elif (cause := statuses.cause(keys.active)) or projection.next_epoch():
            subject = f"epoch {plan.epoch}{cause and f' ({cause})'}"
        else:
            return verdicts.not_due((absence := statuses.absence(plan.committee)) and f"a renewal would wait: {absence}")
        verdict = await self._renew(statuses)
        self._status = replace(self._status, report=seat.report(plan))
        return verdict._replace(message=f"{subject}: {verdict.message}")

    async def _settle(self, plan: RenewalPlan) -> ConditionVerdict | None:
        """Leaves a ceremony of another plan, and consents to keys that are made. Returns what keeps the node from going on."""
        seat = self._seat
        if (begun := seat.ledger.begun) and begun.plan != plan:
            if begun.plan.follows == plan.follows and seat.is_checking(begun):
                return verdicts.under_way("the plan has changed, and this node first checks the runs of the last ceremony")
            await seat.leave(begun, plan)
        if (begun := seat.ledger.begun) and begun.stopped:
            return verdicts.stopped(f"epoch {begun.plan.epoch}: {begun.stopped}")
        if begun and begun.made and not seat.consent(begun):
            return verdicts.stopped(f"this node's operator has consented to another epoch {plan.epoch}: finish that rotation")
        return None

    async def _kept_plan(self, follows: bytes) -> RenewalPlan | None:
        """Returns the plan of the epoch that was already made, if the node has to stay with it; else None.

        That is so while the epoch has all its members, and is published or votes for it may be on their way.
        """
        projection = self._member.projection
        begun = self._seat.ledger.begun
        if not (begun and begun.made and begun.plan.follows == follows and self._are_members(begun.plan.committee)):
            return None
        if prepared := projection.next_epoch():
            return begun.plan if begun.made == prepared.digest else None
        return begun.plan if await self._awaits_votes(begun) else None

    async def _awaits_votes(self, begun: BegunRenewal) -> bool:
        projection = self._member.projection
        plan = begun.plan
        if not self._seats or plan.epoch != next_number(projection, None):
            return False
        return not (await ask_committee(self._member.mesh, projection, plan, self._status)).is_abandoned

    async def _next_plan(self, keys: OwnKeys) -> RenewalPlan:
        """Raises NoPlan."""
        projection = self._member.projection
        encoding = parse_encoding(await self._member.mesh.get(Digest(keys.active.encoding)))
        number = prepared.epoch if (prepared := projection.next_epoch()) else next_number(projection, None)
        facts = PlanFacts(
            keys.active,
            encoding,
            number,
            projection.members(),
            partial(organisation_in, projection),
            least_version_in(projection.policy()),
        )
        return next_plan(facts, lambda _: oldest_organisations(seats_in(projection))) if self._seats else next_plan(facts)

    def _are_members(self, peers: tuple[bytes, ...]) -> bool:
        return set(peers) <= self._member.projection.members().keys()

    def _own_status(self, plan: RenewalPlan, keys: OwnKeys | None) -> RenewalStatus:
        made = begun.made if (begun := self._seat.ledger.begun) else b""
        status = RenewalStatus(state="on", plan=digest(plan), report=self._seat.report(plan), made=made)
        if keys is None:
            return status
        return replace(
            status,
            usage="most" if keys.used_part >= WARN_PART else "half" if keys.used_part >= WORN_PART else "little",
            lost_share=keys.lost_share,
            is_prepared=keys.prepared is not None and digest(keys.prepared) == made,
        )

    async def _renew(self, statuses: CommitteeStatuses) -> ConditionVerdict:
        begun = self._seat.ledger.begun
        prepared = self._member.projection.next_epoch()
        if begun and not begun.made:
            return await self._seat.make(begun, statuses)
        made = begun.made if begun else statuses.agreed_digest()
        if prepared and prepared.digest != made:
            if self._seats and not self._are_members(decode_epoch(await self._member.mesh.get(prepared.digest)).committee):
                return await self._handover.withdraw(prepared)
            return verdicts.needs_administrator(
                "it is published, and this node does not know it as the planned one. If the operators agree to it, "
                f"a vote or a holder of KEY_ADMIN runs `veil key activate {prepared.epoch}`, "
                f"and otherwise `veil key retire {prepared.epoch}`"
            )
        if prepared:
            return await self._handover.activate(statuses, made)
        if not begun and self._member.identity.peer_id in statuses.plan.committee:
            return await self._seat.begin(statuses)
        return await self._handover.publish(statuses, made) if made else statuses.dealers_verdict()


@cache
def _key_plan(name: str) -> KeyPlan:
    return read_plan(bundled_plan(name))
