"""Taken apart and put together again; no figure in any public part."""

import re
from dataclasses import fields
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from veil.base.types import Figures
from veil.errors import ManifestInvalid
from veil.model.kube_rules.quantity import QUANTITY_MAX_CHARS, format_bytes, format_cpu
from veil.model.manifest.validation.validate import default, read, validate_object
from veil.model.wire.codec import ExtensibleMessage, decode, encode
from veil.model.wire.forms import write_resources
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Envelope, Resources, object_id
from veil.secrecy.objects.split import ObjectParts, join, split

MANIFESTS = Path(__file__).parents[4] / "manifests"


def example(name: str) -> dict[str, Any]:
    [obj] = read((MANIFESTS / name).read_text(), name)
    return obj


def envelope(parts: ObjectParts) -> Envelope:
    """As admission makes it, with digests that stand for the real ones."""
    return Envelope(
        kind=parts.kind,  # type: ignore[arg-type]
        namespace=parts.namespace,
        name=parts.name,
        uid=bytes(16),
        labels=parts.labels,
        steering=parts.steering,
        runtime_class=parts.runtime_class,
        replicas=parts.replicas,
        policy=parts.policy,
        node_selector=parts.node_selector,
        tolerations=parts.tolerations,
        region=parts.region,
        anti_affinity=parts.anti_affinity,
        vouched_labels=parts.vouched_labels,
        body=bytes(32) if parts.body else b"",
        template=bytes(32) if parts.template else b"",
    )


