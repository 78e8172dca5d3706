"""The real cosign signs into a registry, and the node's verifier judges what is there."""

import asyncio
import base64
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.signatures.signing import INSTALLED, ISSUER, SigningSite, signing_site
from veil.base.types import Secret, SystemClock
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.oci import MANIFEST_TYPES, sha256
from veil.host.runtime.images.registries import Registries
from veil.host.signatures.cosign import Cosign
from veil.host.signatures.signers import ImageSigner, identity_signer, read_signer
from veil.host.signatures.verifier import ImageToVerify, SignatureVerdict, SignatureVerifier

ANN = "ann@example.org"
UNSIGNED = SignatureVerdict(None, "it has no signature")
OTHERS = SignatureVerdict(None, "its signatures are of other signers or of other images")
both_ways = pytest.mark.parametrize("bundle", [True, False], ids=["bundle", "sig-tag"])


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SigningSite]:
    with signing_site(tmp_path_factory.mktemp("signing")) as site:
        yield site


@pytest.fixture
def site(served: SigningSite) -> SigningSite:
    served.has_referrers, served.is_away, served.wants_basic = True, False, ""
    return served


@pytest.fixture
def verifier(tmp_path: Path) -> SignatureVerifier:
    return SignatureVerifier(tmp_path / "verified", Registries(), SystemClock(), Cosign(str(INSTALLED)))


def keyed(site: SigningSite, name: str = "release") -> ImageSigner:
    return read_signer(site.key(name))


def named(site: SigningSite, tag: str, digest: str) -> ImageToVerify:
    return ImageToVerify(site.image(tag), digest, own=True)


def signature_manifest(site: SigningSite, digest: str, *, bundle: bool) -> dict:  # type: ignore[type-arg]
    name = site.referrers(digest)[0]["digest"] if bundle else digest.replace(":", "-") + ".sig"
    return dict(json.loads(site.manifests[name][1]))


@both_ways
async def test_only_the_key_that_signed_counts(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, bundle: bool
) -> None:
    image, release, other = named(site, "1", site.push(archive, "1")), keyed(site), keyed(site, "other")
    assert await verifier.verify(image, (release,)) == UNSIGNED
    site.sign(image.digest, "release", bundle=bundle)
    assert await verifier.verify(image, (other, release)) == SignatureVerdict(release)
    assert await verifier.verify(image, (other,)) == OTHERS, "a signer that is removed counts no more"


@both_ways
async def test_a_signature_does_not_fit_an_image_with_one_byte_changed(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, bundle: bool
) -> None:
    signed = site.push(archive, "1")
    site.sign(signed, "release", bundle=bundle)
    data = site.manifests[signed][1].replace(b": ", b":\t", 1)
    changed = sha256(data)
    site.manifests["1"] = site.manifests[changed] = MANIFEST_TYPES[0], data
    copied = signature_manifest(site, signed, bundle=bundle) | ({"subject": {"digest": changed}} if bundle else {})
    site.store("copied" if bundle else changed.replace(":", "-") + ".sig", MANIFEST_TYPES[0], copied)
    assert await verifier.verify(named(site, "1", changed), (keyed(site),)) == OTHERS
    assert (await verifier.verify(named(site, "1", signed), (keyed(site),))).signer, "what runs counts, wherever the tag is"


@both_ways
async def test_a_signed_index_vouches_for_its_own_manifest_alone(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, bundle: bool
) -> None:
    before, manifest, signers = site.push(archive, "old"), site.push(archive, "1"), (keyed(site),)
    site.sign(index := site.push_index("multi", manifest), "release", bundle=bundle)
    assert await verifier.verify(named(site, "multi", before), signers) == UNSIGNED, "the tag has moved on"
    assert (await verifier.verify(named(site, "multi", manifest), signers)).signer
    assert (await verifier.verify(named(site, index, index), signers)).signer, "as Docker and a kubelet know it"


async def test_a_registry_without_the_referrers_api(site: SigningSite, verifier: SignatureVerifier, archive: Path) -> None:
    site.has_referrers = False
    site.sign(digest := site.push(archive, "1"), "release", bundle=True)
    assert (await verifier.verify(named(site, "1", digest), (keyed(site),))).signer


async def test_an_attestation_is_no_signature(site: SigningSite, verifier: SignatureVerifier, archive: Path) -> None:
    (site.folder / "finding.json").write_text('{"unsafe": true}')
    site.sign(digest := site.push(archive, "1"), "release", bundle=True, verb=("attest", "--predicate=finding.json"))
    assert site.referrers(digest)
    assert await verifier.verify(named(site, "1", digest), (keyed(site),)) == UNSIGNED


