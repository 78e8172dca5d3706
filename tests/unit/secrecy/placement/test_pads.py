"""Pads between a node and the committee: held before they are used, each used once, and only those that were proven."""

from random import Random

import msgspec
import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.fhe import PADS
from tests.unit.secrecy.placement.simulator.doubles import (
    CLUSTER,
    PADDED,
    DiceRandom,
    Liveness,
    StaticView,
    identity_of,
    key_epoch_of,
    parts_of,
)
from veil.base.types import Digest, Figures
from veil.errors import CiphertextInvalid, WireInvalid
from veil.model.store.pads import PadFiles
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.placement.pads import Difference, PadsAnswer, PadsQuestion
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.pads.batch import BATCH_BYTES
from veil.secrecy.placement.committee.pads import (
    AT_ONCE,
    CHECKED_MAX,
    CHECKED_WITHIN_S,
    TURN_S,
    WANTED_S,
    HeldPads,
    MissingPad,
    name_of,
)
from veil.secrecy.placement.effects import AskPads, CheckPads, DropContent, FetchContent, MakePads
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import DEV
from veil.secrecy.placement.winner.pads import ASKED_AGAIN_S, FAILED_S, PATIENCE_S, PAUSE_S, UPLOAD_S, OwnPads, maker

FREE = Figures(cpu_milli=2000, memory_bytes=8 << 30, disk_bytes=1 << 40, gpu_count=0)
COMMITTEE = [identity_of(number).peer_id for number in range(3)]
KEY_EPOCH = key_epoch_of(COMMITTEE, 2)
CANDIDATE = identity_of(7)


def local_of(identity, clock, *, encoding=PADDED):
    parts = parts_of(KEY_EPOCH, identity.peer_id, encoding)
    return Local(
        identity=identity,
        cluster=CLUSTER,
        view=StaticView([*COMMITTEE, CANDIDATE.peer_id], key_epoch=KEY_EPOCH),
        clock=clock,
        random=DiceRandom(Random(5)),
        liveness=Liveness(),
        settings=DEV,
        epoch=parts,
    )


def asked(effects):
    """Whom a node asks to hold its pads."""
    return {effect.peer for effect in effects if isinstance(effect, AskPads)}


class Pair:
    """One candidate and one member that holds its pads."""

    def __init__(self, tmp_path):
        self.clock = HandClock(1_000_000.0)
        self.own = OwnPads(local_of(CANDIDATE, self.clock))
        self.member = local_of(identity_of(0), self.clock)
        self.files = PadFiles(tmp_path / "pads")
        self.held = HeldPads(self.member, self.files)

    def make(self):
        """A batch, made and announced."""
        assert MakePads(1) in self.own.tick()
        made = self.own.local.epoch.encryptor.make_pads(maker(CLUSTER, CANDIDATE.peer_id))
        batch = sha256(made.content)
        return made, batch, self.own.on_made(1, batch, made)

    def check(self, asked):
        """What the node does with a CheckPads."""
        context = maker(CLUSTER, asked.maker)
        return self.held.on_checked(asked.maker, asked.batch, self.member.epoch.encryptor.check_pads(context, asked.content))

    def ask(self, peer, batch):
        """The member's answer, and what it does then."""
        return self.held.on_question(peer, PadsQuestion(epoch=1, batch=batch))

    def hold(self):
        made, batch, _ = self.make()
        assert self.ask(CANDIDATE.peer_id, batch) == (PadsAnswer(held=False), [FetchContent(batch)])
        (asked,) = self.held.on_content(batch, made.content)
        assert self.ask(CANDIDATE.peer_id, batch) == (PadsAnswer(held=False), [])
        self.check(asked)
        assert self.ask(CANDIDATE.peer_id, batch) == (PadsAnswer(held=True), [])
        for peer in COMMITTEE:
            self.own.on_held(peer, batch)
        return batch

    def run_for(self, time_s):
        """Lets time pass without a pause, and without a tick."""
        for _ in range(10):
            self.clock.time_s += time_s / 10
            self.own.take(0)

    def read(self, signer, sent):
        return self.held.read(self.member.epoch, signer, sent)


