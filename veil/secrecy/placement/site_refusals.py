"""Lets a coordinator remember which nodes' own rules refuse a workload, so that its owner sees that instead of "no room".

A node that has refused answers the next rounds with "never", which looks like a full node. So the coordinator keeps the refusal
for as long as the node may remember it. A site that has not approved an owner needs no record here: that is on the chain, and the
site is never asked.
"""

from dataclasses import dataclass

from veil.base.types import Generation, ObjectId, PeerId
from veil.model.wire.placement.rounds import Open
from veil.model.wire.site_rules import UNNAMED, SiteRefusal, SiteRule, message_of, read_refusal
from veil.model.wire.steering import is_at
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes, selected_nodes

KEPT_ROUNDS = 3
"""For how many ``round_s`` a refusal counts: one while the node remembers it, and two for the attempt that follows."""

CHECK_PAUSES = (1, 4, 16)
"""A node that still checks its rules is asked again after these pauses, in units of ``backoff_min_s``.

These early attempts take place even if the workload has no credit for decisions left.
"""

CHECKS_KEPT_PAUSES = 24
"""A node gets those early attempts once in this many ``waiting_max_s``, because each costs decisions."""

_Template = tuple[ObjectId, Generation]


@dataclass(frozen=True, slots=True)
class _HeardRefusal:
    refusal: SiteRefusal
    until_s: float


def _by_rule_and_node(named_refusal: tuple[str, SiteRefusal]) -> tuple[int, str, str]:
    node_name, refusal = named_refusal
    return list(SiteRule).index(refusal.rule), node_name, refusal.reason


class SiteRefusals:
    """Holds the refusals that one coordinator has heard. Nothing here is durable: nodes refuse again."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._refusals: dict[tuple[_Template, PeerId], _HeardRefusal] = {}
        self._asked_again_s: dict[tuple[_Template, PeerId], list[float]] = {}
        """When a node's pending check has brought an attempt forward."""

    def note_answer(self, opened: Open, peer: PeerId, reason: str = "") -> None:
        """Notes a node's answer to an offer; ``reason`` is empty for an acceptance."""
        now = self.local.now()
        settings = self.local.settings
        template = ObjectId(opened.object_id), Generation(opened.generation)
        self._refusals = {
            key: record for key, record in self._refusals.items() if now < record.until_s and key != (template, peer)
        }
        if (refusal := read_refusal(reason)) is not None and peer in opened.candidates:
            self._refusals[template, peer] = _HeardRefusal(refusal, now + KEPT_ROUNDS * settings.round_s)

    def next_check_s(self, object_id: ObjectId, generation: Generation) -> float:
        """Returns when to ask the nodes again that are still checking the template; infinity if no early attempt is due.

        Each call uses up one of each such node's CHECK_PAUSES.
        """
        now = self.local.now()
        settings = self.local.settings
        due_s = float("inf")
        oldest_s = now - CHECKS_KEPT_PAUSES * settings.waiting_max_s
        self._asked_again_s = {key: times for key, times in self._asked_again_s.items() if times[0] > oldest_s}
        for key, record in self._refusals.items():
            template, _ = key
            is_checking = (
                template == (object_id, generation) and record.refusal.rule is SiteRule.RULES_PENDING and now < record.until_s
            )
            if is_checking and len(times := self._asked_again_s.setdefault(key, [])) < len(CHECK_PAUSES):
                due_s = min(due_s, now + CHECK_PAUSES[len(times)] * settings.backoff_min_s)
                times.append(now)
        return due_s

    def explain(self, workload: AnchoredWorkload, replica: int) -> tuple[str, str] | None:
        """Returns the reason and the message for a replica that has found no node; None if no node's rules stand in its way.

        A node refuses only after a decision has chosen it, so its refusal reveals that it has room. The message therefore names
        it only if the owner may ask it alone (:mod:`veil.secrecy.placement.rules.company`).
        """
        view = self.local.view
        place = workload.envelope.steering.place(replica)
        eligible_peers = eligible_nodes(view, workload.envelope)
        strangers = strangers_of(view, workload.object_id)
        names = {row.peer: row.name for row in view.nodes() if not place or is_at(place, row.peer)}
        unapproved = (selected_nodes(view, workload.envelope) - eligible_peers) & names.keys()
        refusals = {(names[peer], SiteRefusal(SiteRule.OWNER_NOT_APPROVED)) for peer in unapproved}
        for peer in eligible_peers & names.keys():
            record = self._refusals.get(((workload.object_id, workload.generation), peer))
            if record is not None and self.local.now() < record.until_s:
                refusals.add((UNNAMED if peer in strangers else names[peer], record.refusal))
        ordered = sorted(refusals, key=_by_rule_and_node)
        if workload.envelope.trial:  # its count is not final while a node still checks
            ordered.sort(key=lambda pair: pair[1].rule is not SiteRule.RULES_PENDING)
        if not ordered:
            return None
        _, first_refusal = ordered[0]
        return first_refusal.rule.value, message_of(ordered)

    def rule_revisions(self, workload: AnchoredWorkload) -> frozenset[tuple[PeerId, tuple[int, ...]]]:
        """Returns the sites' revisions of their rules for the workload's datasets, so that a caller can detect a change."""
        datasets = workload.envelope.datasets
        sites = selected_nodes(self.local.view, workload.envelope) if datasets else set()
        return frozenset((peer, self._revisions(peer, datasets)) for peer in sites)

    def _revisions(self, peer: PeerId, digests: tuple[bytes, ...]) -> tuple[int, ...]:
        info = next((row.info for row in self.local.view.nodes() if row.peer == peer), None)
        return tuple(dataset.revision for dataset in (info.offers.datasets if info else ()) if dataset.digest in digests)
