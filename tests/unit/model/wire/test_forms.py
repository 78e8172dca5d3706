"""Today's values in the released forms and back, and lists for which the registry has no room."""

from typing import Any

import cbor2
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from veil.errors import InvalidInput, LimitExceeded
from veil.model.released.envelope import STEERING_LABELS, EnvelopeV4
from veil.model.released.node_info import NodeInfoV3
from veil.model.released.resources import ResourcesV1
from veil.model.wire.codec import canonical, decode, encode, sha256
from veil.model.wire.forms import write_envelope, write_resources
from veil.model.wire.needs import ContainerResources, MachineNeeds
from veil.model.wire.nodes import NodeInfo, node_info_form
from veil.model.wire.objects import ENVELOPE_MAX_BYTES, Annex, Envelope, Resources, same_template
from veil.model.wire.offers import NodeOffers
from veil.model.wire.steering import APART, NOT_FETCHED, Steering, is_at, place_of, same_place

ANNEX = Annex(object_id=bytes(32), salt=b"s" * 16)
PLAIN = Envelope(kind="Workload", namespace="default", name="web", uid=bytes(16), body=b"b" * 32, resources=b"r" * 32)
STEERING = Steering(
    paused=True,
    every_node=True,
    ordered=True,
    parallel=True,
    parallelism=0,
    partition=2,
    min_ready_s=3,
    ttl_s=4,
    ended=(5, 6, "Completed", 7),
    places=("0a1b2c3d", "", APART),
)
EVERYTHING = replace(PLAIN, labels={"app": "web"}, node_selector={"disk": "ssd"}, runtime_class="gvisor", steering=STEERING)
SIXTEEN = {f"example.org/label-{number}": "v" * 63 for number in range(16)}
NEXT_STEP = "veil policy set --least-version 0.4.0"


def read(data: bytes, annex: bytes) -> Envelope:
    """Returns the envelope as a node has it that fetched the annex."""
    assert len(data) <= ENVELOPE_MAX_BYTES
    envelope = decode(data, Envelope)
    assert envelope.annex == (sha256(annex) if annex else b"")
    return envelope.with_annex(decode(annex, Annex)) if annex else envelope


def test_the_released_envelope_has_the_labels_that_released_nodes_look_for() -> None:
    data, annex = write_envelope(EVERYTHING, ANNEX, extensible=False)
    form = decode(data, EnvelopeV4)
    assert form.labels == {
        "app": "web",
        "veil.dev/paused": "true",
        "veil.dev/every-node": "true",
        "veil.dev/ordered": "true",
        "veil.dev/parallel": "true",
        "veil.dev/parallelism": "0",
        "veil.dev/partition": "2",
        "veil.dev/min-ready": "3",
        "veil.dev/ttl": "4",
        "veil.dev/ended": "5.6.Completed.7",
        "veil.dev/data": "0a1b2c3d.0.apart",
    }
    assert form.node_selector == {"disk": "ssd", "veil.dev/runtime.gvisor": "yes"}
    assert read(data, annex) == EVERYTHING


def test_labels_that_no_release_writes_mean_nothing() -> None:
    labels = dict.fromkeys(STEERING_LABELS.keys() - {"veil.dev/data"}, "-1")
    form = EnvelopeV4(kind="Workload", namespace="a", name="b", uid=bytes(16), labels=labels)
    assert decode(encode(form), Envelope) == Envelope(kind="Workload", namespace="a", name="b", uid=bytes(16))


@pytest.mark.parametrize(
    "envelope",
    [
        PLAIN,
        EVERYTHING,
        replace(PLAIN, node_selector={"veil.dev/runtime.gvisor": "yes"}),
        replace(PLAIN, node_selector={"veil.dev/runtime.gvisor": "yes"}, runtime_class="kata"),
    ],
)
def test_the_same_workload_is_the_same_template_in_both_forms(envelope: Envelope) -> None:
    released = write_envelope(envelope, ANNEX, extensible=False).data
    present = write_envelope(replace(envelope, labels=SIXTEEN, replicas=3), ANNEX, extensible=True).data
    assert [cbor2.loads(data)[0] for data in (released, present)] == ["veil/envelope.4", "veil/envelope.5"]
    assert same_template(released, present)
    assert same_template(present, released)
    assert not same_template(released, encode(replace(envelope, runtime_class="other")))


