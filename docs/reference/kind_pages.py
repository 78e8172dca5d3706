"""Makes the table of a kind's fields from its schema, and a page around it for kinds that no how-to describes."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docs.reference.markdown import MADE, cell, table
from veil.manifest.schemas import schema

MANIFESTS = Path(__file__).parents[2] / "manifests"

WORKLOAD = """# Workload

A Workload runs containers in a number of replicas. Veil chooses a node for each replica by a computation on encrypted figures.

{example}

- `veil apply -f FILE` and `kubectl apply -f FILE` create or change it. `veil delete workload/NAME` deletes it.
- [template.md](template.md) lists the fields of `spec.template`, and the status of each replica.
- [conditions.md](conditions.md) lists the conditions and reasons of its status. `veil why workload/NAME` explains them.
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
- If the next run is due within 15 minutes, a run names it in the label `veil.dev/next-run`, and
  [leaves it its places](../concepts/placement.md#a-place-outlives-its-replica).
- The first home node that is alive starts the runs. While all home nodes are down, no run starts. The last missed run
  starts late, unless `startingDeadlineSeconds` has passed.
- The whole object is sealed to the home nodes. A run is as public as any other Workload with the same settings.
"""

AUTOSCALER = """# HorizontalPodAutoscaler

A HorizontalPodAutoscaler sets the number of replicas of a Deployment, a StatefulSet or a Workload by their use of CPU or memory.
Veil accepts and shows `autoscaling/v2` and `autoscaling/v1`.

{example}

- `veil apply -f FILE`, `kubectl apply -f FILE` and `kubectl autoscale` create it. `veil get hpa` shows use and targets, and
  `veil describe hpa NAME` its conditions. `veil delete hpa/NAME` deletes it and leaves the replicas as they are.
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

## The workload's own `replicas`

| the workload's manifest | `veil apply`, `kubectl apply` | a [GitSource](gitsource.md) |
|---|---|---|
| has no `replicas` | The number stays. | The number stays. |
| has `replicas` | The number is overwritten; a home node warns. | The number stays, unless it is or becomes 0; an event warns. |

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
        "workload.md": _kind("Workload", WORKLOAD, "hello.yaml", without="spec.template"),
        "cronjob.md": _kind("CronJob", CRONJOB, "cronjob.yaml", without="spec.workload"),
        "autoscaler.md": _kind("HorizontalPodAutoscaler", AUTOSCALER, "autoscaler.yaml", lists=True),
        "namespace.md": _kind("Namespace", NAMESPACE, "namespace.yaml"),
    }


def fields(kind: str, without: str = "", *, lists: bool = False) -> list[list[str]]:
    """Returns the table of a kind's fields, head first; with ``lists`` also the fields of lists' items.

    Fields that repeat those of an earlier one are listed once.
    """
    listed: dict[str, str] = {}

    def rows(part: dict[str, Any], path: str) -> Iterator[list[str]]:
        for name, below in part.get("properties", {}).items():
            here = f"{path}.{name}"
            first = listed.setdefault(repr(below["properties"]), here) if "properties" in below else here
            yield [f"`{here}`", _type(below), cell(_said(below) + ("" if first == here else f" Fields as in `{first}`."))]
            if first == here and here != without and name != "conditions":
                yield from rows(below, here)
                yield from rows(below.get("items", {}) if lists else {}, f"{here}[]")

    parts = schema(kind)["properties"]
    return [["field", "type", "meaning"], *rows(parts["spec"], "spec"), *rows(parts.get("status", {}), "status")]


def _kind(kind: str, introduction: str, manifest: str, without: str = "", *, lists: bool = False) -> str:
    example = f"```yaml\n{(MANIFESTS / manifest).read_text().strip()}\n```"
    return f"{introduction.format(example=example)}\n## Fields\n\n{MADE}\n\n{table(fields(kind, without, lists=lists))}"


def _type(part: dict[str, Any]) -> str:
    kind: str | list[str] = part.get("type", "object")
    if isinstance(kind, list):
        return "quantity" if kind == ["string", "integer", "number"] else " or ".join(kind)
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
