"""Which rules about signers a node applies, what it declines, and what the policy may say."""

import asyncio
from itertools import pairwise
from pathlib import Path

import cbor2
import pytest

from tests.unit.node.signatures import ANN, BOB, TableVerifier, signed_images, trust
from tests.unit.node.world import World
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.cli.registry.signers import with_signer
from veil.errors import ConfigInvalid, InvalidInput, MeshUnavailable, NotFound
from veil.host.agent.machine.image_pulls import ImageRequest, Refusal
from veil.host.signatures.signers import ImageSigner
from veil.host.signatures.verifier import ASK_AGAIN_MAX_S, ASK_AGAIN_S, ImageToVerify
from veil.model.wire.codec import canonical, sha256
from veil.model.wire.policy import NEW_CLUSTER, changed, read_policy, write_policy
from veil.model.wire.signers import TrustedSigner
from veil.node.signed_images import DECLINED_FOR_S, SignedImages

pytestmark = pytest.mark.looptime
DIGEST = "sha256:" + "1" * 64
KEY = ReplicaKey(ObjectId(b"w" * 32), Generation(1), 0)
REQUEST = ImageRequest("ghcr.io/a/b:1", None, None, None)


@pytest.fixture
async def world() -> World:
    return await World().start()


@pytest.fixture
def verifier(tmp_path: Path) -> TableVerifier:
    return TableVerifier(tmp_path / "verified")


async def judged(signed: SignedImages, request: ImageRequest = REQUEST, digest: str = DIGEST) -> Refusal:
    woken = asyncio.Event()
    while (found := signed.refusal(request, digest, KEY, woken.set)) and found.reason == "PullingImage":
        await woken.wait()
        woken.clear()
    return found or Refusal("", "")


@pytest.mark.parametrize(("lacking", "whose"), [("ann", "the cluster"), ("bob", "this node"), ("", "")])
async def test_each_rule_must_be_met(world: World, verifier: TableVerifier, lacking: str, whose: str) -> None:
    verifier.signed = {(DIGEST, one) for one in (ANN, BOB) if one.name != lacking}
    trust(world, ANN)
    found = await judged(signed_images(world, verifier, BOB))
    assert found.message.partition(f" requires an image signed by {lacking} ")[0] == whose


async def test_another_key_under_the_same_name_inherits_nothing(world: World, verifier: TableVerifier) -> None:
    verifier.signed, signed = {(DIGEST, ANN)}, signed_images(world, verifier)
    trust(world, ANN)
    assert (await judged(signed)).reason == ""
    trust(world, ImageSigner(name="ann", key="a new key"))
    assert (await judged(signed)).reason == "ImageNotSigned"


async def test_what_has_no_digest_or_no_registry_is_refused(world: World, verifier: TableVerifier) -> None:
    verifier.signed, signed = {(DIGEST, ANN), ("", ANN)}, signed_images(world, verifier)
    trust(world, ANN)
    assert "no digest" in (await judged(signed, digest="")).message
    assert "no registry" in (await judged(signed, REQUEST._replace(image="veil.dev/busybox:1"))).message


async def test_a_node_declines_the_template_that_its_setting_has_refused(world: World, verifier: TableVerifier) -> None:
    signed = signed_images(world, verifier, BOB)
    world.anchor("Workload", KEY.object_id, b"")
    assert signed.accepts(KEY.object_id)
    await judged(signed)
    assert not signed.accepts(KEY.object_id)
    await asyncio.sleep(DECLINED_FOR_S + 1)
    assert signed.accepts(KEY.object_id)
    await judged(signed)
    world.anchor("Workload", KEY.object_id, b"another", generation=2)
    assert signed.accepts(KEY.object_id)


async def test_a_node_without_cosign_declines_only_where_signers_are_named(world: World, verifier: TableVerifier) -> None:
    verifier.lacks, signed = "cosign is not installed", signed_images(world, verifier)
    await signed.sync()
    assert (signed.accepts(KEY.object_id), signed.problem) == (True, "")
    trust(world, ANN)
    await signed.sync()
    assert (signed.accepts(KEY.object_id), signed.problem) == (False, verifier.lacks)
    assert (await judged(signed)).reason == "ImageRefusedByNode"