def test_what_fits_the_registry_needs_no_annex() -> None:
    assert write_envelope(EVERYTHING, ANNEX, extensible=True) == (encode(EVERYTHING), b"")


def test_sixteen_long_labels_fit_beside_every_field_and_leave_the_places_on_the_chain() -> None:
    envelope = replace(EVERYTHING, labels=SIXTEEN)
    data, annex = write_envelope(envelope, ANNEX, extensible=True)
    assert read(data, annex) == envelope
    assert decode(data, Envelope).steering == STEERING


def test_the_places_of_a_thousand_replicas_are_unknown_until_the_annex_is_here() -> None:
    peers = [sha256(b"%d" % number) for number in range(1000)]
    envelope = replace(PLAIN, steering=Steering(places=tuple(map(place_of, peers))))
    data, annex = write_envelope(envelope, ANNEX, extensible=True)
    assert read(data, annex) == envelope
    lacking = decode(data, Envelope).steering
    assert (lacking.leaves_data, lacking.place(7), lacking.is_elsewhere(7, peers[0])) == (True, NOT_FETCHED, False)
    assert [envelope.steering.is_elsewhere(7, peers[number]) for number in (0, 7)] == [True, False]


def test_an_annex_with_fields_of_a_later_version_stays() -> None:
    _, annex = write_envelope(PLAIN, replace(ANNEX, unknown={"members": canonical([1])}), extensible=True)
    assert cbor2.loads(annex)[1]["members"] == [1]


def test_what_only_the_released_form_has_room_for_is_written_in_that() -> None:
    room = ENVELOPE_MAX_BYTES - len(encode(EnvelopeV4.of(replace(PLAIN, node_selector={"a": "b" * 256})))) + 256
    full = replace(PLAIN, node_selector={"a": "b" * room})
    assert write_envelope(full, ANNEX, extensible=True) == write_envelope(full, ANNEX, extensible=False)
    with pytest.raises(LimitExceeded, match="ENVELOPE_MAX_BYTES") as raised:
        write_envelope(replace(PLAIN, node_selector={"a": "b" * (room + 1)}), ANNEX, extensible=True)
    assert "nodeSelector" in raised.value.hint


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"labels": dict.fromkeys("abcdefghijklmnop", ""), "steering": Steering(paused=True)}, "at most 15 labels"),
        ({"labels": SIXTEEN}, "ENVELOPE_MAX_BYTES"),
        ({"node_selector": dict.fromkeys("abcdefghijklmnop", ""), "runtime_class": "gvisor"}, "at most 15 entries"),
        ({"steering": Steering(places=("",) * 17)}, "at most 16 replicas"),
        ({"unknown": {"group": b"\x01"}}, "the field group"),
        ({"steering": Steering(unknown={"group": b"\x01"})}, "the field group"),
    ],
)
def test_a_limit_of_the_released_envelope_names_the_next_step(changes: dict[str, Any], said: str) -> None:
    envelope = replace(PLAIN, **changes)
    with pytest.raises(LimitExceeded, match=said) as raised:
        write_envelope(envelope, ANNEX, extensible=False)
    assert NEXT_STEP in raised.value.hint
    assert read(*write_envelope(envelope, ANNEX, extensible=True)) == envelope


def test_an_envelope_that_no_node_would_read_is_not_written() -> None:
    with pytest.raises(InvalidInput, match="no node could read"):
        write_envelope(replace(PLAIN, steering=Steering(ended=(-1, 1, "Completed", 1))), ANNEX, extensible=True)


def test_a_node_with_the_same_short_ending_is_not_at_a_long_place() -> None:
    peer, twin = bytes(28) + b"\x0a\x1b\x2c\x3d", b"\xff" * 28 + b"\x0a\x1b\x2c\x3d"
    assert [is_at(place_of(peer), one) for one in (peer, twin)] == [True, False]
    assert [is_at(place, peer) for place in ("0a1b2c3d", "2c3d", "", APART)] == [True, False, False, False]
    assert [same_place(APART, other) for other in (APART, "")] == [True, False]


MAIN = {"main": ContainerResources(cpu_milli=100, memory_bytes=64 << 20)}
NEEDS = MachineNeeds(ports=((53, "UDP"), (443, "TCP")), directories=("/srv",), nfs=("nas:/films",), shared=("hostPID",))


