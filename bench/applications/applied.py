"""Sets in a cluster: their images are loaded on every node, they are applied together, waited for and deleted."""

import asyncio
import contextlib
import io
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from bench.applications.checked import Checked, manifests, objects
from bench.applications.stand_ins import StandIns
from veil.base.settings.loading import load_settings
from veil.base.types import Obj
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of
from veil.cli.main import run
from veil.client.blocking import BlockingClient
from veil.client.kinds import INSTANCES, NAMESPACES, WORKLOADS
from veil.client.kubeconfig import load
from veil.errors import NodeUnavailable
from veil.host.runtime.images.busybox import busybox_layer, write_image
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.node.runtimes import make_image_store

LOOK_S = 0.25
GONE_DEADLINE_S = 60.0


@dataclass
class _Set:
    """One that is in the cluster."""

    checked: Checked
    folder: Path
    """With its Namespace and its manifests, as `veil apply` is given them."""
    workloads: list[Obj]
    namespace: str
    least: dict[str, int]
    """How many replicas the autoscalers of its workloads have to bring about."""
    applied_s: float = 0.0
    waits_for: set[str] = field(default_factory=set)


def applied(found: Sequence[Checked], paths: Mapping[str, Path], layout: Layout, *, deadline_s: float) -> Iterator[Checked]:
    """The same sets, each as soon as all of it runs, with how long that took; or, ``deadline_s`` after the last one was applied,
    with what keeps it from running."""
    with tempfile.TemporaryDirectory(prefix="veil-bench-") as scratch:
        sets = [_prepared(one, paths[one.name], Path(scratch) / one.name) for one in found]
        asyncio.run(_load_images([workload for one in sets for workload in one.workloads], layout, Path(scratch)))
        with BlockingClient(load(layout.kubeconfig)) as client:
            left = [one for one in sets if client.find(NAMESPACES, one.namespace)]
            _delete(left, client, layout)  # of a run that was cut off
            try:
                waiting: list[_Set] = []
                for one in sets:
                    if refusal := _apply(one, client, layout):
                        yield replace(one.checked, causes=(refusal,))
                    else:
                        waiting.append(one)
                    yield from _ready(waiting, client)
                deadline = time.monotonic() + deadline_s
                while waiting and time.monotonic() < deadline:
                    time.sleep(LOOK_S)
                    yield from _ready(waiting, client)
                yield from [_judged(one, layout) for one in waiting]
            finally:
                _delete(sets, client, layout)


def _prepared(one: Checked, path: Path, folder: Path) -> _Set:
    folder.mkdir()
    namespace = f"bench-{one.name}"
    (folder / "namespace.yaml").write_text(f"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {namespace}\n")
    (folder / "set.yaml").write_text(manifests(path))
    given = objects(path)
    scalers = [obj["spec"] for obj in given if obj["kind"] == "HorizontalPodAutoscaler"]
    least = {spec["scaleTargetRef"]["name"]: spec.get("minReplicas", 1) for spec in scalers}
    return _Set(one, folder, [workload for obj in given for workload in _workloads(obj)], namespace, least)


def _workloads(obj: Obj) -> Iterator[Obj]:
    """What an object runs; of a CronJob a run at once, as people try theirs."""
    if obj["kind"] == "Workload":
        yield obj
    elif obj["kind"] == "CronJob":
        yield workload_for(obj, f"{obj['metadata']['name']}-now")


async def _load_images(workloads: list[Obj], layout: Layout, scratch: Path) -> None:
    stand_ins = StandIns(workload["spec"]["template"] for workload in workloads)
    layer, archives = busybox_layer(stand_ins.programs()), dict[str, Path]()
    for image, stand_in in stand_ins.images.items():
        archives[image] = scratch / f"image-{len(archives)}.tar"
        write_image(archives[image], layer, stand_in.config())
    nodes = [layout.node(node["name"]) for node in status_of(layout)["nodes"]]
    await asyncio.gather(*(_load_on(node, archives) for node in nodes))


