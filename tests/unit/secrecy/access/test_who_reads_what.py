"""Every party asks a whole node for everything that it answers, and gets what the table says: no more, and no less."""

import stat
from collections import defaultdict
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.node.world import OPERATOR
from tests.unit.secrecy.access.api_paths import BY_OBJECT, answers, paths, routes
from tests.unit.secrecy.access.questions import OF_THE_MESH, ask, open_some, questions
from tests.unit.secrecy.access.whole_node import OWNER, Whole, whole_node
from tests.unit.surface.wire import wire
from veil.api.discovery import documents
from veil.api.drafts import PATH as DRAFTS
from veil.api.kinds import KINDS as SERVED
from veil.base.types import Generation, ReplicaKey
from veil.cluster.chain.records import Right
from veil.errors import Forbidden, MeshUnavailable
from veil.model.wire.objects import KINDS as ANCHORED
from veil.model.wire.objects import namespace_id, object_id
from veil.secrecy.access.access import Access
from veil.secrecy.access.table import KINDS, READERS, REQUESTS, ROUTES, SUBRESOURCES, Content, Extent, Party, reads


@pytest.fixture
async def whole(tmp_path: Path) -> AsyncIterator[Whole]:
    async with whole_node(tmp_path) as whole:
        await open_some(whole, whole.peers["home node"])
        yield whole


def may_have(parties: frozenset[Party]) -> set[Content]:
    """A transcript names who won the round."""
    found = {content for content in Content if reads(parties, content)}
    return found | {Content.PLACES} if Content.TRANSCRIPTS in found else found


async def told(whole: Whole, name: str, *, past_the_gate: bool = False) -> set[Content]:
    """What a party is told by all requests together; each tells only what its line says."""
    found = set[Content]()
    for request in sorted(REQUESTS.keys() - OF_THE_MESH):
        given = whole.found(*await ask(whole, whole.peers[name], request, past_the_gate=past_the_gate))
        assert given <= {*REQUESTS[request]}, f"{name}: {request}"
        found |= given
    return found


@pytest.mark.long(in_ci=True)
async def test_whatever_a_node_answers_has_a_line(whole: Whole) -> None:
    """The names come from the node itself.

    A new one needs a line in veil/secrecy/access/table.py, and a question beside this file.
    """
    served = set(whole.world.mesh._handlers)
    assert served == REQUESTS.keys() - OF_THE_MESH == questions(whole, whole.peers["member"]).keys()
    assert {name.member for name in wire() if name.owner == "protocol"} == REQUESTS.keys()
    assert routes(whole.node.listeners.api) - {BY_OBJECT} == ROUTES.keys()
    assert {kind.stored for kind in SERVED} - {"Event"} == KINDS.keys()
    below = {one["name"].partition("/")[2] for document in documents().values() for one in document.get("resources", ())}
    assert below - {"", "status", "scale"} == SUBRESOURCES.keys()


@pytest.mark.long(in_ci=True)
async def test_every_party_reads_what_the_table_says(whole: Whole, tmp_path: Path) -> None:
    found = defaultdict[Party, set[Content]](set)
    for name, peer in whole.peers.items():
        given = await told(whole, name)
        assert given <= may_have(peer.parties), name
        for party in peer.parties - {Party.READER, Party.MEMBER}:
            found[party] |= given
    await whole.node.listeners.api.listen_unix(tmp_path / "own.sock")
    asked = await paths(whole.node.listeners.api, tmp_path / "own.sock")
    shown = {content for _, body in (await answers(tmp_path / "own.sock", asked)).values() for content in whole.found(body)}
    assert {Content.NODE, Content.LENDING} <= shown
    found[Party.HOME] |= shown - {Content.NODE, Content.LENDING}
    kept = whole.found(*whole.world.mesh.blobs.values())
    anchored = whole.found(*(row.envelope for kind in ANCHORED.values() for row in whole.node.state.projection.objects(kind)))
    assert (anchored, kept) == ({Content.PUBLISHED}, {Content.PUBLIC}), "what the chain has, and what members keep for each other"
    for party in Party:
        promised = {content for content in whole.signs if READERS[content][party] is Extent.ALL}
        open_to_it = anchored if party is Party.READER else anchored | kept
        assert promised <= found[party] | open_to_it, f"the table promises more to {party}"


