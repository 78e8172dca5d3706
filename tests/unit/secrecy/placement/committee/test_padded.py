"""Demands as differences under pads: members evaluate what was vouched for and nothing else, winners what they are to run."""

import asyncio
from dataclasses import replace
from random import Random

import numpy as np
import pytest
from msgspec import structs

from tests.doubles.clocks import HandClock
from tests.unit.secrecy.placement.simulator.doubles import (
    CLUSTER,
    DiceRandom,
    Liveness,
    StaticView,
    Workload,
    identity_of,
    key_epoch_of,
    parts_of,
)
from veil.base.identity import Identity
from veil.base.types import Digest, Figures
from veil.errors import FheUnavailable, LimitExceeded, Untrusted
from veil.model.store.pads import PadFiles
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.merkle import root_of
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Demand, Resources
from veil.model.wire.placement.pads import PaddedDemand, PadsQuestion, PadsVouched, PadsVoucher
from veil.model.wire.placement.rounds import Offer, Open
from veil.model.wire.sealed import new_content_key
from veil.model.wire.signed import Signed, open_signed, sign
from veil.secrecy.fhe.encoding import SLOTS, default_encoding
from veil.secrecy.objects.padded import DemandPads
from veil.secrecy.objects.sealing import EpochKeys, encrypt_demand
from veil.secrecy.placement.committee.pads import HeldPads
from veil.secrecy.placement.committee.request import demand_vector
from veil.secrecy.placement.effects import FetchContent
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import DEV
from veil.secrecy.placement.winner.offered import WaitingOffers
from veil.secrecy.placement.winner.opening import is_asked_for
from veil.secrecy.placement.winner.pads import PATIENCE_S, OwnPads, maker

ENCODING = structs.replace(default_encoding(), telemetry="pads", demands="pads")
COMMITTEE = [identity_of(number, Identity) for number in range(3)]
HOME, OTHER = identity_of(7, Identity), identity_of(8, Identity)
THRESHOLD = 2
KEY_EPOCH = key_epoch_of([one.peer_id for one in COMMITTEE], THRESHOLD)
FIGURES = Figures(cpu_milli=500, memory_bytes=1 << 30, disk_bytes=1 << 30, gpu_count=0)
WORKLOAD = Workload("web", 1, FIGURES, list(KEY_EPOCH.committee), THRESHOLD)


def resources(cpu_milli=500):
    return Resources(containers={"main": ContainerResources(cpu_milli=cpu_milli, memory_bytes=1 << 30, disk_bytes=1 << 30)})


def local_of(identity):
    view = StaticView([one.peer_id for one in (*COMMITTEE, HOME, OTHER)], key_epoch=KEY_EPOCH)
    view.add(*WORKLOAD.rows())
    return Local(
        identity=identity,
        cluster=CLUSTER,
        view=view,
        clock=HandClock(1_000_000.0),
        random=DiceRandom(Random(5)),
        liveness=Liveness(),
        settings=DEV,
        epoch=parts_of(KEY_EPOCH, identity.peer_id, ENCODING),
    )


class Home(DemandPads):
    """A home node whose pads the committee holds and vouches for, all by their own messages."""

    def __init__(self, identity, directory):
        self.local = local_of(identity)
        self.own = OwnPads(self.local)
        made = self.local.epoch.encryptor.make_pads(maker(CLUSTER, identity.peer_id))
        self.batch = sha256(made.content)
        self.own.tick()
        self.own.on_made(1, self.batch, made)
        self.answers = []
        for number, member in enumerate(COMMITTEE):
            held = HeldPads(local_of(member), PadFiles(directory / f"{identity.peer_id.hex()}-{number}"))
            question = PadsQuestion(epoch=1, batch=self.batch)
            assert held.on_question(identity.peer_id, question) == (PadsVouched(held=False), [FetchContent(self.batch)])
            (check,) = held.on_content(self.batch, made.content)
            held.on_checked(check.maker, check.batch, made.pads)
            answer, _ = held.on_question(identity.peer_id, question)
            self.answers.append(answer)
            self.own.on_held(member.peer_id, self.batch, answer.voucher)

    async def take(self, epoch):
        taken = self.own.take_proven(epoch)
        if taken is None:
            raise FheUnavailable("none left")
        return taken

    def sign(self, message):
        return self.local.sign(message)

    def keys(self):
        committee = tuple(KEY_EPOCH.committee)
        return EpochKeys(epoch=1, committee=committee, threshold=THRESHOLD, encryptor=self.local.epoch.encryptor, pads=self)

    def demand(self, asked=None, key=None):
        made = encrypt_demand(asked or resources(), WORKLOAD.id, self.keys(), WORKLOAD.resources, key or new_content_key())
        return decode(asyncio.run(made), Demand)