async def _load_on(node: Path, archives: dict[str, Path]) -> None:
    runtime = make_image_store(load_settings(node))
    await runtime.start_driver()
    try:
        for image, archive in archives.items():
            await runtime.import_image(image, archive)
    finally:
        await runtime.close()


def _apply(one: _Set, client: BlockingClient, layout: Layout) -> str:
    """Why it was not taken, or empty."""
    one.applied_s = time.monotonic()
    try:
        _veil(layout, "apply", "-n", one.namespace, "-f", str(one.folder))
        for workload in one.workloads:
            if "veil.dev/cronjob" in (workload["metadata"].get("labels") or {}):
                client.create(
                    WORKLOADS, workload | {"metadata": workload["metadata"] | {"namespace": one.namespace}}, one.namespace
                )
    except NodeUnavailable as error:
        return error.message
    one.waits_for = {workload["metadata"]["name"] for workload in one.workloads}
    return ""


def _ready(waiting: list[_Set], client: BlockingClient) -> Iterator[Checked]:
    """Those that run by now: they wait no more."""
    for one in list(waiting):
        there = client.list(WORKLOADS, one.namespace)["items"]
        one.waits_for -= {workload["metadata"]["name"] for workload in there if _runs(workload, one.least)}
        if not one.waits_for:
            waiting.remove(one)
            yield replace(one.checked, running_s=round(time.monotonic() - one.applied_s, 1))


def _runs(workload: Obj, least: Mapping[str, int]) -> bool:
    """All of it is ready, or has ended well."""
    if (workload.get("status") or {}).get("readyReplicas", 0) < least.get(workload["metadata"]["name"], 0):
        return False
    wanted = "Complete" if is_to_end(workload["spec"]) else "Available"
    conditions = (workload.get("status") or {}).get("conditions") or []
    return any(entry["type"] == wanted and entry["status"] == "True" for entry in conditions)


def _judged(one: _Set, layout: Layout) -> Checked:
    """With the causes."""
    said = {name: _veil(layout, "why", f"workload/{name}", "-n", one.namespace) for name in sorted(one.waits_for)}
    return replace(one.checked, causes=tuple(f"{name}: {' '.join(text.split())[:400]}" for name, text in said.items()))


def _delete(sets: Sequence[_Set], client: BlockingClient, layout: Layout) -> None:
    """Everything first, then the namespaces, which have to be empty."""
    for one in sets:
        with contextlib.suppress(NodeUnavailable):
            _veil(layout, "delete", "-n", one.namespace, "--ignore-not-found", "--no-wait", "-f", str(one.folder / "set.yaml"))
            for begun in client.list(WORKLOADS, one.namespace, labels="veil.dev/cronjob")["items"]:
                _veil(layout, "delete", "-n", one.namespace, "--ignore-not-found", f"workload/{begun['metadata']['name']}")
    deadline, left = time.monotonic() + GONE_DEADLINE_S, list(sets)
    while left := [one for one in left if client.find(NAMESPACES, one.namespace) is not None]:
        if time.monotonic() > deadline:
            names = ", ".join(one.namespace for one in left)
            raise NodeUnavailable(f"still there: {names}", hint="look with `veil get instances -A`")
        for one in left:
            if not any(client.list(kind, one.namespace)["items"] for kind in (WORKLOADS, INSTANCES)):
                _veil(layout, "delete", "--ignore-not-found", "-f", str(one.folder / "namespace.yaml"))
        time.sleep(LOOK_S)


def _veil(layout: Layout, *arguments: str) -> str:
    """In this process: a hundred beginnings of Python would take longer than all the rest. Raises NodeUnavailable."""
    out, err = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = run(["--kubeconfig", str(layout.kubeconfig), *arguments])
    if code:
        raise NodeUnavailable(f"veil {arguments[0]}: {err.getvalue().strip()[-500:]}")
    return out.getvalue()
