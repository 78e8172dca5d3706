"""A message with room for new fields: what an older reader does with those of a later version."""

from typing import Any

import cbor2
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import field
from msgspec.structs import replace

from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.errors import WireInvalid
from veil.model.wire.codec import ExtensibleMessage, canonical, decode, digest, encode, sha256
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import Envelope, Resources, same_template
from veil.model.wire.policy import ClusterPolicy
from veil.model.wire.signed import open_signed, sign

ENVELOPE = {"kind": "Workload", "namespace": "default", "name": "web", "uid": bytes(16)}
LEAST: dict[type[ExtensibleMessage], dict[str, Any]] = {
    Envelope: ENVELOPE,
    Resources: {"containers": {}},
    NodeInfo: {"peer": bytes(32), "sequence": 1, "name": "a", "addresses": []},
    ClusterPolicy: {},
}
GROUPS = {Envelope: "steering", Resources: "needs", NodeInfo: "offers"}

PLAIN = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text() | st.binary(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=8,
)


def written(kind: type[ExtensibleMessage], /, **more: Any) -> bytes:
    """Returns the bytes that a later version with ``more`` fields writes."""
    return canonical([kind.__struct_config__.tag, LEAST[kind] | more])


class Earlier(ExtensibleMessage, frozen=True, tag="test/note.1"):
    text: str = ""


class Later(ExtensibleMessage, frozen=True, tag="test/note.1"):
    text: str = ""
    colour: str = ""
    sealed: bool = field(default=False, name="!sealed")


def test_a_new_field_is_one_line() -> None:
    assert encode(Later(text="a")) == encode(Earlier(text="a")) == cbor2.dumps(["test/note.1", {"text": "a"}])
    rewritten = encode(replace(decode(encode(Later(text="a", colour="red")), Earlier), text="b"))
    assert decode(rewritten, Later) == Later(text="b", colour="red")
    assert decode(encode(Later(sealed=True)), Later).sealed
    with pytest.raises(WireInvalid, match="'sealed': update Veil"):
        decode(encode(Later(sealed=True)), Earlier)


@pytest.mark.parametrize("kind", LEAST)
@settings(max_examples=25, deadline=None)
@given(value=PLAIN)
def test_unknown_fields_keep_their_bytes_and_the_digest(kind: type[ExtensibleMessage], value: Any) -> None:
    inside = {GROUPS[kind]: {"later": value}} if kind in GROUPS else {}
    data = written(kind, later=value, unknown=1, **inside)
    message = decode(data, kind)
    assert set(message.unknown) == {"later", "unknown"}
    assert (encode(message), digest(message)) == (data, sha256(data))


def test_a_signature_of_a_later_version_is_made_again_of_what_was_read() -> None:
    identity, cluster = Identity.generate(), ClusterId(bytes(32))
    signed = sign(identity, cluster, decode(written(NodeInfo, datasets=["a"]), NodeInfo))
    assert signed.body == written(NodeInfo, datasets=["a"])
    assert sign(identity, cluster, open_signed(signed, cluster, NodeInfo)) == signed


@pytest.mark.parametrize("kind", LEAST)
def test_a_field_that_must_be_understood_is_refused_with_the_next_step(kind: type[ExtensibleMessage]) -> None:
    for more in [{"!group": 1}, *([{GROUPS[kind]: {"!group": 1}}] if kind in GROUPS else [])]:
        with pytest.raises(WireInvalid, match="unknown field 'group': update Veil here") as raised:
            decode(written(kind, **more), kind)
        assert "veil policy get" in raised.value.hint


@pytest.mark.parametrize(
    "data",
    [
        written(Envelope, replicas=0),
        written(Envelope, steering={}),
        written(Envelope, steering={"paused": False}),
        written(Envelope, steering=[]),
        written(Envelope, anti_affinity=1),
        written(Envelope, later=1.5),
        written(Envelope, later={1: 2}),
        written(Envelope, later=cbor2.CBORTag(1, 5)),
        written(Envelope) + b"\0",
        cbor2.dumps(["veil/envelope.5", ENVELOPE]),
        canonical(["veil/envelope.5", {**ENVELOPE, 7: 1}]),
        canonical(["veil/envelope.5", ENVELOPE, {}]),
        canonical(["veil/envelope.6", ENVELOPE]),
        canonical([["veil/envelope.5"], ENVELOPE]),
    ],
)
def test_one_value_has_one_encoding(data: bytes) -> None:
    with pytest.raises(WireInvalid):
        decode(data, Envelope)


def test_shared_references_are_refused_before_they_are_written_out() -> None:
    doubled: list[Any] = []
    for _ in range(50):
        doubled = [doubled, doubled]
    data = cbor2.dumps(["veil/envelope.5", ENVELOPE | {"later": doubled}], value_sharing=True)
    assert len(data) < 512
    with pytest.raises(WireInvalid, match="canonical"):
        decode(data, Envelope)
    assert not same_template(written(Envelope), data)


@pytest.mark.parametrize("name", ["later", "!later"])
def test_every_version_counts_the_same_templates(name: str) -> None:
    """Also one that does not know a field, or refuses the envelope for it."""
    plain, with_it = written(Envelope), written(Envelope, **{name: 1})
    assert same_template(plain, written(Envelope, steering={name: 1}))
    assert not same_template(plain, with_it)
    assert not same_template(with_it, written(Envelope, **{name: 2}))
    assert same_template(with_it, written(Envelope, replicas=3, **{name: 1}))
