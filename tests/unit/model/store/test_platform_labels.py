"""A node's architecture is a label beside those that an administrator vouches for."""

import cbor2
import msgspec
from msgspec.structs import replace

from veil.model.store.writer import node_from
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import INFO_MAX_BYTES, NodeInfo, labels_digest, node_info_form, without_architecture
from veil.model.wire.offers import NodeOffers

INFO = NodeInfo(peer=bytes(32), sequence=1, name="n", addresses=(), labels={"zone": "a"}, offers=NodeOffers(architecture="arm64"))
PLATFORM = {"kubernetes.io/arch": "arm64", "kubernetes.io/os": "linux"}


def labels(info: NodeInfo, vouched: bytes = b"") -> dict[str, str]:
    return node_from((info.peer, "0x1", "Active", 1, encode(info), None, 1, vouched, "0x2", msgspec.msgpack.encode(()))).labels


def test_labels_that_were_vouched_for_before_a_node_said_its_architecture_still_count() -> None:
    assert labels(INFO, labels_digest({"zone": "a"})) == PLATFORM | {"zone": "a"}
    assert labels(INFO, labels_digest({"zone": "b"})) == PLATFORM


def test_an_operators_label_comes_first_and_an_older_node_has_none() -> None:
    assert labels(replace(INFO, labels={"kubernetes.io/arch": "amd64"}))["kubernetes.io/arch"] == "amd64"
    assert labels(without_architecture(INFO)) == {"zone": "a"}


def test_an_older_node_may_ignore_the_field() -> None:
    assert cbor2.loads(encode(INFO))[1]["offers"] == {"architecture": "arm64"}


def test_an_info_that_is_full_goes_without_it() -> None:
    said = {
        decode(encode(node_info_form(replace(INFO, gateway="x" * size), extensible=True)), NodeInfo).offers.architecture
        for size in range(INFO_MAX_BYTES - 350, INFO_MAX_BYTES - 220)
    }
    assert said == {"arm64", ""}
