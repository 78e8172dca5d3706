"""What a source has fetched from other servers outlives the child process that built with it."""

import asyncio
import json
import subprocess
import sys
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from bench.git_server import PASSWORD, USER
from tests.doubles.api import FakeNode, a_gitsource
from tests.doubles.clocks import HandClock
from tests.integration.gitops.chart_servers import LOOPBACK, ChartServer, packed, release, secret
from tests.integration.gitops.git_servers import HttpsServer, Work
from tests.integration.gitops.real_programs import PATH, needs_programs
from tests.unit.features.gitops.memory_commit import MemoryCommit, config, flux
from veil.base.outbound.hosts import Hosts
from veil.base.types import Obj
from veil.client.kinds import CONFIGMAPS, GITSOURCES
from veil.errors import InvalidInput, RenderFailed
from veil.features.gitops.fetch import downloads, fetched_files, web_files
from veil.features.gitops.fetch.answers import Keeping
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.fetchd import FetchAnswer
from veil.features.gitops.fetch.fetched_files import Answer, store_of, sweep_stores
from veil.features.gitops.fetch.refs import ResolvedRef
from veil.features.gitops.fetch.rendering import BuildScope, render
from veil.features.gitops.fetch.repositories import Repositories
from veil.features.gitops.render.charts import chart_of
from veil.features.gitops.render.ports import FileForm
from veil.features.gitops.render.programs import RenderPrograms
from veil.features.gitops.render.remote_bases import remote_base
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.syncer import Syncer

pytestmark = needs_programs

HOUR_S = 3600.0
INDEX_BYTES = 50_000_000
INDEX_MAX_MIB = 256
"""The manual states this memory for a process that reads such an index."""


