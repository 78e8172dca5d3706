"""What a cluster's administrators give to a node, for tests that run its parts outside of a pod."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from bench.kubernetes.cluster import Kubernetes
from tests.waiting import until
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.client.kubeconfig import KubeConfig

DEADLINE_S = 240.0
POLL_S = 0.2
RULES: list[Obj] = [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]


@dataclass(frozen=True, slots=True)
class GivenNamespace:
    """A namespace under PodSecurity `baseline`. ``config`` is that of the node's service account, ``veil``."""

    cluster: Kubernetes
    config: KubeConfig

    def kubectl(self, *arguments: str) -> str:
        """Runs it as the administrator, in this namespace."""
        return self.cluster.kubectl(f"--namespace={self.config.namespace}", *arguments)

    def apply(self, *objects: Obj) -> None:
        """Applies them as the administrator."""
        file = self.cluster.directory / f"{self.config.namespace}.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        self.kubectl("apply", f"--filename={file}")


def make_priority_classes(cluster: Kubernetes) -> None:
    settings = KubernetesSettings()
    cluster.kubectl("create", "priorityclass", settings.instance_priority, "--value=0")
    cluster.kubectl("create", "priorityclass", settings.placeholder_priority, "--value=-100", "--preemption-policy=Never")


def give_namespace(cluster: Kubernetes, name: str) -> GivenNamespace:
    token = cluster.directory / f"{name}.token"
    server, authority = f"https://{cluster.control.wire.address}:6443", (cluster.directory / "ca.crt").read_text()
    given = GivenNamespace(cluster, KubeConfig(server=server, ca_pem=authority, token_file=token, namespace=name))
    rbac, named = "rbac.authorization.k8s.io", {"metadata": {"name": "veil"}}
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    given.apply(
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}},
        named | {"apiVersion": "v1", "kind": "ServiceAccount"},
        named | {"apiVersion": f"{rbac}/v1", "kind": "Role", "rules": RULES},
        named
        | {
            "apiVersion": f"{rbac}/v1",
            "kind": "RoleBinding",
            "roleRef": {"apiGroup": rbac, "kind": "Role", "name": "veil"},
            "subjects": [{"kind": "ServiceAccount", "name": "veil", "namespace": name}],
        },
    )
    token.write_text(given.kubectl("create", "token", "veil").strip())
    cluster.wait("the service account that pods need", lambda: given.kubectl("get", "serviceaccount", "default"))
    cluster.wait("the role", lambda: given.kubectl("auth", "can-i", "list", "pods", f"--as=system:serviceaccount:{name}:veil"))
    return given


async def eventually(what: str, look: Callable[[], Any]) -> Any:
    """Returns the first true value that ``look`` returns or, if that is awaitable, gives."""
    return await until(look, DEADLINE_S, what=what, every_s=POLL_S)
