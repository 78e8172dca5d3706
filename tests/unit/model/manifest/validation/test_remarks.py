"""What of a valid manifest means something else than its author may think."""

from typing import Any

import pytest

from veil.base.types import Obj
from veil.model.manifest.validation.rules import remarks
from veil.model.manifest.validation.validate import validate_object
from veil.secrecy.placement.rules.policies import POLICIES

LISTENS = {"name": "main", "image": "busybox", "ports": [{"containerPort": 80}]}


def written(kind: str, spec: Obj) -> Obj:
    return validate_object({"apiVersion": "veil.dev/v1alpha1", "kind": kind, "metadata": {"name": "a"}, "spec": spec})


@pytest.mark.parametrize(
    ("template", "said"),
    [({}, 1), ({"network": "none"}, 0), ({"network": "bridge"}, 0), ({"hostNetwork": True}, 0), ({"containers": [LISTENS]}, 0)],
)
def test_who_lists_no_ports_is_told_that_there_is_no_network(template: dict[str, Any], said: int) -> None:
    run = {"template": {"containers": [{"name": "main", "image": "busybox"}], "restartPolicy": "Never", **template}}
    cronjob = written("CronJob", {"schedule": "@daily", "workload": {"spec": run}})
    for obj, where in ((written("Workload", run), ("spec",)), (cronjob, ("spec", "workload", "spec"))):
        assert [path for path, _ in remarks(obj)] == [(*where, "template", "network")] * said


@pytest.mark.parametrize("policy", POLICIES)
def test_a_policy_that_can_ask_one_node_alone_says_what_it_reveals(policy: str) -> None:
    placement = {"policy": policy} | ({"region": "north"} if policy == "LowestLatency" else {})
    run = {"placement": placement, "template": {"containers": [LISTENS], "restartPolicy": "Never"}}
    cronjob = written("CronJob", {"schedule": "@daily", "workload": {"spec": run}})
    for obj, where in ((written("Workload", run), ("spec",)), (cronjob, ("spec", "workload", "spec"))):
        said = [(path, text.startswith(f"({policy}) reveals which node")) for path, text in remarks(obj)]
        assert said == ([] if policy in ("BinPack", "Spread") else [((*where, "placement", "policy"), True)])