@pytest.mark.long(in_ci=True)
async def test_guests_are_for_the_lender_s_machines_and_hours_for_both_sides(whole: Whole) -> None:
    whole.node.state.follower.caught_up = True
    row = whole.node.state.projection.node(whole.peers["member"].peer)
    assert row is not None
    for changed, expected in (
        (replace(row, operator=OPERATOR), {Content.LENDING, Content.HOURS, Content.PLACES, Content.LOGS}),
        (replace(row, operator=OPERATOR, info=None), set()),
        (replace(row, operator=OWNER), {Content.HOURS, Content.PLACES, Content.LOGS, Content.SEALED}),
        (row, set()),
    ):
        whole.world.write(lambda writer, changed=changed: writer.put_node(changed))
        assert await told(whole, "member") == expected
    for name in ("viewer", "home node"):
        assert not whole.found(*await ask(whole, whole.peers[name], "site-logs/1")), "they would get around a dataset's rules"


async def test_tasks_need_a_home_node_whose_operator_may_write_workloads(whole: Whole) -> None:
    slots, key = whole.node.replicas.hosting.slots, ReplicaKey(object_id("default", "pool"), Generation(1), 0)
    assert slots is not None
    for name, right, may in (("home node", Right.EDIT, False), ("home node", Right.WRITE, True), ("viewer", Right.ALL, False)):
        whole.grant(whole.peers[name], right)
        assert slots.node.is_home(whole.peers[name].peer, key) is may


async def test_a_refusal_offers_the_right_to_view_only_where_that_helps(whole: Whole) -> None:
    access, member = Access(whole.node.state.projection), whole.peers["committee member"].peer
    for request, helps in (("logs-open/1", True), ("exec-open/1", False)):
        with pytest.raises(Forbidden) as refused:
            access.check(request, member, namespace_id("default"))
        assert ("the right to view" in refused.value.hint) is helps


@pytest.mark.long(in_ci=True)
async def test_nobody_reads_on_after_a_right_has_ended(whole: Whole) -> None:
    """Also what it had open, and before the mesh has noticed."""
    viewer, home, member = (whole.peers[name] for name in ("viewer", "home node", "committee member"))
    assert await told(whole, "viewer") > {Content.SEALED}
    whole.grant(viewer, Right.NONE)
    whole.world.homes(whole.node.local.identity.peer_id)
    for name in ("viewer", "home node"):
        assert await told(whole, name) == set(), name
    whole.grant(home, Right.VIEW)
    whole.world.homes(whole.node.local.identity.peer_id, home.peer)
    for peer in (home, member):
        row = whole.node.state.projection.node(peer.peer)
        assert row is not None
        whole.leave(row)
    for name in ("home node", "committee member"):
        assert await told(whole, name, past_the_gate=True) <= {Content.PUBLISHED, Content.PUBLIC}, name
    await whole.node.writers.membership.sync()
    with pytest.raises(MeshUnavailable):
        await home.mesh.request(whole.node.local.identity.peer_id, "kept/1", b"")


@pytest.mark.long(in_ci=True)
async def test_an_account_sees_by_a_node_s_console_what_its_own_node_is_told(whole: Whole, tmp_path: Path) -> None:
    await whole.node.listeners.api.listen_unix(tmp_path / "own.sock")
    asked = await paths(whole.node.listeners.api, tmp_path / "own.sock")
    for name, peer in whole.peers.items():
        try:
            socket = await whole.guests.socket_of(peer.account)
        except Forbidden:
            assert Party.VIEWER not in peer.parties
            continue
        assert Party.VIEWER in peer.parties, name
        for right, parties in ((Right.VIEW, peer.parties), (Right.NONE, frozenset({Party.READER}))):
            whole.grant(peer, right)
            for path, (_, body) in (await answers(socket, asked)).items():
                assert whole.found(body) <= may_have(parties), path
        for method in ("POST", "PUT", "PATCH", "DELETE"):
            done = {path for path, (status, _) in (await answers(socket, asked, method)).items() if status not in (403, 404, 405)}
            assert done <= {DRAFTS}, "a draft changes nothing"


@pytest.mark.long(in_ci=True)
async def test_other_users_of_the_machine_read_no_file_with_a_secret(whole: Whole, tmp_path: Path) -> None:
    """Also where the node's own directory lets them in."""
    keys = [(tmp_path / name).read_bytes().strip() for name in ("peer.key", "operator.key")]
    secret = 0
    for path in tmp_path.rglob("*"):
        if not path.is_file() or not (whole.found(data := path.read_bytes()) or any(key in data for key in keys)):
            continue
        secret += 1
        within = [one for one in path.parents if tmp_path in one.parents]
        closed = any(not one.stat().st_mode & stat.S_IXOTH for one in within)
        assert closed or not path.stat().st_mode & stat.S_IROTH, path
    assert secret > 3
