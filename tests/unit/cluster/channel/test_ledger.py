"""Ledgers as every reader computes them, and the numbers under which things count."""

import random

import pytest

from veil.base.types import Address, Generation, ObjectId
from veil.cluster.channel import drafting
from veil.cluster.channel.drafting import ObjectChange, UpdateDraft, draft, is_drafted
from veil.cluster.channel.generations import in_channel, on_chain
from veil.cluster.channel.ledger import Key, Ledger, assembled, follows, next_number
from veil.cluster.channel.settling import next_envelopes
from veil.errors import Conflict, Untrusted
from veil.model.store.rows import ObjectRow
from veil.model.wire.channel import Attested
from veil.model.wire.objects import KINDS, Envelope, encode_envelope, object_id, same_template

pytestmark = pytest.mark.unit
WORKLOAD = KINDS["Workload"]
SPACE = object_id("default", "")[:16]
WEB, API = object_id("default", "web"), object_id("default", "api")


def envelope(name: str = "web", *, body: bytes = b"b" * 32, replicas: int = 1) -> bytes:
    return encode_envelope(Envelope(kind="Workload", namespace="default", name=name, uid=bytes(16), body=body, replicas=replicas))


class World:
    """What one node sees: the chain's objects, and a ledger before them."""

    def __init__(self) -> None:
        self.chain: dict[Key, ObjectRow] = {}
        self.ledger = Ledger(SPACE)

    def anchored_object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        return self.chain.get((kind, object_id))

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        row, anchored = self.ledger.rows.get((kind, object_id)), self.anchored_object(kind, object_id)
        if row is None or (anchored is not None and anchored.generation >= row.generation):
            return anchored
        if not row.envelope:
            return None
        return object_row(object_id, row.generation, row.envelope, row.template_generation, row.template_block, row.template_seed)

    def life_block(self, of: bytes) -> int:
        return 0

    def anchored_generation(self, kind: int, object_id: ObjectId) -> int:
        row = self.anchored_object(kind, object_id)
        return row.generation if row else 0

    def draft(self, *changes: ObjectChange) -> UpdateDraft:
        return draft(self.ledger, changes, self, generation=3, block=7)

    def write(self, *changes: ObjectChange) -> tuple[object, ...]:
        drafted = self.draft(*changes)
        assert drafted.update is not None
        assert is_drafted(drafted.update, self.ledger, self, generation=3)
        self.ledger = self.ledger.after(drafted.update, Attested(update=drafted.update, signature=bytes(65)))
        return drafted.outcomes


def object_row(
    where: ObjectId, generation: int, data: bytes, template: int | None = None, block: int = 1, seed: bytes = b"s" * 32
) -> ObjectRow:
    return ObjectRow(
        kind=WORKLOAD,
        object_id=where,
        generation=Generation(generation),
        owner=Address("0x1"),
        envelope=data,
        block=block,
        template_generation=Generation(generation if template is None else template),
        template_block=block,
        template_block_hash=seed,
    )


def test_what_is_certified_and_what_is_anchored_never_have_one_number() -> None:
    for last in range(100):
        certified, anchored = in_channel(last), on_chain(last)
        assert last < min(certified, anchored)
        assert max(certified, anchored) <= last + 2
        assert (certified % 2, anchored % 2) == (0, 1)


def test_a_namespace_that_is_applied_anew_begins_a_new_row_of_numbers() -> None:
    first = next_number(0, 3)
    assert next_number(first, 3) == first + 1
    later = next_number(first + 1, 4)
    assert follows(first, 0)
    assert follows(first + 1, first)
    assert follows(later, first + 1)
    assert not follows(first + 2, first)
    assert not follows(later + 1, first + 1)
    assert not follows(first, later)


def test_a_change_of_replicas_keeps_the_template_that_the_chain_has() -> None:
    world = World()
    world.chain[WORKLOAD, WEB] = object_row(WEB, 5, envelope(), template=3, block=9)
    assert world.write(ObjectChange(WORKLOAD, WEB, Generation(5), envelope(replicas=4))) == (6,)
    row = world.ledger.rows[WORKLOAD, WEB]
    assert (row.template_generation, row.template_block, row.template_seed) == (3, 9, b"s" * 32)
    assert world.write(ObjectChange(WORKLOAD, WEB, Generation(6), envelope(body=b"c" * 32))) == (8,)
    assert world.ledger.rows[WORKLOAD, WEB].template_generation == 8


def test_who_decided_on_another_state_is_told_so_and_keeps_nobody_back() -> None:
    world = World()
    drafted = world.draft(
        ObjectChange(WORKLOAD, WEB, Generation(4), envelope()),
        ObjectChange(WORKLOAD, API, Generation(0), envelope("api"), used=6),
    )
    assert isinstance(drafted.outcomes[0], Conflict)
    assert drafted.outcomes[1] == 8, "after the last one of that name"
    assert drafted.update is not None
    assert len(drafted.update.rows) == 1


