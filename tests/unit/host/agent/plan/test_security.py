"""``securityContext`` of templates and containers, as Kubernetes reads it."""

from typing import Any

import pytest

from veil.host.agent.plan.security import security_of
from veil.host.runtime.isolation import CAPABILITIES

BUT_KILL = tuple(name for name in CAPABILITIES if name != "CAP_KILL")


@pytest.mark.parametrize(
    ("whole", "own", "said"),
    [
        ({}, {}, ("", (), False, None)),
        ({"runAsUser": 0}, {}, ("0", (), False, None)),
        ({"runAsUser": 5, "runAsGroup": 6, "runAsNonRoot": True}, {"runAsUser": 7}, ("7:6", (), True, None)),
        ({"supplementalGroups": [1, 2], "fsGroup": 3}, {"runAsNonRoot": False}, ("", (1, 2, 3), False, None)),
        ({}, {"capabilities": {"drop": ["ALL"]}}, ("", (), False, ())),
        ({}, {"capabilities": {"drop": ["ALL"], "add": ["KILL"]}}, ("", (), False, ("CAP_KILL",))),
        ({}, {"capabilities": {"drop": ["KILL", "NET_RAW"]}}, ("", (), False, BUT_KILL)),
        ({}, {"capabilities": {"add": ["KILL"]}}, ("", (), False, CAPABILITIES)),
        ({}, {"capabilities": {"add": ["IPC_LOCK"]}}, ("", (), False, CAPABILITIES)),
    ],
)
def test_what_a_template_says(whole: dict[str, Any], own: dict[str, Any], said: Any) -> None:
    assert security_of({"securityContext": whole}, {"securityContext": own})[:4] == said


@pytest.mark.parametrize(("dropped", "is_gone"), [([], False), (["KILL"], False), (["NET_RAW"], True), (["ALL"], True)])
def test_net_raw_leaves_the_bounding_set_when_it_is_dropped(dropped: list[str], is_gone: bool) -> None:
    assert security_of({}, {"securityContext": {"capabilities": {"drop": dropped}}}).drops_net_raw is is_gone