class Builds:
    """Starts builds that share one store, at a time that the test moves."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.now_s = 1e9
        self.request = ""
        self.warnings: list[str] = []

    def next(self, after_s: float = HOUR_S, hosts: Hosts = LOOPBACK, **options: Any) -> Downloads:
        self.now_s += after_s
        servers = Downloads(hosts, self.folder, keeping=Keeping(str(self.folder / "store"), self.now_s, self.request), **options)
        self.warnings = servers.warnings
        return servers

    def version(self, url: str, wanted: str, after_s: float = HOUR_S, **options: Any) -> str:
        with self.next(after_s, **options) as servers:
            return str(json.loads(chart_of(servers.chart(url, "db", wanted, {}, HOUR_S))["Chart.yaml"])["version"])


@pytest.fixture
def builds(tmp_path: Path) -> Builds:
    return Builds(tmp_path)


@pytest.fixture(params=["http", "oci"])
def url(request: pytest.FixtureRequest, charts: ChartServer) -> str:
    return f"{request.param}://{charts.address}"


def pulls(charts: ChartServer) -> list[str]:
    """Returns what was sent since the last call, except lists of tags."""
    paths = [path for method, path, status in charts.asked if (method, status) == ("GET", 200) and "/tags/" not in path]
    charts.asked.clear()
    return paths


def test_a_pinned_chart_is_fetched_once(charts: ChartServer, builds: Builds, url: str) -> None:
    assert builds.version(url, "1.9.0") == "1.9.0"
    charts.asked.clear()
    for _ in range(3):
        assert builds.version(url, "1.9.0", 20 * 24 * HOUR_S) == "1.9.0"
    assert charts.asked == []


def test_a_reconcile_finds_a_version_that_was_published_again(charts: ChartServer, builds: Builds, url: str) -> None:
    builds.version(url, "1.9.0")
    pulls(charts)
    builds.request = "first"
    builds.version(url, "1.9.0")
    assert pulls(charts) == []
    charts.publish("db", "1.9.0", {"db/new": "a"})
    builds.request = "second"
    with builds.next() as servers:
        assert "new" in chart_of(servers.chart(url, "db", "1.9.0", {}, HOUR_S))


def test_a_range_is_resolved_at_its_interval(charts: ChartServer, builds: Builds, url: str) -> None:
    assert builds.version(url, "1.x") == "1.10.0"
    pulls(charts)
    assert builds.version(url, "1.x") == "1.10.0"
    assert (len(charts.asked), pulls(charts)) == (1, [])
    charts.publish("db", "1.12.0")
    assert (builds.version(url, "1.x", HOUR_S - 1), charts.asked) == ("1.10.0", [])
    assert builds.version(url, "1.x", 1) == "1.12.0"
    charts.publish("db", "1.13.0")
    assert builds.version(url, "1.13.0", 1) == "1.13.0", "a new pin does not wait for the interval"


@pytest.mark.parametrize("status", [429, 503, 200])
def test_the_last_answer_counts_while_a_server_fails(charts: ChartServer, builds: Builds, url: str, status: int) -> None:
    builds.version(url, "1.x")
    charts.publish("db", "1.12.0")
    charts.fails_with = status
    assert builds.version(url, "1.x") == "1.10.0"
    assert "Veil uses what it got at 2001-09-09T02:46:40Z" in str(*builds.warnings)
    assert (builds.version(url, "1.10.0"), builds.warnings) == ("1.10.0", [])
    with pytest.raises(InvalidInput, match="cannot be fetched"):
        builds.version(url, "2.0.0")
    charts.fails_with = 0
    assert (builds.version(url, "1.x", 1), builds.warnings) == ("1.12.0", [])


def test_a_new_version_whose_archive_is_broken_is_not_kept(charts: ChartServer, builds: Builds) -> None:
    url = f"http://{charts.address}"
    builds.version(url, "1.x")
    charts.publish("db", "1.12.0")
    del charts.entries["db"][-1]["digest"]
    whole = charts.files["/db-1.12.0.tgz"]
    charts.files |= {"/index.yaml": charts.index(), "/db-1.12.0.tgz": b"<html>later</html>"}
    assert (builds.version(url, "1.x"), len(builds.warnings)) == ("1.10.0", 1)
    charts.files["/db-1.12.0.tgz"] = whole
    assert builds.version(url, "1.x", 1) == "1.12.0"


def test_a_server_that_hangs_is_asked_once_in_a_build(charts: ChartServer, builds: Builds, url: str) -> None:
    ranges = ("1.x", "2.x", "~1.9")
    for wanted in ranges:
        builds.version(url, wanted)
    charts.hangs = True
    charts.asked.clear()
    with builds.next(deadline_s=2) as servers:
        assert all(servers.chart(url, "db", wanted, {}, HOUR_S) for wanted in ranges)
    assert len(charts.asked) <= 1
    assert ["spec.timeout" in warning for warning in builds.warnings] == [True] * 3


def test_a_slow_index_gets_more_time_for_a_new_chart_and_for_a_reconcile(
    charts: ChartServer, builds: Builds, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = f"http://{charts.address}"
    builds.version(url, "1.x")
    charts.publish("db", "1.12.0")
    fetch = web_files.web_file

    async def slowly(address: str, *arguments: Any, **options: Any) -> Answer:
        await asyncio.sleep(1.05 if address.endswith("index.yaml") else 0)
        return await fetch(address, *arguments, **options)

    monkeypatch.setattr(web_files, "web_file", slowly)
    with builds.next(deadline_s=4) as servers:
        assert all(servers.chart(url, "db", wanted, {}, HOUR_S) for wanted in ("1.x", "2.0.0"))
    assert "spec.timeout" in str(*builds.warnings)
    builds.request = "first"
    assert (builds.version(url, "1.x", deadline_s=4), builds.warnings) == ("1.12.0", [])


def test_a_tag_and_a_file_are_fetched_again_only_if_they_have_changed(charts: ChartServer, builds: Builds) -> None:
    def fetched() -> tuple[bytes, bytes]:
        with builds.next() as servers:
            archive = servers.artifact(f"oci://{charts.address}/db", {"tag": "2.0.0"}, "", {}, HOUR_S)
            return chart_of(archive).get("new", b""), servers.file(f"http://{charts.address}/file", FileForm.ANY)

    charts.files["/file"] = b"old"
    assert fetched() == (b"", b"old")
    pulls(charts)
    assert (fetched(), pulls(charts)) == ((b"", b"old"), [])
    charts.publish("db", "2.0.0", {"db/new": "new"})
    charts.files["/file"] = b"new"
    assert fetched() == (b"new", b"new")


@pytest.mark.parametrize("field", ["resources", "patchesStrategicMerge"])
def test_a_blank_answer_or_a_page_replaces_no_file(charts: ChartServer, builds: Builds, field: str) -> None:
    def data() -> list[Obj]:
        fields = {"resources": ["own.yaml"] if field != "resources" else [], field: [f"http://{charts.address}/m.yaml"]}
        files = {"live/kustomization.yaml": json.dumps(fields), "live/own.yaml": config("own", a="near")}
        with builds.next() as servers:
            rendered = render(MemoryCommit(files), BuildScope("live"), servers, RenderPrograms(PATH))
        return [given.obj["spec"]["data"] for given in rendered.objects]

    charts.files["/m.yaml"] = b"\n"
    with pytest.raises(RenderFailed, match="or an empty one"):
        data()
    charts.files["/m.yaml"] = f"---\n{config('own', a='far')}\n---\n".encode()
    assert data() == [{"a": "far"}]
    for page in (b"\n", b"---\n# kind\n", b"{} # kind", b"be kind", b"<p>kind: later</p>", b"kind: [", b"kind: a\n---\nlater"):
        charts.files["/m.yaml"] = page
        assert (data(), len(builds.warnings)) == ([{"a": "far"}], 1), page


def test_the_commits_of_another_repository_are_kept(work: Work, https: HttpsServer, builds: Builds) -> None:
    def text(**ref: str) -> bytes:
        with builds.next(hosts=Hosts(("localhost",))) as servers:
            login = {"username": USER, "password": PASSWORD, "caFile": https.ca}
            return servers.repository(https.url(), ref, login, HOUR_S).read("a")

    requests: list[bytes] = []
    https.instead = lambda request: bool(requests.append(request.content))
    work.text("a", "old")
    old = work.push()
    work.git("tag", "v1.0.0-rc.1")
    work.push("v1.0.0-rc.1")
    assert text(branch="main") == text(branch="main") == text(commit=old) == text(semver=">=1.0-0") == b"old"
    assert sum(b"want " in content for content in requests) == 1
    work.text("a", "new")
    work.push()
    assert text(branch="main") == b"new"
    https.instead = lambda request: request.answer(503, b"") is None
    assert (text(branch="main"), len(builds.warnings)) == (b"new", 1)
    assert (text(commit=old), builds.warnings) == (b"old", [])


def test_the_last_commit_counts_while_the_pack_of_a_moved_branch_stalls(work: Work, https: HttpsServer, builds: Builds) -> None:
    def text() -> bytes:
        with builds.next(hosts=Hosts(("localhost",)), deadline_s=6) as servers:
            login = {"username": USER, "password": PASSWORD, "caFile": https.ca}
            return servers.repository(https.url(), {"branch": "main"}, login, HOUR_S).read("a")

    work.text("a", "old")
    work.push()
    text()
    work.text("a", "new")
    work.push()
    released = threading.Event()
    https.instead = lambda request: b"want " in request.content and released.wait(6)
    assert text() == b"old"
    released.set()
    assert "spec.timeout" in str(*builds.warnings)


def test_an_address_is_known_as_a_repository_while_its_server_fails(work: Work, https: HttpsServer, builds: Builds) -> None:
    work.text("base/a", "a")
    work.push()
    address = f"{https.url()}//base"
    for _ in range(2):
        with builds.next(hosts=Hosts(("localhost",)), followed=(https.remote(), ResolvedRef(""))) as servers:
            assert servers.file_or_base(address, remote_base(address)) == b""
        https.instead = lambda request: request.answer(503, b"") is None
    assert builds.warnings == []


def test_narrower_address_rules_get_no_kept_answer(charts: ChartServer, builds: Builds, url: str) -> None:
    builds.version(url, "1.9.0")
    with pytest.raises(InvalidInput, match="not a public server"):
        builds.version(url, "1.9.0", hosts=Hosts())


def test_a_kept_chart_counts_only_for_its_login(charts: ChartServer, builds: Builds) -> None:
    def build(name: str, username: str = "u", password: str = "p") -> None:
        login = {"secretRef": {"name": name}} if name else {}
        files = release("") | {
            "sources/b.yaml": flux("HelmRepository", "charts", url=f"oci://{charts.address}", **login),
            "live/c.yaml": secret(name or "unused", username=username, password=password),
        }
        with builds.next() as servers:
            render(MemoryCommit(files), BuildScope("live"), servers, RenderPrograms(PATH))

    charts.authorization = "Basic dTpw"
    build("login")
    charts.fails_with = 503
    build("login", password="rotated")
    for name, username in (("", "u"), ("other", "u"), ("login", "other")):
        with pytest.raises(RenderFailed, match="cannot be fetched"):
            build(name, username)


@pytest.mark.parametrize(("hosts", "login"), [(Hosts(("127.0.0.1", "localhost")), {}), (LOOPBACK, {"username": "u"})])
def test_a_digest_finds_nothing_of_other_rules_or_logins(
    charts: ChartServer, builds: Builds, url: str, hosts: Hosts, login: dict[str, str]
) -> None:
    with builds.next(hosts=hosts) as servers:
        servers.chart(url, "db", "1.9.0", login, HOUR_S)
    del charts.files[f"/v2/db/blobs/sha256:{charts.entries['db'][0]['digest']}"]
    with pytest.raises(InvalidInput, match="cannot be fetched"):
        builds.version(url, "1.9.0")


def test_a_damaged_store_is_filled_again(builds: Builds, url: str) -> None:
    builds.version(url, "1.9.0")
    for pattern in ("?" * 128, "*.json"):
        for path in (builds.folder / "store").glob(pattern):
            path.write_bytes(packed({}))
        assert (builds.version(url, "1.9.0"), builds.warnings) == ("1.9.0", [])


def test_a_build_goes_on_without_room(builds: Builds, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fetched_files, "STORE_MAX_BYTES", 10)
    assert builds.version(url, "1.x") == "1.10.0"
    assert "cannot keep" in builds.warnings[0]


def test_an_index_is_parsed_only_when_it_has_changed(
    charts: ChartServer, builds: Builds, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed = []
    parse = downloads.parsed_index
    monkeypatch.setattr(downloads, "parsed_index", lambda text: parsed.append(text) or parse(text))
    for _ in range(2):
        with builds.next() as servers:
            for wanted in ("1.x", "2.x", "1.9.0"):
                servers.chart(f"http://{charts.address}", "db", wanted, {}, HOUR_S)
    assert len(parsed) == 1


def test_a_large_index_is_read_within_the_stated_memory(charts: ChartServer, tmp_path: Path) -> None:
    entry = {
        "annotations": {"category": "Database", "images": "- name: a\n  image: example.org/a:1.2.3-r4\n" * 4},
        "dependencies": [{"name": "common", "repository": "oci://example.org/charts", "version": "2.x.x"}],
        "description": "A database for examples, with a description of a usual length. " * 3,
        "keywords": ["example", "database", "sql", "replication", "cluster"],
        "maintainers": [{"name": "The maintainers of the examples", "url": "https://example.org/charts"}],
        "digest": "ab" * 32,
        "urls": ["https://example.org/charts/other-1.0.NUMBER.tgz"],
        "version": "1.0.NUMBER",
    }
    text = "".join(f"  {line}\n" for line in yaml.safe_dump([entry]).splitlines())
    versions = "".join(text.replace("NUMBER", str(number)) for number in range(100))
    others = "".join(f"  other-{number}:\n{versions}" for number in range(INDEX_BYTES // len(versions) + 1))
    charts.files["/index.yaml"] = f"entries:\n{others}  db: {json.dumps(charts.entries['db'])}\n".encode()
    script = """
