"""Veil fetches what the real helm and kustomize do, for generated versions, ranges, aliases and addresses.

ROUNDS multiplies the cases, and SEED names others.
"""

import json
import os
import random
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.integration.gitops.chart_servers import LOOPBACK, ChartServer, built, chart, specs
from tests.integration.gitops.real_programs import PATH, needs_programs
from tests.seeds import SEED
from tests.unit.features.gitops.memory_commit import config
from veil.base.types import Obj
from veil.errors import InvalidInput, ManifestInvalid
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.render.chart_versions import ChartRange, chart_version
from veil.features.gitops.render.charts import chart_of

pytestmark = needs_programs

ROUNDS = int(os.environ.get("ROUNDS", "1"))
HELM = "helm dependency update --plain-http live >&2 && helm template shop live"
KUSTOMIZE = "kustomize build --enable-helm live"
NAMED = config("{{ .Chart.Name }}", version="{{ .Chart.Version }}")
SIGNS = ("", "", "=", "!=", ">", "<", ">=", "=>", "<=", "=<", "~", "~>", "^")


@pytest.fixture(params=range(SEED, SEED + ROUNDS), ids="seed {}".format)
def dice(request: pytest.FixtureRequest) -> random.Random:
    return random.Random(request.param)


def a_version(dice: random.Random, numbers: tuple[str, ...] = ()) -> str:
    parts = dice.choices(("0", "0", "1", "1", "2", "10", "01", *numbers), k=dice.choice((1, 2, 3, 3, 3)))
    suffix = dice.choice(("",) * 8 + ("-0", "-0", "-rc.1", "-rc.10", "-rc.2", "-beta", "+build.1", "-01"))
    return dice.choice(("", "", "", "v")) + ".".join(parts) + suffix


def a_range(dice: random.Random) -> str:
    def term() -> str:
        return dice.choice(SIGNS) + dice.choice(("", "", " ")) + a_version(dice, ("x", "*", "X"))

    forms = ("{0}",) * 6 + ("{0} {1}", "{0}, {1}", "{0} || {1}", "{2} - {3}", "{0} {1}||{2}", " {0} ", "{0},", "{0} - {1}")
    return dice.choice(forms).format(term(), term(), a_version(dice, ("x",)), a_version(dice, ("x",)))


def publish(charts: ChartServer, dice: random.Random, name: str) -> list[str]:
    """Offers some versions. No two are equal in order, since helm would take either."""
    names = {version: text for _ in range(14) if (version := chart_version(text := a_version(dice)))}
    for version in names.values():
        charts.publish(name, version, {f"{name}/templates/all.yaml": NAMED})
    return list(names.values())


def printed(command: str, files: dict[str, str]) -> str | None:
    """Returns what the real programs print; None if they refuse."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        environment = {"PATH": PATH, "HOME": folder}
        result = subprocess.run(
            ["/bin/sh", "-c", command], cwd=folder, env=environment, capture_output=True, text=True, check=False
        )
    print(result.stderr)
    return None if result.returncode else result.stdout


def real(command: str, files: dict[str, str]) -> dict[str, Obj] | None:
    text = printed(command, files)
    return None if text is None else {obj["metadata"]["name"]: obj["data"] for obj in yaml.safe_load_all(text) if obj}


def own(files: dict[str, str]) -> dict[str, Obj] | None:
    try:
        return {name: spec["data"] for name, spec in specs(files).items()}
    except ManifestInvalid as error:
        print(error)
        return None


def needing(url: str, *dependencies: Obj) -> dict[str, str]:
    return chart("live", config("top", a="b"), dependencies=[{"repository": url} | entry for entry in dependencies])


def kustomization(**fields: Any) -> dict[str, str]:
    return {"live/kustomization.yaml": json.dumps(fields), "live/own.yaml": config("own", a="b")}


def test_a_range_holds_the_versions_that_it_holds_for_helm(dice: random.Random) -> None:
    """Templates have helm's own comparison, so one run of helm judges all pairs."""
    versions = [text for _ in range(80) if chart_version(text := a_version(dice))]
    answers = {}
    refused = []
    for text in (">=1.0-0", "*-0", "1.x.x-0", "!=2.0.0", *(a_range(dice) for _ in range(600))):
        try:
            allowed = ChartRange(text)
        except InvalidInput:
            refused.append(text)
        else:
            answers[text] = [version for version in versions if version in allowed]
    template = """
kind: Answers
{{- range $range := .Values.ranges }}
{{ quote $range }}: [{{ range $.Values.versions }}{{ if semverCompare $range . }}{{ quote . }},{{ end }}{{ end }}]
{{- end }}"""

    def judged(*ranges: str) -> str | None:
        values = json.dumps({"ranges": ranges, "versions": versions})
        return printed("helm template live", chart("live", template) | {"live/values.yaml": values})

    assert yaml.safe_load(judged(*answers) or "") == answers | {"kind": "Answers"}
    assert [text for text in refused[:8] if judged(text) is not None] == []


