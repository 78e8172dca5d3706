"""Implements `veil top`, which shows what an organisation's instances and its guests use, the largest first."""

import sys
import time
from typing import TYPE_CHECKING, Any

import click

from veil.base.output.screen import unguarded
from veil.client.command_line.connection import NodeConnection, namespace_option, selector_option
from veil.client.command_line.output import columns, dump, print_warning

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

REFRESH_S = 3.0
NAMED_MAX = 3
"""How many instances without figures the warning names."""
CLEARED = "\x1b[H\x1b[J"
"""This moves the cursor to the first line, and clears all below it."""


@click.command()
@namespace_option
@selector_option
@click.option("-A", "--all-namespaces", is_flag=True, help="list objects of all namespaces")
@click.option("--sort-by", type=click.Choice(["cpu", "memory", "disk"]), default="cpu", help="the column to sort by")
@click.option("--once", is_flag=True, help="print the table once, also on a terminal")
@click.option("-o", "--output", type=click.Choice(["table", "json"]), default="table", help="the output format")
@click.pass_obj
def top(
    connection: NodeConnection, namespace: str, selector: str, all_namespaces: bool, sort_by: str, once: bool, output: str
) -> None:
    """Show the CPU, memory and disk that Pods use. On a terminal the table refreshes until Ctrl-C.

    With -A it also shows the guests on your organisation's machines, each with its borrower.
    A member that is a Kubernetes cluster needs a metrics server (metrics.k8s.io), and shows no disk.
    """
    where = "" if all_namespaces else connection.namespace(namespace)
    with connection.client() as client:
        while True:
            usages = sorted(_used(client, where, selector), key=lambda usage: (-(usage[_FIGURES[sort_by]] or 0), usage["name"]))
            missing = _without_figures(client, where, selector, usages)
            if output == "json":
                click.echo(dump(usages, "json"))
                _warn_of(missing)
                return
            text = "\n".join(_table(usages, all_namespaces))
            if once or not sys.stdout.isatty():
                click.echo(text)
                _warn_of(missing)
                return
            unguarded(sys.stdout).write(CLEARED)
            unguarded(sys.stdout).flush()
            click.echo(text)
            _warn_of(missing)
            time.sleep(REFRESH_S)


_FIGURES = {"cpu": "cpuMilli", "memory": "memoryBytes", "disk": "diskBytes"}


def _used(client: BlockingClient, where: str, selector: str) -> list[dict[str, Any]]:
    """Returns what each instance uses. Raises NotFound if the node serves no metrics."""
    from veil.base.types import LABEL_BORROWER
    from veil.client.kinds import PODS, Resource
    from veil.errors import NotFound
    from veil.model.kube_rules.quantity import parse_bytes, parse_cpu

    metrics = Resource(kind="PodMetrics", plural=PODS.plural, group="metrics.k8s.io", version="v1beta1")
    try:
        pod_metrics = client.list(metrics, where, labels=selector)["items"]
    except NotFound as error:
        raise NotFound("this node does not report what Pods use", hint="it runs an older release: update it") from error
    return [
        {
            "namespace": pod["metadata"]["namespace"],
            "name": pod["metadata"]["name"],
            "cpuMilli": sum(parse_cpu(container["usage"]["cpu"]) for container in pod["containers"]),
            "memoryBytes": sum(parse_bytes(container["usage"]["memory"]) for container in pod["containers"]),
            "diskBytes": parse_bytes(pod["usage"]["storage"]) if "usage" in pod else None,
            **({"borrower": borrower} if (borrower := pod["metadata"].get("labels", {}).get(LABEL_BORROWER)) else {}),
        }
        for pod in pod_metrics
    ]


def _without_figures(client: BlockingClient, where: str, selector: str, usages: list[dict[str, Any]]) -> list[str]:
    """Returns the names of the running instances that ``usages`` lacks."""
    from veil.client.kinds import INSTANCES
    from veil.model.manifest.kubernetes.task_pools import is_pool
    from veil.model.rollout.pod_identity import metrics_name

    measured = {(usage["namespace"], usage["name"]) for usage in usages}
    instances = [instance for instance in client.list(INSTANCES, where, labels=selector)["items"] if not is_pool(instance)]
    running = [
        instance["metadata"] | {"name": metrics_name(instance)}
        for instance in instances
        if (instance.get("status") or {}).get("phase") == "Running"
    ]
    return sorted(metadata["name"] for metadata in running if (metadata["namespace"], metadata["name"]) not in measured)


def _warn_of(missing: list[str]) -> None:
    if missing:
        names = ", ".join(missing[:NAMED_MAX]) + (f" and {len(missing) - NAMED_MAX} more" if len(missing) > NAMED_MAX else "")
        print_warning(
            f"no figures for {names}: a Pod has none just after its start, or if its node does not answer "
            "or does not measure (a Kubernetes cluster without a metrics server)"
        )


def _table(usages: list[dict[str, Any]], namespaces: bool) -> list[str]:
    if not usages:
        return ["nothing runs here, or its nodes do not answer"]
    has_guests = any("borrower" in usage for usage in usages)
    header = ["NAMESPACE"] * namespaces + ["NAME", "CPU", "MEMORY", "DISK"] + ["BORROWER"] * has_guests
    rows = [
        [usage["namespace"]] * namespaces
        + [
            usage["name"],
            f"{usage['cpuMilli']}m",
            _mebibytes(usage["memoryBytes"]),
            _mebibytes(usage["diskBytes"]) if usage["diskBytes"] is not None else "?",
        ]
        + [usage.get("borrower")] * has_guests
        for usage in usages
    ]
    return columns(header, rows)


def _mebibytes(size_bytes: int) -> str:
    return f"{size_bytes / (1 << 20):.0f}Mi"
