"""A node's certificate, compared with what a library for X.509 makes and reads."""

from datetime import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from veil.base.identity import Identity
from veil.base.types import Secret
from veil.host.services.encryption import certificate_of, peer_in

NODE, OTHER = Identity(Secret(b"n" * 32)), Identity(Secret(b"o" * 32))


def by_the_library(identity: Identity, name: str = "") -> bytes:
    """Without a name, this is the certificate of released nodes."""
    key = Ed25519PrivateKey.from_private_bytes(identity.seed.reveal())
    called = x509.Name.from_rfc4514_string(name)
    builder = x509.CertificateBuilder(called, called, key.public_key(), 1, datetime(2020, 1, 1), datetime(2100, 1, 1))
    return builder.sign(key, None).public_bytes(Encoding.DER)


def test_a_certificate_is_that_of_released_nodes_and_names_its_node() -> None:
    assert certificate_of(NODE) == by_the_library(NODE)
    assert peer_in(by_the_library(OTHER)) == OTHER.peer_id


@pytest.mark.parametrize(
    "shown",
    [b"", certificate_of(NODE)[:-1], certificate_of(NODE) + b"\0", by_the_library(NODE, "CN=node")],
    ids=["none", "cut", "longer", "with a name"],
)
def test_another_form_names_no_node(shown: bytes) -> None:
    assert peer_in(shown) is None


def test_only_key_and_signature_may_differ() -> None:
    whole = certificate_of(NODE)
    free = [at for at in range(len(whole)) if peer_in(whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :])]
    key = whole.index(NODE.peer_id)
    assert free == [*range(key, key + 32), *range(len(whole) - 64, len(whole))]
