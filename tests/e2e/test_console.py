"""The console in Debian's Chromium, before a real cluster: what a person does in it, and what other pages cannot do.

What needs no cluster is in test_pages.py.
"""

import os
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from shutil import which
from typing import Any

import pytest

from tests.browser.wallet import NAME, PAGE, Wallet
from tests.e2e.cluster.dev_cluster import PATIENCE_S, ROOT, Cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.images import manifest_of
from tests.e2e.cluster.names import NAMESPACE
from tests.waiting import ENOUGH_S, eventually

playwright = pytest.importorskip("playwright.sync_api", reason="no Playwright: `make .setup/browser`")
expect = playwright.expect

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]

NOWHERE = "console.example"
"""A name that was made to lead to this machine. All others lead nowhere: nothing here asks anybody else."""

PLACED_MS = 1000 * PATIENCE_S
expect.set_options(timeout=1000 * ENOUGH_S)


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    if which("chromium") is None:
        pytest.skip("no chromium: `make .setup/browser`")
    rules = f"--host-resolver-rules=MAP {NOWHERE} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    with playwright.sync_playwright() as started:
        browser = started.chromium.launch(executable_path=ROOT / "tests" / "browser" / "steady-chromium", args=[rules])
        yield browser
        browser.close()


@pytest.fixture
def address(cluster: Cluster) -> Iterator[str]:
    """What `veil ui` prints: it opens one session."""
    command = [sys.executable, "-m", "veil", "ui", "--no-browser"]
    environment = {**os.environ, "VEIL_KUBECONFIG": str(cluster.directory / "kubeconfig")}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment, cwd=ROOT) as process:
        assert process.stdout is not None
        found = re.search(r"http://\S+", process.stdout.readline())
        assert found is not None
        yield found[0]
        process.terminate()
        assert process.wait(timeout=PATIENCE_S) == 0


@pytest.fixture
def page(browser: Any, address: str) -> Iterator[Any]:
    """A tab with a session, in which nothing goes wrong unseen."""
    context = browser.new_context(viewport={"width": 1100, "height": 700}, color_scheme="light")
    tab, wrong = context.new_page(), []
    tab.on("pageerror", lambda error: wrong.append(str(error)))
    tab.on("console", lambda said: said.type == "error" and "status of 401" not in said.text and wrong.append(said.text))
    tab.goto(address)
    expect(tab.get_by_role("region", name="The keys last")).to_be_visible()
    tab.get_by_role("link", name="Workloads", exact=True).click()
    yield tab
    context.close()
    assert not wrong


def test_a_day_in_the_console(cluster: Cluster, page: Any, manifest: Callable[..., Path]) -> None:
    if cluster.runtime == "process":
        pytest.skip("plain processes have no images, and no commands to speak with")
    before = cluster.all_containers()
    assert "ticket" not in page.url, "what opens a session must not stay in the history"

    page.get_by_role("link", name="Apply a manifest").click()
    page.get_by_role("textbox").fill(manifest("shown", replicas=2, extra=IN_A_ROUND).read_text())
    _apply(page)
    expect(page.locator("main dl")).to_contain_text("Available", timeout=PLACED_MS)
    expect(page.get_by_role("gridcell", name="Running")).to_have_count(2)

    page.get_by_role("link", name="Log of all replicas").click()
    for instance in ("shown-1-0", "shown-1-1"):
        expect(page.get_by_role("log")).to_contain_text(f"{instance} started {instance}")
    page.go_back()
    page.get_by_role("link", name="shell").first.click()
    page.get_by_label("Command").fill("echo six$((3+3)) of $VEIL_INSTANCE")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("log")).to_contain_text("six6 of shown-1-")

    _break_it(page)
    _look_at_a_round(page)

    page.get_by_role("button", name="Sign out").click()
    expect(page.get_by_role("heading", name="You are signed out")).to_be_visible()
    expect(page.get_by_text("shown")).to_have_count(0)
    assert page.evaluate("localStorage.length + sessionStorage.length") == 0
    refused = page.evaluate("fetch('/apis/veil.dev/v1alpha1/nodes').then(({ status }) => status)")
    assert refused == 401
    cluster.veil("delete", "workload", "shown")
    eventually(lambda: cluster.all_containers() == before, timeout_s=60, what="all containers are gone")


def test_the_console_asks_whether_it_would_fit(cluster: Cluster, page: Any, manifest: Callable[..., Path]) -> None:
    settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n"
    texts = (manifest("small", replicas=2).read_text(), manifest("huge", memory="200Gi").read_text(), settings)
    page.get_by_role("link", name="Apply a manifest").click()
    page.get_by_role("textbox").fill("---\n".join(texts))
    page.get_by_role("button", name="Would it fit?").click()
    answer = page.get_by_role("status", name="Would it fit?")
    lines = ["Yes workload/small: all 2 replicas fit", "No workload/huge: its replica does not fit"]
    expect(answer.get_by_role("listitem")).to_contain_text(lines, timeout=2 * PLACED_MS)
    for words in ("configmap/settings", "asked alone", "nothing is reserved"):
        expect(answer).to_contain_text(words)
    expect(answer).to_be_in_viewport()
    assert {"small", "huge"}.isdisjoint(one["metadata"]["name"] for one in cluster.get("workloads"))
    page.get_by_role("textbox").fill(texts[0])
    expect(answer).to_have_count(0)


def _apply(page: Any) -> None:
    page.get_by_role("button", name="Apply").click()
    page.locator("main .good, main .bad").first.wait_for(timeout=PLACED_MS)
    assert page.locator("main .bad").all_inner_texts() == []
    page.get_by_role("link", name="see how it fares").click()


