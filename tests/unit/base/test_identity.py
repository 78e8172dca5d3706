"""Keys: one seed, one peer; nobody else opens, signs or reads the seed."""

import pickle
import stat
from pathlib import Path

import pytest
from multiaddr.multiaddr import Multiaddr

from veil.base.identity import Identity, parse_peer_id, peer_id_text, seal, verify
from veil.base.types import PeerId, Secret
from veil.errors import ConfigInvalid, SignatureInvalid, Untrusted

ALICE, BOB = (Identity(Secret(bytes([n]) * 32)) for n in (1, 2))


def test_the_text_form_is_libp2p_s() -> None:
    """The vector is of libp2p's own specification: peer-ids, Ed25519."""
    text = "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"
    assert peer_id_text(parse_peer_id(text)) == text
    for identity in (ALICE, BOB):
        assert parse_peer_id(peer_id_text(identity.peer_id)) == identity.peer_id
        assert peer_id_text(identity.peer_id).startswith("12D3KooW")


@pytest.mark.parametrize(
    "text",
    [
        *("", "0OIl", "abc", "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N", "12D3KooW", "é", "1" * 52),
        *("b", "k", "kü", "k51", "bafz", "f0172zz", "z6"),
    ],
)
def test_what_is_no_peer_id(text: str) -> None:
    with pytest.raises(ConfigInvalid) as error:
        parse_peer_id(text)
    assert "12D3KooW" in error.value.hint


@pytest.mark.parametrize(
    "text",
    [
        "bafzaajaiaejcal72gwuz2or47oyxxn6b3rkwdmmkrxgkjxzy3rqt5kczyn7lcm3l",
        "k51qzi5uqu5dhdmyb9bd18pypu2wp5lpv2xnskfmrqa4lb5knqryrotb05e7or",
    ],
)
def test_the_forms_that_other_programs_write(text: str) -> None:
    """py-multiaddr reads them as the same peer."""
    peer = parse_peer_id("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA")
    assert parse_peer_id(text) == peer
    assert str(Multiaddr(f"/p2p/{text}")) == f"/p2p/{peer_id_text(peer)}"


def test_an_rsa_keys_id_is_called_so() -> None:
    with pytest.raises(ConfigInvalid, match="RSA key; nodes of Veil have Ed25519 keys"):
        parse_peer_id("QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N")


def test_signatures() -> None:
    signature = ALICE.sign(b"data")
    verify(ALICE.peer_id, b"data", signature)
    for peer, data, what in (
        (BOB.peer_id, b"data", signature),
        (ALICE.peer_id, b"Data", signature),
        (ALICE.peer_id, b"data", signature[:-1]),
        (ALICE.peer_id, b"data", b""),
        (PeerId(b"short"), b"data", signature),
        (PeerId(b"\xff" * 32), b"data", signature),
    ):
        with pytest.raises(SignatureInvalid):
            verify(peer, data, what)


def test_sealing() -> None:
    sealed = seal(ALICE.peer_id, b"secret")
    assert len(sealed) == len(b"secret") + 48
    assert ALICE.open(sealed) == b"secret"
    assert seal(ALICE.peer_id, b"secret") != sealed
    with pytest.raises(Untrusted):
        BOB.open(sealed)
    for junk in (b"", sealed[:-1], sealed + b"\0", bytes(60)):
        with pytest.raises(Untrusted):
            ALICE.open(junk)
    with pytest.raises(Untrusted):
        seal(PeerId(b"short"), b"x")


def test_a_key_file_is_its_owner_s_and_never_overwritten(tmp_path: Path) -> None:
    path = tmp_path / "node.key"
    identity = Identity.generate()
    identity.save(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert Identity.load(path).peer_id == identity.peer_id
    with pytest.raises(FileExistsError):
        ALICE.save(path)
    assert Identity.load(path).peer_id == identity.peer_id


@pytest.mark.parametrize("content", ["", "xyz", "ab" * 31, "ab" * 33])
def test_what_is_no_key_file(tmp_path: Path, content: str) -> None:
    path = tmp_path / "node.key"
    path.write_text(content)
    with pytest.raises(ConfigInvalid) as error:
        Identity.load(path)
    assert str(path) in error.value.message
    with pytest.raises(ConfigInvalid):
        Identity.load(tmp_path / "missing")


def test_a_secret_is_not_shown() -> None:
    secret = Secret(b"hunter2")
    assert secret.reveal() == b"hunter2"
    for text in (str(secret), repr(secret), f"{secret}", f"{[secret]}", "%s" % secret):  # noqa: UP031
        assert "hunter2" not in text
    with pytest.raises(TypeError):
        pickle.dumps(secret)
    assert secret == Secret(b"hunter2") != Secret(b"other")
    assert secret != b"hunter2"
    assert hash(secret) == hash(Secret(b"hunter2"))
    assert not hasattr(secret, "__dict__")
