"""The console's actions change containers and data of a real cluster (`make test-console`). It leaves pictures in .artifacts."""

import asyncio
import json
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.backups import NOTES, backup_secret
from tests.e2e.cluster.dev_cluster import ROOT, Cluster, kill, restart_node
from tests.waiting import eventually
from veil.api.console.server import Console
from veil.base.settings.loading import ENV_FILE
from veil.cli.ui import words
from veil.client.kubeconfig import load

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import chromium, confirm, enter  # noqa: E402

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(1200)]

WAIT_S = 180


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="veil-e2e-") as place:
        running = Cluster(Path(place) / "c", "containerd")
        try:
            running.veil(
                "dev", "up", "--nodes", "3", "--runtime", running.runtime, "--dir", str(running.directory), timeout_s=600
            )
            yield running
        finally:
            running.veil("dev", "down", "--dir", str(running.directory))


@pytest.fixture
async def page(cluster: Cluster) -> AsyncIterator[Any]:
    console, config = Console(words()), load(Path(cluster.members["node-1"]["directory"]) / "api" / "kubeconfig")
    expect.set_options(timeout=1000 * WAIT_S)
    async with chromium() as browser:
        tab, wrong = await browser.new_page(), []
        tab.set_default_timeout(1000 * WAIT_S)
        tab.on("pageerror", lambda error: wrong.append(str(error)))
        await enter(tab, f"{await console.listen()}#ticket={console.ticket(config)}")
        yield tab
    await console.close()
    assert not wrong


async def until(check: Callable[[], object]) -> None:
    await asyncio.to_thread(eventually, check, timeout_s=WAIT_S)


async def visit(page: Any, where: str, shows: str) -> None:
    await page.evaluate("(where) => { location.hash = where }", where)
    await expect(page.locator("main")).to_contain_text(shows)
    await page.screenshot(path=ROOT / ".artifacts" / "console" / f"{where.replace('/', '-')}.png", full_page=True)


async def test_a_workload_with_data(cluster: Cluster, page: Any, tmp_path: Path) -> None:
    def apply(day: str) -> None:
        notes = NOTES.replace("          volumeMounts", f"          env: [{{name: DAY, value: {day}}}]\n          volumeMounts")
        (tmp_path / "notes.yaml").write_text(backup_secret("notes-copies", cluster) + notes)
        cluster.veil("apply", "-f", str(tmp_path / "notes.yaml"))

    async def prints(line: str, text: str) -> None:
        await until(lambda: cluster.veil("exec", "workload/notes", "--", "sh", "-c", line, check=False).stdout.strip() == text)

    apply("monday")
    await prints("echo $DAY | tee /data/note", "monday")
    await until(lambda: cluster.get("pvc", "data-notes-0")["status"]["phase"] == "Bound")
    await visit(page, "overview", "All is well")
    await expect(page.get_by_role("region", name="The cluster survives")).to_contain_text("Losing 1 machine")
    await visit(page, "keys", "decisions are left")
    await visit(page, "namespaces", "the operator of node-1")
    await visit(page, "members/node-1", "Follows the chain")
    await visit(page, "storage/default/data-notes-0", "None yet")
    await page.get_by_role("button", name="Back up now").click()
    await expect(page.get_by_text("The backup is complete.")).to_be_visible()

    apply("tuesday")
    await prints("echo $DAY | tee /data/note", "tuesday")
    await confirm(page, "Restore", {"to confirm": "data-notes-0"})
    await visit(page, "storage/default/data-notes-0", "Restored from")
    await prints("echo $DAY $(cat /data/note)", "tuesday monday")

    await visit(page, "workloads/default/notes", "backed up")
    await confirm(page, "Undo")
    await prints(": > /data/starts; echo $DAY", "monday")
    await confirm(page, "Restart")
    await prints("cat /data/starts", "monday")
    await confirm(page, "Scale", {"Replicas": "2"})
    await expect(page.get_by_role("gridcell", name="Running")).to_have_count(2)
    await visit(page, "workloads/default/notes", "cores")
    await confirm(page, "Delete", {"to confirm": "notes"})
    await until(lambda: not any(cluster.all_containers().values()))
    assert len(cluster.get("pvc")) == 2


@pytest.fixture
def site(cluster: Cluster, tmp_path: Path) -> None:
    """node-1 has the dataset heart, and accepts approvals for it."""
    home, owner = Path(cluster.members["node-1"]["directory"]), cluster.get("namespaces", "default")["status"]["owner"]
    (data := tmp_path / "heart").mkdir(mode=0o755)
    (data / "rows").write_text("41 patients\n")
    (home / "datasets.yaml").write_text(
        json.dumps({"datasets": {"heart": {"path": str(data), "contact": "us", "allow": ["logs"], "owners": [owner]}}})
    )
    with (home / ENV_FILE).open("a") as settings:
        settings.write("VEIL_API_APPROVALS=datasets\n")
    kill(cluster, "node-1")
    assert restart_node(cluster, "node-1").wait(WAIT_S) == 0


async def test_a_program_reads_a_dataset_once_it_is_approved(site: None, cluster: Cluster, page: Any, tmp_path: Path) -> None:
    image = "veil.dev/busybox:1"
    mounts = [{"name": "heart", "mountPath": "/data"}]
    container = {"name": "main", "image": image, "command": ["sh", "-c", "cat /data/rows; sleep 999"], "volumeMounts": mounts}
    template = {"containers": [container], "volumes": [{"name": "heart", "dataset": {"name": "heart"}}]}
    count = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "count"}, "spec": {"template": template}}
    (tmp_path / "count.yaml").write_text(json.dumps(count))
    cluster.veil("apply", "-f", str(tmp_path / "count.yaml"))
    await expect(page.get_by_role("link", name="Dataset heart has 1 program")).to_be_visible()
    for asked in ("not known yet", "cat /data/rows"):  # the node sees the template only after it has accepted the image
        await visit(page, "datasets", asked)
        await confirm(page, "Approve")
    await until(lambda: "41 patients" in cluster.veil("logs", "workload/count", check=False).stdout)
