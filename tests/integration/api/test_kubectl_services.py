"""The real kubectl on Services: what it creates, exposes and applies."""

from collections.abc import Awaitable, Callable
from typing import Any

import yaml

from tests.doubles.api import FakeNode, an_instance
from veil.host.services.addresses import usual

Run = Callable[..., Awaitable[Any]]


async def test_services(served: FakeNode, kubectl: Run) -> None:
    made = await kubectl("create", "service", "clusterip", "db", "--tcp=80:5432")
    assert made.out == "service/db created\n", made
    spec = served.store.get("Service", "default", "db")["spec"]
    assert (spec["selector"], spec["ports"]) == ({"app": "db"}, [{"name": "80-5432", "port": 80, "targetPort": 5432}])
    assert (await kubectl("create", "deployment", "web", "--image=nginx:1.25", "--port=80")).code == 0
    exposed = await kubectl("expose", "deployment", "web", "--port=8080", "--target-port=80")
    assert exposed.out == "service/web exposed\n", exposed
    assert served.store.get("Service", "default", "web")["spec"]["selector"] == {"app": "web"}
    text = yaml.safe_dump(
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "sql"}, "spec": {"ports": [{"port": 5432}]}}
    )
    assert (await kubectl("apply", "-f", "-", stdin=text)).out == "service/sql created\n"
    assert (await kubectl("apply", "-f", "-", stdin=text)).out == "service/sql unchanged\n"
    assert len((await kubectl("get", "svc")).out.splitlines()) == 4
    opened = await kubectl("create", "service", "nodeport", "open", "--tcp=80:8080", "--node-port=30080")
    assert (opened.out, "home nodes" in opened.err) == ("service/open created\n", True), opened
    name, kind, address, *rest = (await kubectl("get", "svc", "open")).out.splitlines()[1].split()
    assert (name, kind, rest[:2]) == ("open", "NodePort", ["<none>", "80:30080/TCP"])
    assert address in (await kubectl("get", "svc", "open", "-o", "yaml")).out
    described = (await kubectl("describe", "svc", "sql")).out
    assert ["5432/TCP" in line for line in described.splitlines() if "Port:" in line] == [True, True], described
    written = len(served.writer.applied)
    await kubectl("annotate", "svc", "sql", "a=b")
    replaced = await kubectl("replace", "-f", "-", stdin=(await kubectl("get", "svc", "sql", "-o", "yaml")).out)
    assert replaced.out == "service/sql replaced\n", replaced
    assert len(served.writer.applied) == written, "what is shown besides changes nothing when it comes back"
    assert (await kubectl("delete", "svc", "--all")).code == 0
    assert not served.store.list("Service")


async def test_who_is_behind_a_service(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("create", "deployment", "web", "--image=nginx:1.25", "--port=80", "--replicas=2")).code == 0
    assert (await kubectl("expose", "deployment", "web", "--port=8080", "--target-port=80")).code == 0
    assert (await kubectl("get", "endpoints", "web")).out.splitlines()[1].split()[1] == "<none>"
    served.store.put(an_instance("web-1-0", node="node-1"))
    served.store.put(an_instance("web-1-1", phase="Creating"))
    name, found, _ = (await kubectl("get", "endpoints")).out.splitlines()[1].split()
    address = usual("default/web/web-0")
    assert (name, found) == ("web", f"{address}:8080"), "by which address instances reach the replica, at the Service's port"
    named = "jsonpath={.subsets[0].notReadyAddresses[0].targetRef.name}"
    assert (await kubectl("get", "ep", "web", "-o", named)).out == "web-1-1"
    slices = (await kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=web")).out.splitlines()
    assert slices[1].split()[:3] == ["web", "IPv4", "8080/TCP"]
    assert address in (await kubectl("describe", "svc", "web")).out
    refused = await kubectl("delete", "endpoints", "web")
    assert (refused.code, "Service" in refused.err) == (1, True), refused
