"""Adds the steps that only Veil has: a repository that it follows, copies, and the answers to a claim that waits."""

import asyncio
import json
from pathlib import Path

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.data.steps import manifests
from tests.e2e.data.steps.clients import Clients, again_after_conflict
from tests.e2e.data.steps.model import App, Step
from tests.e2e.data.steps.play import POLL_S, STEP_S
from tests.integration.gitops.git_servers import Work
from tests.waiting import until
from veil.base.types import Obj

_ASKS = "PruneNeedsConfirmation"


class OnVeil(Clients):
    """Drives a dev cluster."""

    holds_data = True

    def __init__(self, app: App, folder: Path, cluster: Cluster) -> None:
        super().__init__(app, folder, cluster.directory / "kubeconfig")
        self._cluster = cluster
        (repository := folder / f"{app.name}-git").mkdir()
        self._work = Work(repository)
        self._committed: list[Obj] | None = None
        """None until the first commit."""
        self._copies: dict[str, str] = {}
        """The ID of each claim's last backup."""

    async def take(self, step: Step) -> None:
        match step.kind:
            case "undelete":
                await self.answer(step.claim, takes_back=True)
            case "backup":
                report = json.loads(await self._veil("backup", "now", f"pvc/{step.claim}", "-o", "json"))
                self._copies[step.claim] = max(report["items"], key=lambda one: str(one["time"]))["id"]
            case "restore":
                await self._veil("restore", f"pvc/{step.claim}", "--at", self._copies[step.claim])
            case _:
                await super().take(step)

    async def answer(self, claim: str, *, takes_back: bool) -> None:
        if takes_back:
            await self._veil("undelete", f"pvc/{claim}")
        else:
            await again_after_conflict(self._veil)("discard", f"pvc/{claim}")

    async def _commit(self, objects: list[Obj]) -> None:
        """Veil asks before it removes a StatefulSet whose policy deletes its claims."""
        name, before, self._committed = self._app.name, self._committed, objects
        self._work.text("site/all.yaml", "\n---\n".join(map(json.dumps, [manifests.remainder(self._app), *objects])))
        commit = self._work.push()
        if before is None:
            spec = {"url": f"file://{self._work.bare}", "ref": {"branch": "main"}, "path": "site", "interval": "2s"}
            source = {"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": {"name": name}, "spec": spec}
            await self.kubectl("apply", given=[source])
        elif not objects and before[-1]["spec"].get("persistentVolumeClaimRetentionPolicy", {}).get("whenDeleted") == "Delete":
            await self._until("{.status.lastAttemptedCommit} {.status.conditions[?(@.type=='Ready')].reason}", commit, _ASKS)
            done = await asyncio.to_thread(self._cluster.veil, "gitops", "reconcile", name, "--prune", check=False)
            # If another walk's source is slow to read, a later sync removes them.
            assert done.returncode == 0 or "RemovalWaits" in done.stderr, done.stderr
        await self._until("{.status.lastAppliedCommit}", commit)

    async def _until(self, fields: str, *values: str) -> None:
        """Waits until the GitSource has these."""

        async def has_them() -> bool:
            return await self.kubectl("get", "gitsource", self._app.name, f"--output=jsonpath={fields}") == " ".join(values)

        await until(has_them, STEP_S, every_s=POLL_S)

    async def _veil(self, *words: str) -> str:
        done = await asyncio.to_thread(self._cluster.veil, *words, check=False)
        assert done.returncode == 0, f"veil {' '.join(words)}: {done.stderr}"
        return done.stdout
