"""The node stays away, or loses a right, while its cluster lives on."""

import json
import time

from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import CHEAPEST, GRACE_S, Tenant, copies, on, workload
from tests.kubernetes.stories.waiting import throughout, until
from veil.features.kubernetes_member.marks import PodRole
from veil.secrecy.placement.settings import DEV

AWAY_S = 60.0
TWICE_MAX_S = 2 * DEV.lease_s + GRACE_S
"""The promise of docs/concepts/placement.md."""


def test_the_guard_ends_the_pods_of_a_node_that_stays_away(member: ClusterOperator, tenant: Tenant) -> None:
    tenant.apply(workload("fenced", CHEAPEST))
    tenant.until_ready("fenced", NAME)
    twice: list[float] = []

    def has_moved() -> bool:
        nodes = copies("fenced")
        if len(nodes) > 1:
            twice.append(time.monotonic())
        return len(nodes) == 1 and nodes[0] in PLAIN

    member.kubectl("scale", "deployment/veil", "--replicas=0")
    back_s = time.monotonic() + AWAY_S
    try:
        until("only another member runs the replica", has_moved)
        twice_s = max(twice, default=0.0) - min(twice, default=0.0)
        print(f"it ran twice for {twice_s:.0f} s")
        assert twice_s <= TWICE_MAX_S
        throughout("it runs once", has_moved, back_s - time.monotonic())
    finally:
        member.kubectl("scale", "deployment/veil", "--replicas=1")

    def is_back() -> bool:
        assert has_moved()
        return tenant.status("after").get("ready", False) is True

    tenant.apply(workload("after", on(NAME)))
    until("the node accepts work again", is_back)
    servers = ("get", "deployments", f"--selector={PodRole.INSTANCE.selector}", "--output=name")
    until("it has removed what it lost", lambda: len(member.kubectl(*servers).split()) == 1)


def test_doctor_names_a_right_that_was_taken(member: ClusterOperator) -> None:
    rules = json.loads(member.kubectl("get", "role/veil", "--output=json"))["rules"]
    fewer = [rule for rule in rules if rule["resources"] != ["pods/log"]]
    assert len(fewer) == len(rules) - 1

    def give(given: object) -> None:
        member.kubectl("patch", "role/veil", "--type=merge", "--field-manager=helm", f"--patch={json.dumps({'rules': given})}")

    give(fewer)
    try:
        until("doctor names the right", lambda: (said := member.veil("doctor")).code != 0 and "get pods/log" in said.out)
    finally:
        give(rules)
    until("doctor finds nothing", lambda: member.veil("doctor").code == 0)