@pytest.fixture
def pair(tmp_path):
    return Pair(tmp_path)


def test_a_difference_becomes_the_telemetry_that_was_committed_to(pair) -> None:
    pair.hold()
    told = pair.own.make_telemetry(pair.own.local.epoch, FREE, 0.5)
    read = pair.read(CANDIDATE.peer_id, told.sent)
    assert sha256(read.vector) == told.digest
    assert read.vector[-2048:] == PADDED.table(FREE, 0.5).tobytes()
    assert read.pad == name_of(decode(told.sent, Difference))


def test_a_pad_that_is_proven_again_keeps_its_name(pair) -> None:
    batch = pair.hold()
    sent = decode(pair.own.make_telemetry(pair.own.local.epoch, FREE, 0.5).sent, Difference)
    first, second = (pair.files.get(CANDIDATE.peer_id, batch, place) for place in (0, 1))
    again = sha256(b"another proof of the same pads")
    pair.files.put(1, CANDIDATE.peer_id, again, [second, first])

    def name(batch, place):
        named = msgspec.structs.replace(sent, batch=batch, place=place.to_bytes(2, "big"))
        return pair.read(CANDIDATE.peer_id, encode(named)).pad_name({}.get)

    assert name(batch, 0) == name(again, 1) != name(again, 0) == name(batch, 1)


def test_a_pad_that_a_journal_knows_by_batch_and_place_stays_used(pair) -> None:
    batch = pair.hold()
    read = pair.read(CANDIDATE.peer_id, pair.own.make_telemetry(pair.own.local.epoch, FREE, 0.5).sent)
    journal = {sha256(b"veil/pad/1" + batch + bytes(2)): (CANDIDATE.peer_id, bytes(16))}
    assert read.pad_name(journal.get) in journal
    assert read.pad_name({}.get) not in journal


def test_nothing_counts_under_another_nodes_pad_or_none(pair) -> None:
    """Nor does a ciphertext that nobody proved."""
    pair.hold()
    sent = decode(pair.own.make_telemetry(pair.own.local.epoch, FREE, 0.5).sent, Difference)
    for signer, changed in (
        (COMMITTEE[1], sent),
        (CANDIDATE.peer_id, msgspec.structs.replace(sent, place=PADS.to_bytes(2, "big"))),
        (CANDIDATE.peer_id, msgspec.structs.replace(sent, batch=bytes(32))),
    ):
        assert pair.read(signer, encode(changed)) == MissingPad(Digest(changed.batch))
    for refused in (
        encode(msgspec.structs.replace(sent, difference=b"short")),
        pair.member.epoch.encryptor.telemetry(FREE, 0.5),
        b"",
    ):
        with pytest.raises((CiphertextInvalid, WireInvalid)):
            pair.read(CANDIDATE.peer_id, refused)


def test_cover_looks_like_telemetry_and_uses_up_no_pad(pair) -> None:
    pair.hold()
    parts = pair.own.local.epoch
    cover = pair.own.cover(parts)
    told = pair.own.make_telemetry(parts, FREE, 0.5)
    assert len(cover) == len(told.sent)
    assert decode(told.sent, Difference).place == bytes(2)


