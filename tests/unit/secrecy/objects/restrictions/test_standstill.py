"""An owner with two machines narrows its Namespace through the API while the chain stands. Lab is its editor and viewer."""

import asyncio
import dataclasses
import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.doubles.roles import Asker, asking
from tests.unit.secrecy.objects.world import Node, World, api_of, valid
from veil.base.identity import peer_id_text
from veil.base.types import Address, Generation, Obj
from veil.client.kinds import NAMESPACES
from veil.client.requests import APPLY, MERGE
from veil.cluster.chain.records import Right
from veil.errors import ChainStands, ChainUnavailable, Conflict, MeshUnavailable
from veil.model.manifest.values.organisations import as_texts
from veil.model.store.organisations import organisations_of_namespace
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, namespace_id
from veil.model.wire.peers.restrictions import NOBODY, Restriction, restriction_id
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy
from veil.model.wire.signed import sign
from veil.secrecy.access.access import Access
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.restrictions.book import RESTRICTION, RestrictionBook
from veil.secrecy.objects.restrictions.writing import DELETIONS_PER_PASS

CLINIC, LAB, CITY = (Address("0x" + digit * 40) for digit in "123")
SPACE = namespace_id("default")
DEFAULT = NAMESPACES.path("", "default")
STANDBY = changed(NEW_CLUSTER, {"channel": b"c" * 20, "channel_standby": True})
WIDE = {"organisations": [CLINIC, LAB, CITY], "editors": [LAB], "viewers": [LAB, CITY]}
NARROW = {"organisations": [CLINIC, CITY], "editors": None, "viewers": [CITY]}
BEFORE = ([CLINIC, LAB, CITY], Right.ALL, True)
AFTER = ([CLINIC, CITY], Right.NONE, False)


@dataclass
class Machine:
    node: Node
    book: RestrictionBook
    reader: ChainReader
    asker: Asker

    def obeys(self) -> tuple[list[str], Right, bool]:
        """Returns the list, lab's rights, and whether lab may view, as this node's guards see them."""
        projection = self.node.projection
        listed = as_texts(organisations_of_namespace(projection, SPACE))
        return listed, Right(projection.rights(SPACE, CLINIC, LAB)), Access(projection).may_view(LAB, SPACE)

    def shown(self) -> Obj:
        return self.node.store.get("Namespace", "", "default")


