"""A whole node gives a namespace's loaded image to its holders alone, and a holder reads it over a bad line."""

import asyncio
import random

import pytest

from tests.doubles.image_archives import layer_with, write_archive
from tests.doubles.mesh.serving import unchecked
from tests.seeds import SEED
from tests.unit.node.lying.among_liars import DATABASE, HOME, LIAR
from veil.base.settings.groups import KubernetesSettings
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import DigestMismatch, Forbidden, ImageUnavailable, MeshUnavailable
from veil.features.kubernetes_member.objects.refusal import refusal
from veil.host.agent.plan.builds import by_digest
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.namespace_images import NamespaceImages
from veil.host.runtime.images.oci import Descriptor, resolve, sha256
from veil.host.runtime.images.reference import parse_reference
from veil.model.manifest.machine_needs import with_digests
from veil.model.wire.codec import decode, encode
from veil.model.wire.compatibility import HOME_IMAGES
from veil.model.wire.images import IMAGE_PIECE, PIECE_MAX_BYTES, ImagePiece, ImagePieceQuestion
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.peers.status import STATUS
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.images.fetching import PIECE_S, HomeSource
from veil.node.parts.home_images import home_images
from veil.secrecy.placement.gate.claims import ReplicaClaim

pytestmark = pytest.mark.looptime

LAYER = layer_with(random.Random(SEED).randbytes(50_000))


@pytest.fixture(autouse=True)
def no_threads(monkeypatch):
    """Virtual time would run on while a thread reads a file."""

    async def at_once(function, *arguments, **named):
        return function(*arguments, **named)

    monkeypatch.setattr(asyncio, "to_thread", at_once)


async def load(world, namespace="default"):
    world.set_policy(HOME_IMAGES.since, has_channel=False)
    directory = world.node.local.settings.directory
    async with LayoutSource(write_archive(directory / "image-a.tar", LAYER)) as source:
        return (await NamespaceImages(directory, namespace).load("app:1", source, max)).digest


def source_at(world, machine, digest, namespace="default"):
    return HomeSource(machine.mesh, [HOME.peer_id], parse_reference(f"app@{digest}#{namespace}"), world.node.local.clock)


async def test_only_a_holder_of_the_namespace_gets_it(world):
    digest, liar = await load(world), world.liars[0]
    await load(world, "other")
    await world.turn()
    await world.turn(world.local.settings.lease_s)

    async def outcome(machine, namespace="default"):
        question = ImagePieceQuestion(namespace, bytes.fromhex(digest[7:]), 0, 9)
        return decode(await machine.mesh.request(HOME.peer_id, IMAGE_PIECE, encode(question)), ImagePiece).outcome

    early = asyncio.create_task(resolve(source := source_at(world, world.host, digest), "app"))
    await asyncio.sleep(1)
    assert not early.done()
    await world.hold(world.host, [claim := world.true_claim(world.host, DATABASE)])
    assert await source.document((await early).layers[0]) == LAYER.gzipped
    assert await outcome(world.host, "other") == "refused"
    with pytest.raises(MeshUnavailable):
        await outcome(world.host, "../images/other")
    for false in (claim, ReplicaClaim(world.append(world.leaf(liar, DATABASE))), world.true_claim(liar, DATABASE, replica=1)):
        await world.send(liar, STATUS, world.batch(false))
        assert await outcome(liar) == "refused"
    with pytest.raises(ImageUnavailable, match="veil image load ARCHIVE -n default"):
        await source_at(world, world.host, sha256(b"another")).root()
    world.world.transfer(LIAR)
    assert await outcome(world.host) == "absent"
    await world.send(world.host, STATUS, world.batch(claim, InstanceStatus(phase="Succeeded", ready=False)))
    with pytest.raises(ImageUnavailable, match="does not give it"):
        await source.root()


async def test_a_template_gets_the_digest_where_its_replicas_can_fetch_it(world):
    digest, node = await load(world), world.node
    names = ("app:1", f"app@{digest}", "app:2", f"other@{digest}")
    template = {"containers": [{"image": name, "imagePullPolicy": "Never"} for name in names]}

    def pins():
        return home_images(node.local.settings.directory, node.state.viewpoint, "default", template)

    pinned = [container["image"] for container in by_digest(template, pins())["containers"]]
    assert pinned == [f"app:1@{digest}#home", f"app@{digest}#home", *names[2:]]
    needs = with_digests(MachineNeeds(images=names), pins())
    assert needs.images == (f"app:1@{digest}", *names[1:])
    assert not node.replicas.hosting.gives(DATABASE, needs), "this node has no containerd"
    assert "home node" in refusal(needs, KubernetesSettings())
    world.set_policy((0, 8, 0), has_channel=False)
    with pytest.raises(Forbidden, match="older nodes"):
        pins()
    world.world.transfer(LIAR)
    with remarks_heard() as remarks:
        assert pins() == {}
    assert "is not used" in remarks[0]


@pytest.mark.parametrize("bytes_per_s", [100_000, 100_000_000])
async def test_pieces_fit_the_line_and_go_on_after_a_break(world, bytes_per_s):
    blob, asked = random.Random(SEED).randbytes(2 << 20), []

    async def serve(sender, payload):
        asked.append(question := decode(payload, ImagePieceQuestion))
        if len(asked) == 4:
            raise MeshUnavailable("restarting")
        await asyncio.sleep(question.count / bytes_per_s)
        return encode(ImagePiece("given", blob[question.offset : question.offset + question.count]))

    world.world.mesh.serve(IMAGE_PIECE, unchecked(serve))
    source = source_at(world, world.host, sha256(b"another"))
    assert await source.document(Descriptor("", sha256(blob), len(blob))) == blob
    assert asked[4].offset == asked[3].offset > 0
    most_bytes = min(PIECE_MAX_BYTES, bytes_per_s * PIECE_S)
    assert most_bytes / 2 < max(question.count for question in asked) <= most_bytes
    with pytest.raises(DigestMismatch):
        await source.root()
