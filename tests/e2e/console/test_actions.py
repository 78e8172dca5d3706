"""Each action of the console changes what it says, and a user sees only those that its role permits."""

from pathlib import Path
from typing import Any

import pytest

from tests.browser.sample import IMAGE, PROGRAM, condition, member
from tests.doubles.results import hold
from veil.base.types import Obj
from veil.client.kinds import WORKLOADS
from veil.client.rollouts import RESTARTED_AT
from veil.host.datasets.site import DatasetFiles
from veil.model.wire.claims import ListedCopy
from veil.secrecy.objects import revisions

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import SampleConsole, confirm, enter  # noqa: E402

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]


async def test_the_first_screen_says_who_has_to_act(sample: Any, page: Any) -> None:
    await enter(page, sample.address())
    todo, store = page.get_by_role("listitem"), sample.node.store
    await expect(todo).to_contain_text(
        ["school asks to join", "portNode lisbon does not answer", "heart", "import", "mail", "billing"]
    )
    await expect(page.get_by_role("region", name="The cluster survives")).to_contain_text("Losing 1 machine")
    await expect(page.get_by_role("region", name="The keys last")).to_contain_text("About 84 days")

    sample.node.sources.overview.invitations.clear()
    sample.node.sources.datasets.approve("heart", PROGRAM.id, by="root", note="")
    for kind, name in (("Workload", "import"), ("Workload", "mail"), ("GitSource", "billing")):
        store.delete(kind, "default", name)
    store.put(member("lisbon"))
    await page.reload()
    await expect(page.locator(".verdict")).to_have_text("All is well")
    store.put(member("berlin", conditions=[condition("Funded", False, "NoEther", "its account is empty")]))
    await expect(todo).to_contain_text(["its account is empty"])
    await expect(todo).to_contain_text(["Send ether"])
    sample.node.socket.unlink()
    await sample.node.server.close()
    await expect(page.locator(".verdict")).to_have_text("The state is not known")


async def test_a_workload_is_scaled_restarted_undone_and_deleted(sample: SampleConsole, page: Any) -> None:
    store = sample.node.store

    def spec() -> Obj:
        return dict(store.get("Workload", "default", "web")["spec"])

    async with sample.node.client() as client:
        for image in (IMAGE, "broken:2"):
            template = {"containers": [{"name": "main", "image": image}]}
            revisions.keep(store, await client.patch(WORKLOADS, "web", {"spec": {"template": template}}, "default"))
    await enter(page, sample.address("edit:default"), "workloads/default/web")
    for title, text in {
        "Services": "shop, port 80",
        "Sites": "shop.example.org/",
        "Claims": "files",
        "Autoscaler": "1 to 8",
    }.items():
        await expect(page.get_by_role("region", name=title)).to_contain_text(text)
    await expect(page.locator("main")).not_to_contain_text("post")
    await expect(page.locator("section", has=page.get_by_role("img", name="CPU over time"))).to_contain_text("0.75 cores")

    scale = page.get_by_role("button", name="Scale").first
    await scale.wait_for()
    for _ in range(3):
        await page.keyboard.press("Tab")
    await expect(scale).to_be_focused()
    await page.keyboard.press("Enter")
    await expect(page.get_by_label("Replicas")).to_be_focused()
    await page.keyboard.press("ArrowUp")
    await page.keyboard.press("Enter")
    await expect(page.get_by_text("Scaled to 4 replicas.")).to_be_visible()
    await expect(scale).to_be_focused()
    assert spec()["replicas"] == 4

    await confirm(page, "Undo")
    assert (spec()["replicas"], spec()["template"]["containers"][0]["image"]) == (4, IMAGE)
    await confirm(page, "Restart")
    assert RESTARTED_AT in spec()["template"]["metadata"]["annotations"]

    await page.get_by_role("button", name="Delete").click()
    await page.get_by_label("to confirm").fill("mail")
    await expect(page.get_by_role("dialog").get_by_role("button", name="Delete")).to_be_disabled()
    await page.keyboard.press("Enter")
    await page.keyboard.press("Escape")
    await expect(page.locator(".question")).to_have_count(0)
    assert not sample.node.writer.deleted
    await confirm(page, "Delete", {"to confirm": "web"})
    await expect(page.get_by_role("heading", name="Workloads")).to_be_visible()
    assert store.find("Workload", "default", "web") is None