class Scene:
    def __init__(self, directory: Path, stack: AsyncExitStack) -> None:
        self.world = World(operators={2: LAB}, hides_names=True, directory=directory)
        self.machines: list[Machine] = []
        self.directory = directory
        self._stack = stack

    async def start(self) -> None:
        await self.world.start()
        self._stack.push_async_callback(self.world.close)
        await self.world.first.chain.set_policy(write_policy(STANDBY))
        self.machines = [await self._machine(node) for node in self.world.nodes]
        await self.settle()
        assert (await self.patch(WIDE))[0] == 200
        self.world.ledger.stand("city")

    async def _machine(self, node: Node) -> Machine:
        """Ordinary objects pass the standstill, as they do through the channel."""
        ledger = self.world.ledger
        apply_object = node.chain.apply_object

        async def through_channel(kind: int, *arguments: Any, **more: Any) -> Generation:
            standstill = ledger.standstill
            ledger.standstill = standstill if kind == KINDS["Namespace"] else None
            try:
                return await apply_object(kind, *arguments, **more)
            finally:
                ledger.standstill = standstill

        node.chain.apply_object = through_channel  # type: ignore[method-assign,assignment]
        book = RestrictionBook(self.folder_of(node), node.projection)
        reader = ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh)
        server = api_of(node)
        socket = self.directory / f"{id(node)}"
        await server.listen_unix(socket)
        self._stack.push_async_callback(server.close)
        return Machine(node, book, reader, await self._stack.enter_async_context(asking(socket)))

    def folder_of(self, node: Node) -> Path:
        return self.directory / node.identity.peer_id.hex() / "restrictions"

    async def restart(self, number: int) -> None:
        self.machines[number] = await self._machine(await self.world.restart(number))
        await self.machines[number].node.name_keys.sync()
        await self.settle()

    async def settle(self) -> None:
        await self.world.settle()
        for machine in self.machines:
            await machine.node.name_keys.sync()
            await machine.reader.sync()

    async def patch(self, spec: Obj, at: int = 0, **metadata: Obj) -> tuple[int, str]:
        answer = await self.machines[at].asker.ask("PATCH", DEFAULT, {"spec": spec, "metadata": metadata}, form=MERGE)
        await self.settle()
        return answer

    async def go_on(self, at: int = 0) -> None:
        """Lets blocks come, and runs the loop of one of the owner's nodes, and lab's."""
        self.world.ledger.go_on()
        for _ in range(2):
            await self.settle()
            for number in (2, at):
                await self.machines[number].node.writer.restrictions.sync()
        await self.settle()
        for machine in self.machines:
            machine.book.sweep()

    def assert_obeyed(self, expected: tuple[list[Address], Right, bool]) -> None:
        assert [machine.obeys() for machine in self.machines] == [expected] * 3

    async def assert_on_chain_alone(self, expected: tuple[list[Address], Right, bool]) -> None:
        self.assert_obeyed(expected)
        assert await self.world.first.chain.rights_of(SPACE, LAB) == expected[1]
        for machine in self.machines:
            projection = machine.node.projection
            assert (projection.restriction(SPACE), projection.objects(RESTRICTION)) == (None, [])
            assert not list(self.folder_of(machine.node).glob("*"))

    async def post_as_lab(self, number: int, data: bytes) -> None:
        await self.world.nodes[2].chain.apply_object(RESTRICTION, restriction_id(SPACE, number), Generation(0), data)
        await self.settle()


@pytest.fixture
async def scene(tmp_path: Path) -> AsyncIterator[Scene]:
    async with AsyncExitStack() as stack:
        scene = Scene(tmp_path, stack)
        await scene.start()
        scene.assert_obeyed(BEFORE)
        yield scene


@pytest.mark.parametrize("at", [0, 1])
async def test_it_counts_at_once_and_either_machine_brings_it_onto_the_chain(scene: Scene, at: int) -> None:
    code, text = await scene.machines[at].asker.ask("PATCH", DEFAULT, {"spec": NARROW}, form=MERGE)
    assert (code, scene.machines[at].obeys()) == (200, AFTER)
    assert "the registry gets it when blocks come" in text
    assert json.JSONDecoder().raw_decode(text)[0]["spec"]["viewers"] == [CITY]
    await scene.settle()
    scene.assert_obeyed(AFTER)
    shown = [machine.shown()["spec"] for machine in scene.machines]
    assert {(tuple(spec["organisations"]), "editors" in spec) for spec in shown} == {((CLINIC, CITY), False)}
    assert await scene.world.first.chain.rights_of(SPACE, LAB) == Right.ALL
    await scene.go_on(at=1 - at)
    await scene.assert_on_chain_alone(AFTER)
    assert [machine.shown()["spec"] for machine in scene.machines] == shown


async def test_an_applied_manifest_narrows_too_and_can_be_repeated(scene: Scene) -> None:
    spec = {"organisations": [CITY, CLINIC], "editors": [], "viewers": [CITY]}
    manifest = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "default"}, "spec": spec}
    for _ in range(2):
        code, text = await scene.machines[0].asker.ask("PATCH", f"{DEFAULT}?fieldManager=veil&force=true", manifest, form=APPLY)
        assert code == 200, text
        await scene.settle()
    scene.assert_obeyed(AFTER)
    assert len(scene.world.first.projection.objects(RESTRICTION)) == 1


