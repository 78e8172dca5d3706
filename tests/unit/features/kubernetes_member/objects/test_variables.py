"""After a kubelet has replaced what it replaces, a program has the variables and arguments that it has on a machine."""

import itertools
from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.objects.instances import (
    HERE,
    POD_ADDRESS,
    container,
    kubelet_expands,
    pod_of,
    rendered,
    variables_of,
)
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.host.agent.plan.addresses import LOOPBACK, Addresses, filled_in

PIECES = ("$", "$(A)", "$(IP)", "$(HOST)", "$(NOBODY)", "$(KUBERNETES_PORT)", "(", ")", "x")
TEXTS = ["".join(pieces) for count in range(4) for pieces in itertools.product(PIECES, repeat=count)]
GATEWAY = "192.0.2.1"


def variables(*entries: Obj, **fields: object) -> dict[str, str]:
    objects = rendered({"containers": [container("main", env=list(entries), **fields)]})
    return variables_of(objects, pod_of(objects)["containers"][0])


@pytest.mark.parametrize(("network", "addresses"), [("bridge", Addresses(POD_ADDRESS, GATEWAY)), ("none", LOOPBACK)])
def test_every_mix_of_signs_comes_out_as_on_a_machine(network: str, addresses: Addresses) -> None:
    known = {"A": "$$ $$(IP)", "IP": "$(status.podIP)", "HOST": "$(status.hostIP)"}
    entries = [{"name": name, "value": value} for name, value in (*known.items(), *((f"V{n}", t) for n, t in enumerate(TEXTS)))]
    spec = {"network": network, "containers": [container(env=entries, command=["$(VEIL_NODE)"], args=TEXTS)]}
    objects = rendered({}, replace(HERE, node_address=GATEWAY), spec=spec)
    on_machine = filled_in(objects.plan.containers[0].spec, addresses)
    (written,) = pod_of(objects)["containers"]
    found = variables_of(objects, written)
    assert {name: found[name] for name in on_machine.env} == on_machine.env
    assert [kubelet_expands(word, found) for word in (*written["command"], *written["args"])] == ["member", *on_machine.args]
    assert len(found) == len(written["env"])


@pytest.mark.parametrize("of", [{}, {"containerName": "main"}, {"containerName": "absent"}])
def test_no_program_is_told_the_size_of_a_machine(of: Obj, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: range(96))
    asked = [
        {"name": name, "valueFrom": {"resourceFieldRef": {"resource": f"limits.{name}", **of}}} for name in ("cpu", "memory")
    ]
    objects = rendered({"containers": [container(env=asked)], "initContainers": [container("first", env=asked)]})
    for written in (*pod_of(objects)["containers"], *pod_of(objects)["initContainers"]):
        found = variables_of(objects, written)
        assert (found["cpu"], found["memory"]) == ("1", str(1 << 30))


def test_a_template_cannot_name_gpus_for_itself() -> None:
    every = {"name": "NVIDIA_VISIBLE_DEVICES", "value": "all"}
    assert variables(every)[every["name"]] == "void"
    assert every["name"] not in variables(every, resources={"limits": {"nvidia.com/gpu": 1}})


def test_the_api_server_is_not_named_unless_the_template_does() -> None:
    assert variables()["KUBERNETES_SERVICE_HOST"] == ""
    assert variables({"name": "KUBERNETES_SERVICE_HOST", "value": "mine"})["KUBERNETES_SERVICE_HOST"] == "mine"


@pytest.mark.parametrize("fields", [{"args": ["\0A\0"]}, {"env": [{"name": "A", "value": "\0"}]}, {"env": [{"name": "A=B"}]}])
def test_what_no_program_can_be_given_is_invalid(fields: Obj) -> None:
    with pytest.raises(InvalidInput):
        rendered({}, spec={"containers": [container(**fields)]})


def test_the_commands_of_probes_and_hooks_stay_as_they_are() -> None:
    action = {"exec": {"command": ["$$ $(A)"]}}
    (written,) = pod_of(rendered({"containers": [container(livenessProbe=action, lifecycle={"preStop": action})]}))["containers"]
    assert kubelet_expands(written["livenessProbe"]["exec"]["command"][0], {"A": "a"}) == "$$ $(A)"
    assert written["lifecycle"]["preStop"] == action, "a kubelet replaces nothing in a hook"
