"""A coordinator sends the offers of a decided round, has key holders serve their nodes, and hears the answers.

:class:`veil.secrecy.placement.coordinator.offers.Offers` says what to offer to whom. Here are the messages, their time limits,
and the leaves of what was accepted.

An *exact* circuit leaves nodes unmarked that tie with marked ones, so it can miss the node that spreading needs. The coordinator
then withholds offers, and the next decision asks for more marks:

- A node that has stepped back (taken the worst score, because it had its turn) gets no offer while a node whose turn it is may be
  unmarked.
- If the organisations or regions that still lack a replica are too few to be asked alone, the attempt goes on among all nodes.
  Only the largest domains get these offers, and nodes that have given permission.
"""

from collections.abc import Mapping, Sequence

from veil.base.types import PeerId
from veil.model.wire.placement.rounds import Accept, Decline, Leaf, Offer, Open
from veil.model.wire.signed import Signed
from veil.model.wire.site_rules import read_refusal
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.offers import Offers
from veil.secrecy.placement.coordinator.outcome import Accepted, RoundFailure
from veil.secrecy.placement.coordinator.proofs import ChoiceProof
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local

KEYS_ASKED_MAX = 4
"""How often the keys of an offer are requested if no member has checked the decision.

Members give them once they see that all possible checkers are gone, which may be later than the coordinator does.
"""

NOT_ACCEPTED = "the chosen nodes did not accept it"


class Offering:
    """Runs the offers of one round to the nodes that have ``proofs``; ``held`` is True if other nodes still run its replicas."""

    def __init__(
        self,
        local: Local,
        committee: Sequence[bytes],
        opened: Open,
        proofs: Mapping[PeerId, ChoiceProof],
        offers: Offers,
        *,
        held: bool,
    ) -> None:
        self.local = local
        self.offers = offers
        self.offered: set[PeerId] = set()
        """The nodes that have had an offer."""
        self.refusal = RoundFailure(reasons.CAPACITY_SHORT, NOT_ACCEPTED)
        """Why the last offer was not accepted in full."""
        self.refusals: dict[PeerId, Signed] = {}
        """The signed answers of the nodes that did not accept all that they were offered."""
        self.accepted: list[Accepted] = []
        """The acceptances that the round has not passed on yet."""
        self._committee = committee
        self._open = opened
        self._proofs = proofs
        self._held = held
        self._withdrawn: set[int] = set()
        self._deadlines_s: dict[PeerId, float] = {}
        """When each offer that is out ends."""
        self._keys_asked_s = 0.0
        """When members were last asked for the keys of offers."""

    def make_offers(self) -> Effects:
        effects: Effects = []
        for peer, replicas in self.offers.next():
            self.offered.add(peer)
            self._deadlines_s[peer] = self.local.now() + self.local.settings.offer_s
            proof = self._proofs[peer]
            offer = Offer(
                open=proof.opened,
                transcript=proof.transcript,
                place=proof.place,
                replicas=replicas,
                checked=proof.checked,
                held=self._held,
            )
            effects += [self.local.send(peer, offer), *self._ask_for_keys(peer)]
        return effects

    def withdraw(self, replica: int) -> None:
        self._withdrawn.add(replica)
        self.offers.withdraw(replica)

    def on_accept(self, signer: PeerId, accept: Accept, signed: Signed) -> Effects:
        """Takes a node's reservations for its open offer; a late answer to an earlier offer just expires."""
        is_valid = set(accept.replicas) <= set(accept.offered) and len(accept.salts) == len(accept.replicas)
        if not is_valid or not self._is_open(signer, accept.offered):
            return []
        for replica, salt in zip(accept.replicas, accept.salts, strict=True):
            if replica not in self._withdrawn:
                self.accepted.append(Accepted(self._make_leaf(signer, replica, salt), accept.expires_s, self._proofs[signer]))
        if accept.replicas != accept.offered:
            self.refusal = RoundFailure(reasons.CAPACITY_SHORT, NOT_ACCEPTED)
            self.refusals[signer] = signed
        return self._close_offer(signer, accept.replicas)

    def on_decline(self, signer: PeerId, decline: Decline, signed: Signed) -> Effects:
        if not self._is_open(signer, decline.replicas):
            return []
        by_rule = read_refusal(decline.reason)
        self.refusal = RoundFailure(by_rule.rule.value if by_rule else decline.reason, NOT_ACCEPTED)
        self.refusals[signer] = signed
        return self._close_offer(signer, ())

    def tick(self) -> Effects:
        """Asks again for the keys of unchecked decisions, and ends the offers whose time is over."""
        effects: Effects = []
        if self.local.now() >= self._keys_asked_s + self.local.settings.offer_s / KEYS_ASKED_MAX:
            unchecked = [peer for peer in self._deadlines_s if not self._proofs[peer].checked]
            effects += [effect for peer in unchecked for effect in self._ask_for_keys(peer)]
        for peer in [peer for peer, deadline_s in self._deadlines_s.items() if self.local.now() >= deadline_s]:
            self.refusal = RoundFailure(reasons.KEY_UNAVAILABLE, "a chosen node did not answer in time")
            effects += self._close_offer(peer, ())
        return effects

    def _is_open(self, signer: PeerId, offered: Sequence[int]) -> bool:
        """True if ``offered`` is the offer that ``signer`` has not answered yet."""
        return bool(offered) and self.offers.open_offer(signer) == tuple(offered)

    def _close_offer(self, peer: PeerId, accepted: Sequence[int]) -> Effects:
        self.offers.note_answer(peer, accepted)
        self._deadlines_s.pop(peer, None)
        return self.make_offers()

    def _ask_for_keys(self, peer: PeerId) -> Effects:
        """Has committee members give ``peer`` the key of what it is offered."""
        self._keys_asked_s = self.local.now()
        proof = self._proofs[peer]
        request = proof.key_request(peer, "resources")
        return [self.local.send(PeerId(self._committee[member - 1]), request) for member in proof.members]

    def _make_leaf(self, peer: PeerId, replica: int, salt: bytes) -> Leaf:
        return Leaf(
            salt=salt,
            object_id=self._open.object_id,
            generation=self._open.generation,
            replica=replica,
            round=self._open.round,
            epoch=self._open.epoch,
            transcript=self._proofs[peer].transcript,
            peer=peer,
            checked=self._proofs[peer].checked,
        )
