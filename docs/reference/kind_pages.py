"""Makes the pages of kinds that no how-to describes. Veil's own kinds get a table of their fields, from their schemas."""

from collections.abc import Iterator
from typing import Any

from docs.reference.markdown import MADE, cell, table
from veil.manifest.schemas import schema

_TEMPLATE, _CONTAINERS = "spec.template", "spec.template.containers"

WORKLOAD = """# Workload

A Workload runs containers in a number of replicas. Veil chooses a node for each replica by a computation on encrypted figures.
{example}

- [Run a workload](../how-to/run-a-workload.md) has the commands, and [template.md](template.md) says more of `spec.template`.
- A change of `replicas` does not restart running replicas. A change of the template replaces them, as `strategy` says.
- A Workload with `parallelism` and `template.backoffLimit` is a Job, as in Kubernetes. Its first failed replica stops the others.
  Once it has finished, a change of its deadline, `backoffLimit`, policies, `parallelism`, `placement` or labels runs nothing, and
  more completions are refused. To run it again, change the rest of its template through a home node, or delete it and apply it
  again.
- Finished work does not run again when a claim, ConfigMap or Secret that it names is created later.
- Every reader of the chain can read the fields marked "Public". The resources are always sealed.
"""

NAMESPACE = """# Namespace

A Namespace is a group of objects with an owner. Other accounts can write in it only with the owner's permission.
{example}

Its **home nodes** receive the status, logs and sealed parts of all its objects. Name up to three, so that the namespace works
while one is down; `veil get nodes -o yaml` has their `peerID`. Its owner can [share it](../how-to/share-a-namespace.md).
"""


CRONJOB = """# CronJob

A CronJob starts a Workload on a schedule. Each run is a Workload of its own, named after the time at which it was due.
{example}

- `veil get workloads -l veil.dev/cronjob=NAME` lists the runs. `veil delete cronjob/NAME` deletes them too.
- If the next run is due within 15 minutes, a run names it in the label `veil.dev/next-run`, and
  [leaves it its places](../concepts/placement.md#a-place-outlives-its-replica).
- The first home node that is alive starts the runs. While all home nodes are down, no run starts.
- The whole object is sealed to the home nodes. A run is as public as any other Workload with the same settings.
"""

AUTOSCALER = """# HorizontalPodAutoscaler

A HorizontalPodAutoscaler sets the number of replicas of a Deployment, a StatefulSet or a Workload by their use of CPU or memory.
Veil accepts and shows `autoscaling/v2` and `autoscaling/v1`, and `veil explain hpa.spec` has their fields.

Create one with `kubectl autoscale`, or from [a manifest](../../manifests/autoscaler.yaml). `veil get hpa` shows use and targets.
Deleting it leaves the replicas as they are.

- **Leave `replicas` out of the workload's manifest.** Otherwise each `apply` overwrites the number, with a warning.
  A [GitSource](gitsource.md) only warns, unless the number is or becomes 0.
- The first home node that is alive acts. Its operator needs the right to write in the namespace, and
  pays for one transaction with each change.
- The object is sealed to the home nodes. Its status is there too, for accounts that may view the namespace. **The number of
  replicas is on the chain**, so every reader sees when the load rises and falls, and roughly how far.
- The nodes that run the replicas report their use. A node that lies can move the number between `minReplicas` and `maxReplicas`.

## How the number is chosen

Every 15 s (3 s in `dev`), each metric asks for `replicas * use / target`, rounded up, as in Kubernetes. The largest counts.

| situation | what happens |
|---|---|
| use is within 10 % of the target | Nothing changes. |
| a container has a limit | `Utilization` is a share of the limit, which a node sets aside. Kubernetes takes the request. |
| a replica is starting | It counts as idle when the others are busy, and is left out otherwise. |
| a replica's node does not answer | It counts as idle when the others are busy, and as fully used otherwise. |
| a metric has no figures at all | Other metrics can add replicas. None is removed. |
| another home node takes over | The stabilisation windows begin again. |

Where a workload may run on nodes of other organisations, each new replica counts against the owner's
[hourly limit](../concepts/placement.md#limits-on-asking-other-organisations-nodes). All autoscalers of a namespace together use
at most half of it, which leaves the rest for rollouts and repairs. Their unused share adds up for a day: by default they can add
96 replicas at once, and then 4 an hour. `minReplicas` is reached in any case.

## Conditions

| condition | reason | meaning |
|---|---|---|
| `AbleToScale` | `ReadyForNewScale`, `SucceededGetScale`, `SucceededRescale` | The workload was found, or was just scaled. |
| | `ScaleUpStabilized`, `ScaleDownStabilized` | A stabilisation window delays the change. |
| | `FailedGetScale` | The workload is missing or of another kind, or was sealed before the acting node became a home node. |
| | `FailedUpdateScale` | The acting node could not write the number. The message says why. |
| | `InvalidSpec` | The sealed spec is not valid. Apply the autoscaler again. |
| | `Withheld` | This node is no home node. Ask one. |
| `ScalingActive` | `ValidMetricFound` | The autoscaler has figures. |
| | `FailedGetResourceMetric`, `FailedGetContainerResourceMetric` | A container names no request, or no replica has figures yet. |
| | `FailedGetPodsMetric`, `FailedGetObjectMetric`, `FailedGetExternalMetric` | Veil does not measure this metric. Remove it. |
| | `ScalingDisabled` | The workload has 0 replicas. The autoscaler pauses until you scale it up. |
| | `AmbiguousSelector` | Several autoscalers name the workload, and none acts. Delete all but one. |
| `ScalingLimited` | `DesiredWithinRange` | Nothing holds the number back. |
| | `TooFewReplicas`, `TooManyReplicas` | `minReplicas` or `maxReplicas` does. |
| | `ScaleUpLimit`, `ScaleDownLimit` | A policy of `behavior` does. |
| | `ReplicasWait` | A replica has no node, so none is added. `veil why` says what it waits for. |
| | `HourlyLimit` | The autoscalers have used their share, or a replica of the namespace waits for the hourly limit. |
"""


