"""Makes a page for each kind that users write, from its schema and an example."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docs.reference.markdown import MADE, cell
from veil.manifest.schemas import schema

MANIFESTS = Path(__file__).parents[2] / "manifests"

WORKLOAD = """# Workload

Containers that run in a number of replicas. Veil places each replica on a node by a decision that is computed on ciphertexts.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete workload/NAME` ends it.
- [template.md](template.md) has the fields of `spec.template`, and the status of each replica.
- [conditions.md](conditions.md) has the conditions and reasons of its status. `veil why workload/NAME` explains them.
- A change of `replicas` leaves running replicas alone. A change of the template replaces them, as `strategy` says.
- "Public" fields can be read by everybody who reads the chain. The resources are always sealed.
"""

NAMESPACE = """# Namespace

A set of names with an owner. Nobody else may write in it, unless the owner says so.

{example}

- The account that applies a Namespace first owns it. `veil rights transfer` gives it to another account.
- Its **home nodes** receive the status, logs and sealed parts of everything in it. `veil get` and `veil logs` ask one of them.
  Name up to three, so that one can be away. Without `homePeers` the node that was asked is the only one.
- [Share a namespace](../how-to/share-a-namespace.md) shows how other organisations read and write in it.
"""


CRONJOB = """# CronJob

A Workload that is begun again and again, at the times of a schedule. Each run is a Workload of its own, named after the time
for which it was due.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it, also in [Kubernetes'
  form](../how-to/come-from-kubernetes.md). `veil delete cronjob/NAME` ends it, with its runs.
- `veil get workloads -l veil.dev/cronjob=NAME` lists the runs, `veil logs workload/RUN` shows what one said.
- The first home node of the namespace that is alive begins the runs. While none is, none begins; the last one that was missed
  then begins late, unless `startingDeadlineSeconds` is over.
- The whole object is sealed to the home nodes. A run is as public as its own Workload says.
"""

SERVICE = """# Service

A name, inside its namespace, that leads to the workloads with certain labels. Kubernetes' own form is taken and shown.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete service/NAME` ends it.
- A workload whose containers list ports has a name without any Service.
  [Find a workload by its name](../how-to/find-a-workload-by-name.md) has all names, and how connections go.
- The whole object is sealed to the namespace's home nodes.
"""

INGRESS = """# Ingress

Host names under which clients from outside reach services of its namespace, by HTTP and HTTPS. Kubernetes' own form is
taken and shown.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete ingress/NAME` ends it.
- [Publish a web site](../how-to/publish-a-web-site.md) says who listens, at which ports, and where certificates come from.
- The whole object is sealed to the namespace's home nodes.
- Its condition `Ready` says whether all of it is so ([reasons](conditions.md#ingress)).
"""


NETWORKPOLICY = """# NetworkPolicy

Who may connect to instances of its namespace, and to whom they may. Kubernetes' own form is taken and shown.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete networkpolicy/NAME` ends it.
- [Narrow who reaches whom](../how-to/narrow-a-namespace.md) has what differs from Kubernetes, and who decides.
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
