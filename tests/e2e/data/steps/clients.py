"""Takes steps with kubectl and Helm. Both work alike on Veil and on Kubernetes."""

import asyncio
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

from tenacity import retry, retry_if_exception_message, stop_after_attempt, wait_random

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, ROOT
from tests.e2e.data.steps import manifests
from tests.e2e.data.steps.model import RESTART, App, Outcome, Step
from tests.e2e.data.steps.play import Sight, sight_of
from veil.base.types import Obj

HELM = shutil.which("helm") or shutil.which("helm", path=str(ROOT / ".setup/clients/helm/bin"))
_INDEX = "apps.kubernetes.io/pod-index"

again_after_conflict = retry(
    retry=retry_if_exception_message(match=r"(?s).* is at generation "),
    stop=stop_after_attempt(10),
    wait=wait_random(0.5, 1.5),
    reraise=True,
)
"""Veil refuses a write that meets one of its home node's, and says to try again."""


class Clients:
    """Drives Kubernetes, where a commit is `kubectl apply --prune`. The cluster's API is reached ``inside`` that context."""

    holds_data = False

    def __init__(
        self, app: App, folder: Path, kubeconfig: Path, inside: Callable[[], AbstractContextManager[None]] = nullcontext
    ) -> None:
        self._app, self._folder, self._inside = app, folder / app.name, inside
        self._environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(kubeconfig)}
        self._workload = f"{manifests.kind_of(app).lower()}/{app.name}"
        self._pods: dict[str, str] = {}
        """By claim, as last seen."""
        (self._folder / "templates").mkdir(parents=True)
        (self._folder / "Chart.yaml").write_text(f"{{apiVersion: v2, name: {app.name}, version: 1.0.0}}")

    async def take(self, step: Step) -> None:
        objects = manifests.objects(self._app, step.manifest) if step.manifest else []
        match step.kind:
            case "install" | "upgrade" | "rollback" | "uninstall":
                await self._helm(step.kind, objects)
            case "commit" | "drop" | "revert":
                await self._commit(objects)
            case "delete-pod":
                await self.kubectl("delete", "pod", self._pods[step.claim])
            case "delete-claim":
                await self.kubectl("delete", "pvc", step.claim, "--wait=false")
            case "fill":
                claim, pod = manifests.filling(self._app, step)
                await self.kubectl("create", given=[claim, pod])
                await self.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", f"--timeout={PATIENCE}", given=[pod])
                await self.kubectl("delete", given=[pod])
            case "grow":
                await self.kubectl("patch", "pvc", step.claim, "--patch", json.dumps(manifests.growth(step)))
            case kind if kind != RESTART:
                await self._by_hand(kind, objects)

    async def _by_hand(self, kind: str, objects: list[Obj]) -> None:
        match kind:
            case "apply":
                await self.kubectl("apply", given=objects)
            case "replace":  # Kubernetes refuses to replace a bound claim
                await self.kubectl("replace", "--save-config", given=objects[-1:])
            case "replace-force":
                await self.kubectl("replace", "--force", "--save-config", given=objects)
            case "orphan":
                await self.kubectl("delete", self._workload, "--cascade=orphan")
                await self.kubectl("apply", given=objects)
            case "scale":
                await self.kubectl("scale", self._workload, f"--replicas={objects[-1]['spec']['replicas']}")
            case "delete":
                await self.kubectl("delete", self._workload)
            case "delete-file":
                claims = [] if self._app.is_set else [f"pvc/{self._app.names[0]}"]
                await self.kubectl("delete", "--ignore-not-found", *claims, self._workload)
            case "prune":
                await self._apply_and_prune([])
            case _:
                raise ValueError(f"{kind} is no step on this cluster")

    async def _helm(self, verb: str, objects: list[Obj]) -> None:
        (self._folder / "templates/all.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
        chart = [str(self._folder), "--take-ownership"] if verb in ("install", "upgrade") else []
        await self._run([str(HELM), verb, self._app.name, *chart, *([] if verb == "uninstall" else ["--force-conflicts"])])

    async def _commit(self, objects: list[Obj]) -> None:
        await self._apply_and_prune(objects)

    async def _apply_and_prune(self, objects: list[Obj]) -> None:
        """A StatefulSet's claims have the label that selects."""
        kinds = (f"apps/v1/{manifests.kind_of(self._app)}", *(["core/v1/PersistentVolumeClaim"] if self._app.is_set else []))
        if objects:
            await self.kubectl("apply", given=objects)
        pruning = ("--prune", f"--selector=app={self._app.name}", *(f"--prune-allowlist={one}" for one in kinds))
        await self.kubectl("apply", *pruning, given=[manifests.remainder(self._app), *objects[-1:]])

    async def look(self, outcome: Outcome) -> Sight:
        app = self._app
        listed = await self.kubectl("get", f"pods,pvc,{manifests.kind_of(app)}", "--output=json")
        items: list[Obj] = json.loads(listed)["items"]
        mine = [one for one in items if one["metadata"].get("labels", {}).get("app") == app.name]
        unsettled = [self._workload for one in mine if one["kind"] == manifests.kind_of(app) and not _is_observed(one)]
        markers, self._pods = {}, {}
        for pod in (one for one in mine if one["kind"] == "Pod"):
            name, phase = pod["metadata"]["name"], "Ending" if "deletionTimestamp" in pod["metadata"] else pod["status"]["phase"]
            claim = app.names[int(pod["metadata"]["labels"].get(_INDEX, 0))]
            if phase == "Pending" and outcome.word and claim not in outcome.claims:
                continue  # a Deployment waits for a claim that is missing
            found = await self._shell(name, "echo $WORD $(cat /data/marker)") if phase == "Running" else ""
            word, _, marker = found.partition(" ")
            if word == str(outcome.word) and claim not in markers:
                markers[claim], self._pods[claim] = marker, name
            else:
                unsettled.append(f"pod/{name}: {phase} {word}")
        return sight_of((one for one in items if one["metadata"]["name"] in app.names), markers, unsettled)

    async def answer(self, claim: str, *, takes_back: bool) -> None:
        raise AssertionError(f"{claim} waits, but Kubernetes holds no data")

    async def write(self, claim: str, marker: str) -> bool:
        line = f"echo {marker} > /data/new && mv /data/new /data/marker && echo done"
        return claim in self._pods and await self._shell(self._pods[claim], line) == "done"

    @again_after_conflict
    async def kubectl(self, *words: str, given: Sequence[Obj] = (), check: bool = True) -> str:
        """Returns what it prints. It gets ``given`` as its file."""
        text = "\n".join(map(json.dumps, given))
        return await self._run(["kubectl", *words, *(["--filename=-"] if given else [])], text, check=check)

    async def _shell(self, pod: str, line: str) -> str:
        """Returns nothing if the pod has ended."""
        return (await self.kubectl("exec", pod, "--", "sh", "-c", line, check=False)).strip()

    async def _run(self, command: list[str], text: str = "", *, check: bool = True) -> str:
        def run() -> subprocess.CompletedProcess[str]:
            with self._inside():
                return subprocess.run(
                    command, input=text, capture_output=True, text=True, env=self._environment, timeout=PATIENCE_S
                )

        done = await asyncio.to_thread(run)
        assert not (check and done.returncode), f"{' '.join(command)}: {done.stderr}"
        return "" if done.returncode else done.stdout


def _is_observed(workload: Obj) -> bool:
    return bool(workload.get("status", {}).get("observedGeneration") == workload["metadata"]["generation"])
