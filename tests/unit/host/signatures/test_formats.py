"""What counts as a signer's file, and which stored signatures reach cosign."""

import base64
import hashlib
import json
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from veil.cli.registry.signers import _signer
from veil.errors import ConfigInvalid
from veil.host.signatures import verified
from veil.host.signatures.bundles import SIGNS_IMAGE, referring_bundle, tagged_bundle
from veil.host.signatures.cosign import signer_options
from veil.host.signatures.signers import ImageSigner, read_signer

PAIR = ec.generate_private_key(ec.SECP256R1())
WORKFLOW = "https://github.com/example/tools/.github/workflows/a.yml@v1"
IDENTITY = "issuer: https://login.example.org\nsubject: ann@example.org\ntrustedRoot: root.json\n"


def root(*parts: str) -> bytes:
    return json.dumps({"mediaType": "application/vnd.dev.sigstore.trustedroot+json", **{one: [{}] for one in parts}}).encode()


def test_a_file_is_a_key_or_an_identity(tmp_path: Path) -> None:
    (tmp_path / "release.pub").write_bytes(key := PAIR.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    (tmp_path / "ci.yaml").write_text(IDENTITY)
    (tmp_path / "root.json").write_bytes(root("certificateAuthorities", "tlogs"))
    assert read_signer(tmp_path / "release.pub") == ImageSigner(name="release", key=key.decode())
    assert read_signer(tmp_path / "ci.yaml").words == "ci (ann@example.org at https://login.example.org)"


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (PAIR.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(), "is a private key"),
        ("-----BEGIN PUBLIC KEY-----", "is not a public key"),
        ("{", "names no signer"),
        (IDENTITY.replace("ann@example.org", ""), "needs an issuer and a subject"),
        (IDENTITY.replace("root.json", "absent"), "cannot be read"),
        (IDENTITY, "is not a trusted root"),
    ],
    ids=["private", "broken", "junk", "no-subject", "no-root", "no-proof-of-time"],
)
def test_a_file_of_no_use(tmp_path: Path, content: str, said: str) -> None:
    (tmp_path / "signer").write_text(content)
    (tmp_path / "root.json").write_bytes(root("certificateAuthorities"))
    with pytest.raises(ConfigInvalid, match=said):
        read_signer(tmp_path / "signer")


def test_an_identity_needs_the_proofs_that_its_root_can_check() -> None:
    def waived(*parts: str) -> set[str]:
        options = signer_options(ImageSigner(name="ci", issuer="i", subject="s", trusted_root=root(*parts)))
        return {one for one in options if "=" not in one}

    assert waived("tlogs", "ctlogs", "timestampAuthorities") == set()
    assert waived("timestampAuthorities") == {"--insecure-ignore-tlog", "--use-signed-timestamps", "--insecure-ignore-sct"}


def test_only_a_plain_bundle_of_cosign_sign_is_passed_on() -> None:
    def bundle(predicate: str, **more: str) -> bytes:
        envelope = {"payload": base64.b64encode(json.dumps({"predicateType": predicate}).encode()).decode()}
        return json.dumps({"mediaType": "", "verificationMaterial": {}, "dsseEnvelope": envelope, **more}).encode()

    assert referring_bundle(bundle(SIGNS_IMAGE))
    assert not any(map(referring_bundle, (bundle("https://slsa.dev/provenance/v1"), bundle(SIGNS_IMAGE, cert="a key"), b"[]")))


def test_a_tagged_signature_must_name_the_digest() -> None:
    layer = {"annotations": {"dev.cosignproject.cosign/signature": "AA=="}}
    claim = {"type": "cosign container image signature", "image": {"docker-manifest-digest": "sha256:1"}}
    assert tagged_bundle(layer, json.dumps({"critical": claim}).encode(), "sha256:1")
    assert not tagged_bundle(layer, json.dumps({"critical": claim}).encode(), "sha256:2")
    assert not tagged_bundle(layer, json.dumps({"critical": claim | {"type": "other"}}).encode(), "sha256:1")
    assert not tagged_bundle({"annotations": None}, json.dumps({"critical": claim}).encode(), "sha256:1")


def test_the_memory_of_verified_images_is_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(verified, "KEPT_MAX", 2)
    kept, signer = verified.VerifiedImages(tmp_path), ImageSigner(name="ann", key="k")
    for image in "abc":
        kept.add(image, signer)
    assert sum(kept.has(image, signer) for image in "abc") == 2


def test_only_a_workflow_has_a_repository(tmp_path: Path) -> None:
    def read(subject: str, more: str = "") -> ImageSigner:
        (tmp_path / "ci.yaml").write_text(IDENTITY.replace("ann@example.org", subject) + more)
        return read_signer(tmp_path / "ci.yaml")

    (path := tmp_path / "root.json").write_bytes(root("certificateAuthorities", "tlogs"))
    own, called = read(WORKFLOW), read(WORKFLOW, "repository: example/shop")
    assert (read("ann").repository, own.repository, called.repository) == ("", "example/tools", "example/shop")
    assert read(WORKFLOW, "repository: example/tools") == own
    assert own.words == f"ci ({WORKFLOW} at {own.issuer})" != called.words, "a dataset's runs are on record by these words"
    options = {"issuer": own.issuer, "subject": WORKFLOW, "trusted_root": str(path), "repository": "example/shop"}
    assert _signer("ci", options, False, False) == called
    for subject, repository in (("ann", "example/shop"), (WORKFLOW, "example/*"), (WORKFLOW, "a/" + "b" * 500)):
        with pytest.raises(ConfigInvalid, match="signer ci"):
            read(subject, f"repository: {repository}")


@pytest.mark.parametrize(("subject", "counts"), [("ann@example.org", True), (WORKFLOW, False)])
def test_what_was_verified_without_a_repository(tmp_path: Path, subject: str, counts: bool) -> None:
    fact = json.dumps(["image", "", "i", subject, hashlib.sha256(b"").hexdigest()])
    (tmp_path / hashlib.sha256(fact.encode()).hexdigest()).touch()
    assert verified.VerifiedImages(tmp_path).has("image", ImageSigner(name="ci", issuer="i", subject=subject)) == counts