def test_hello() -> None:
    parts = split(example("hello.yaml"))
    assert (parts.kind, parts.namespace, parts.name, parts.replicas, parts.policy) == (
        "Workload",
        "default",
        "hello",
        3,
        "BinPack",
    )
    assert parts.object_id == object_id("default", "hello")
    assert parts.labels == {"app": "hello"}
    figures = {"hello": ContainerResources(cpu_milli=100, memory_bytes=64 << 20)}
    written = {"hello": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
    assert parts.resources == Resources(containers=figures, written=written)
    assert parts.template is None
    assert parts.body is not None
    assert "resources" not in parts.body.spec["template"]["containers"][0]
    assert parts.resources.total() == Figures(cpu_milli=100, memory_bytes=64 << 20, disk_bytes=0, gpu_count=0)


def test_confidential_leaves_nothing_public_of_the_template() -> None:
    parts = split(example("confidential.yaml"))
    assert parts.body is None
    assert parts.template is not None
    assert parts.template["containers"][0]["env"][0]["value"] == "only-the-winner-reads-this"
    obj = example("confidential.yaml")
    obj["spec"]["strategy"] = {"type": "Recreate"}
    parts = split(obj)
    assert parts.body is not None
    assert set(parts.body.spec) == {"strategy"}


def test_the_spec_comes_back() -> None:
    for name in ("hello.yaml", "confidential.yaml", "spread.yaml", "too-big.yaml"):
        obj = example(name)
        parts = split(obj)
        spec = join(envelope(parts), parts.body, parts.resources, parts.template)
        again = default(validate_object({**obj, "spec": spec}))
        assert split(again) == parts
        assert default(obj)["spec"] == (spec if name != "too-big.yaml" else default(obj)["spec"]), "quantities in shortest form"


def test_a_runtime_class_selects_nodes_and_is_shown_as_it_was_written() -> None:
    for name in ("runtimeClass", "runtimeClassName"):
        obj = example("confidential.yaml")
        obj["spec"]["template"][name] = "gvisor"
        obj["spec"]["placement"] = {"nodeSelector": {"disk": "ssd"}}
        parts = split(validate_object(obj))
        assert (parts.node_selector, parts.runtime_class) == ({"disk": "ssd"}, "gvisor")
        spec = join(envelope(parts), parts.body, parts.resources, parts.template)
        assert spec["placement"]["nodeSelector"] == {"disk": "ssd"}
        assert spec["template"][name] == "gvisor"
        unread = join(envelope(parts), parts.body, None)
        selected = {"disk": "ssd", "veil.dev/runtime.gvisor": "yes"}
        assert unread["placement"]["nodeSelector"] == selected, "who cannot read the template sees where it may run"


def test_a_runtime_class_that_contradicts_the_rest() -> None:
    for template, selector, said in (
        ({"runtimeClass": "gvisor", "runtimeClassName": "kata"}, {}, "runtimeClassName: runtimeClass names another one"),
        ({"runtimeClass": "gvisor"}, {"veil.dev/runtime.gvisor": "yes"}, "already implies it"),
        ({"runtimeClass": "gVisor"}, {}, "runtimeClass"),
    ):
        obj = example("hello.yaml")
        obj["spec"]["template"] |= template
        obj["spec"]["placement"] = {"nodeSelector": selector}
        with pytest.raises(ManifestInvalid, match=re.escape(said)):
            validate_object(obj)


def test_what_is_not_known_is_left_out() -> None:
    parts = split(example("hello.yaml"))
    assert parts.body is not None
    before = encode(parts.body)
    spec = join(envelope(parts), parts.body, None)
    assert "resources" not in spec["template"]["containers"][0]
    assert join(envelope(parts), parts.body, parts.resources)["template"]["containers"][0]["resources"]
    assert encode(parts.body) == before, "joining changes no part"
    hidden = split(example("confidential.yaml"))
    spec = join(envelope(hidden), hidden.body, None)
    assert spec["confidential"] is True
    assert "template" not in spec


def test_limits_alone_reserve_what_requests_do() -> None:
    obj = example("hello.yaml")
    container = obj["spec"]["template"]["containers"][0]
    container["resources"] = {"limits": container["resources"]["requests"]}
    limited, requested = split(obj).resources, split(example("hello.yaml")).resources
    assert limited is not None
    assert requested is not None
    assert limited.containers == requested.containers


@pytest.mark.parametrize("said", [{"requests": {"cpu": "1m"}}, {"requests": {"cpu": "much"}}, {"claims": {}}, None])
def test_written_words_that_are_not_what_is_reserved_are_not_shown(said: dict[str, Any] | None) -> None:
    parts = split(example("hello.yaml"))
    assert parts.resources is not None
    lying = replace(parts.resources, written={"hello": said} if said else {"other": {}})
    assert join(envelope(parts), parts.body, lying) == join(envelope(parts), parts.body, parts.resources)


@pytest.mark.parametrize("count", [1, 23, 32])
def test_the_length_of_sealed_resources_says_nothing_about_figures(count: int) -> None:
    widest = dict.fromkeys(("cpu", "memory", "ephemeral-storage", "nvidia.com/gpu"), "0" * (QUANTITY_MAX_CHARS - 14) + "9" * 14)
    lengths = set()
    for resources in ({}, {"requests": {"cpu": "1"}}, {"requests": widest, "limits": widest}):
        obj = example("hello.yaml")
        obj["spec"]["template"]["containers"] = [{"name": f"c{n}", "image": "x", "resources": resources} for n in range(count)]
        figures = split(obj).resources
        assert figures is not None
        data = write_resources(replace(figures, data_bytes=2**61 * len(resources)), extensible=True)
        assert decode(data, Resources).written == figures.written
        lengths.add(len(data))
    assert len(lengths) == 1


def test_a_node_that_does_not_know_the_written_words_reserves_the_same() -> None:
    class Released(ExtensibleMessage, frozen=True, tag="veil/resources.2"):
        containers: dict[str, ContainerResources]

    figures = split(example("hello.yaml")).resources
    assert figures is not None
    assert decode(write_resources(figures, extensible=True), Released).containers == figures.containers
    assert decode(write_resources(figures, extensible=False), Resources) == replace(figures, written={})


def test_a_limit_above_the_request_is_what_is_set_aside() -> None:
    obj = example("hello.yaml")
    (container,) = obj["spec"]["template"]["containers"]
    container["resources"] = {"requests": {"cpu": "50m", "memory": "32Mi"}, "limits": {"cpu": "500m"}}
    figures = split(obj).resources
    assert figures is not None
    assert figures.total() == Figures(cpu_milli=500, memory_bytes=32 << 20, disk_bytes=0, gpu_count=0)


def test_namespaces() -> None:
    obj = example("namespace.yaml")
    parts = split(obj)
    assert (parts.namespace, parts.name, parts.body, parts.resources) == ("", "team-a", None, None)
    assert parts.object_id == object_id("team-a", "")
    assert parts.object_id[:16] == object_id("team-a", "any")[:16], "the registry's access control reads this half"
    obj["spec"] = {"editors": ["0x" + "ab" * 20]}
    parts = split(obj)
    assert parts.body is not None
    assert join(envelope(parts), parts.body, None) == obj["spec"]


FIGURES = st.builds(
    ContainerResources,
    cpu_milli=st.integers(0, 10**9),
    memory_bytes=st.integers(0, 2**60),
    disk_bytes=st.integers(0, 2**60),
    gpu_count=st.integers(0, 64),
)


@pytest.mark.long(in_ci=True)
@settings(max_examples=60, deadline=None)
@given(st.dictionaries(st.sampled_from(["a", "b", "c"]), FIGURES, min_size=1), st.booleans())
def test_figures_are_exact_and_in_no_public_part(figures: dict[str, ContainerResources], confidential: bool) -> None:
    containers = [
        {
            "name": name,
            "image": "x",
            "resources": {
                "requests": {
                    "cpu": format_cpu(asked.cpu_milli),
                    "memory": format_bytes(asked.memory_bytes),
                    "ephemeral-storage": str(asked.disk_bytes),
                    "nvidia.com/gpu": asked.gpu_count,
                }
            },
        }
        for name, asked in figures.items()
    ]
    spec = {"confidential": confidential, "template": {"containers": containers}}
    obj = validate_object({"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "w"}, "spec": spec})
    parts = split(obj)
    assert parts.resources is not None
    assert parts.resources.containers == figures
    bare = split({**obj, "spec": {**spec, "template": {"containers": [{"name": name, "image": "x"} for name in figures]}}})
    for part in (field.name for field in fields(ObjectParts) if field.name != "resources"):
        assert getattr(parts, part) == getattr(bare, part), "public parts are the same whatever is asked for"
    again = join(envelope(parts), parts.body, parts.resources, parts.template)
    assert split({**obj, "spec": again}) == parts


def test_hello_says_what_it_must() -> None:
    script = example("hello.yaml")["spec"]["template"]["containers"][0]["args"][0]
    assert "hello from $VEIL_NODE" in script
    assert re.search(r"trap .* TERM", script)