import pathlib, sys, time
from veil.features.gitops.fetch.fetchd import Downloads
from veil.base.outbound.hosts import Hosts
with Downloads(Hosts(("127.0.0.1",)), pathlib.Path(sys.argv[2])) as servers:
    for wanted in ("1.x", "2.x", "1.9.0"):
        servers.chart(sys.argv[1], "db", wanted, {}, 0)
print(pathlib.Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0], time.process_time())
"""
    peak_kib, spent_s = subprocess.check_output([sys.executable, "-c", script, f"http://{charts.address}", tmp_path]).split()
    print(f"{int(peak_kib) >> 10} MiB, {float(spent_s):.1f} s of a processor")
    assert int(peak_kib) >> 10 < INDEX_MAX_MIB


@pytest.fixture
def clock() -> HandClock:
    return HandClock()


@pytest.fixture
async def repositories(
    tmp_path: Path, scratch_base: Path, clock: HandClock, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Repositories]:
    monkeypatch.setenv("PATH", PATH)
    repositories = Repositories(scratch_base, local=[tmp_path], hosts=["127.0.0.1"], clock=lambda: clock.time_s)
    yield repositories
    await repositories.close()


def push(work: Work, url: str, version: str, word: str = "old") -> ResolvedRef:
    wanted = {"chart": "db", "version": version, "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
    work.text("a.yaml", flux("HelmRelease", "db", chart={"spec": wanted}, interval="1h"))
    work.text("b.yaml", flux("HelmRepository", "charts", url=url, interval="24h"))
    work.text("c.yaml", config("own", word=word))
    return ResolvedRef(work.push())


async def test_a_source_has_its_own_store_and_the_interval_that_flux_would_use(
    charts: ChartServer, work: Work, url: str, repositories: Repositories, clock: HandClock, scratch_base: Path
) -> None:
    def source(namespace: str) -> Obj:
        return {"metadata": {"namespace": namespace, "name": "shop", "uid": "1"}, "spec": {"url": f"file://{work.bare}"}}

    async def read(namespace: str, after_s: float) -> FetchAnswer:
        clock.time_s += after_s
        return await repositories.read(source(namespace), commit)

    commit = push(work, url, "1.x")
    await read("default", 0)
    charts.fails_with = 429
    early = await read("default", (1 if url.startswith("oci") else 24) * HOUR_S - 10)
    assert (early.warnings, early.fresh_s) == ([], pytest.approx(10))
    assert "429" in str(*(await read("default", 10)).warnings)
    with pytest.raises(RenderFailed, match="429"):
        await read("other", 0)
    assert store_of(scratch_base, source("default")).exists()
    await repositories.forget(source("default"))
    assert not store_of(scratch_base, source("default")).exists()


async def test_a_revert_and_the_correction_of_drift_go_on_in_an_outage(
    charts: ChartServer, work: Work, repositories: Repositories, clock: HandClock, tmp_path: Path, scratch_base: Path
) -> None:
    url = f"oci://{charts.address}"
    node = FakeNode(tmp_path)
    await node.start()
    async with node.client() as people, node.client(controllers=True) as controllers:

        async def synced() -> dict[str, Obj]:
            syncer = Syncer(controllers, Cluster(people), repositories, lambda: "now")  # as after a restart
            assert (await syncer.sync(await controllers.get(GITSOURCES, "shop", "default"))).done
            return {obj["metadata"]["name"]: obj["spec"]["data"] for obj in node.store.list("ConfigMap")}

        await people.create(GITSOURCES, a_gitsource(url=f"file://{work.bare}"), "default")
        push(work, url, "1.x")
        before = await synced()
        push(work, url, "2.0.0", "new")
        assert await synced() != before
        charts.fails_with = 429
        sweep_stores(scratch_base, node.store.list("GitSource"), clock.time_s)
        clock.time_s += 48 * HOUR_S
        push(work, url, "1.x")
        assert await synced() == before
        await people.delete(CONFIGMAPS, "db", "default")
        assert await synced() == before
        assert any("Veil uses what it got" in event["message"] for event in node.store.list("Event"))
    await node.close()
