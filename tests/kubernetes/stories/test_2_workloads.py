"""Another organisation's workloads run in the cluster as they do on a plain machine."""

import re
import urllib.error
import urllib.request
from functools import partial

import pytest

from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import SERVE, Tenant, copies, on, workload
from tests.kubernetes.stories.waiting import until
from veil.base.types import Obj
from veil.client.kinds import CLAIMS

pytestmark = pytest.mark.usefixtures("member")

HOST = "web.example.org"
BOTH = {PLAIN[0], NAME}


def ingress(service: str) -> Obj:
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": 8080}}}}
    spec = {"rules": [{"host": HOST, "http": {"paths": [path]}}]}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": service}, "spec": spec}


def visit(address: str) -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(urllib.request.Request(f"http://{address}/", headers={"Host": HOST}), timeout=15) as answer:
            return str(answer.read().decode().strip())
    except urllib.error.HTTPError as refusal:
        refusal.close()
    except OSError:
        pass
    return ""


def test_a_site_has_a_replica_on_a_machine_and_one_in_the_cluster(tenant: Tenant) -> None:
    tenant.apply(workload("web", {"nodeSelector": {"site": "True"}, "antiAffinity": True}, replicas=2), ingress("web"))
    until(
        "both replicas are ready", lambda: [one.get("status", {}).get("ready") for one in tenant.instances("web")] == [True] * 2
    )
    instances = {one["status"]["node"]: one["metadata"]["name"] for one in tenant.instances("web")}
    assert set(instances) == set(copies("web")) == BOTH

    assert set(re.findall(r"hello from (\w+)", tenant.veil("logs", "workload/web"))) == BOTH
    assert tenant.veil("exec", instances[NAME], "--", "sh", "-c", "echo in $VEIL_NODE; exit 7", code=7) == f"in {NAME}\n"

    def answer_by_name(asker: str, other: str) -> bool:
        fetch = "for try in 1 2 3 4 5 6; do timeout 5 wget -qO- http://web:8080/; done"
        return other in tenant.veil("exec", instances[asker], "--", "sh", "-c", fetch, code=None).split()

    for asker, other in ((NAME, PLAIN[0]), (PLAIN[0], NAME)):
        until(f"the replica at {asker} reaches the one at {other} by name", partial(answer_by_name, asker, other))
    until("visitors reach both", lambda: {visit(tenant.machine.cable.wire.address) for _ in range(6)} == BOTH)


def test_a_job_ends_with_its_output_and_its_exit_code(tenant: Tenant) -> None:
    tenant.apply(
        workload("sum", on(NAME), script="echo $((6 * 7))", restartPolicy="Never"),
        workload("broken", on(NAME), script="exit 3", restartPolicy="Never"),
    )
    until("the first has succeeded", lambda: tenant.status("sum").get("phase") == "Succeeded")
    assert tenant.veil("logs", "workload/sum").split()[-1] == "42"
    until("the second has failed", lambda: tenant.status("broken").get("phase") == "Failed")
    assert (tenant.status("broken")["exitCode"], tenant.status("broken")["node"]) == (3, NAME)


def test_a_claim_keeps_data_for_the_next_workload(tenant: Tenant, member: ClusterOperator) -> None:
    def keeper(name: str) -> Obj:
        volume = {"name": "files", "persistentVolumeClaim": {"claimName": "files"}}
        one = workload(name, on(NAME), script=f"echo {name} >> /data/writers; {SERVE}", volumes=[volume])
        one["spec"]["confidential"] = True
        one["spec"]["template"]["containers"][0]["volumeMounts"] = [{"name": "files", "mountPath": "/data"}]
        return one

    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "64Mi"}}}
    tenant.apply(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "files"}, "spec": spec}, keeper("first")
    )
    tenant.until_ready("first", NAME)
    assert [one["status"]["phase"] for one in tenant.list(CLAIMS)] == ["Bound"]
    (before,) = member.machines_of("first")
    tenant.veil("delete", "workload/first")
    until("its pod is gone", lambda: not member.pods_of("first"))

    with member.cordoned(next(machine for machine in member.kubernetes.nodes if machine.name == before)):
        tenant.apply(keeper("second"))
        tenant.until_ready("second", NAME)
    assert tenant.veil("exec", "workload/second", "--", "cat", "/data/writers").split() == ["first", "second"]