async def test_a_claim_is_backed_up_and_an_empty_backup_is_restored_after_a_second_question(
    sample: SampleConsole, page: Any
) -> None:
    sample.home.sizes["files"] = 0
    await enter(page, sample.address("edit:default"), "storage/default/files")
    await page.get_by_role("button", name="Back up now").click()
    await expect(page.get_by_text("The backup is complete.")).to_be_visible()
    assert len(sample.home.copies["files"]) == 1

    sample.home.sizes["files"] = 1000
    sample.home.copies["files"].insert(0, ListedCopy(id="a" * 64, at_s=1, size_bytes=1 << 20))
    await page.get_by_role("button", name="Look in the repository").click()
    await expect(page.get_by_role("table", name="Backups")).to_contain_text("1 MiB")
    await page.get_by_role("button", name="Restore").first.click()
    await page.get_by_label("to confirm").fill("files")
    await page.get_by_role("dialog").get_by_role("button", name="Restore").click()
    await expect(page.get_by_role("alert")).to_contain_text("is empty")
    assert not sample.home.replaced
    await page.get_by_label("Restore it anyway").check()
    await page.get_by_role("dialog").get_by_role("button", name="Restore").click()
    await expect(page.get_by_text("Restored from the backup of")).to_be_visible()
    assert len(sample.home.replaced) == 1

    sample.home.lasts_s["restore"] = 3600
    await page.get_by_role("button", name="Restore", exact=True).last.click()
    await page.get_by_label("to confirm").fill("files")
    await page.get_by_role("dialog").get_by_role("button", name="Restore").click()
    await page.get_by_role("button", name="Stop the restore").click()
    await expect(page.get_by_text("The restore was stopped")).to_be_visible()
    assert len(sample.home.replaced) == 1


async def test_a_program_is_approved_in_the_persons_name(sample: SampleConsole, page: Any, tmp_path: Path) -> None:
    files = DatasetFiles(tmp_path, None)
    await enter(page, sample.address("node-operator"), "datasets")
    await expect(page.locator(".reason")).to_contain_text("--by age")
    assert files.terms_of("heart").objection(PROGRAM)
    await confirm(page, "Approve", {"Note": "vote 12"})
    assert not files.terms_of("heart").objection(PROGRAM)
    assert [(one.who, one.detail) for one in files.record.entries()] == [("ada", "Note: vote 12")]


async def test_it_hides_what_the_user_may_not_do(sample: SampleConsole, page: Any) -> None:
    await enter(page, sample.address("view:default"))
    await expect(page.locator(".verdict")).to_have_text("5 things need attention")
    await expect(page.locator("main button")).to_have_count(0)
    await expect(page.get_by_role("link", name="Datasets")).to_have_count(0)
    await page.get_by_role("link", name="Workloads", exact=True).click()
    await page.get_by_role("gridcell", name="web").click()
    await expect(page.get_by_role("group", name="Actions")).to_have_text("Log of all replicas")
    await expect(page.get_by_role("grid").get_by_role("link")).to_have_text(["log"] * 3)
    await page.get_by_role("link", name="files").click()
    await expect(page.get_by_role("heading", name="Backups")).to_be_visible()
    await expect(page.locator("main button")).to_have_count(0)

    await enter(page, sample.address("none"))
    await expect(page.locator("main")).to_contain_text("You have no role yet")
    await expect(page.get_by_role("navigation")).to_have_text("Overview")


async def test_a_crashing_workload_shows_its_state_its_source_and_its_last_lines(sample: SampleConsole, page: Any) -> None:
    store = sample.node.store
    workload, instance = store.get("Workload", "default", "mail"), store.get("Instance", "default", "mail-1-1")
    metadata = workload["metadata"] | {"labels": {"veil.dev/gitsource": "shop"}}
    store.put(workload | {"metadata": metadata, "status": {"conditions": [condition("Available", False, "CrashLoopBackOff")]}})
    store.put(instance | {"status": instance["status"] | {"phase": "Creating", "reason": "CrashLoopBackOff"}})
    sample.node.logs.lines["mail-1-1"] = [b"no database\n"]
    await enter(page, sample.address(), "workloads/default/mail")
    for text in ("StateCrashing", "KindDeployment", "Git sourceshop"):
        await expect(page.locator(".facts")).to_contain_text(text)
    await expect(page.get_by_role("row").filter(has_text="mail-1-1").first).to_contain_text("Crashing")
    for text in ("veil logs mail-1-1 -n default", "commit it to Git", "no database"):
        await expect(page.locator(".reason")).to_contain_text(text)


async def test_results_are_read_as_text_and_released_or_refused(sample: SampleConsole, page: Any, tmp_path: Path) -> None:
    files = DatasetFiles(tmp_path, None)
    hold(files, "first", {"results/table.csv": b"<b>bold</b>\x1b[2J", "results/plot.png": b"\x89PNG"})
    hold(files, "second", {"results/rows.csv": b"ann,61"})
    await enter(page, sample.address("node-operator"))
    await expect(page.locator("main")).to_contain_text("the results of 2 runs to review")
    await page.get_by_role("link", name="Datasets").click()
    for name, shown in (("table.csv", "<b>bold</b>\\u{1b}[2J"), ("plot.png", "Not shown")):
        await page.locator("summary", has_text=name).click()
        await expect(page.locator("details", has_text=name)).to_contain_text(shown)
    await page.get_by_role("button", name="Release").first.click()
    await page.get_by_label("results/table.csv").check()
    await page.get_by_role("dialog").get_by_role("button", name="Release").click()
    await expect(page.locator("summary")).to_have_count(1)
    await confirm(page, "Refuse", {"Reason": "it has names"})
    first, second = files.results.on("heart").values()
    assert ([file.name for file in first.released], second.reason) == (["results/table.csv"], "it has names")
    assert [(entry.event, entry.who) for entry in files.record.entries()] == [("release", "ada"), ("refuse", "ada")]