@pytest.mark.parametrize(
    ("spec", "metadata"),
    [
        (NARROW | {"organisations": None}, {}),
        (NARROW | {"organisations": [CLINIC, "0x" + "44" * 20]}, {}),
        (NARROW | {"editors": [CITY]}, {}),
        (NARROW | {"unlistedPorts": "Closed"}, {}),
        (NARROW, {"labels": {"team": "a"}}),
        (NARROW, {"annotations": {"note": "a"}}),
    ],
)
async def test_a_write_that_does_more_is_refused_whole_and_for_good(scene: Scene, spec: Obj, metadata: Obj) -> None:
    code, text = await scene.patch(spec, **metadata)
    assert (code, json.loads(text)["reason"]) == (503, "ChainStands")
    assert "was not stored" in text
    assert "can narrow spec.organisations" in text
    scene.assert_obeyed(BEFORE)
    await scene.go_on()
    await scene.assert_on_chain_alone(BEFORE)


async def test_what_was_taken_out_cannot_be_put_back_without_a_block(scene: Scene) -> None:
    await scene.patch(NARROW)
    assert (await scene.patch(WIDE, at=1))[0] == 503
    scene.assert_obeyed(AFTER)


async def test_two_machines_that_narrow_at_once_both_count(scene: Scene) -> None:
    changes = ({"organisations": [CLINIC, CITY], "editors": None}, {"viewers": [CITY]})
    writes = asyncio.gather(*(scene.patch(change, at) for at, change in enumerate(changes)))
    assert [code for code, _ in await writes] == [200, 200]
    scene.assert_obeyed(AFTER)
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_only_a_node_of_the_owner_can_cause_it(scene: Scene) -> None:
    lab = scene.world.nodes[2]
    assert (await scene.patch(NARROW, at=2))[0] == 503
    space = lab.projection.names.namespace_envelope(SPACE)
    assert space is not None
    restriction = Restriction(namespace=SPACE, uid=space.uid, number=1, organisations=(bytes.fromhex(LAB[2:]),))
    signed = sign(lab.identity, lab.chain.cluster, restriction)
    owner = scene.world.first.identity
    of_another_life = sign(owner, lab.chain.cluster, replace(restriction, uid=bytes(16)))
    for number, data in enumerate((signed, replace(signed, signer=owner.peer_id), of_another_life), 1):
        await scene.post_as_lab(number, encode(data))
    await scene.post_as_lab(4, b"no restriction")
    scene.assert_obeyed(BEFORE)
    assert (await scene.patch(NARROW))[0] == 200, "the ids that lab has taken are no obstacle"
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_it_outlives_a_restart_and_the_editor_who_deletes_its_object(scene: Scene) -> None:
    await scene.patch(NARROW)
    scene.world.ledger.go_on()
    await scene.world.nodes[2].chain.delete_object(RESTRICTION, restriction_id(SPACE, 1), Generation(1))
    await scene.restart(1)
    scene.assert_obeyed(AFTER)
    await scene.go_on(at=1)
    await scene.assert_on_chain_alone(AFTER)


async def test_it_outlives_the_machine_that_has_signed_it(scene: Scene) -> None:
    await scene.patch(NARROW, at=1)
    scene.world.ledger.go_on()
    signer = scene.world.nodes[1]
    await signer.chain.remove_node(signer.identity.peer_id)
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_once_its_signer_has_left_no_write_ends_it_that_lacks_it(scene: Scene) -> None:
    await scene.patch(NARROW, at=1)
    scene.world.ledger.go_on()
    signer = scene.world.nodes[1]
    await signer.chain.remove_node(signer.identity.peer_id)
    assert (await scene.patch({}, annotations={"note": "a"}))[0] == 200
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_of_a_removed_machine_it_counts_only_from_the_owners_ledger(scene: Scene) -> None:
    projection, signer = scene.world.first.projection, scene.world.nodes[1]
    space = projection.names.namespace_envelope(SPACE)
    assert space is not None
    only_clinic = (bytes.fromhex(CLINIC[2:]),)
    restriction = Restriction(namespace=SPACE, uid=space.uid, number=1, organisations=only_clinic)
    scene.world.ledger.go_on()
    await signer.chain.remove_node(signer.identity.peer_id)
    await scene.post_as_lab(1, encode(sign(signer.identity, projection.cluster, restriction)))
    scene.assert_obeyed(BEFORE)
    assert (await scene.patch({"unlistedPorts": "Open"}))[0] == 200, "naming an heir changes the spec too"
    (posted,) = projection.objects(RESTRICTION)
    of_lab = encode(sign(scene.world.nodes[2].identity, projection.cluster, restriction))
    projection.put_ahead([dataclasses.replace(posted, object_id=restriction_id(SPACE, 2), envelope=of_lab)])
    assert projection.restriction(SPACE) is None
    projection.put_ahead([dataclasses.replace(posted, object_id=restriction_id(SPACE, 3))])
    assert projection.restriction(SPACE) == restriction


