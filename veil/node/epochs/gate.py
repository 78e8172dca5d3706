"""Keeps a node from using a key epoch that the chain names until the node has consented to it.

Any holder of KEY_ADMIN can publish an epoch whose key it has. So :class:`veil.node.epochs.keeper.EpochKeeper`, from which all
other parts get an epoch, loads only what the gate has accepted. Of any other epoch a node reads the description alone.

The gate accepts an epoch for good when one of these holds:

* It is active when the node first reads the chain, after its update or as a new node. An operator that has named an epoch before
  that gets no other.
* Its members and a trusted committee consent (:mod:`veil.node.epochs.quorum`). The node trusts the committee of the last accepted
  epoch that it saw active, and those of later accepted ones. A node that was away follows the epochs one by one.
* The operator has consented, and the node trusts no committee yet: the first epoch of a cluster.
* The operator has accepted it alone, or has set the node to accept every epoch.

In a founded cluster the keys can *follow the members*: the committee changes with the organisations. A node whose keys do so has
neither the first way nor the third, because a founder alone is a majority. It begins with an active epoch to which enough present
members of its committee consent. No consents make it use one organisation's key.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from itertools import chain

from msgspec.structs import replace

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Digest, PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import NotFound, Unavailable, Untrusted, VeilError
from veil.model.store.projection import Projection
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.dealers import check_dealers, decode_epoch
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.consents import CONSENTS_MAX, AcceptedEpoch, ConsentsAnswer, ConsentsQuestion, EpochConsent
from veil.model.wire.signed import Signed, open_signed, sign
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.epochs.quorum import hands_over, has_consent
from veil.secrecy.placement.promises import organisation_in, organisations_to_decrypt

log = logging.getLogger(__name__)

EPOCH_CONSENTS = "epoch-consents/1"
CONSENTS_S = 3.0
"""How often a node asks for consents while an epoch lacks them."""
DEADLINE_S = 3.0
OTHERS_ASKED = 3
"""How many nodes outside the committees are asked in one pass, in turn. They have the consents when the members have left."""
EPOCHS_ASKED_MAX = 8
"""For how many epochs one pass asks for consents. They take turns, because an administrator can publish any number."""


class EpochGate:
    """Decides which epochs this node uses, and collects and serves the consents. :meth:`sync` is level-triggered."""

    # Many arguments: the node's parts, and one of its settings.
    def __init__(
        self,
        *,
        identity: Identity,
        projection: Projection,
        mesh: Mesh,
        files: ConsentFiles,
        caught_up: Callable[[], bool],
        accepts_any: bool,
        on_accepted: Callable[[], None],
    ) -> None:
        self._identity = identity
        self._projection = projection
        self._mesh = mesh
        self._files = files
        self._caught_up = caught_up
        self._accepts_any = accepts_any
        self._on_accepted = on_accepted
        self._accepted = files.accepted()
        self._has_begun = files.has_begun
        self._follows_members = files.follows_members
        self._consents: dict[Digest, dict[PeerId, Signed]] = {}
        """The consents to epochs that still lack some."""
        self._missing: dict[Digest, list[PeerId]] = {}
        self._unshared: set[Digest] = set()
        """The epochs that were refused because one organisation may have their whole key."""
        self._passes = 0
        mesh.serve(EPOCH_CONSENTS, CheckedHandler(any_member, self._serve))

    def admits(self, row: EpochRow) -> bool:
        """True if the node may use the epoch. Raises StorageUnavailable."""
        self._begin()
        if not self._has_accepted(row) and self._operator_accepts(row):
            self._accept(row)
        if self._has_accepted(row) and row == self._projection.active_epoch() and not self._accepted[row.epoch].was_active:
            self._record(row, replace(self._accepted[row.epoch], was_active=True))
        return self._has_accepted(row)

    def next_step(self, row: EpochRow) -> str:
        """Returns what an epoch that is not admitted waits for, and what an operator can do."""
        if not self._has_begun:
            return f"this node has not read the chain to its end, and accepts epoch {row.epoch} only then"
        digest = row.digest.hex()
        compare = "If the ceremony printed this digest"
        if row.digest in self._unshared:
            return f"one organisation may have the whole key of epoch {row.epoch}: vote `veil key retire {row.epoch} --force`"
        if self._follows_members and self._is_newcomer():
            return (
                f"this node asks the members of epoch {row.epoch} for their consent. If too few are left, compare the digest "
                f"with the other operators, and run `veil key accept {digest}` here"
            )
        if not self._trusted_epochs(row):
            return f"this node trusts no committee yet. {compare}, run `veil key accept {digest}` here"
        names = ", ".join(map(self._name, self._missing.get(row.digest, ())))
        return (
            f"epoch {row.epoch} lacks consent{f' (none from {names})' if names else ''}. {compare}, the operators of its members "
            f"and of the last committee run `veil key consent {digest}`. If that committee is lost, run `veil key accept` "
            "with the digest here"
        )

    async def sync(self) -> None:
        """Asks for the consents that epochs lack, oldest first, and accepts those that have enough. Raises StorageUnavailable."""
        self._begin()
        floor = self._last_active_epoch()
        lacking = [row for row in self._projection.epochs() if row.epoch > floor and not self.admits(row)]
        last = max((row.epoch for row in lacking if row.active), default=0)
        lacking = [row for row in lacking if row.epoch <= last]  # a retired epoch matters only as a step towards a living one
        if self._follows_members and not self._accepted:
            lacking = [row for row in lacking if row == self._projection.active_epoch()]
        self._consents = {row.digest: self._consents.get(row.digest, {}) for row in lacking}
        self._missing = {digest: peers for digest, peers in self._missing.items() if digest in self._consents}
        self._passes += 1
        turns = -(-len(lacking) // EPOCHS_ASKED_MAX)
        for row in lacking[self._passes % max(turns, 1) * EPOCHS_ASKED_MAX :][:EPOCHS_ASKED_MAX]:
            await self._collect(row)

    # what this node decides alone

    def _begin(self) -> None:
        if self._has_begun or not self._caught_up():
            return
        active = self._projection.active_epoch()
        if active is not None and not self._follows_members and self._is_newcomer():
            self._accept(active)
        self._files.begin()
        self._has_begun = True

    def _is_newcomer(self) -> bool:
        """True while the node has accepted no epoch, and its operator has named none."""
        return not self._accepted and not any(consent.alone for consent in self._files.consents().values())

    def _has_accepted(self, row: EpochRow) -> bool:
        return row.epoch in self._accepted and self._accepted[row.epoch].digest == row.digest

    def _operator_accepts(self, row: EpochRow) -> bool:
        if self._accepts_any:
            return row.active
        consent = self._files.consents().get(row.epoch)
        return (
            consent is not None
            and consent.digest == row.digest
            and (consent.alone or not (self._accepted or self._follows_members))
        )

    def _last_active_epoch(self) -> int:
        return max((epoch for epoch, accepted in self._accepted.items() if accepted.was_active), default=0)

    def _trusted_epochs(self, row: EpochRow) -> list[Digest]:
        """Returns the epochs whose committees can hand over to ``row``."""
        floor = self._last_active_epoch()
        return [Digest(accepted.digest) for epoch, accepted in self._accepted.items() if floor <= epoch < row.epoch]

    def _accept(self, row: EpochRow) -> None:
        consents = tuple(self._consents.get(row.digest, {}).values())[:CONSENTS_MAX]
        self._record(row, AcceptedEpoch(digest=row.digest, was_active=False, consents=consents))
        log.info("key epoch %d is accepted: %s", row.epoch, row.digest.hex())
        self._on_accepted()

    def _record(self, row: EpochRow, accepted: AcceptedEpoch) -> None:
        self._files.put_accepted(row.epoch, accepted)
        self._accepted[row.epoch] = accepted

    # what other nodes say

    async def _collect(self, row: EpochRow) -> None:
        epoch, *before = await asyncio.gather(*map(self._fetch_description, (row.digest, *self._trusted_epochs(row))))
        trusted = [description for description in before if description is not None]
        is_first = self._follows_members and self._is_newcomer()
        if epoch is None or epoch.epoch != row.epoch or not (trusted or is_first):
            return
        if self._follows_members and not self._is_shared(epoch):
            self._unshared.add(row.digest)
            return
        self._unshared.discard(row.digest)
        seats = {PeerId(peer) for description in (epoch, *trusted) for peer in description.committee}
        consents = self._consents[row.digest]
        answers = await asyncio.gather(*(self._ask(peer, row.digest) for peer in self._peers_to_ask(seats)))
        for signed in chain(self._own_consent(row.digest), *answers):
            if signed.signer in seats and signed.signer not in consents and self._is_consent(signed, row.digest):
                consents[PeerId(signed.signer)] = signed
        self._missing[row.digest] = sorted(seats - consents.keys())
        organisation_of = partial(organisation_in, self._projection)
        present = consents.keys() & self._projection.members().keys()
        if hands_over(epoch, present, organisation_of) if is_first else has_consent(epoch, trusted, consents, organisation_of):
            self._accept(row)

    def _is_shared(self, epoch: KeyEpoch) -> bool:
        """True if no organisation has the key alone, by its shares or as its dealer."""
        with suppress(Untrusted):
            check_dealers(self._projection.cluster, epoch)
            return organisations_to_decrypt(epoch, partial(organisation_in, self._projection)) > 1
        return False

    async def _fetch_description(self, digest: Digest) -> KeyEpoch | None:
        """Returns the epoch's description; None while no member gives one that this version reads."""
        with suppress(NotFound, Unavailable, Untrusted):
            return decode_epoch(await self._mesh.get(digest, deadline_s=DEADLINE_S))
        return None

    def _peers_to_ask(self, seats: Iterable[PeerId]) -> set[PeerId]:
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE} - {self._identity.peer_id}
        others = sorted(alive.difference(seats))
        in_turn = {others[(self._passes * OTHERS_ASKED + step) % len(others)] for step in range(OTHERS_ASKED) if others}
        return alive.intersection(seats) | in_turn

    async def _ask(self, peer: PeerId, digest: Digest) -> tuple[Signed, ...]:
        try:
            question = encode(ConsentsQuestion(digest=digest))
            return decode(
                await self._mesh.request(peer, EPOCH_CONSENTS, question, deadline_s=DEADLINE_S), ConsentsAnswer
            ).consents
        except VeilError as error:
            log.debug("%s reports no consents: %s", self._name(peer), error.message)
            return ()

    def _is_consent(self, signed: Signed, digest: Digest) -> bool:
        with suppress(Untrusted):
            return open_signed(signed, self._projection.cluster, EpochConsent).digest == digest
        return False

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        digest = Digest(decode(request.body, ConsentsQuestion).digest)
        kept = next((accepted.consents for accepted in self._accepted.values() if accepted.digest == digest), ())
        return encode(ConsentsAnswer(consents=(*self._own_consent(digest), *kept)))

    def _own_consent(self, digest: Digest) -> tuple[Signed, ...]:
        """Returns this node's signed consent, if its operator has given one. An epoch that it merely follows gets none."""
        agreed = self._accepted.values() if self._accepts_any else self._files.consents().values()
        is_agreed = digest in {record.digest for record in agreed}
        return (sign(self._identity, self._projection.cluster, EpochConsent(digest=digest)),) if is_agreed else ()

    def _name(self, peer: PeerId) -> str:
        row = self._projection.node(peer)
        return row.name if row is not None else peer_id_text(peer)