def test_a_deleted_object_never_comes_back_under_an_old_number() -> None:
    world = World()
    world.chain[WORKLOAD, API] = object_row(API, 1, envelope("api"))
    world.write(ObjectChange(WORKLOAD, WEB, Generation(0), envelope()))
    world.write(ObjectChange(WORKLOAD, WEB, Generation(2), b""), ObjectChange(WORKLOAD, API, Generation(1), b""))
    assert world.object(WORKLOAD, WEB) is world.object(WORKLOAD, API) is None
    again = world.write(
        ObjectChange(WORKLOAD, WEB, Generation(0), envelope()), ObjectChange(WORKLOAD, API, Generation(0), envelope("api"))
    )
    assert again == (6, 4)


def test_a_full_ledger_forgets_deleted_objects_and_no_number_comes_back(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drafting, "KEPT_MAX", 8)
    world, last = World(), dict[ObjectId, int]()
    world.write(ObjectChange(WORKLOAD, API, Generation(0), envelope("api")))
    for turn in range(400):
        where = object_id("default", f"preview-{turn % 40}")
        (made,) = world.write(ObjectChange(WORKLOAD, where, Generation(0), envelope(f"preview-{turn % 40}")))
        assert isinstance(made, int)
        assert made > last.get(where, 0)
        (last[where],) = world.write(ObjectChange(WORKLOAD, where, Generation(made), b""))
    assert len(world.ledger.rows) <= 9
    assert world.object(WORKLOAD, API) is not None
    assert world.ledger.floor < 400, "it rises by some numbers in KEPT_MAX deletions"


def test_an_update_that_lies_about_anything_is_found_out() -> None:
    from msgspec.structs import replace

    world = World()
    world.write(ObjectChange(WORKLOAD, WEB, Generation(0), envelope()))
    update = world.draft(ObjectChange(WORKLOAD, WEB, Generation(2), envelope(replicas=2))).update
    assert update is not None
    for wrong in (
        replace(update, state=bytes(32)),
        replace(update, rows=()),
        replace(update, dropped=((WORKLOAD, API),)),
        replace(update, rows=(replace(update.rows[0], generation=2),)),
        replace(update, rows=(replace(update.rows[0], object_id=object_id("other", "web")),)),
    ):
        with pytest.raises(Untrusted):
            world.ledger.after(wrong)
    for other in (replace(update, number=update.number + 1), replace(update, before=b""), replace(update, namespace=bytes(16))):
        with pytest.raises(Conflict):
            world.ledger.after(other)
    row = update.rows[0]
    for changed in (
        replace(row, generation=6),
        replace(row, generation=3),
        replace(row, template_generation=4),
        replace(row, template_seed=bytes(32)),
    ):
        forged = replace(update, rows=(changed,))
        assert not is_drafted(forged, world.ledger, world, generation=3)
    assert not is_drafted(update, world.ledger, world, generation=4)


def test_a_ledger_is_the_same_when_it_is_read_in_pages() -> None:
    world = World()
    for index in range(9):
        name = f"w{index}"
        world.write(ObjectChange(WORKLOAD, object_id("default", name), Generation(0), envelope(name)))
    rows, after, more = [], b"", True
    while more:
        page, more = world.ledger.page(after, 4)
        rows += page
        after = bytes([page[-1].kind]) + page[-1].object_id
    head = world.ledger.head
    assert head is not None
    assert assembled(head, 0, rows).rows == world.ledger.rows
    with pytest.raises(Untrusted):
        assembled(head, 0, rows[1:])


def readers_template(last: int, chain: bytes, template: int, envelopes: list[bytes]) -> tuple[int, bytes]:
    """What every reader of the chain alone makes of ``envelopes``, as the projector does."""
    for data in envelopes:
        last += 1
        if not same_template(chain, data):
            template = last
        chain = data
    return template, chain


@pytest.mark.parametrize("seed", range(20))
def test_an_object_that_goes_back_to_the_chain_keeps_its_template_generation(seed: int) -> None:
    """Whatever the channel did to it before: replicas that run are not begun anew."""
    drawn, world = random.Random(seed), World()
    anchored = drawn.choice([0, 1, 5, 6])
    if anchored:
        world.chain[WORKLOAD, WEB] = object_row(WEB, anchored, envelope(), template=drawn.randint(1, anchored))
    for _ in range(drawn.randint(1, 8)):
        before = world.object(WORKLOAD, WEB)
        data = envelope(body=drawn.choice([b"b", b"c"]) * 32, replicas=drawn.randint(1, 9))
        world.write(ObjectChange(WORKLOAD, WEB, Generation(before.generation if before else 0), data))
    seen, chain = world.object(WORKLOAD, WEB), world.anchored_object(WORKLOAD, WEB)
    assert seen is not None
    for wanted in (seen.envelope, envelope(body=b"d" * 32)):
        to = on_chain(in_channel(seen.generation))
        envelopes = next_envelopes(anchored, seen, wanted, to=to)
        assert len(envelopes) == to - anchored
        template, data = readers_template(
            anchored, chain.envelope if chain else b"", chain.template_generation if chain else 0, envelopes
        )
        assert data == wanted
        assert template == (seen.template_generation if wanted == seen.envelope else to), f"seed {seed}"
