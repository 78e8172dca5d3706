"""What leaves the cluster, and for whom."""

import http.client
import json
import re
import urllib.request
from contextlib import closing

import pytest

from bench.virtual_node.clusters import NODE, SYSTEM, ClusterPair, a_pod
from tests.kubernetes.stories.waiting import until
from tests.virtual_node.looks import events_of, with_main
from veil.base.outbound.trust import trusting
from veil.base.types import ALIAS, Obj
from veil.client.kinds import CORE_NODES, WORKLOADS
from veil.errors import NodeUnavailable
from veil.features.virtual_node.kinds import COMPONENT, remote_name
from veil.features.virtual_node.kubelet.node import KUBELET_PORT
from veil.features.virtual_node.pods.status import condition


def chain_events(clusters: ClusterPair) -> bytes:
    call = {"jsonrpc": "2.0", "id": 1, "method": "eth_getLogs", "params": [{"fromBlock": "0x0"}]}
    request = urllib.request.Request(clusters.facts.chain_url, json.dumps(call).encode(), {"Content-Type": "application/json"})
    with clusters.inside(), urllib.request.urlopen(request, timeout=60) as answer:
        return b"".join(bytes.fromhex(one["data"][2:]) for one in json.load(answer)["result"])


def test_the_chain_has_only_an_alias_and_the_node_a_budget(clusters: ClusterPair, namespace: str) -> None:
    clusters.apply(namespace, with_main(a_pod("oncology"), name="sequencer"))
    uid = clusters.wait_pod(namespace, "oncology")["metadata"]["uid"]
    (workload,) = (obj["metadata"] for obj in clusters.in_veil(WORKLOADS) if obj["metadata"]["name"] == remote_name(uid))
    alias, published, node = workload["annotations"][ALIAS], chain_events(clusters), clusters.find(CORE_NODES, NODE)
    words = (alias, remote_name(uid), "oncology", "sequencer", namespace)
    assert [word for word in words if word.encode() in published] == [alias]
    assert node is not None
    budget = {name: str(figure) for name, figure in clusters.values()["budget"].items()}
    assert node["status"]["capacity"] == node["status"]["allocatable"] == budget


def test_the_kubelets_port_asks_who_may(clusters: ClusterPair, namespace: str) -> None:
    address = clusters.kubectl("get", "node", NODE, "--output=jsonpath={.status.addresses[0].address}")
    context = trusting(cafile=clusters.facts.kubernetes / "ca.crt")
    clusters.kubectl("create", "clusterrole", namespace, "--verb=get", "--resource=nodes/proxy")
    clusters.kubectl(
        "create", "clusterrolebinding", namespace, f"--clusterrole={namespace}", f"--serviceaccount={namespace}:default"
    )
    reader = clusters.kubectl("create", "token", "default", "-n", namespace).strip()

    def status(path: str, token: str) -> int:
        with clusters.inside(), closing(http.client.HTTPSConnection(address, KUBELET_PORT, context=context, timeout=60)) as port:
            port.request("GET", path, headers={"Authorization": f"Bearer {token}"} if token else {})
            return port.getresponse().status

    assert [status("/pods", token) for token in ("", "wrong", reader)] == [401, 401, 200]
    assert [status(path, reader) for path in ("/metrics/resource", "/exec/a/b/c?command=id")] == [403, 403]


def test_unnamed_hosts_get_no_secret_and_a_closed_namespace_no_host(pair: ClusterPair, namespace: str) -> None:
    pair.install({"namespaces": {namespace: {"hosts": "any"}}})
    pod = with_main(a_pod("keyed"), envFrom=[{"secretRef": {"name": "key"}}])
    pair.apply(namespace, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}, "stringData": {"A": "b"}}, pod)
    until("its Secret is refused", lambda: "would read the Secret key" in events_of(pair, namespace, pod))
    pair.kubectl("label", "secret", "key", "-n", namespace, "veil.dev/any-host=true")
    assert "podIP" not in pair.wait_pod(namespace, "keyed")["status"]
    with pair.namespace() as other:
        pair.apply(other, pod)
        until("its namespace is refused", lambda: "is not opened" in events_of(pair, other, pod))
        with pytest.raises(NodeUnavailable, match="Forbidden"):
            pair.kubectl("get", "secret", "key", "-n", other, f"--as=system:serviceaccount:{SYSTEM}:veil-virtual-node")


def test_a_pod_waits_for_the_named_organisation_although_others_have_room(pair: ClusterPair, namespace: str) -> None:
    pair.install({"namespaces": {namespace: {"hosts": ["0x" + "ab" * 20]}}})
    pods = a_pod("server"), a_pod("task", restartPolicy="Never")
    pair.apply(namespace, *pods)
    until("both say why", lambda: all(re.search("NoHost.*NoCandidates", events_of(pair, namespace, pod)) for pod in pods))
    assert not any(pair.host_of(pair.wait_pod(namespace, name, "Pending")) for name in ("server", "task"))


def test_the_node_has_a_clouds_marks_and_says_why_its_certificate_is_unsigned(clusters: ClusterPair) -> None:
    def node() -> Obj:
        return clusters.find(CORE_NODES, NODE) or {}

    def await_reason(reason: str) -> None:
        until(f"the certificate is {reason}", lambda: condition(node(), "CertificateUnsigned").get("reason") == reason)

    await_reason("Signed")
    marks = {"providerID": "veil://veil", "nodeLabels": {"example.org/unmanaged": "true"}}
    clusters.install(marks | {"certificate": {"signer": "example.org/nobody"}})
    await_reason("NotApproved")
    assert node()["spec"]["providerID"] == "veil://veil"
    assert node()["metadata"]["labels"].items() >= {("example.org/unmanaged", "true"), ("kubernetes.azure.com/managed", "false")}
    clusters.kubectl("certificate", "approve", COMPONENT)
    await_reason("NotSigned")
