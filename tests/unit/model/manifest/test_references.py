"""ConfigMaps and Secrets that a template names: what travels with it, and what becomes of it on the node."""

import base64
from typing import Any

import pytest
import yaml

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.host.agent.plan.references import MISSING, in_place
from veil.model.kube_rules.expansion import environment
from veil.model.manifest.references import gather_contents, missing_references, references
from veil.model.manifest.validation.validate import read

TEMPLATE = """
metadata: {labels: {tier: front}, annotations: {by: 'a "b"', at: x}}
imagePullSecrets: [{name: registry}]
volumes:
- {name: conf, configMap: {name: web.conf, items: [{key: nginx.conf, path: conf.d/web.conf}], defaultMode: 0o640}}
- {name: key, secret: {secretName: tls}}
- {name: all, projected: {sources: [{configMap: {name: web.conf}}, {secret: {name: tls}}]}}
- {name: maybe, configMap: {name: nothing, optional: true}}
- {name: own, emptyDir: {}}
- {name: info, downwardAPI: {items: [{path: notes, fieldRef: {fieldPath: metadata.annotations}}], defaultMode: 0o640}}
- {name: tier, projected: {sources: [{downwardAPI: {items: [{path: t, fieldRef: {fieldPath: "metadata.labels['tier']"}}]}}]}}
containers:
- name: web
  image: nginx
  envFrom: [{configMapRef: {name: web.conf}, prefix: W_}, {secretRef: {name: nothing, optional: true}}]
  env:
  - {name: W_A, value: mine}
  - {name: PASSWORD, valueFrom: {secretKeyRef: {name: tls, key: password}}}
  - {name: ME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: TIER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['tier']"}}}
  - {name: URL, value: "db://$(PASSWORD)"}
  - {name: NONE, valueFrom: {configMapKeyRef: {name: web.conf, key: none, optional: true}}}
"""
DATA = {
    ("ConfigMap", "web.conf"): {
        "data": {"nginx.conf": "x", "A": "1", "B": "$(HOME) $(", "C": "$$(X)"},
        "binaryData": {"logo": "AP8="},
    },
    ("Secret", "tls"): {"data": {"password": base64.b64encode(b"$(ME)").decode(), "der": "/w=="}},
    ("Secret", "registry"): {"data": {".dockerconfigjson": base64.b64encode(b'{"auths": {}}').decode()}},
}


def find(kind: str, name: str) -> Obj | None:
    spec = DATA.get((kind, name))
    return {"spec": spec} if spec else None


def template() -> Any:
    return yaml.safe_load(TEMPLATE.replace("0o640", "416"))


def test_what_is_named_travels_along() -> None:
    objects = gather_contents(template(), find)
    assert {(kind, name) for kind, found in objects.items() for name in found} == DATA.keys()
    assert missing_references(template(), objects) == []
    assert [str(one) for one in missing_references(template(), {"Secret": objects["Secret"]})] == ["ConfigMap web.conf"]


def test_files() -> None:
    volumes = {volume["name"]: volume for volume in in_place(template(), gather_contents(template(), find))["volumes"]}
    assert volumes["conf"]["secret"] == {"files": {"conf.d/web.conf": "x"}, "binary": {}, "defaultMode": 0o640}
    assert volumes["key"]["secret"] == {"files": {"password": "$(ME)"}, "binary": {"der": "/w=="}}
    assert volumes["all"]["secret"]["files"].keys() == {"nginx.conf", "A", "B", "C", "password"}
    assert volumes["all"]["secret"]["binary"].keys() == {"logo", "der"}
    assert volumes["maybe"]["secret"]["files"] == {}
    assert volumes["own"] == {"name": "own", "emptyDir": {}}
    assert volumes["info"]["secret"] == {"files": {"notes": 'at="x"\nby="a \\"b\\""'}, "binary": {}, "defaultMode": 0o640}
    assert volumes["tier"]["secret"]["files"] == {"t": "front"}
    assert volumes["login.registry"]["secret"]["files"] == {"config.json": '{"auths": {}}'}


def test_a_file_can_have_a_mode_of_its_own() -> None:
    template = """{containers: [{name: c, image: x}], volumes: [
    {name: a, configMap: {name: web.conf, items: [{key: A, path: bin/run.sh, mode: 0700}, {key: B, path: b}]}},
    {name: b, projected: {sources: [{secret: {name: tls, items: [{key: password, path: p, mode: 0400}]}},
      {downwardAPI: {items: [{path: t, mode: 0440, fieldRef: {fieldPath: metadata.labels}}]}}]}}]}"""
    head = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: a}\nspec:\n  template:\n    spec: "
    found = read(head + template)[0]["spec"]["template"]
    volumes = {volume["name"]: volume["secret"] for volume in in_place(found, gather_contents(found, find))["volumes"]}
    assert volumes["a"]["modes"] == {"bin/run.sh": 0o700}
    assert volumes["b"]["modes"] == {"p": 0o400, "t": 0o440}


def test_variables_are_what_they_are() -> None:
    (container,) = in_place(template(), gather_contents(template(), find))["containers"]
    assert "envFrom" not in container
    found = environment([(one["name"], one["value"]) for one in container["env"]], {"VEIL_INSTANCE": "web-1-0", "HOME": "/"})
    assert found == {
        "W_nginx.conf": "x",
        "W_A": "mine",
        "W_B": "$(HOME) $(",
        "W_C": "$$(X)",
        "PASSWORD": "$(ME)",
        "ME": "web-1-0",
        "TIER": "front",
        "URL": "db://$(ME)",
    }


def test_what_nobody_has_is_named() -> None:
    assert in_place(template(), {})[MISSING] == ["ConfigMap web.conf", "Secret tls", "Secret registry"]


def test_a_template_without_references_stays_as_it_is() -> None:
    plain = {"containers": [{"name": "a", "image": "b", "env": [{"name": "X", "value": "$(Y)"}]}]}
    assert in_place(plain, {}) == plain
    assert not list(references(plain))


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ("confidential: true", "confidential: false", "Secret tls would be published"),
        ("{name: own, emptyDir: {}}", "{name: own, secret: {}}", "volumes[4].secret: needs exactly one of files, secretName"),
        (
            "value: mine",
            "value: mine, valueFrom: {fieldRef: {fieldPath: metadata.name}}",
            "env[0].valueFrom: needs exactly one of",
        ),
        ("metadata.name}", "status.phase}", "metadata.name, metadata.namespace"),
        ("path: conf.d/web.conf", "path: ../web.conf", "must be a path below the volume"),
    ],
)
def test_rules(before: str, after: str, message: str) -> None:
    body = "\n".join(f"    {line}" for line in TEMPLATE.replace("0o640", "416").splitlines())
    head = "apiVersion: veil.dev/v1alpha1\nkind: Workload\nmetadata: {name: web}\nspec:\n  confidential: true\n"
    text = f"{head}  template:{body}\n"
    assert read(text)
    with pytest.raises(ManifestInvalid) as raised:
        read(text.replace(before, after))
    assert message in str(raised.value)
