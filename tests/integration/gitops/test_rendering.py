"""The real kustomize, helm and sops render commits, with charts and bases from servers on loopback."""

import base64
import hashlib
import json
import subprocess
from pathlib import Path

import pytest

from bench.git_server import PASSWORD, USER
from tests.doubles.manifests import marked
from tests.integration.gitops.chart_servers import ChartServer, chart, packed, release, secret, serving, specs
from tests.integration.gitops.git_servers import HttpsServer, Work, workload
from tests.integration.gitops.real_programs import OTHER_KEY, PATH, SECRET, encrypted, needs_programs
from tests.unit.features.gitops.memory_commit import MemoryCommit, config, flux
from veil.base.confinement import jail
from veil.base.outbound.hosts import Hosts
from veil.errors import InvalidInput, LimitExceeded, ManifestInvalid, RenderFailed
from veil.features.gitops.checks import render_finding
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.refs import ResolvedRef
from veil.features.gitops.fetch.rendering import BuildScope, render
from veil.features.gitops.render.helm import ChartRelease
from veil.features.gitops.render.install import PINNED
from veil.features.gitops.render.programs import RenderPrograms

pytestmark = needs_programs

OWN = {"kind": "GitRepository", "name": "flux-system"}
LOGIN = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()


@pytest.mark.parametrize("scheme", ["http", "oci"])
def test_a_release_has_the_newest_chart_of_its_range_from_an_allowed_server(charts: ChartServer, scheme: str) -> None:
    files = release(f"{scheme}://{charts.address}", values={"word": "hi"})
    with pytest.raises(RenderFailed, match=r"live/a.yaml:1.*not a public server"):
        specs(files, Hosts())
    assert not charts.asked
    assert specs(files)["db"]["data"] == {"version": "1.10.0", "word": "hi"}


def test_a_redirect_is_under_the_address_rules_and_an_archive_has_its_digest(charts: ChartServer) -> None:
    charts.files["/db-1.10.0.tgz"] = f"http://{charts.address}/db-2.0.0.tgz"
    with pytest.raises(RenderFailed, match="not a public server"):
        specs(release(f"http://localhost:{charts.server_port}"), Hosts(("localhost",)))
    with pytest.raises(RenderFailed, match="digest"):
        specs(release(f"http://{charts.address}"))


def test_the_login_of_a_chart_repository_goes_to_no_other_server(certificate_folder: Path) -> None:
    with serving(certificate_folder) as private, serving(certificate_folder) as storage:
        private.authorization, storage.files = f"Basic {LOGIN}", dict(private.files)
        private.files["/db-1.10.0.tgz"] = f"https://localhost:{storage.server_port}/db-1.10.0.tgz"
        files = {
            "live/a.yaml": flux("HelmRelease", "db", chartRef={"kind": "HelmChart", "name": "db"}),
            "live/b.yaml": flux("HelmChart", "db", chart="db", version="1.x", sourceRef={"kind": "HelmRepository", "name": "a"}),
            "live/c.yaml": flux(
                "HelmRepository", "a", url=f"https://localhost:{private.server_port}", secretRef={"name": "login"}
            ),
            "live/d.yaml": secret("login", username=USER, password=PASSWORD, caFile=(certificate_folder / "ca.pem").read_text()),
        }
        assert specs(files, Hosts(("localhost",)))["db"]["data"]["version"] == "1.10.0"


def test_an_oci_repository_with_a_login_gives_charts_and_folders(charts: ChartServer) -> None:
    charts.authorization, archive = f"Basic {LOGIN}", packed({"./app/a.yaml": config("far")})
    layer = {"mediaType": "application/gzip", "digest": f"sha256:{hashlib.sha256(archive).hexdigest()}", "size": len(archive)}
    charts.files["/v2/app/manifests/latest"] = json.dumps({"layers": [layer]}).encode()
    charts.files[f"/v2/app/blobs/{layer['digest']}"] = archive
    files = {
        "live/a.yaml": flux("HelmRelease", "db", chartRef={"kind": "OCIRepository", "name": "db"}),
        "live/b.yaml": flux(
            "OCIRepository", "db", url=f"oci://{charts.address}/db", ref={"semver": "1.x"}, secretRef={"name": "docker"}
        ),
        "live/c.yaml": secret("docker", **{".dockerconfigjson": json.dumps({"auths": {charts.address: {"auth": LOGIN}}})}),
        "live/d.yaml": flux("Kustomization", "app", path="./app", sourceRef={"kind": "OCIRepository", "name": "app"}),
        "live/e.yaml": flux("OCIRepository", "app", url=f"oci://{charts.address}/app", secretRef={"name": "basic"}),
    }
    with pytest.raises(RenderFailed, match=r"live/d.yaml.*requires a login"):
        specs(files | {"live/f.yaml": secret("basic", username=USER, password="mistyped")})
    assert specs(files | {"live/f.yaml": secret("basic", username=USER, password=PASSWORD)}).keys() >= {"db", "far"}


