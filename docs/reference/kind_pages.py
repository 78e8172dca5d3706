"""Makes a page for each kind that users write, from its schema and an example."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docs.reference.markdown import MADE, cell
from veil.manifest.schemas import schema

MANIFESTS = Path(__file__).parents[2] / "manifests"

WORKLOAD = """# Workload

A Workload runs containers in a number of replicas. Veil chooses a node for each replica by a computation on encrypted figures.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete workload/NAME` deletes it.
- [template.md](template.md) lists the fields of `spec.template`, and the status of each replica.
- [conditions.md](conditions.md) lists the conditions and reasons of its status. `veil why workload/NAME` explains them.
- A change of `replicas` does not restart running replicas. A change of the template replaces them, as `strategy` says.
- Every reader of the chain can read the fields marked "Public". The resources are always sealed.
"""

NAMESPACE = """# Namespace

A Namespace is a group of objects with an owner. Other accounts can write in it only with the owner's permission.

{example}

- The first account that applies a Namespace owns it. `veil namespace rights transfer` gives it to another account.
- Its **home nodes** receive the status, logs and sealed parts of all its objects. `veil get` and `veil logs` ask one of them.
  Name up to three, so that the namespace works while one is down. By default, the node that you apply it to is the only one.
- [Share a namespace](../how-to/share-a-namespace.md) shows how other organisations read and write in it.
"""


CRONJOB = """# CronJob

A CronJob starts a Workload on a schedule. Each run is a Workload of its own, named after the time at which it was due.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it, also in [Kubernetes'
  form](../how-to/come-from-kubernetes.md). `veil delete cronjob/NAME` deletes it and its runs.
- `veil get workloads -l veil.dev/cronjob=NAME` lists the runs. `veil logs workload/RUN` shows the output of a run.
- The first home node that is alive starts the runs. While all home nodes are down, no run starts. The last missed run
  starts late, unless `startingDeadlineSeconds` has passed.
- The whole object is sealed to the home nodes. A run is as public as any other Workload with the same settings.
"""

SERVICE = """# Service

A Service is a name by which instances of a namespace reach the workloads with certain labels. Veil accepts and shows
Kubernetes' own form.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete service/NAME` deletes it.
- A workload whose containers list ports has a name even without a Service.
  [Connect workloads](../how-to/connect-workloads.md) lists all names and explains how connections are routed.
- The whole object is sealed to the namespace's home nodes.
"""

INGRESS = """# Ingress

An Ingress lists the host names at which outside clients reach services of its namespace, by HTTP and HTTPS. Veil accepts and
shows Kubernetes' own form.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete ingress/NAME` deletes it.
- [Publish a web site](../how-to/publish-a-web-site.md) says which nodes listen at which ports, and where certificates come from.
- The whole object is sealed to the namespace's home nodes.
- Its condition `Ready` says whether everything that it describes works ([reasons](conditions.md#ingress)).
"""


NETWORKPOLICY = """# NetworkPolicy

A NetworkPolicy limits the connections to and from instances of its namespace. Veil accepts and shows Kubernetes' own form.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete networkpolicy/NAME` deletes it.
- [Connect workloads](../how-to/connect-workloads.md) explains how to use it, and what differs from Kubernetes.
- The whole object is sealed to the namespace's home nodes.
"""


def pages() -> dict[str, str]:
    """Returns each page by its file name."""
    return {
        "workload.md": _kind("Workload", WORKLOAD, "hello.yaml", without="spec.template"),
        "cronjob.md": _kind("CronJob", CRONJOB, "cronjob.yaml", without="spec.workload"),
        "service.md": _kind("Service", SERVICE, "service.yaml"),
        "ingress.md": _kind("Ingress", INGRESS, "ingress.yaml"),
        "networkpolicy.md": _kind("NetworkPolicy", NETWORKPOLICY, "networkpolicy.yaml"),
        "namespace.md": _kind("Namespace", NAMESPACE, "namespace.yaml"),
    }


def _kind(kind: str, introduction: str, manifest: str, without: str = "") -> str:
    example = f"```yaml\n{(MANIFESTS / manifest).read_text().strip()}\n```"
    rows = ["| field | type | |", "|---|---|---|"]
    for part in ("spec", "status"):
        rows += _fields(schema(kind)["properties"].get(part, {}), part, without)
    return "\n".join([introduction.format(example=example), f"## Fields\n\n{MADE}\n", *rows, ""])


def _fields(part: dict[str, Any], path: str, without: str) -> Iterator[str]:
    for name, below in part.get("properties", {}).items():
        here = f"{path}.{name}"
        yield f"| `{here}` | {_type(below)} | {cell(_said(below))} |"
        if here != without and name != "conditions":
            yield from _fields(below, here, without)


def _type(part: dict[str, Any]) -> str:
    kind = str(part.get("type", "object"))
    return f"list of {_type(part['items'])}s" if kind == "array" and "items" in part else kind


def _said(part: dict[str, Any]) -> str:
    said = [str(part.get("description", ""))]
    if "enum" in part:
        said.append(f"One of {', '.join(f'`{one}`' for one in part['enum'] if one)}.")
    if "minimum" in part and "maximum" in part:
        said.append(f"{part['minimum']} to {part['maximum']}.")
    if part.get("default") not in (None, {}, ""):
        default = part["default"]
        said.append(f"Default: `{str(default).lower() if isinstance(default, bool) else default}`.")
    return " ".join(text for text in said if text)