async def test_a_trusted_root_comes_from_the_mesh_by_its_digest(world: World, verifier: TableVerifier) -> None:
    verifier.signed = {(DIGEST, ImageSigner(name="ci", issuer="i", subject="s", trusted_root=b"root"))}
    signed = signed_images(world, verifier)
    trust(world, TrustedSigner(name="ci", issuer="i", subject="s", trusted_root=sha256(b"root")))
    with pytest.raises(MeshUnavailable, match="trusted root of signer ci"):
        await signed.sync()
    assert ((await judged(signed)).reason, signed.accepts(KEY.object_id)) == ("ImageNotVerified", False)
    await world.far.put(b"root")
    await signed.sync()
    assert ((await judged(signed)).reason, signed.accepts(KEY.object_id)) == ("", True)


@pytest.mark.parametrize(("later", "reason"), [({"!new": 1}, "ImageNotSigned"), ({"!signers": [["new"]]}, "ImageNotVerified")])
async def test_a_policy_of_a_later_version_opens_nothing(
    world: World, verifier: TableVerifier, later: dict[str, object], reason: str
) -> None:
    tag, fields = cbor2.loads(write_policy(with_signer(NEW_CLUSTER, "ann", ANN)))
    world.write(lambda writer: writer.put_policy(canonical([tag, fields | later])))
    assert (await judged(signed_images(world, verifier))).reason == reason


def test_older_nodes_cannot_ignore_signers() -> None:
    policy = with_signer(NEW_CLUSTER, "ann", ANN)
    assert read_policy(write_policy(policy)) == policy
    assert "!signers" in cbor2.loads(write_policy(policy))[1]
    with pytest.raises(InvalidInput, match="do not verify signatures"):
        write_policy(changed(policy, {"least_version": (0, 5, 0)}))


def test_the_last_signer_goes_only_on_purpose() -> None:
    policy = with_signer(with_signer(NEW_CLUSTER, "ann", ANN), "ann", BOB)
    assert [one.key for one in policy.signers] == [BOB.key]
    with pytest.raises(NotFound):
        with_signer(policy, "bob", None)
    with pytest.raises(ConfigInvalid, match="last signer"):
        with_signer(policy, "ann", None)
    assert with_signer(policy, "ann", None, every=True) == NEW_CLUSTER


@pytest.mark.parametrize(("caller", "repository"), [("", "example/tools"), ("example/shop", "example/shop")])
async def test_a_workflows_repository_reaches_the_nodes(
    world: World, verifier: TableVerifier, caller: str, repository: str
) -> None:
    workflow = "https://github.com/example/tools/.github/workflows/a.yml@v1"
    signer = ImageSigner(name="ci", issuer="i", subject=workflow, trusted_root=b"root", caller=caller)
    content = write_policy(with_signer(NEW_CLUSTER, "ci", signer))
    ((tag, _, _, _, subject, _),) = cbor2.loads(content)[1]["!signers"]
    assert (tag, subject == workflow) == ("veil/trusted-signer.1", not caller), "older nodes read it, and trust no more"
    (trusted,) = read_policy(content).signers
    assert (trusted.display_fields["subject"], trusted.display_fields["repository"]) == (workflow, repository)
    verifier.signed, signed = {(DIGEST, signer)}, signed_images(world, verifier)
    trust(world, trusted)
    await world.far.put(b"root")
    await signed.sync()
    assert (await judged(signed)).reason == ""


async def test_a_lasting_refusal_is_checked_less_and_less_often(verifier: TableVerifier, monkeypatch: pytest.MonkeyPatch) -> None:
    asked_s: list[float] = []
    verify, loop = verifier.verify, asyncio.get_running_loop()
    monkeypatch.setattr(verifier, "verify", lambda *question: asked_s.append(loop.time()) or verify(*question))
    for _ in range(250):
        verifier.poll_verdict(ImageToVerify(REQUEST.image, DIGEST), (ANN,))
        await asyncio.sleep(10)
    pauses_s = [round(after - before) for before, after in pairwise(asked_s)]
    assert pauses_s == sorted(pauses_s)
    assert (pauses_s[:4], pauses_s[-2:]) == ([ASK_AGAIN_S] * 4, [ASK_AGAIN_MAX_S] * 2)