@pytest.mark.parametrize("path", ["db", "live"])
def test_a_chart_that_asks_whether_it_is_upgraded_gets_a_warning(path: str, tmp_path: Path) -> None:
    files = chart("db", "{{ if .Release.IsUpgrade }}\n" + config("migration") + "{{ end }}") | {
        "db/templates/NOTES.txt": "{{ .Release.IsUpgrade }}",
        "live/a.yaml": flux("HelmRelease", "db", chart={"spec": {"chart": "db", "sourceRef": OWN}}),
    }
    [warning] = render(MemoryCommit(files), BuildScope(path), Downloads(Hosts(), tmp_path), RenderPrograms(PATH)).warnings
    assert "templates/all.yaml: .Release.IsUpgrade is always false" in str(warning)


def test_ciphertext_in_the_values_of_a_kustomizations_chart_is_refused() -> None:
    files = chart("live/charts/db", config("db", url="db://shop:{{ .Values.data }}@db"), name="db") | {
        "live/kustomization.yaml": "helmCharts: [{name: db, valuesFile: secret.yaml}]",
        "live/secret.yaml": encrypted(f"data: {SECRET}"),
    }
    with pytest.raises(ManifestInvalid, match=r"secret.yaml is encrypted with SOPS"):
        specs(files, key="")


def test_the_doctor_names_a_program_that_is_missing_or_does_not_start(tmp_path: Path) -> None:
    assert render_finding(RenderPrograms(PATH)).message == "kustomize, helm, sops: installed, and start confined"
    assert "veil gitops install" in render_finding(RenderPrograms("")).message
    (tmp_path / "helm").write_text("#!/bin/sh\n")  # as a version manager's wrapper
    (tmp_path / "helm").chmod(0o755)
    assert "no script" in render_finding(RenderPrograms(str(tmp_path))).todo


def test_another_version_is_warned_of_and_an_old_one_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PINNED, "helm", PINNED["helm"]._replace(version="9.1.0"))
    assert "not 9.1.0" in render_finding(RenderPrograms(PATH)).message
    monkeypatch.setitem(PINNED, "helm", PINNED["helm"]._replace(least=(9, 0)))
    with pytest.raises(ManifestInvalid, match=r"needs helm 9.0 or later") as caught:
        specs(chart("live", config("db", a="b")))
    assert caught.value.retryable


def test_a_release_can_disable_its_delete_hooks() -> None:
    files = chart("db", json.dumps(marked("Job", "wipe", {"helm.sh/hook": "pre-delete"})))
    for is_disabled in (False, True):
        source = {"spec": {"chart": "db", "sourceRef": OWN}}
        files["live/a.yaml"] = flux("HelmRelease", "db", chart=source, uninstall={"disableHooks": is_disabled})
        assert ("wipe" in specs(files)) != is_disabled


def test_a_release_has_values_of_a_secret_and_a_post_renderer(charts: ChartServer) -> None:
    patch = {"target": {"kind": "ConfigMap"}, "patch": "- {op: remove, path: /data/version}"}
    values = {"kind": "Secret", "name": "values", "valuesKey": "word", "targetPath": "word"}
    files = release(f"oci://{charts.address}", valuesFrom=[values], postRenderers=[{"kustomize": {"patches": [patch]}}])
    assert specs(files | {"live/c.yaml": secret("values", word="hi")})["db"]["data"] == {"word": "hi"}


def test_a_charts_folder_gets_its_locked_dependencies(charts: ChartServer) -> None:
    needed = {"name": "db", "version": "1.x", "repository": f"http://{charts.address}"}
    lock = {
        "live/Chart.lock": json.dumps({"dependencies": [needed | {"version": "1.9.0"}]}),
        "live/values.yaml": "db: {word: hi}",
    }
    assert specs(chart("live", "", dependencies=[needed]) | lock)["shop"]["data"] == {"version": "1.9.0", "word": "hi"}