@both_ways
@pytest.mark.parametrize("logged", [True, False], ids=["log", "time-stamp"])
async def test_an_identity_needs_its_subject_its_issuer_and_its_root(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, tmp_path: Path, bundle: bool, logged: bool
) -> None:
    image, root = named(site, "1", site.push(archive, "1")), site.trusted_root(logged=logged)
    site.sign_as(image.digest, ANN, bundle=bundle, logged=logged)
    with signing_site(tmp_path) as strangers:
        foreign_root = strangers.trusted_root(logged=logged)
    wrong = (
        identity_signer("subject", ISSUER, "bob@example.org", root),
        identity_signer("issuer", "https://other.example.org", ANN, root),
        identity_signer("root", ISSUER, ANN, foreign_root),
        identity_signer("proof of time", ISSUER, ANN, site.trusted_root(logged=not logged)),
    )
    ann = identity_signer("ann", ISSUER, ANN, root)
    assert await verifier.verify(image, (*wrong, ann)) == SignatureVerdict(ann)


@both_ways
@pytest.mark.parametrize("caller", ["example/shop", "stranger/other"])
async def test_a_workflow_signs_for_one_repository(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, bundle: bool, caller: str
) -> None:
    image, workflow = named(site, "1", site.push(archive, "1")), "https://github.com/example/shop/.github/workflows/a.yml@v1"
    site.sign_as(image.digest, workflow, bundle=bundle, caller=caller)
    signers = [identity_signer("ci", ISSUER, workflow, site.trusted_root(), one) for one in ("", "stranger/other")]
    right, wrong = signers if caller == "example/shop" else reversed(signers)
    assert await verifier.verify(image, (right,)) == SignatureVerdict(right)
    assert await verifier.verify(image, (wrong,)) == OTHERS


@pytest.mark.parametrize("has_referrers", [True, False])
async def test_a_registry_that_says_403_for_what_it_lacks(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, monkeypatch: pytest.MonkeyPatch, has_referrers: bool
) -> None:
    site.has_referrers, answer, signers = has_referrers, site.answer, (keyed(site),)
    site.sign(digest := site.push(archive, "1"), "release", bundle=True)
    monkeypatch.setattr(site, "answer", lambda *asked: (403, {}, b"") if (found := answer(*asked))[0] == 404 else found)
    assert (await verifier.verify(named(site, "1", digest), signers)).signer
    assert await verifier.verify(named(site, "2", site.push(archive, "2")), signers) == UNSIGNED
    refused = await verifier.verify(named(site, sha256(b""), sha256(b"")), signers)
    assert (refused.is_final, "403" in refused.why) == (False, True), "an image that is refused itself may be signed"


async def test_what_passed_needs_no_registry_after_a_restart(
    site: SigningSite, verifier: SignatureVerifier, archive: Path, tmp_path: Path
) -> None:
    site.sign(digest := site.push(archive, "1"), "release", bundle=True)
    image, signers, woken = named(site, "1", digest), (keyed(site),), asyncio.Event()
    site.is_away = True
    verdict = await verifier.verify(image, signers)
    assert (verdict.signer, verdict.is_final, "503" in verdict.why) == (None, False, True)
    site.is_away = False
    assert verifier.poll_verdict(image, signers, woken.set) is None
    await asyncio.wait_for(woken.wait(), 120)
    site.is_away = True
    restarted = SignatureVerifier(tmp_path / "verified", Registries(), SystemClock(), Cosign(str(tmp_path)))
    assert restarted.poll_verdict(image, signers) == SignatureVerdict(signers[0])


async def test_signatures_are_fetched_under_the_rules_of_a_pull(
    site: SigningSite, verifier: SignatureVerifier, archive: Path
) -> None:
    site.sign(digest := site.push(archive, "1"), "release", bundle=True)
    image, signers = named(site, "1", digest), (keyed(site),)
    site.asked.clear()
    assert "not a public server" in (await verifier.verify(image._replace(own=False), signers)).why
    assert not site.asked
    site.wants_basic = "Basic " + base64.b64encode(b"ann:sesame").decode()
    assert "requires a login" in (await verifier.verify(image, signers)).why
    assert (await verifier.verify(image._replace(login=RegistryLogin("ann", Secret(b"sesame"))), signers)).signer


@pytest.mark.parametrize("junk", [b"[", b"[]", b'{"layers": 1}', b'{"layers": [{"digest": "../../x", "size": 1}, 2]}'])
async def test_junk_in_place_of_signatures(site: SigningSite, verifier: SignatureVerifier, archive: Path, junk: bytes) -> None:
    digest = site.push(archive, "1")
    site.manifests[digest.replace(":", "-") + ".sig"] = MANIFEST_TYPES[0], junk
    site.has_referrers = False  # this registry reads every manifest to list them
    assert await verifier.verify(named(site, "1", digest), (keyed(site),)) == UNSIGNED


@pytest.mark.parametrize(("script", "said"), [("", "not installed"), ("echo GitVersion: v2.4.1", "too old (2.4.1)")])
async def test_a_node_without_a_cosign_that_will_do(site: SigningSite, tmp_path: Path, script: str, said: str) -> None:
    if script:
        (tmp_path / "cosign").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "cosign").chmod(0o755)
    verifier = SignatureVerifier(tmp_path / "verified", Registries(), SystemClock(), Cosign(str(tmp_path)))
    verdict = await verifier.verify(named(site, "1", sha256(b"")), (keyed(site),))
    assert (verdict.signer, verdict.is_final, said in verdict.why, said in verifier.problem) == (None, False, True, True)