@pytest.fixture(scope="module")
def homes(tmp_path_factory):
    directory = tmp_path_factory.mktemp("pads")
    return Home(HOME, directory), Home(OTHER, directory)


def opened(demand, **changes):
    values = {"object_id": WORKLOAD.id, "epoch": 1, "demand": sha256(encode(demand))}
    common = {"round": bytes(16), "shard": 0, "term": 0, "generation": 1, "replicas": (0,), "circuit": "", "expires_s": 0}
    return Open(**common, candidates=(bytes(32),), **(values | changes))


def evaluated(demand, **changes):
    """What a committee member makes of it."""
    return demand_vector(local_of(COMMITTEE[1]), opened(demand, **changes), encode(demand))


def padded(demand):
    return open_signed(decode(demand.vector, Signed), CLUSTER, PaddedDemand)


def signed_again(demand, by=HOME, **changes):
    """The same demand with other contents, signed by whoever sends it."""
    signed = sign(by, CLUSTER, structs.replace(padded(demand), **changes))
    return structs.replace(demand, vector=encode(signed))


def test_members_evaluate_the_table_that_the_figures_select(homes):
    home, _ = homes
    demand = home.demand()
    encryptor = home.local.epoch.encryptor
    selected = encryptor.ask(np.zeros(SLOTS, np.uint8), FIGURES)
    assert evaluated(demand)[-2048:] == selected
    assert evaluated(demand, object_id=bytes(32)) is None
    assert evaluated(demand, epoch=2) is None
    assert len(encode(demand)) < 5000, "a fake pad and a difference of 2 KB each"


def test_what_nobody_proved_is_not_evaluated(homes):
    """A malicious demander may write and sign what it likes: without a pad that members checked it gets no answer."""
    home, other = homes
    demand = home.demand()
    asked, twin = padded(demand), padded(other.demand())
    own_table = home.local.epoch.encryptor.remake_pad(b"x" * 32)[0]
    wrong = {
        "a pad that nobody checked": signed_again(demand, pad=own_table),
        "another's pad": signed_again(demand, pad=twin.pad, path=twin.path, vouchers=twin.vouchers),
        "its own pad by another": signed_again(demand, by=OTHER),
        "one member's word": signed_again(demand, vouchers=asked.vouchers[:1]),
        "one member's word twice": signed_again(demand, vouchers=asked.vouchers[:1] * 2),
        "a member's word for another": signed_again(demand, vouchers=((1, asked.vouchers[0][1]), (3, asked.vouchers[0][1]))),
        "no members": signed_again(demand, vouchers=((0, asked.vouchers[0][1]), (9, asked.vouchers[1][1]))),
        "a path that leads elsewhere": signed_again(demand, path=asked.path[1:]),
        "a difference of another length": signed_again(demand, difference=b"short"),
        "for another workload": signed_again(demand, object_id=b"o" * 32),
        "for other figures": signed_again(demand, resources=b"r" * 32),
        "a demand as in earlier epochs": structs.replace(demand, vector=home.local.epoch.encryptor.demand(FIGURES)),
        "changed on the way": structs.replace(demand, vector=demand.vector[:-1] + bytes([demand.vector[-1] ^ 1])),
    }
    assert evaluated(signed_again(demand)) is not None
    assert [what for what, sent in wrong.items() if evaluated(sent) is not None] == []


def test_a_member_vouches_for_what_it_has_checked_alone(homes, tmp_path):
    home, other = homes
    assert all(answer.held and len(answer.voucher) == 64 for answer in home.answers)
    member = HeldPads(local_of(COMMITTEE[0]), PadFiles(tmp_path / "pads"))
    made = home.local.epoch.encryptor.make_pads(b"whoever")
    batch = sha256(made.content)
    question = PadsQuestion(epoch=1, batch=batch)
    member.on_question(HOME.peer_id, question)
    (check,) = member.on_content(batch, made.content)
    with pytest.raises(Untrusted):
        home.local.epoch.encryptor.check_pads(maker(CLUSTER, check.maker), check.content)
    member.on_checked(check.maker, check.batch, None)
    assert member.on_question(HOME.peer_id, question)[0] == PadsVouched(held=False)
    before = dict(home.own._batches[0].holders)
    home.own.on_held(COMMITTEE[0].peer_id, home.batch, other.answers[0].voucher)
    assert home.own._batches[0].holders == before, "a word for other pads is none"