def test_a_kustomization_has_charts_files_and_transformers(charts: ChartServer) -> None:
    charts.files["/far.yaml"] = config("far").encode()
    fields = {
        "resources": [f"http://{charts.address}/far.yaml"],
        "helmCharts": [{"name": "db", "version": "2.0.0", "repo": f"http://{charts.address}", "releaseName": "db"}],
        "transformers": ["prefix.yaml"],
    }
    prefix = (
        "{apiVersion: builtin, kind: PrefixTransformer, metadata: {name: a}, prefix: my-, fieldSpecs: [{path: metadata/name}]}"
    )
    files = {"live/kustomization.yaml": json.dumps(fields), "live/prefix.yaml": prefix}
    assert specs(files | {"live/unnamed": "x" * (2 << 20)}).keys() == {"my-far", "my-db"}


def test_other_repositories_get_only_their_own_login(work: Work, https: HttpsServer) -> None:
    work.text("base/kustomization.yaml", "resources: [a.yaml]")
    work.text("base/a.yaml", config("a"))
    work.push()
    for query in ("", "?ref=main"):
        files = {"live/kustomization.yaml": f"resources: ['{https.url()}//base{query}']"}
        assert specs(files, followed=(https.remote(), ResolvedRef(""))).keys() == {"a"}
    with pytest.raises(RenderFailed, match="wants credentials"):
        specs(files, followed=(https.remote("other.git"), ResolvedRef("")))
    files = {
        "live/a.yaml": flux("Kustomization", "far", path="./base", sourceRef=OWN | {"name": "far"}, namePrefix="far-"),
        "live/b.yaml": flux("GitRepository", "far", url=https.url(), ref={"branch": "main"}, secretRef={"name": "login"}),
        "live/c.yaml": secret("login", username=USER, password=PASSWORD, caFile=https.ca),
    }
    assert specs(files).keys() == {"login", "far-a"}


def test_what_only_veils_own_build_knows_is_built_as_before() -> None:
    own = {"live/kustomization.yaml": "{resources: [a.yaml], replicas: [{name: a, count: 3}]}", "live/a.yaml": workload("a")}
    assert specs(own)["a"]["replicas"] == 3
    assert specs({"live/kustomization.yaml": "resources: [plain]", "live/plain/a.yaml": config("a")}).keys() == {"a"}


@pytest.mark.parametrize(
    ("files", "words"),
    [
        (chart("live", '{{ fail "no" }}'), r"live/Chart.yaml: helm: .*templates/all.yaml:1"),
        (chart("live", config("Wrong")), r"live/templates/all.yaml: metadata.name"),
        ({"live/kustomization.yaml": "resources: [../a.yaml]", "a.yaml": config("Wrong")}, r"^a.yaml: metadata.name"),
        ({"live/kustomization.yaml": "patches: [{path: gone.yaml}]"}, r"live/kustomization.yaml: kustomize: .*gone.yaml"),
    ],
)
def test_an_error_names_the_file(files: dict[str, str], words: str) -> None:
    with pytest.raises(ManifestInvalid, match=words):
        specs(files)


@pytest.mark.parametrize("has_namespaces", [True, False])
def test_a_program_reaches_no_server_and_no_file_of_the_machine(
    charts: ChartServer, tmp_path: Path, has_namespaces: bool
) -> None:
    charts.files["/a.yaml"] = config("a").encode()
    (tmp_path / "a.yaml").write_text(config("a"))
    command = ["kustomize", "build", "--load-restrictor=LoadRestrictionsNone"]
    for resource in (f"http://{charts.address}/a.yaml", tmp_path / "a.yaml"):
        (tmp_path / "kustomization.yaml").write_text(text := f"resources: ['{resource}']")
        subprocess.run([*command, tmp_path], env={"PATH": PATH}, check=True, capture_output=True)
        with pytest.raises(InvalidInput, match="accumulating resources"):
            RenderPrograms(PATH, has_namespaces=has_namespaces).run([*command, "/work"], {"kustomization.yaml": text.encode()})
    assert len(charts.asked) == 1


