"""Two nodes of one organisation share their roles over the fake mesh."""

import errno
import itertools
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock, patch

import msgspec
import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.mesh.network import FakeMesh
from tests.doubles.roles import a_binding
from tests.unit.node.world import OPERATOR, World
from veil.base.types import Address
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import LimitExceeded, WireInvalid
from veil.model.store.objects import RV_BLOCK, ObjectStore
from veil.model.wire.codec import encode
from veil.model.wire.objects import Envelope, object_id
from veil.model.wire.peers.roles import RoleScope
from veil.node.roles.organisation import OwnOrganisation
from veil.node.roles.sharing import CATCH_UP_MAX_S, REFRESH_S, ROLES, RoleSharing
from veil.secrecy.access import role_book, role_scopes
from veil.secrecy.access.role_book import RoleBook
from veil.secrecy.access.role_scopes import ROLES_MAX_BYTES, merge_records, write_record
from veil.secrecy.access.roles import RoleKey

pytestmark = pytest.mark.looptime

ADA = a_binding("ada", "edit")
KEY = RoleKey.of(ADA)
EMPTY = RoleScope(namespace="", life=b"", records=())


class Node:
    def __init__(self, world: World, mesh: FakeMesh, folder: Path) -> None:
        counter = itertools.count(1, RV_BLOCK)
        self.world, self.mesh, self.folder, self.clock = world, mesh, folder, HandClock()
        self.store = ObjectStore(None, reserve_rv=lambda count: next(counter))
        self.organisation = OwnOrganisation(world.projection, world.view.access, mesh.peer_id, OPERATOR)
        self.restart()

    def restart(self) -> None:
        self.book = RoleBook(self.folder, self.store, self.organisation.life_of, self.clock)
        self.sharing = RoleSharing(self.book, self.mesh, self.organisation.other_nodes, self.clock, lambda: None)
        self.world.projection.subscribe(self.book.namespaces_changed)
        self.mesh.serve(ROLES, CheckedHandler(self.sharing.check, self.sharing.answer))

    def users(self) -> set[str]:
        return {name for one in self.book.in_effect().bindings for name in one.users}


async def sync(*nodes: Node) -> None:
    for node in nodes:
        await node.sharing.sync()


def full_disk() -> AbstractContextManager[Mock]:
    return patch.object(role_book, "replace_file", side_effect=OSError(errno.ENOSPC, "No space left on device"))


@pytest.fixture
async def pair(tmp_path: Path) -> tuple[Node, Node]:
    """Both have the binding for ada."""
    world = await World().start()
    world.register(world.identity, name="a")
    world.register(world.other, name="b")
    await world.namespace(world.identity.peer_id)
    a, b = Node(world, world.mesh, tmp_path / "a"), Node(world, world.far, tmp_path / "b")
    await sync(a, b)
    a.book.write(KEY, ADA)
    await sync(a, b)
    assert (b.users(), b.store.count("RoleBinding")) == ({"ada"}, 1)
    return a, b


async def test_a_revoked_binding_does_not_come_back_from_a_node_that_was_off(pair: tuple[Node, Node]) -> None:
    a, b = pair
    a.book.write(KEY, None)
    a.restart()
    b.restart()
    b.clock.time_s += 3600
    b.book.write(KEY, ADA | {"metadata": ADA["metadata"] | {"labels": {"changed": "later"}}})
    assert not b.sharing.is_current
    await sync(a, b)
    assert (a.users(), b.users(), b.store.count("RoleBinding"), b.sharing.is_current) == (set(), set(), 0, True)
    a.clock.time_s -= 3600
    a.book.write(KEY, ADA)
    await sync(a, b)
    assert b.users() == {"ada"}, "a new binding of that name counts, also by a slow clock"
    passed = len(a.world.network.passed)
    await sync(a, b)
    assert len(a.world.network.passed) == passed, "without news no node asks"


async def test_a_node_that_reaches_no_other_waits_and_then_goes_by_its_disk(pair: tuple[Node, Node]) -> None:
    a, b = pair
    a.world.network.kill(a.mesh.peer_id)
    (b.folder / "damaged.roles").write_text("?")
    b.restart()
    await sync(b)
    assert not b.sharing.is_current
    b.clock.time_s += CATCH_UP_MAX_S
    await sync(b)
    assert (b.sharing.is_current, b.users()) == (True, {"ada"})


async def test_a_revocation_that_met_a_full_disk_is_saved_when_there_is_room(pair: tuple[Node, Node]) -> None:
    a, b = pair
    a.book.write(KEY, None)
    with full_disk():
        await sync(a, b, b)
        assert b.users() == set()
    await sync(b)
    with full_disk() as write:
        await sync(b)
    b.restart()
    assert (b.users(), write.call_count) == (set(), 0)


async def test_an_unsaved_scope_ends_with_its_namespace(pair: tuple[Node, Node]) -> None:
    a, b = pair
    a.book.write(KEY, None)
    with full_disk():
        await sync(a, b)
    a.world.forget("Namespace", object_id("default", ""))
    await sync(b)
    assert list(b.folder.iterdir()) == []


async def test_bindings_end_with_their_namespace(pair: tuple[Node, Node]) -> None:
    a, b = pair
    again = Envelope(kind="Namespace", namespace="", name="default", uid=b"v" * 16)
    a.world.forget("Namespace", object_id("default", ""))
    a.world.anchor("Namespace", again.object_id, encode(again), generation=2)
    assert b.users() == set()
    a.clock.time_s += REFRESH_S
    await sync(a)
    assert (a.users(), a.store.count("RoleBinding"), list(a.folder.iterdir())) == (set(), 0, [])


async def test_another_account_shares_only_within_a_founded_organisation(pair: tuple[Node, Node]) -> None:
    a, b = pair
    world, account = a.world, Address("0x" + "22" * 20)
    row = world.projection.members()[b.mesh.peer_id]
    world.write(lambda writer: (writer.put_organisation(account, OPERATOR), writer.put_node(replace(row, operator=account))))
    b.book.write(KEY, a_binding("eve", "admin", name="ada"))
    a.clock.time_s += REFRESH_S
    await sync(b, a)
    assert a.users() == {"ada"}
    world.write(lambda writer: writer.put_council(Address("0x" + "33" * 20)))
    await sync(b, a)
    assert a.users() == {"eve"}
    world.write(lambda writer: writer.put_node(replace(row, info=None)))
    assert a.organisation.other_nodes() == set(), "the account has not agreed to operate it"


async def test_a_record_has_to_be_what_it_claims(pair: tuple[Node, Node]) -> None:
    for content in (b"?", b"[]", b"{}", b'{"metadata": 1}', msgspec.json.encode(ADA)):
        with pytest.raises(WireInvalid):
            pair[0].book.hear(write_record(EMPTY, RoleKey("ClusterRoleBinding", "", "ada"), content, 1))


async def test_records_merge_in_any_order_and_within_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    first = write_record(EMPTY, KEY, b"1", 1)
    records = [write_record(first, KEY, content, 2).records[0] for content in (b"1", b"2", b"3")]
    assert len({merge_records(EMPTY, order) for order in itertools.permutations(records)}) == 1
    with pytest.raises(LimitExceeded, match="ROLES_MAX_BYTES"):
        write_record(first, KEY._replace(name="b"), bytes(ROLES_MAX_BYTES), 2)
    monkeypatch.setattr(role_scopes, "DELETIONS_KEPT", 2)
    for now_s, name in enumerate("zyx"):
        first = write_record(first, KEY._replace(name=name), b"", now_s)
    assert [one.name for one in first.records] == ["ada", "x", "y"]