def hold_after(monkeypatch: pytest.MonkeyPatch, part: object, method: str) -> tuple[asyncio.Event, asyncio.Event]:
    """Returns the event that is set when ``method`` has done its work, and the one that lets it return."""
    original = getattr(part, method)
    is_done, may_return = asyncio.Event(), asyncio.Event()

    async def held(*arguments: Any, **more: Any) -> Any:
        result = await original(*arguments, **more)
        is_done.set()
        await may_return.wait()
        return result

    monkeypatch.setattr(part, method, held)
    return is_done, may_return


def hold_before(monkeypatch: pytest.MonkeyPatch, part: object, method: str) -> tuple[asyncio.Event, asyncio.Event]:
    """Returns the event that is set when ``method`` is called, and the one that lets it do its work."""
    original = getattr(part, method)
    is_called, may_work = asyncio.Event(), asyncio.Event()

    async def held(*arguments: Any) -> Any:
        is_called.set()
        await may_work.wait()
        return await original(*arguments)

    monkeypatch.setattr(part, method, held)
    return is_called, may_work


async def test_a_slow_machine_that_completes_it_revokes_no_later_grant(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    await scene.patch(NARROW)
    scene.world.ledger.go_on()
    slow = scene.world.nodes[1].writer
    is_prepared, may_go_on = hold_after(monkeypatch, slow.copies, "keep")
    completion = asyncio.create_task(slow.restrictions.sync())
    await is_prepared.wait()
    assert (await scene.patch(WIDE))[0] == 200
    may_go_on.set()
    await completion
    await scene.go_on()
    await scene.assert_on_chain_alone(BEFORE)


@pytest.mark.parametrize("spec", [{}, {"editors": [LAB, CITY]}])
async def test_a_slow_write_grants_nothing_after_a_later_one(scene: Scene, monkeypatch: pytest.MonkeyPatch, spec: Obj) -> None:
    scene.world.ledger.go_on()
    is_mined, may_go_on = hold_after(monkeypatch, scene.world.nodes[1].chain, "apply_object")
    slow = asyncio.create_task(scene.patch(spec, at=1, labels={"team": "a"}))
    await is_mined.wait()
    await scene.settle()
    assert (await scene.patch(NARROW))[0] == 200
    may_go_on.set()
    assert (await slow)[0] == 504
    await scene.assert_on_chain_alone(AFTER)
    assert await scene.world.first.chain.rights_of(SPACE, CITY) == Right.VIEW


async def test_a_grant_that_is_mined_after_a_revocation_is_taken_back(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    """A label's write finds lab without rights, because the revocation has not stored its spec yet."""
    scene.world.ledger.go_on()
    revoking, granting = (node.chain for node in scene.world.nodes[:2])
    is_labelled, may_look = hold_after(monkeypatch, granting, "apply_object")
    is_revoked, may_store = hold_after(monkeypatch, revoking, "set_access")
    is_granting, may_grant = hold_before(monkeypatch, granting, "set_access")
    label = asyncio.create_task(scene.patch({}, at=1, labels={"team": "a"}))
    await is_labelled.wait()
    await scene.settle()
    revocation = asyncio.create_task(scene.patch(NARROW))
    await is_revoked.wait()
    may_look.set()
    await is_granting.wait()
    may_store.set()
    assert (await revocation)[0] == 200
    may_grant.set()
    assert (await label)[0] == 504
    await scene.assert_on_chain_alone(AFTER)


@pytest.mark.parametrize("has_body", [True, False])
async def test_a_slow_downgrade_leaves_no_right_after_a_revocation(
    scene: Scene, monkeypatch: pytest.MonkeyPatch, has_body: bool
) -> None:
    scene.world.ledger.go_on()
    slow = scene.world.nodes[1]
    is_sending, may_send = hold_before(monkeypatch, slow.chain, "set_access")
    downgrade = asyncio.create_task(scene.patch({"editors": None}, at=1))
    await is_sending.wait()
    assert (await scene.patch(NARROW))[0] == 200
    if not has_body:
        monkeypatch.setattr(slow.writer._namespaces._contents, "body", AsyncMock(side_effect=MeshUnavailable("nobody has it")))
    may_send.set()
    assert (await downgrade)[0] in (200, 504)
    await scene.assert_on_chain_alone(AFTER)


async def test_a_slow_write_leaves_no_home_node_that_a_later_one_took_out(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    scene.world.ledger.go_on()
    peers = [peer_id_text(node.identity.peer_id) for node in scene.world.nodes]
    assert (await scene.patch({"homePeers": peers[:2]}))[0] == 200
    is_sending, may_send = hold_before(monkeypatch, scene.world.nodes[1].chain, "set_home_peers")
    slow = asyncio.create_task(scene.patch({"homePeers": peers}, at=1))
    await is_sending.wait()
    await scene.settle()
    assert (await scene.patch({"homePeers": peers[:1]}))[0] == 200
    may_send.set()
    assert (await slow)[0] == 504
    assert scene.world.first.projection.namespace(SPACE).homes == (scene.world.first.identity.peer_id,)


async def test_a_write_grants_also_after_one_that_leaves_the_spec_alone(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    scene.world.ledger.go_on()
    chain = scene.world.first.chain
    is_mined, may_go_on = hold_after(monkeypatch, scene.world.nodes[1].chain, "apply_object")
    slow = asyncio.create_task(scene.patch({"editors": [LAB, CITY]}, at=1))
    await is_mined.wait()
    await scene.settle()
    (row,) = scene.world.first.projection.objects(KINDS["Namespace"])
    await chain.apply_object(row.kind, row.object_id, row.generation, row.envelope)
    may_go_on.set()
    assert ((await slow)[0], await chain.rights_of(SPACE, CITY)) == (200, Right.ALL)


async def test_a_write_gives_each_named_account_exactly_its_rights(scene: Scene) -> None:
    scene.world.ledger.go_on()
    chain = scene.world.first.chain
    await chain.set_access(SPACE, LAB, Right.NONE)
    await chain.set_access(SPACE, CITY, Right.ALL)
    assert (await scene.patch({}, labels={"team": "a"}))[0] == 200
    assert (await chain.rights_of(SPACE, LAB), await chain.rights_of(SPACE, CITY)) == (Right.ALL, Right.VIEW)


async def test_a_pass_deletes_only_a_few_objects_that_are_no_restrictions(scene: Scene) -> None:
    for number in range(DELETIONS_PER_PASS + 1):
        await scene.post_as_lab(number, b"no restriction")
    scene.world.ledger.go_on()
    await scene.world.first.writer.restrictions.sync()
    await scene.settle()
    assert len(scene.world.first.projection.objects(RESTRICTION)) == 1


async def test_a_later_change_by_the_owner_stays_also_if_the_restriction_is_posted_again(scene: Scene) -> None:
    await scene.patch(NARROW)
    (row,) = scene.world.first.projection.objects(RESTRICTION)
    scene.world.ledger.go_on()
    assert (await scene.patch(WIDE))[0] == 200
    await scene.go_on()
    await scene.assert_on_chain_alone(BEFORE)
    await scene.post_as_lab(1, row.envelope)
    scene.assert_obeyed(BEFORE)


async def test_a_write_that_has_not_seen_it_is_refused(scene: Scene) -> None:
    stale = scene.machines[0].shown()
    await scene.patch(NARROW)
    scene.world.ledger.go_on()
    wanted = {"apiVersion": stale["apiVersion"], "kind": "Namespace", "metadata": {"name": "default"}, "spec": stale["spec"]}
    with pytest.raises(Conflict, match="narrowed by another write"):
        await scene.world.first.writer.apply(valid(wanted), stale)


async def test_a_transaction_that_the_standstill_caught_does_not_end_it(scene: Scene) -> None:
    projection = scene.world.first.projection
    (row,) = projection.objects(KINDS["Namespace"])
    await scene.patch(NARROW)
    scene.world.ledger.go_on()
    await scene.world.first.chain.apply_object(row.kind, row.object_id, row.generation, row.envelope)
    await scene.settle()
    scene.assert_obeyed(AFTER)
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


def test_a_list_that_shares_nothing_with_it_admits_no_organisation_rather_than_all() -> None:
    restriction = Restriction(namespace=SPACE, uid=bytes(16), number=1, organisations=(b"a" * 20,))
    assert restriction.organisations_left((b"b" * 20,)) == NOBODY
    assert restriction.organisations_left(()) == (b"a" * 20,)


async def test_it_counts_until_the_registry_has_all_of_it(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    await scene.patch(NARROW)
    with monkeypatch.context() as patch:
        patch.setattr(scene.world.first.chain, "set_access", AsyncMock(side_effect=ChainUnavailable("no endpoint answers")))
        await scene.go_on()
    scene.assert_obeyed(AFTER)
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_it_reaches_the_chain_once_the_node_shows_its_namespace(scene: Scene) -> None:
    await scene.patch(NARROW)
    scene.world.ledger.go_on()
    await scene.settle()
    node = scene.world.first
    node.store.delete("Namespace", "", "default")
    await node.writer.restrictions.sync()
    assert await node.chain.rights_of(SPACE, LAB) == Right.ALL
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)


async def test_its_way_onto_the_chain_brings_back_no_right_that_a_command_has_revoked(scene: Scene) -> None:
    chain = scene.world.first.chain
    scene.world.ledger.go_on()
    await chain.set_access(SPACE, CITY, Right.NONE)
    scene.world.ledger.stand("city")
    await scene.patch(NARROW)
    await scene.go_on()
    await scene.assert_on_chain_alone(AFTER)
    assert await chain.rights_of(SPACE, CITY) == Right.NONE


async def test_a_failed_write_leaves_nothing(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(
            scene.world.first.chain, "apply_object", AsyncMock(side_effect=ChainStands("no other organisation answers"))
        )
        code, text = await scene.patch(NARROW)
    assert (code, "Namespace default was not stored" in text) == (503, True)
    assert scene.machines[0].shown()["spec"]["editors"] == [LAB]
    await scene.go_on()
    await scene.assert_on_chain_alone(BEFORE)


@pytest.mark.parametrize("policy", [{"least_version": (0, 9, 0)}, {"channel_standby": False}])
async def test_it_waits_for_a_block_where_older_nodes_or_an_always_on_channel_would_not_obey(
    scene: Scene, monkeypatch: pytest.MonkeyPatch, policy: Obj
) -> None:
    monkeypatch.setattr(scene.world.first.projection, "policy", lambda: write_policy(replace(STANDBY, **policy)))
    assert (await scene.patch(NARROW))[0] == 503
    scene.assert_obeyed(BEFORE)


async def test_more_accounts_than_an_object_holds_are_refused(scene: Scene) -> None:
    scene.world.ledger.go_on()
    many = as_texts([bytes([number]) * 20 for number in range(100, 116)])
    assert (await scene.patch({"viewers": [LAB, *many]}))[0] == 200
    scene.world.ledger.stand("city")
    code, text = await scene.patch({"viewers": [LAB]})
    assert (code, "take out fewer accounts now" in text) == (503, True)
    assert (await scene.patch({"viewers": [LAB, *many[5:]], "organisations": [CLINIC]}))[0] == 200