@pytest.mark.parametrize(
    ("template", "deadline_s", "words"),
    [
        ("{{ range until 99999 }}{{ range until 99999 }}{{ end }}{{ end }}", 0.5, "did not finish"),
        ('{{ repeat 999999999 "x" }}', 30, "memory"),
    ],
)
@pytest.mark.parametrize("has_namespaces", [True, False])
def test_a_program_has_bounds(template: str, deadline_s: float, words: str, has_namespaces: bool) -> None:
    greedy = ChartRelease(chart={name: text.encode() for name, text in chart("", template).items()}, name="a", namespace="a")
    programs = RenderPrograms(PATH, has_namespaces=has_namespaces)
    programs.checked_version("helm")
    programs.deadline_s = deadline_s
    with pytest.raises(LimitExceeded, match=words):
        greedy.rendered(programs, "")


def test_a_generator_reads_encrypted_files_and_another_key_is_refused() -> None:
    files = {
        "live/kustomization.yaml": "secretGenerator: [{name: db, envs: [db.env], files: [B=db.key]}]",
        "live/db.env": encrypted(f"A={SECRET}\n", "dotenv"),
        "live/db.key": encrypted(SECRET, "binary"),
    }
    [spec] = specs(files).values()
    assert spec["data"] == dict.fromkeys("AB", base64.b64encode(SECRET.encode()).decode())
    with pytest.raises(ManifestInvalid, match=r"live/db.env: is encrypted with SOPS: no age key"):
        specs(files, key=OTHER_KEY)


def test_no_error_shows_a_decrypted_value() -> None:
    files = chart("db", '{{ fail (cat "bad:" .Values.word (b64enc .Values.word) (trunc 7 .Values.word)) }}') | {
        "live/a.yaml": encrypted(secret("values", **{"values.yaml": f"word: {SECRET}\nother: 1\n"})),
        "live/b.yaml": flux(
            "HelmRelease",
            "db",
            chart={"spec": {"chart": "db", "sourceRef": OWN}},
            valuesFrom=[{"kind": "Secret", "name": "values"}],
        ),
    }
    with pytest.raises(ManifestInvalid, match=r"bad: \*{3} \*{3} \*{3}$"):
        specs(files)


def test_all_programs_work_where_the_jail_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "refused.py").write_text(f"raise SystemExit({jail.EXIT_UNCONFINED})")
    monkeypatch.setattr(jail, "__file__", str(tmp_path / "refused.py"))
    files = chart("live/charts/db", name="db") | {
        "live/charts/db/values.yaml": "word: none",
        "live/kustomization.yaml": "{resources: [a.yaml], helmCharts: [{name: db, releaseName: db, valuesInline: {word: hi}}]}",
        "live/a.yaml": encrypted(secret("login", word=SECRET)),
    }
    words = {name: spec["data"]["word"] for name, spec in specs(files).items()}
    assert words == {"db": "hi", "login": base64.b64encode(SECRET.encode()).decode()}


def test_a_folder_of_jsonnet_is_run_with_its_imports() -> None:
    files = {
        "live/all.jsonnet": "function(names=['a', 'b']) std.map(import '../lib/map.libsonnet', names)",
        "lib/map.libsonnet": "function(n) {apiVersion: 'v1', kind: 'ConfigMap', metadata: {name: n}, data: {w: importstr 'w'}}",
    }
    assert specs(files | {"lib/w": "hi"}) == {name: {"data": {"w": "hi"}} for name in "ab"}
    assert specs(files | {"live/c.yaml": config("c")}).keys() == {"c"}
    with pytest.raises(ManifestInvalid, match=r"live/all.jsonnet: jsonnet: .*lib/map.libsonnet:1"):
        specs(files)


def test_a_release_takes_its_chart_from_a_generated_artifact() -> None:
    copies = [{"from": "@git/db", "to": "@artifact/"}, {"from": "@git/own.yaml", "to": "@artifact/db/values.yaml"}]
    files = chart("db") | {
        "own.yaml": "word: hi",
        "live/a.yaml": flux("HelmRelease", "db", chartRef={"kind": "ExternalArtifact", "name": "db"}),
        "live/b.yaml": flux(
            "ArtifactGenerator", "a", sources=[OWN | {"alias": "git"}], artifacts=[{"name": "db", "copy": copies}]
        ),
    }
    assert specs(files)["db"]["data"]["word"] == "hi"


def test_a_chart_may_give_its_objects_in_any_order() -> None:
    template = '{{ range splitList "" (shuffle "abcdefgh") }}\n---\n' + config("{{ . }}", word="{{ . }}") + "\n{{ end }}"
    assert list(specs(chart("live", template)).items()) == [(name, {"data": {"word": name}}) for name in "abcdefgh"]