def test_each_pad_is_given_once_and_the_next_batch_is_made_in_time(pair) -> None:
    pair.hold()
    given = [pair.own.take(1) for _ in range(PADS // 2)]
    (asked,) = pair.own.tick()
    assert asked == MakePads(1)
    assert pair.own.tick() == [], "one at a time"
    given += [pair.own.take(1) for _ in range(PADS // 2)]
    assert pair.own.take(1) is None
    assert len({(pad.batch, pad.place) for pad in given}) == PADS
    assert DropContent(given[0].batch) in pair.own.tick()


def test_a_restarted_node_has_no_old_pads(pair) -> None:
    pair.hold()
    again = OwnPads(pair.own.local)
    assert again.take(1) is None
    assert again.tick() == [MakePads(1)]


def test_pads_wait_until_enough_members_hold_them(pair) -> None:
    """More than can decrypt; or as many, if the others are gone."""
    _, batch, effects = pair.make()
    assert asked(effects) == set(COMMITTEE)
    assert pair.own.take(1) is None
    pair.own.on_held(CANDIDATE.peer_id, batch)
    pair.own.on_held(COMMITTEE[0], batch)
    pair.own.on_held(COMMITTEE[1], batch)
    assert pair.own.take(1) is None
    pair.own.local.liveness.dead.add(COMMITTEE[2])
    assert pair.own.take(1) is not None
    pair.clock.time_s += ASKED_AGAIN_S
    assert pair.own.tick() == [], "who is gone is not asked"
    pair.own.local.liveness.dead.clear()
    assert asked(pair.own.tick()) == {COMMITTEE[2]}
    assert pair.own.tick() == []
    pair.clock.time_s += ASKED_AGAIN_S
    assert asked(pair.own.tick()) == {COMMITTEE[2]}, "those that do not hold it are asked again"


def test_nobody_waits_for_ever_for_a_member_that_was_never_heard(pair) -> None:
    """After a power cut it is not held dead: nobody saw it alive."""
    _, batch, _ = pair.make()
    pair.clock.time_s += PATIENCE_S
    assert pair.own.problem == ""
    pair.own.on_held(COMMITTEE[0], batch)
    assert pair.own.take(1) is None, "one member cannot decrypt"
    pair.own.on_held(COMMITTEE[1], batch)
    assert pair.own.take(1) is not None


def test_a_node_says_what_its_pads_wait_for(pair) -> None:
    assert pair.own.problem == "this node's first pads are being made"
    _, batch, _ = pair.make()
    assert pair.own.problem == "too few members of the committee hold this node's pads"
    pair.own.local.liveness.dead.update(COMMITTEE)
    assert pair.own.problem == "", "a node that comes back first is not what is missing"
    assert pair.own.take(1) is None
    pair.own.local.liveness.dead.clear()
    for peer in COMMITTEE:
        pair.own.on_held(peer, batch)
    assert pair.own.problem == ""
    assert OwnPads(local_of(CANDIDATE, pair.clock, encoding=default_encoding())).problem == ""


def test_a_node_is_not_ready_while_members_that_run_lack_its_pads(pair) -> None:
    _, batch, _ = pair.make()
    for peer in COMMITTEE[:2]:
        pair.own.on_seen(peer)
    pair.clock.time_s += 100 * PATIENCE_S
    pair.own.on_held(COMMITTEE[0], batch)
    assert pair.own.problem == "too few members of the committee hold this node's pads"
    pair.own.local.liveness.dead.add(COMMITTEE[1])
    assert pair.own.problem == "", "the committee can choose no node at all"
    pair.own.local.liveness.dead.clear()
    pair.own.on_held(COMMITTEE[1], batch)
    assert pair.own.problem == "", "the third member is down"


def test_a_node_that_waits_long_asks_less_often(pair) -> None:
    pair.make()
    questions = 0
    for _ in range(600):
        pair.clock.time_s += 1
        questions += bool(asked(pair.own.tick()))
    assert 600 / WANTED_S < questions < 60


def test_a_batch_is_fetched_from_its_maker_or_else_from_the_other_members(pair) -> None:
    (fetch,) = pair.ask(CANDIDATE.peer_id, bytes(32))[1]
    assert (fetch.holders, fetch.size_bytes) == ((CANDIDATE.peer_id,), BATCH_BYTES)
    pair.member.liveness.dead.add(CANDIDATE.peer_id)
    assert set(pair.held.tick()[0].holders) == set(COMMITTEE)


def test_the_batches_of_many_nodes_are_fetched_in_turn(pair) -> None:
    batches = [Digest(bytes([number]) * 32) for number in range(4 * AT_ONCE)]
    makers = [identity_of(10 + number).peer_id for number in range(len(batches))]

    def fetched():
        return [batches.index(effect.digest) for effect in pair.held.tick()]

    assert sum(len(pair.ask(*one)[1]) for one in zip(makers, batches, strict=True)) == AT_ONCE
    pair.held.on_content(batches[0], b"content")
    assert fetched() == list(range(1, AT_ONCE)), "a batch counts until it is checked"
    pair.held.on_checked(makers[0], batches[0], (b"pad",))
    pair.held.on_content(batches[1], None)
    assert fetched() == list(range(1, AT_ONCE + 2)), "a maker that gives nothing loses its turn"
    pair.clock.time_s += TURN_S
    assert fetched() == list(range(1, 2 * AT_ONCE + 2)), "and so do slow ones"
    assert pair.held.look_for(makers[-1], 1, batches[-1]) == [FetchContent(batches[-1])], "a round does not wait"


def test_a_node_holds_its_own_pads_without_a_check_and_drops_those_of_before_a_restart(pair) -> None:
    made = pair.member.epoch.encryptor.make_pads(b"whoever")
    batches = [Digest(bytes([number]) * 32) for number in range(3)]
    dropped = [pair.held.keep(1, batch, made.pads) for batch in batches]
    assert dropped == [[], [], [DropContent(batches[0])]]
    assert pair.ask(COMMITTEE[0], batches[2]) == (PadsAnswer(held=True), [])


def test_a_batch_that_did_not_come_about_is_made_later(pair) -> None:
    assert pair.own.tick() == [MakePads(1)]
    assert pair.own.on_made(1, Digest(bytes(32)), None) == []
    assert pair.own.tick() == []
    pair.clock.time_s += FAILED_S
    assert pair.own.tick() == [MakePads(1)]


def test_epochs_without_pads_ask_for_none(pair) -> None:
    before = local_of(CANDIDATE, pair.clock, encoding=default_encoding())
    assert OwnPads(before).tick() == []
    member = HeldPads(local_of(identity_of(0), pair.clock, encoding=default_encoding()), pair.files)
    assert member.on_question(CANDIDATE.peer_id, PadsQuestion(epoch=1, batch=bytes(32))) == (PadsAnswer(held=False), [])


def test_pads_are_there_when_the_next_epoch_takes_over(pair) -> None:
    """Members hold them before it does, and give nothing else in it."""
    pair.hold()
    following = key_epoch_of(COMMITTEE, 2, epoch=2)
    for local in (pair.own.local, pair.member):
        local.next_epoch = lambda peer=local.peer: parts_of(following, peer, PADDED)
    assert pair.own.tick() == [MakePads(2)]
    made = pair.own.local.parts_including_next(2).encryptor.make_pads(maker(CLUSTER, CANDIDATE.peer_id))
    batch = sha256(made.content)
    assert asked(pair.own.on_made(2, batch, made)) == set(COMMITTEE)
    assert pair.held.on_question(CANDIDATE.peer_id, PadsQuestion(epoch=2, batch=batch))[1] == [FetchContent(batch)]
    (check,) = pair.held.on_content(batch, made.content)
    pair.held.on_checked(check.maker, batch, made.pads)
    for peer in COMMITTEE:
        pair.own.on_held(peer, batch)
    assert pair.own.take(2) is None
    pair.own.local.last_epoch, pair.own.local.epoch = pair.own.local.epoch, pair.own.local.next_epoch()
    assert pair.own.problem == ""
    assert pair.own.take(2).batch == batch
    assert pair.own.take(1).batch != batch, "rounds of the last epoch are answered, too"


def test_pads_of_an_epoch_that_is_over_go(pair) -> None:
    batch = pair.hold()
    pair.own.local.epoch = None
    assert pair.own.take(1) is None
    assert pair.own.tick() == [DropContent(batch)]


def test_who_says_that_anothers_batch_is_its_own_neither_has_it_nor_keeps_it_from_its_maker(pair) -> None:
    made, batch, _ = pair.make()
    thief = COMMITTEE[2]
    for peer in (thief, CANDIDATE.peer_id):
        pair.ask(peer, batch)
    stolen, own = pair.held.on_content(batch, made.content, is_new=True)
    assert stolen == CheckPads(1, thief, batch, made.content)
    assert pair.held.on_checked(thief, batch, None) == [DropContent(batch)]
    pair.check(own)
    assert not pair.files.has(thief, batch)
    assert pair.files.has(CANDIDATE.peer_id, batch)


def test_a_node_cannot_have_a_stored_content_deleted_by_calling_it_its_batch(pair) -> None:
    digest = sha256(secret := b"another organisation's sealed Secret")
    pair.ask(CANDIDATE.peer_id, digest)
    assert pair.held.on_content(digest, secret) == [CheckPads(1, CANDIDATE.peer_id, digest, secret)]
    assert pair.held.on_checked(CANDIDATE.peer_id, digest, None) == []


def test_a_member_asks_again_for_what_does_not_come_and_then_gives_up(pair) -> None:
    _, batch, _ = pair.make()
    pair.ask(CANDIDATE.peer_id, batch)
    assert pair.held.on_content(batch, None) == []
    assert pair.held.tick() == [FetchContent(batch)]
    pair.clock.time_s += WANTED_S + 1
    assert pair.held.tick() == []


def test_a_flood_of_batches_is_bounded(pair) -> None:
    """A batch costs its maker a second and each member a quarter."""
    encryptor = pair.member.epoch.encryptor
    checked = 0
    for _ in range(CHECKED_MAX + 5):
        made = encryptor.make_pads(maker(CLUSTER, CANDIDATE.peer_id))
        batch = sha256(made.content)
        pair.ask(CANDIDATE.peer_id, batch)
        for asked in pair.held.on_content(batch, made.content):
            checked += 1
            pair.check(asked)
    assert checked == CHECKED_MAX
    other = COMMITTEE[1]
    assert pair.ask(other, bytes(32))[1] == [FetchContent(Digest(bytes(32)))], "others are served"
    pair.clock.time_s += CHECKED_WITHIN_S + 1
    assert pair.ask(CANDIDATE.peer_id, b"\1" * 32)[1] == [FetchContent(Digest(b"\1" * 32))]


@pytest.mark.parametrize("jump_s", [PAUSE_S + 1, -PAUSE_S - 1])
def test_a_machine_that_may_have_resumed_from_a_snapshot_uses_none_of_its_pads(pair, jump_s) -> None:
    batch = pair.hold()
    pair.clock.time_s += PAUSE_S
    assert pair.own.take(1) is not None
    pair.clock.time_s += jump_s
    assert pair.own.take(1) is None
    assert pair.own.tick() == [DropContent(batch), MakePads(1)]
    pair.clock.time_s += jump_s
    made = pair.own.local.epoch.encryptor.make_pads(maker(CLUSTER, CANDIDATE.peer_id))
    assert pair.own.on_made(1, sha256(made.content), made) == [DropContent(sha256(made.content)), MakePads(1)]


def test_a_small_members_batch_crosses_its_line_once(pair, monkeypatch) -> None:
    monkeypatch.setattr(Local, "is_small", lambda _, peer: peer == CANDIDATE.peer_id)
    _, batch, effects = pair.make()
    (first,) = asked(effects)
    pair.run_for(UPLOAD_S)
    assert "is sending its pads" in pair.own.problem
    assert len(asked(pair.own.tick()) - {first}) == 1, "a member that never fetches it does not block the node"
    pair.own.on_held(first, batch)
    pair.run_for(UPLOAD_S)
    assert asked(pair.own.tick()) == set(COMMITTEE) - {first}
    _, (fetch,) = pair.ask(CANDIDATE.peer_id, batch)
    assert (set(fetch.nearer), fetch.holders) == (set(COMMITTEE[1:]), (CANDIDATE.peer_id,))