def test_a_winner_takes_what_its_figures_ask_for_and_nothing_else(homes):
    home, _ = homes
    key = new_content_key()
    winner = local_of(OTHER)
    demand = home.demand(key=key)

    def takes(figures, sent, content=b"", with_key=key):
        winner.demands[opened(sent).demand] = content or encode(sent)
        return is_asked_for(winner, opened(sent), figures, with_key)

    assert takes(resources(), demand)
    assert not takes(resources(2000), demand)
    assert not takes(resources(10**9), demand), "more than can be encoded"
    assert not takes(resources(), demand, with_key=new_content_key())
    assert not takes(resources(), demand, b"nothing that can be read")
    question = signed_again(demand, difference=padded(home.demand(key=key)).difference)
    assert evaluated(question) is not None, "members cannot see what is asked"
    assert not takes(resources(), question)
    winner.demands.clear()
    assert not is_asked_for(winner, opened(demand), resources(), key)


def test_an_offer_waits_for_the_demand_of_its_round(homes):
    """Committee members have it already; what nobody has is declined in the end."""
    demand = homes[0].demand()
    content, wanted, taken = encode(demand), opened(demand).demand, []
    local = local_of(OTHER)
    offers = WaitingOffers(local, lambda sender, offer: taken.append((sender, offer)) or [])
    offer = Offer(open=sign(HOME, CLUSTER, opened(demand)), transcript=bytes(32), place=0, replicas=(0,), checked=True)
    assert offers.on_offer(HOME.peer_id, offer) == offers.on_offer(HOME.peer_id, offer) == offers.tick() == [FetchContent(wanted)]
    assert offers.on_content(wanted, None) == offers.on_content(Digest(bytes(32)), b"another") == []
    assert taken == []
    offers.on_content(wanted, content)
    assert taken == [(HOME.peer_id, offer)]
    assert offers.tick() == []
    offers.on_offer(HOME.peer_id, offer)
    assert len(taken) == 2, "it is here now"
    local.demands.clear()
    offers.on_offer(HOME.peer_id, offer)
    local.clock.time_s += local.settings.offer_s
    assert offers.tick() == []
    assert len(taken) == 3
    offers.on_offer(OTHER.peer_id, offer)
    assert len(taken) == 4, "whoever did not sign the opening: the candidate drops it"


def test_each_demand_has_a_pad_of_its_own_and_hides_its_seed(homes):
    home, _ = homes
    one, two = padded(home.demand()), padded(home.demand())
    assert one.pad != two.pad
    assert one.difference != two.difference
    assert not {one.seed, two.seed} & set(home.own._batches[0].made.seeds)
    with pytest.raises(LimitExceeded):
        home.demand(resources(10**9))
    while home.own._batches and home.own._batches[0].left:
        home.demand()
    with pytest.raises(FheUnavailable):
        home.demand()
    keys = replace(home.keys(), pads=None)
    with pytest.raises(FheUnavailable, match="pads"):
        asyncio.run(encrypt_demand(resources(), WORKLOAD.id, keys, Digest(bytes(32)), new_content_key()))


def test_demands_of_the_next_epoch_are_made_before_it_takes_over(tmp_path):
    """Its members vouch then already, and decide nothing in it yet."""
    local, member = local_of(HOME), local_of(COMMITTEE[0])
    following = key_epoch_of([one.peer_id for one in COMMITTEE], THRESHOLD, epoch=2)
    for one in (local, member):
        parts = parts_of(following, one.peer, ENCODING)
        one.next_epoch = lambda parts=parts: parts
    own, made = OwnPads(local), local.parts_including_next(2).encryptor.make_pads(maker(CLUSTER, HOME.peer_id))
    batch = sha256(made.content)
    own.on_made(2, batch, made)
    held, question = HeldPads(member, PadFiles(tmp_path)), PadsQuestion(epoch=2, batch=batch)
    held.on_question(HOME.peer_id, question)
    (check,) = held.on_content(batch, made.content)
    held.on_checked(check.maker, check.batch, made.pads)
    answer, _ = held.on_question(HOME.peer_id, question)
    own.on_held(COMMITTEE[0].peer_id, batch, answer.voucher)
    assert own.take_proven(2) is None, "one member cannot decrypt"
    local.clock.time_s += PATIENCE_S
    own.on_held(COMMITTEE[1].peer_id, batch, b"no signature")
    assert own.take_proven(2) is None
    root = PadsVoucher(maker=HOME.peer_id, root=root_of([Digest(one) for one in made.digests]))
    own.on_held(COMMITTEE[1].peer_id, batch, sign(COMMITTEE[1], CLUSTER, root).signature)
    taken = own.take_proven(2)
    assert [member for member, _ in taken.vouchers] == [1, 2]
    assert own.take(2) is None, "no round is of that epoch yet"
    assert own.take_proven(1) is None


async def test_nobody_gives_pads_of_an_epoch_until_some_are_made():
    pads = local_of(HOME).epoch.pads
    with pytest.raises(FheUnavailable):
        await pads.take(1)
    with pytest.raises(FheUnavailable):
        pads.sign(PadsVouched(held=False))