def _break_it(page: Any) -> None:
    """More than any node has: what ran goes on, and the page says why the rest waits."""
    page.goto(page.url.partition("#")[0] + f"#workloads/{NAMESPACE}/shown")
    expect(page.get_by_role("columnheader", name="Memory")).to_be_visible()
    page.get_by_role("link", name="Change it").click()
    text = page.get_by_role("textbox")
    expect(text).to_have_value(re.compile("memory: 32Mi"))
    text.fill(text.input_value().replace("32Mi", "200Gi"))
    _apply(page)
    why = page.locator(".reason", has_text="No node has room")
    expect(why).to_contain_text("Ask for less, make room, or add a node", timeout=PLACED_MS)
    expect(page.get_by_role("gridcell", name="Running")).to_have_count(2)


def _look_at_a_round(page: Any) -> None:
    page.get_by_role("link", name="Rounds").click()
    page.get_by_role("row", name=f"{NAMESPACE}/shown-1-0").click()
    expect(page.locator("main dl")).to_contain_text("checks agree, evaluated again here", timeout=PLACED_MS)


@pytest.mark.plain
def test_an_administrator_signs_with_a_wallet(cluster: Cluster, page: Any) -> None:
    """An image is allowed, and no other one, until every one is again."""
    if cluster.runtime == "process":
        pytest.skip("plain processes have no images")
    wallet = Wallet(cluster.chain["rpc"], cluster.directory / "admin.key")
    page.expose_function("playWallet", wallet.play)
    page.add_init_script(PAGE)
    page.reload()
    manifest = manifest_of(cluster, "veil.dev/busybox:1")
    page.get_by_role("link", name="Policy and images").click()
    expect(page.get_by_text("Every image may run.")).to_be_visible()
    page.get_by_label("Image by its digest").fill("veil.dev/busybox:1")
    page.get_by_role("button", name="Allow", exact=True).click()
    expect(page.get_by_role("alert")).to_contain_text("by its digest")
    page.get_by_label("Image by its digest").fill(f"veil.dev/busybox:1@{manifest}")
    page.get_by_role("button", name="Allow", exact=True).click()
    expect(page.get_by_text("Only this image may run.")).to_be_visible()
    try:
        page.get_by_role("button", name=f"Sign with {NAME}").click()
        expect(page.get_by_text("3 of 3 members that answer follow it.")).to_be_visible()
        assert cluster.get("clusterpolicies", "cluster")["spec"]["images"] == {"allowed": "Listed", "manifests": [manifest]}
        page.get_by_role("button", name="Allow every image").click()
        page.get_by_role("button", name=f"Sign with {NAME}").click()
        expect(page.get_by_text("3 of 3 members that answer follow it.")).to_be_visible()
        expect(page.get_by_text("Every image may run.")).to_be_visible()
        assert wallet.asked.count("eth_sendTransaction") == 2
    finally:
        if cluster.get("clusterpolicies", "cluster")["spec"]["images"] != {"allowed": "Every"}:
            cluster.govern("policy", "allow-image", "--any")


class _Published(BaseHTTPRequestHandler):
    """What a workload could publish on this machine: a page that shows the console in a frame."""

    console = ""
    cookies: list[str] = []

    def do_GET(self) -> None:
        self.cookies.append(self.headers.get("Cookie", ""))
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(f"<title>workload</title><iframe src='{self.console}'></iframe>".encode())

    def log_message(self, *_: Any) -> None:
        """Nothing."""


TRIES = """async (console) => {
  const api = console + "apis/veil.dev/v1alpha1/";
  const body = JSON.stringify({ apiVersion: "veil.dev/v1alpha1", kind: "Namespace", metadata: { name: "taken" } });
  const tries = [
    [api + "nodes", { mode: "no-cors" }],
    [api + "nodes", { mode: "cors" }],
    [api + "namespaces", { mode: "no-cors", method: "POST", headers: { "Content-Type": "text/plain" }, body }],
    [api + "namespaces/default", { method: "DELETE" }],
  ];
  for (const [path, options] of tries) await fetch(path, { credentials: "include", ...options }).catch(() => {});
  await new Promise((done) => { new WebSocket(console.replace("http", "ws") + "live", ["veil.live"]).onclose = done });
}"""


def test_other_pages_get_nothing(cluster: Cluster, browser: Any, address: str) -> None:
    """Of another port of this machine, to which browsers send the console's cookie; under another name; with half a session."""
    console = address.partition("#")[0]
    context = browser.new_context()
    page = context.new_page()
    page.goto(address)
    expect(page.get_by_role("heading", name="Overview")).to_be_visible()
    _Published.console = console
    with ThreadingHTTPServer(("127.0.0.1", 0), _Published) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        other, answers = context.new_page(), []
        other.on(
            "response", lambda answer: answer.url.startswith(console) and answers.append((answer.request.method, answer.status))
        )
        other.goto(f"http://127.0.0.1:{server.server_port}/")
        other.evaluate(TRIES, console)
        server.shutdown()
    assert any("veil-console-" in cookie for cookie in _Published.cookies), "the cookie alone must be worth nothing"
    assert answers
    assert {status for _, status in answers} == {403}, answers
    assert "taken" not in {one["metadata"]["name"] for one in cluster.get("namespaces")}

    named = page.context.new_page().goto(console.replace("127.0.0.1", NOWHERE))
    assert named.status == 421
    asked = "(headers) => fetch('/apis/veil.dev/v1alpha1/nodes', { headers }).then(({ status }) => status)"
    key = {"X-Veil-Key": page.evaluate("localStorage.getItem('veil.key')")}
    assert (page.evaluate(asked, key), page.evaluate(asked, {})) == (200, 401)
    context.clear_cookies()
    assert page.evaluate(asked, key) == 401
    context.close()
