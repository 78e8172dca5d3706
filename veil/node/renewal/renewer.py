"""Finds this node's next step of a renewal, answers the other nodes, and words the condition KeysRenewed."""

import logging
from collections.abc import Callable
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from veil.ceremony.dealing import next_number
from veil.errors import VeilError
from veil.fhe.encoding import parse_encoding
from veil.node.conditions.health import ConditionVerdict
from veil.node.epochs.budget import WARN_PART
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.peers.member import LocalMember
from veil.node.renewal import verdicts
from veil.node.renewal.handover import EpochHandover
from veil.node.renewal.plan import NoPlan, PlanFacts, next_plan
from veil.node.renewal.ports import EpochWrites, OwnKeys, RenewalMachine
from veil.node.renewal.seat import OwnSeat
from veil.node.renewal.statuses import CommitteeStatuses, ask_committee
from veil.placement.promises import organisation_in
from veil.types import Digest, PeerId
from veil.wire.codec import digest, encode
from veil.wire.peers.key_renewal import RenewalPlan, RenewalStatus, StandingConsent

log = logging.getLogger(__name__)

LOOK_S = 2.0
IDLE_S = 20.0
"""A node looks every LOOK_S while a renewal gets on, and otherwise this often."""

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
        self._status = RenewalStatus(state="on")
        self._found = verdicts.not_due("this node has not read the chain yet")
        self._found_s = self._next_s = 0.0

    @property
    def verdict(self) -> ConditionVerdict:
        """Returns how far the renewal is, and who has to act."""
        is_fresh = self._member.clock.monotonic_s() - self._found_s < PATIENCE_S
        return verdicts.under_way(self._found.message) if is_fresh and self._found.reason == "RenewalWaits" else self._found

    async def serve(self, peer: PeerId, payload: bytes) -> bytes:
        """Answers with what the last pass found, so that a question causes no work."""
        return encode(RenewalStatus(state="stopped") if self._found.reason == "RenewalStopped" else self._status)

    async def sync(self) -> None:
        """Does the next step, if there is one."""
        now_s = self._member.clock.monotonic_s()
        try:
            consent, self._consent = self._consent, self._consents.standing()
            if consent == self._consent and now_s < self._next_s:
                return
            found = await self._step()
        except NoPlan as error:
            await self.close()
            found = verdicts.stopped(error.message)
        except VeilError as error:
            found = verdicts.waits("; ".join(filter(None, (error.message, error.hint))))
        except OSError as error:
            found = verdicts.waits(f"{error.filename or 'the directory of this node'}: {error.strerror}")
        if found != self._found:
            self._found, self._found_s = found, now_s
            if self._consent is not None:
                log.info("renewal of the keys: %s", found.message or "not due")
        self._next_s = now_s if self.verdict.reason == "RenewalUnderWay" else now_s + IDLE_S

    async def close(self) -> None:
        """Ends the dealer."""
        await self._seat.dealer.close()

    async def _step(self) -> ConditionVerdict:
        seat, projection = self._seat, self._member.projection
        if self._consent is None:
            self._status = RenewalStatus(state="off")
            await self.close()
            return verdicts.OFF
        if seat.ledger.follow(self._consent):
            seat.dealer.hurry()
        keys, active = self._keys(), projection.active_epoch()
        if keys is None or active is None or digest(keys.active) != active.digest:
            self._status = RenewalStatus(state="on")
            return verdicts.waits("this node does not work with an active epoch (KeysReady)")
        plan = await self._plan(keys)
        if (begun := seat.ledger.begun) and begun.plan != plan:
            await seat.leave(begun, active.digest)
        if (begun := seat.ledger.begun) and begun.stopped:
            return verdicts.stopped(f"epoch {begun.plan.epoch}: {begun.stopped}")
        if begun and begun.made and not seat.consent(begun):
            return verdicts.stopped(f"this node's operator has consented to another epoch {plan.epoch}: finish that rotation")
        self._status = self._own_status(plan, keys)
        if self._member.identity.peer_id not in plan.committee and not self._handover.is_writer:
            return verdicts.not_due("this node has no seat in the next committee, whose members renew the keys")
        statuses = await ask_committee(self._member.mesh, projection, plan, self._status)
        cause = statuses.cause(keys.active)
        if not (cause or projection.next_epoch()):
            return verdicts.not_due((absence := statuses.absence(plan.committee)) and f"a renewal would wait: {absence}")
        found = await self._renew(statuses)
        self._status = replace(self._status, report=seat.report(plan))
        return found._replace(message=f"epoch {plan.epoch}{cause and f' ({cause})'}: {found.message}")

    async def _plan(self, keys: OwnKeys) -> RenewalPlan:
        """A published epoch keeps its plan while it has all its members. Raises NoPlan."""
        projection, begun = self._member.projection, self._seat.ledger.begun
        encoding = parse_encoding(await self._member.mesh.get(Digest(keys.active.encoding)))
        prepared, members = projection.next_epoch(), projection.members()
        if begun and prepared and begun.made == prepared.digest and set(begun.plan.committee) <= members.keys():
            return begun.plan
        number = prepared.epoch if prepared else next_number(projection, None)
        return next_plan(PlanFacts(keys.active, encoding, number, members, partial(organisation_in, projection)))

    def _own_status(self, plan: RenewalPlan, keys: OwnKeys) -> RenewalStatus:
        made = begun.made if (begun := self._seat.ledger.begun) else b""
        return RenewalStatus(
            state="on",
            plan=digest(plan),
            usage="most" if keys.used_part >= WARN_PART else "half" if keys.used_part >= WORN_PART else "little",
            lost_share=keys.lost_share,
            report=self._seat.report(plan),
            made=made,
            is_prepared=keys.prepared is not None and digest(keys.prepared) == made,
        )

    async def _renew(self, statuses: CommitteeStatuses) -> ConditionVerdict:
        begun, prepared = self._seat.ledger.begun, self._member.projection.next_epoch()
        if begun and not begun.made:
            return await self._seat.make(begun, statuses)
        made = begun.made if begun else statuses.made()
        if prepared and prepared.digest != made:
            return verdicts.needs_administrator(
                "it is published, and this node does not know it as the planned one. If the operators agree to it, a holder of "
                f"KEY_ADMIN runs `veil key activate {prepared.epoch}`, and otherwise `veil key retire {prepared.epoch}`"
            )
        if prepared:
            return await self._handover.activate(statuses, made)
        if not begun and self._member.identity.peer_id in statuses.plan.committee:
            return await self._seat.begin(statuses)
        return await self._handover.publish(statuses, made) if made else statuses.of_dealers()