@pytest.mark.parametrize("scheme", ["http", "oci"])
def test_a_chart_is_the_one_that_helm_pulls(charts: ChartServer, dice: random.Random, scheme: str, tmp_path: Path) -> None:
    url = f"{scheme}://{charts.address}"
    versions = publish(charts, dice, "app")
    place = f"{url}/app" if scheme == "oci" else f"--repo {url} app"
    for wanted in ("", *dice.sample(versions, 3), *(a_range(dice) for _ in range(8))):
        shown = printed(f"helm pull --plain-http --untar {place} --version '{wanted}' >&2 && cat app/Chart.yaml", {})
        with Downloads(LOOPBACK, tmp_path) as servers:
            try:
                fetched = chart_of(servers.chart(url, "app", wanted, {}, 0))["Chart.yaml"].decode()
            except InvalidInput:
                fetched = None
        if shown or scheme == "http":  # in a registry Veil also finds v1.2.3, and takes 1.2 as a range if it is no tag
            assert fetched == shown, (wanted, versions)


@pytest.mark.parametrize("scheme", ["http", "oci"])
def test_dependencies_under_aliases_are_those_of_helm(charts: ChartServer, dice: random.Random, scheme: str) -> None:
    versions = {name: publish(charts, dice, name) for name in ("app", "cache")}
    for _ in range(4):
        dependencies = []
        for number in range(dice.randint(1, 3)):
            name = dice.choice(("app", "app", "cache"))
            version = dice.choice(("", "", "~", "^", "<=")) + dice.choice(versions[name])
            dependencies.append({"name": name, "version": version, "alias": f"as{number}"})
        files = needing(f"{scheme}://{charts.address}", *dependencies)
        expected = real(HELM, files)
        if expected is None and scheme == "oci":
            continue
        if (objects := own(files)) is None and expected is not None:
            with pytest.raises(ManifestInvalid, match="helm takes either"):
                specs(files)
        else:
            assert objects == expected, (dependencies, versions)


@pytest.mark.parametrize(
    ("offered", "dependencies"),
    [
        (["1.0.0", "2.0.0"], [{"version": "1.0.0", "alias": "old"}, {"version": "2.0.0", "alias": "new"}]),
        (["1.0.0"], [{"version": "1.0.0", "alias": "one"}, {"version": "1.x", "alias": "two"}]),
        (["2024.10.1", "2025.01.0"], [{"version": "*"}]),
        (["1.9", "1.10"], [{"version": "1.10"}]),
        (["1.10", "1.10.1"], [{"version": "1.10"}]),
        (["1.0.0", "2.0.0-rc.1"], [{"version": ">=1.0-0"}]),
    ],
)
def test_unusual_dependencies(charts: ChartServer, offered: list[str], dependencies: list[Obj]) -> None:
    for version in offered:
        charts.publish("app", version, {"app/templates/all.yaml": NAMED})
    files = needing(f"http://{charts.address}", *({"name": "app"} | entry for entry in dependencies))
    assert own(files) == real(HELM, files) is not None


def test_a_chart_in_the_commit_hides_no_other_version(charts: ChartServer) -> None:
    url = f"http://{charts.address}"
    old = chart("live/charts/db", name="db", version="1.0.0") | {"live/charts/db/values.yaml": "word: old"}
    old["live/values.yaml"] = "a: {enabled: false}"
    rendered = built(
        old
        | needing(
            url, {"name": "db", "version": "2.0.0"}, {"name": "db", "version": "2.x", "alias": "a", "condition": "a.enabled"}
        )
    )
    assert {"version": "2.0.0", "word": "none"} in [given.obj["spec"]["data"] for given in rendered.objects]
    assert "charts/db is left out" in str(*rendered.warnings)
    lock = {"live/Chart.lock": json.dumps({"dependencies": [{"name": "db", "version": "1.9.0", "repository": url}]})}
    assert "the lock has 1.9.0" in str(*built(old | lock | needing(url, {"name": "db", "version": "1.x"})).warnings)
    assert "does not fit" in str(*built(old | needing("", {"name": "db", "version": "2.0.0"})).warnings)
    assert "ignores its alias" in str(*built(old | needing("", {"name": "db", "version": "latest", "alias": "a"})).warnings)
    with pytest.raises(ManifestInvalid, match=r"a 2.0.0 does not fit the version 1.0.0"):
        built(old | needing("", {"name": "db", "version": "2.0.0", "alias": "a"}, {"name": "db", "version": "1.0.0"}))
    with pytest.raises(ManifestInvalid, match=r"fits 1.10.0 and 1.9.0, and helm takes either"):
        built(needing(url, {"name": "db", "version": "1.9.0"}, {"name": "db", "version": "1.x", "alias": "a"}))


@pytest.mark.parametrize("fields", [{}, {"repository": "@stable"}, {"alias": "other"}])
def test_the_committed_copy_of_a_sole_dependency_counts(charts: ChartServer, fields: Obj) -> None:
    files = chart("live/charts/db", config("patched", a="b"), name="db", version="1.9.0-patched")
    files |= needing(f"http://{charts.address}", {"name": "db", "version": "1.x"} | fields)
    assert own(files) == real("helm template shop live", files) is not None
    assert "does not fit the version 1.9.0-patched" in str(*built(files).warnings)
    assert charts.asked == []


