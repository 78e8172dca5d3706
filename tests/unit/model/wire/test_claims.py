"""A claim's envelope can name no directory but one of its own name."""

import cbor2
import pytest

from veil.base.identity import Identity
from veil.model.wire.claims import address_at, opened_size, sealed_size
from veil.model.wire.codec import encode
from veil.model.wire.objects import Envelope, object_id
from veil.model.wire.steering import SEALED_SIZE_BYTES, Steering

UID = bytes(range(16))


@pytest.mark.parametrize(
    ("claim", "volume_chars", "owner", "folder"),
    [
        ("files", 0, "files", "data"),
        ("data-db-0", 0, "data-db-0", "data"),
        ("data-db-0", 4, "db", "data-0"),
        ("data-my-db-12", 4, "my-db", "data-12"),
        ("data-my-db-12", 7, "db", "data-my-12"),
        ("data-db-0", 3, "data-db-0", "data"),
        ("data-db-0", 200, "data-db-0", "data"),
        ("data-db-01", 4, "data-db-01", "data"),
        ("data-db-1000", 4, "data-db-1000", "data"),
    ],
)
def test_the_path_is_that_of_the_releases_before(claim: str, volume_chars: int, owner: str, folder: str) -> None:
    address = address_at("team", claim, (UID, volume_chars))
    assert (address.claim, address.path("")) == (claim, f"{object_id('team', owner).hex()}.{UID.hex()}/{folder}")


def test_only_its_node_reads_a_size_and_its_length_says_nothing() -> None:
    node, other = Identity.generate(), Identity.generate()
    small, large = sealed_size(node.peer_id, 1), sealed_size(node.peer_id, 1 << 50)
    assert (len(small), len(large)) == (SEALED_SIZE_BYTES, SEALED_SIZE_BYTES)
    assert [opened_size(node, large), opened_size(other, large), opened_size(node, b"")] == [1 << 50, 0, 0]


def test_what_the_chain_says_of_claims_keeps_its_written_names() -> None:
    """Nodes before 0.8.0 keep all of these unread, but for the one with the mark, which makes them ignore the claim."""
    steering = Steering(
        by_claims=True,
        claims_end_with_workload=True,
        claims_end_with_replica=True,
        origin=(UID, 4),
        ends_with=(UID, 5),
        discarded=True,
        size=b"sealed",
    )
    _, fields = cbor2.loads(encode(Envelope(kind="Workload", namespace="team", name="db", uid=UID, steering=steering)))
    assert fields["steering"] == {
        "by_claims": True,
        "ends_claims": True,
        "scales_claims": True,
        "!origin": [UID, 4],
        "ends_with": [UID, 5],
        "discarded": True,
        "size": b"sealed",
    }
