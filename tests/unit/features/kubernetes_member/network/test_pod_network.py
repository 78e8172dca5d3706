"""The fields that a pod gets for its network, and the gate's judgement."""

import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.network.doubles import instance
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.kubernetes_member.network.knock import CLOSED, OPEN, unmet
from veil.features.kubernetes_member.network.pod_network import GATE, asked_network, pod_network
from veil.host.agent.plan.keys import DesiredInstance
from veil.model.manifest.features import RESERVED_NAME

GATEWAY = "10.96.0.7"
SETTINGS = KubernetesSettings(image="veil", image_pull_secrets=("the-operators",))


def spec_of(desired: DesiredInstance) -> Obj:
    network = pod_network(asked_network(desired), SETTINGS, own=desired.own, gateway=GATEWAY)
    return network.applied({"containers": [{"name": "main"}], "initContainers": [{"name": "theirs"}]})


def test_a_pod_asks_the_gateway_and_what_its_template_adds() -> None:
    wishes = {
        "nameservers": ["203.0.113.53"],
        "searches": ["example.org"],
        "options": [{"name": "ndots", "value": "2"}, {"name": "edns0"}],
    }
    spec = spec_of(instance("team-a", dnsConfig=wishes))
    assert spec["dnsPolicy"] == "None"
    assert spec["dnsConfig"] == wishes | {
        "nameservers": [GATEWAY, "203.0.113.53"],
        "searches": ["team-a.veil.internal", "example.org"],
    }
    assert spec_of(instance("team-a", dnsConfig=wishes, dnsPolicy="None"))["dnsConfig"] == wishes


def test_a_pod_without_a_network_asks_nobody() -> None:
    assert spec_of(instance("team-a", network="none"))["dnsConfig"] == {"nameservers": ["127.0.0.1"]}


@pytest.mark.parametrize("network", ["bridge", "none"])
def test_nothing_of_a_stranger_runs_before_the_gate(network: str) -> None:
    spec = spec_of(instance("team-a", network=network))
    assert [one["name"] for one in spec["initContainers"]] == [GATE, "theirs"]
    assert spec["initContainers"][0]["command"][3:] == ["expect", "0", f"open={GATEWAY}:10240", f"closed={GATEWAY}:10241"]
    assert "imagePullSecrets" not in spec
    assert GATE == RESERVED_NAME


def test_the_operators_own_wait_a_while_for_the_gateway_and_only_if_they_have_a_network() -> None:
    spec = spec_of(instance("ours", own=True))
    assert spec["initContainers"][0]["command"][3:] == ["await", "10", f"open={GATEWAY}:10240"]
    assert spec["imagePullSecrets"] == [{"name": "the-operators"}]
    assert spec_of(instance("ours", own=True, network="none"))["initContainers"] == [{"name": "theirs"}]


@pytest.mark.parametrize(
    ("asked", "requests", "limits"),
    [
        ([("2", "900Mi", "0"), ("300m", "256Gi", "512Gi")], ["2", "256Gi", "512Gi"], ["2", "256Gi", "512Gi"]),
        ([("0", "32Mi", "0")], ["0", "32Mi", "0"], ["250m", "128Mi"]),
    ],
)
def test_the_gate_has_the_largest_figures_and_enough_to_start(
    asked: list[tuple[str, ...]], requests: list[str], limits: list[str]
) -> None:
    containers = [
        {"resources": {"requests": dict(zip(("cpu", "memory", "ephemeral-storage"), one, strict=True))}} for one in asked
    ]
    (gate,) = pod_network(None, SETTINGS, own=False, gateway=GATEWAY).applied({"containers": containers})["initContainers"]
    assert [list(gate["resources"][side].values()) for side in ("requests", "limits")] == [requests, limits]


def test_a_strangers_gate_needs_only_python_of_its_own_image() -> None:
    settings, network = replace(SETTINGS, gate_image="python"), asked_network(instance("team-a"))
    ours, theirs = (pod_network(network, settings, own=own, gateway=GATEWAY).gate or {} for own in (True, False))
    assert (ours["image"], theirs["image"]) == ("veil", "python")
    _, option, source, *_ = theirs["command"]
    assert "$" not in source, "a kubelet would replace it"
    bare = [sys.executable, "-I", "-S", option, source, "expect"]
    assert [subprocess.run([*bare, seconds], capture_output=True).returncode for seconds in ("0", "no number")] == [0, 1]


def test_a_malformed_template_is_invalid() -> None:
    with pytest.raises(InvalidInput):
        asked_network(instance("team-a", dnsConfig={"nameservers": ["none"]}))


def answering(*answers: str) -> Callable[[str], str]:
    left = iter(answers)
    return lambda place: next(left)


@pytest.mark.parametrize(
    ("answers", "failing"),
    [
        ((OPEN, CLOSED, OPEN), []),
        ((OPEN, OPEN), ["closed=b:2"]),
        ((OPEN, ""), ["closed=b:2"]),
        ((CLOSED,), ["open=a:1"]),
        ((OPEN, CLOSED, CLOSED), ["open=a:1"]),
    ],
)
def test_a_closed_port_counts_only_between_two_open_ones(answers: tuple[str, ...], failing: list[str]) -> None:
    assert unmet(["closed=b:2", "open=a:1"], answering(*answers)) == failing