def test_a_second_copy_of_a_sole_dependency_is_rendered_as_helm_does() -> None:
    files = chart("live/charts/db", NAMED, name="db") | chart("live/charts/old", NAMED, name="db", version="0.1.0")
    files |= needing("@stable", {"name": "db", "version": "1.x", "alias": "new"})
    assert own(files) == real("helm template shop live", files) is not None
    assert "helm renders charts/old too" in str(*built(files).warnings)


@pytest.mark.parametrize(("scheme", "version"), [("http", "nightly"), ("oci", "2025.01.0")])
def test_a_skipped_version_is_named(charts: ChartServer, scheme: str, version: str) -> None:
    charts.publish("db", version)
    [warning] = built(needing(f"{scheme}://{charts.address}", {"name": "db", "version": "*"})).warnings
    assert version in warning.message


def test_the_addresses_in_an_index_lead_where_they_do_for_helm(charts: ChartServer, dice: random.Random) -> None:
    charts.publish("app", "1.0.0", {"app/templates/all.yaml": NAMED, "app/values.yaml": "{}"})
    [entry] = charts.entries["app"]
    archive = charts.files["/app-1.0.0.tgz"]
    server = f"http://{charts.address}"
    for query in ("", "?sig=a%2Fb%3D"):
        for start in dice.sample(("", "./", "../", "/", "files/", f"{server}/far/"), 3):
            name = dice.choice(("app.tgz", "app-1.0.0%2Bb.tgz", "app+b.tgz", "my%20app.tgz"))
            folder = {"../": "/a/", "/": "/", "files/": "/a/b/files/", f"{server}/far/": "/far/"}.get(start, "/a/b/")
            entry["urls"] = [start + name]
            charts.files[f"/a/b/index.yaml{query}"] = charts.index()
            path = folder + name + ("" if folder == "/far/" else query)
            charts.files[path] = archive
            files = kustomization(helmCharts=[{"name": "app", "repo": f"{server}/a/b{dice.choice(('', '/'))}{query}"}])
            assert own(files) == real(KUSTOMIZE, files) is not None, (start, name, query)
            del charts.files[path], charts.files[f"/a/b/index.yaml{query}"]


def test_kustomizations_name_files_by_address(charts: ChartServer, dice: random.Random) -> None:
    def at(text: str, *, queries: tuple[str, ...] = ("", "?ref=main", "?a=b%2Fc&d")) -> str:
        path = dice.choice(("", "/team", "/team/shop/raw", "/shop.git")) + f"/f{len(charts.files)}"
        path += dice.choice(("", ".yaml", ".txt")) + dice.choice(queries)
        charts.files[path] = text.encode()
        return f"http://{charts.address}{path}"

    def replacement(key: str) -> str:
        target = {"select": {"name": "own"}, "fieldPaths": [f"data.{key}"], "options": {"create": True}}
        return json.dumps({"source": {"name": "far", "fieldPath": "data.a"}, "targets": [target]})

    def transformer(key: str) -> str:
        fields = {"apiVersion": "builtin", "kind": "PatchTransformer", "metadata": {"name": key}}
        return yaml.safe_dump(fields | {"path": at(config("own", **{key: "c"}))})

    template = config("{{ .Chart.Name }}", word="{{ .Values.word }}", path="{{ .Values.path }}", version="{{ .Chart.Version }}")
    for version in ("1.0.0", "2.0.0-rc.1"):
        charts.publish("app", version, {"app/templates/all.yaml": template, "app/values.yaml": "{}"})
    release = {"name": "app", "repo": f"http://{charts.address}", "devel": True, "valuesFile": at("word: far")}
    operation = '[{"op": "add", "path": "/data/json", "value": "c"}]'
    files = kustomization(
        resources=["own.yaml", at(config("far", a="far")), *(at(config(f"far{number}", a="b")) for number in range(6))],
        configMapGenerator=[
            {"name": "made", "files": [at("1", queries=("",)), "b=" + at("2", queries=("",))], "envs": [at("C=3")]}
        ],
        patches=[{"path": at(config("own", patch="c"))}],
        patchesStrategicMerge=[at(config("own", merge="c"))],
        patchesJson6902=[{"path": at(operation), "target": {"version": "v1", "kind": "ConfigMap", "name": "own"}}],
        replacements=[{"path": at(replacement("copy"))}],
        configurations=[at("namePrefix: [{path: metadata/name}]")],
        transformers=[transformer("inline"), "near.yaml", at(transformer("remote"))],
        helmCharts=[release | {"valuesInline": {"path": f"http://{charts.address}/no-file"}}],
    ) | {"live/near.yaml": transformer("near")}
    assert own(files) == real(KUSTOMIZE, files) is not None


def test_an_address_that_is_neither_file_nor_repository_says_both(charts: ChartServer) -> None:
    with pytest.raises(ManifestInvalid, match=r"as a file, the server answers with HTTP 404; as a repository, "):
        specs(kustomization(resources=[f"http://{charts.address}/team/shop/gone"]))