def pages() -> dict[str, str]:
    """Returns each page by its file name."""
    return {
        "workload.md": _kind("Workload", WORKLOAD, "hello.yaml"),
        "cronjob.md": _kind("CronJob", CRONJOB, "cronjob.yaml", without="spec.workload"),
        "autoscaler.md": f"{AUTOSCALER}\n{MADE}\n",
        "namespace.md": _kind("Namespace", NAMESPACE, "namespace.yaml"),
    }


def _fields(kind: str, without: str) -> list[list[str]]:
    """Returns the table of a kind's fields, head first."""

    def rows(part: dict[str, Any], path: str) -> Iterator[list[str]]:
        for name, below in part.get("properties", {}).items():
            here = f"{path}.{name}"
            yield [f"`{here}`", _type(below), cell(_said(below, f"{kind.lower()}.{here}"))]
            if here == _CONTAINERS:
                yield from rows(below["items"], here)
            elif here != without and name != "conditions" and not path.startswith(_TEMPLATE):
                yield from rows(below, here)

    parts = schema(kind)["properties"]
    return [["field", "type", "meaning"], *rows(parts["spec"], "spec"), *rows(parts.get("status", {}), "status")]


def _kind(kind: str, introduction: str, manifest: str, without: str = "") -> str:
    example = f"[{manifest}](../../manifests/{manifest}) is an example."
    return f"{introduction.format(example=example)}\n## Fields\n\n{MADE}\n\n{table(_fields(kind, without))}"


def _type(part: dict[str, Any]) -> str:
    kind: str | list[str] = part.get("type", "object")
    if isinstance(kind, list):
        return " or ".join(kind)
    return f"list of {_type(part['items'])}s" if kind == "array" and "items" in part else kind


def _said(part: dict[str, Any], path: str) -> str:
    summary, _, corner_cases = str(part.get("description", "")).partition("\n\n")
    said = [summary]
    if "enum" in part:
        said.append(f"One of {', '.join(f'`{one}`' for one in part['enum'] if one)}.")
    if "minimum" in part and "maximum" in part:
        said.append(f"{part['minimum']} to {part['maximum']}.")
    if part.get("default") not in (None, {}, ""):
        default = part["default"]
        said.append(f"Default: `{str(default).lower() if isinstance(default, bool) else default}`.")
    if corner_cases:
        said.append(f"`veil explain {path}` says more.")
    return " ".join(text for text in said if text)