def test_released_resources_have_the_entries_that_released_nodes_look_for() -> None:
    resources = Resources(containers=MAIN, needs=NEEDS, data_bytes=5000)
    data = write_resources(resources, extensible=False)
    needs = dict.fromkeys((":53/UDP", ":443/TCP", ":/srv", ":nfs nas:/films", ":hostPID"), ContainerResources(memory_bytes=1))
    assert decode(data, ResourcesV1).containers == MAIN | needs | {"": ContainerResources(memory_bytes=1, disk_bytes=5000)}
    assert decode(data, Resources) == replace(resources, surplus_bytes=6)
    assert decode(write_resources(resources, extensible=True), Resources) == resources


def test_released_resources_have_no_room_for_a_claim_beside_32_containers() -> None:
    resources = Resources(containers={f"c{number}": ContainerResources() for number in range(32)}, data_bytes=1)
    with pytest.raises(LimitExceeded, match="at most 31 containers"):
        write_resources(resources, extensible=False)
    assert decode(write_resources(resources, extensible=True), Resources) == resources


SMALL = st.integers(0, 2)
ENTRIES = st.dictionaries(
    st.sampled_from(["", "main", ":80/TCP", ":080/TCP", ":/srv", ":nfs a:/b", ":hostIPC", ":other"]),
    st.builds(ContainerResources, cpu_milli=SMALL, memory_bytes=SMALL, disk_bytes=SMALL),
)


@settings(max_examples=200, deadline=None)
@given(ENTRIES)
def test_released_resources_have_the_total_that_their_demand_was_made_of(entries: dict[str, ContainerResources]) -> None:
    """A released node adds all entries up as containers."""
    assert decode(encode(ResourcesV1(containers=entries)), Resources).total() == Resources(containers=entries).total()


INFO = NodeInfo(peer=bytes(32), sequence=1, name="n", addresses=("/ip4/192.0.2.1/tcp/4001",), hostname="n")
OFFERS = NodeOffers(
    network=True, pid=True, ipc=True, nfs=True, ask_freely=True, ports=((80, 80), (8000, 8009)), runtime_classes=("gvisor",)
)


def test_a_released_node_info_has_the_labels_that_released_nodes_select_by() -> None:
    info = replace(INFO, labels={"zone": "a"}, offers=OFFERS)
    form = node_info_form(info, extensible=False)
    assert isinstance(form, NodeInfoV3)
    given = ("host-network", "host-pid", "host-ipc", "nfs", "ask-freely", "host-port.80", "host-port.8000-8009", "runtime.gvisor")
    assert form.labels == {"kubernetes.io/hostname": "n", "zone": "a"} | {f"veil.dev/{name}": "yes" for name in given}
    assert decode(encode(form), NodeInfo) == info


NAMES = ["kubernetes.io/hostname", "zone", *(f"veil.dev/{name}" for name in ("nfs", "runtime.", "runtime.a", "ask-freely.0x1"))]
PORTS = [f"veil.dev/host-port.{ports}" for ports in ("80", "080", "80-80", "9-1", "80-90", "x")]


@settings(max_examples=200, deadline=None)
@given(st.dictionaries(st.sampled_from(NAMES + PORTS), st.sampled_from(["yes", "no", ""])))
def test_a_released_node_keeps_exactly_the_labels_that_were_vouched_for(labels: dict[str, str]) -> None:
    form = NodeInfoV3(peer=bytes(32), sequence=1, name="n", addresses=(), labels=labels)
    assert decode(encode(decode(encode(form), NodeInfo)), NodeInfo).all_labels == labels


def test_a_node_with_a_share_can_publish_in_a_cluster_without_a_least_version() -> None:
    form = node_info_form(replace(INFO, offers=replace(OFFERS, share=True)), extensible=False)
    assert decode(encode(form), NodeInfo).offers == OFFERS


def test_a_node_has_sixteen_labels_beside_all_that_it_offers() -> None:
    offers = replace(OFFERS, ports=tuple((port, port + 1) for port in range(30000, 30064, 2)))
    info = replace(INFO, labels={f"label-{number}": "value" for number in range(16)}, offers=offers)
    assert decode(encode(node_info_form(info, extensible=True)), NodeInfo) == info
    with pytest.raises(LimitExceeded, match="55 labels") as raised:
        node_info_form(info, extensible=False)
    assert NEXT_STEP in raised.value.hint
    with pytest.raises(LimitExceeded, match="INFO_MAX_BYTES"):
        node_info_form(replace(INFO, labels=SIXTEEN), extensible=True)
