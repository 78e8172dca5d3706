"""ConfigMaps, Secrets and Namespaces as Kubernetes writes them."""

import re

import pytest

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes.forms import FORMS, form_of
from veil.model.manifest.validation.rules import remarks
from veil.model.manifest.validation.validate import default, read
from veil.secrecy.objects.canonical import Admitted

WRITTEN = """
apiVersion: v1
kind: ConfigMap
metadata: {name: web.conf}
data:
  nginx.conf: |
    worker_processes 1;
binaryData: {logo.png: iVBORw0KGgo=}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
type: Opaque
data: {user: YWRtaW4=}
stringData: {password: "pässword"}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
spec: {finalizers: [kubernetes]}
"""


def test_they_are_read() -> None:
    config, secret, namespace = read(WRITTEN)
    assert config["spec"]["data"] == {"nginx.conf": "worker_processes 1;\n"}
    assert secret["spec"]["data"] == {"user": "YWRtaW4=", "password": "cMOkc3N3b3Jk"}
    assert (namespace["apiVersion"], namespace["spec"]) == ("veil.dev/v1alpha1", {})


def test_they_are_shown_as_they_were_written() -> None:
    for obj in read(WRITTEN)[:2]:
        form = form_of("v1", obj["kind"])
        assert form is not None
        anchored: Obj = {**obj, "spec": Admitted.of(obj).spec}
        shown = form.show(anchored)
        assert "spec" not in shown
        assert default(form.read(shown)) == default(obj)


def test_nothing_of_them_is_public() -> None:
    for obj in read(WRITTEN)[:2]:
        parts = Admitted.of(obj).parts
        assert (parts.body, parts.template) == (None, default(obj)["spec"])


SERVICE = """
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{name: sql, port: 5432, targetPort: sql}]
  clusterIP: None
status: {loadBalancer: {}}
"""


def test_a_service_is_read_shown_and_sealed_as_a_whole() -> None:
    (service,) = read(SERVICE)
    assert service["spec"]["ports"] == [{"name": "sql", "port": 5432, "targetPort": "sql"}]
    parts = Admitted.of(service).parts
    assert (parts.body, parts.template) == (None, default(service)["spec"])
    form = form_of("v1", "Service")
    assert form is not None
    shown = form.show({**service, "spec": Admitted.of(service).spec})
    assert (shown["apiVersion"], shown["spec"]["clusterIP"]) == ("v1", "None")
    assert default(form.read(shown)) == default(service)
    balancer = {"loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}}
    assert form.show({**service, "status": balancer})["status"] == balancer


def test_an_address_that_a_node_has_shown_is_no_part_of_a_service() -> None:
    (plain,) = read(SERVICE.replace("  clusterIP: None\n", ""))
    (shown,) = read(SERVICE.replace("clusterIP: None", "clusterIP: 198.18.3.4"))
    assert shown["spec"] == plain["spec"]
    with pytest.raises(ManifestInvalid, match="clusterIP"):
        read(SERVICE.replace("clusterIP: None", "clusterIP: 10.96.0.10"))


@pytest.mark.parametrize("type", ["LoadBalancer", "NodePort"])
def test_who_opens_ports_of_machines_is_told_of_which(type: str) -> None:
    (service,) = read(SERVICE.replace("clusterIP: None", f"type: {type}"))
    assert [path for path, _ in remarks(service)] == [("spec", "type")], "others wait for an address"


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ("clusterIP: None", "needs the type NodePort or LoadBalancer"),
        ("type: NodePort\n  clusterIP: None", "None makes a headless Service"),
        ("type: NodePort\n  ports: [{port: 1, nodePort: 30001}, {port: 2, nodePort: 30001}]", "30001 appears twice"),
        ("type: NodePort\n  ports: [{port: 1, nodePort: 80}]", "at least 30000"),
    ],
)
def test_ports_of_nodes_that_cannot_be(change: str, message: str) -> None:
    written = SERVICE.replace("targetPort: sql", "nodePort: 30000").replace("clusterIP: None", change)
    if "ports: [{port: 1" in change:
        written = re.sub(r"  ports: \[\{name.*\n", "", written)
    with pytest.raises(ManifestInvalid) as raised:
        read(written)
    assert message in str(raised.value)


def test_only_a_headless_service_has_no_ports() -> None:
    without = re.sub("  ports.*\n", "", SERVICE)
    (service,) = read(without)
    assert "ports" not in service["spec"]
    with pytest.raises(ManifestInvalid, match=r"spec\.ports: name the ports"):
        read(without.replace("  clusterIP: None\n", ""))


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ("YWRtaW4=", "admin!", "web.yaml:14: data.user: is not base64"),
        ("nginx.conf:", "conf/nginx.conf:", "is not a valid file or variable name"),
        ("binaryData", "binarydata", "web.yaml:8: binarydata: unknown field, did you mean binaryData?"),
        ('"pässword"', "1234", "stringData"),
    ],
)
def test_errors_name_what_was_written(before: str, after: str, message: str) -> None:
    with pytest.raises(ManifestInvalid) as raised:
        read(WRITTEN.replace(before, after), "web.yaml")
    assert message in str(raised.value)


@pytest.mark.parametrize("form", FORMS, ids=lambda form: form.kind)
@pytest.mark.parametrize("body", [{}, {"metadata": 1}, {"spec": [1], "data": 7, "stringData": {"a": 1}}])
def test_anything_is_read_and_then_refused(form: tuple[str, str], body: Obj) -> None:
    with pytest.raises(ManifestInvalid):
        read(f'{{"apiVersion": "{form[0]}", "kind": "{form[1]}", {str(body)[1:-1]}}}'.replace("'", '"').replace(", }", "}"))
