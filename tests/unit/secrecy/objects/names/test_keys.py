"""The key to the names survives what a Secret survives, reaches no stranger, and ends after its namespace."""

import pytest

from tests.doubles.mesh.serving import unchecked
from tests.unit.node.records.home import claim, deployment, statefulset
from tests.unit.secrecy.objects.names.members import SPACE, Members, labelled
from veil.base.types import Generation, PeerId
from veil.cluster.chain.records import Right
from veil.errors import MeshUnavailable, VeilError
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.store.deleted_claims import HELD_S
from veil.model.wire.aliases import is_alias
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, read_envelope
from veil.model.wire.peers.views import NAME_KEY, NameKeyAnswer, NameKeyQuestion

pytestmark = pytest.mark.looptime


async def assert_refused(members: Members) -> None:
    stranger = members.stranger.node
    question = encode(NameKeyQuestion(namespace=SPACE, fingerprint=stranger.projection.names.fingerprint(SPACE)))
    with pytest.raises(VeilError, match="failed to answer"):
        await stranger.mesh.request(members.home.node.identity.peer_id, NAME_KEY, question)


async def test_a_stranger_is_refused_and_a_false_key_is_not_taken(members: Members) -> None:
    async def lie(sender: PeerId, payload: bytes) -> bytes:
        return encode(NameKeyAnswer(key=bytes(32)))

    await assert_refused(members)
    await members.home.apply(claim("files"))
    members.home.node.mesh.serve(NAME_KEY, unchecked(lie))
    await members.grant(Right.VIEW)
    assert members.partner.claims() == ["files"]


@pytest.mark.parametrize("history", ["first life", "later life", "another home node"])
async def test_a_home_node_needs_only_its_identity(members: Members, history: str) -> None:
    home, other = members.home, members.sibling
    if history == "later life":
        await members.delete_namespace()
        await members.apply_namespace()
    await home.apply(claim("files"))
    if history == "another home node":
        home, other = other, home
        await members.set_home(home)
    members.stop(other)
    assert (await members.restart(home, with_keys=False)).claims() == ["files"]


async def test_another_node_of_the_owner_keeps_it_while_all_home_nodes_are_off(members: Members) -> None:
    await members.home.apply(claim("files"))
    members.stop(members.home)
    assert (await members.restart(members.sibling, with_keys=True)).claims() == ["files"]


async def test_data_outlives_the_loss_of_every_copy(members: Members) -> None:
    await members.home.apply(statefulset())
    mounts = await members.home.start("db", node=3)
    members.stop(members.home)
    heir = await members.restart(members.sibling, with_keys=False)
    await members.set_home(heir)
    (alias,), (workload,) = heir.claims(), heir.store.list("Workload")
    assert is_alias(alias)
    with pytest.raises(MeshUnavailable):  # the home node may yet come back
        await heir.apply(claim("new"))
    await heir.node.chain.remove_node(members.home.node.identity.peer_id)
    await members.sync()
    await heir.delete("StatefulSet", workload["metadata"]["name"])
    await heir.delete(CLAIM, alias)
    assert any("was lost with its home nodes" in warning for warning in await heir.apply(claim(alias)))
    await heir.writer.undelete("default", alias)
    await heir.apply(deployment("rescue", alias))
    assert mounts is not None
    assert await heir.start("rescue", node=3) == mounts


@pytest.mark.parametrize("spec", [{}, {"names": "Public"}])
async def test_a_deleted_namespace_s_claims_come_back_by_their_names(members: Members, spec: dict[str, str]) -> None:
    home = members.home
    await members.delete_namespace()
    await members.apply_namespace(None, **spec)
    await home.apply(labelled(claim("files"), study="quagga"), deployment("web", "files"))
    mounts = await home.start("web", node=3)
    await home.delete("Deployment", "web")
    await home.delete(CLAIM, "files")
    await members.delete_namespace()
    await home.pass_time(HELD_S - 600)
    await members.sync()
    assert any("stay public" in warning for warning in await members.apply_namespace()) == bool(spec)
    assert (await home.writer.undelete("default", "files"))["metadata"]["labels"] == {"study": "quagga"}
    await home.apply(deployment("web", "files"))
    assert mounts is not None
    assert await home.start("web", node=3) == mounts


async def test_it_is_deleted_when_the_days_of_grace_are_over(members: Members) -> None:
    (space,) = members.home.node.projection.objects(KINDS["Namespace"])
    await members.home.pass_time(2 * HELD_S)
    await members.delete_namespace()
    for seconds, is_kept in ((HELD_S - 600, True), (600, False)):
        await members.home.pass_time(seconds)
        await members.sync()
        assert [any(members.folder(member).glob("*/*")) for member in members.running] == [is_kept, is_kept, False, False]
        assert (read_envelope(space.envelope).steering.sealed_key in members.home.node.mesh.blobs) == is_kept


async def test_the_next_owner_of_the_namespace_s_name_does_not_get_it(members: Members) -> None:
    (space,), thief = members.home.node.projection.objects(KINDS["Namespace"]), members.stranger.node
    await members.delete_namespace()
    members.world.ledger.state.restricted = False
    await thief.chain.apply_object(space.kind, space.object_id, Generation(0), space.envelope)
    await thief.chain.set_home_peers(SPACE, (members.home.node.identity.peer_id,))
    await members.sync()
    assert all(member.node.projection.names.lacks_key(SPACE) for member in members.running)
