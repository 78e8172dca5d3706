"""A template that nobody has validated gets no right in the cluster, and no secret of it stands in the pod."""

import base64
import json
from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.objects.every_field import EVERYTHING_HERE, LOGIN, OBJECTS, every_field
from tests.unit.features.kubernetes_member.objects.instances import container, instance_of, pod_of, rendered, stored, workload
from veil.base.types import Obj
from veil.errors import Forbidden, InvalidInput
from veil.features.kubernetes_member.objects.instance import objects_of

THEIRS = "theirs"


def with_login(text: str, image: str) -> Obj:
    volumes = [{"name": "login", "secret": {"files": {"config.json": text}}}]
    return {"volumes": volumes, "imagePullSecrets": [{"name": "login"}], "containers": [container(image=image)]}


def test_fields_that_give_rights_change_nothing() -> None:
    desired = instance_of(workload(every_field()), objects=OBJECTS)
    spec = json.loads(json.dumps(desired.spec))
    spec |= dict.fromkeys(
        ("nodeName", "serviceAccountName", "priorityClassName", "schedulerName", "hostname", "subdomain"), THEIRS
    )
    spec |= {"nodeSelector": {THEIRS: THEIRS}, "tolerations": [{"operator": "Exists"}], "automountServiceAccountToken": True}
    spec["metadata"] = {"labels": {"veil.dev/role": "node"}, "annotations": {THEIRS: THEIRS}}
    spec["securityContext"] |= {"sysctls": [{"name": THEIRS}], "seccompProfile": {"type": "Unconfined"}}
    spec["volumes"][3]["secret"]["secretName"] = THEIRS
    for one in spec["containers"][:4]:
        one["securityContext"] |= {"privileged": True, "allowPrivilegeEscalation": True, "procMount": "Unmasked"}
        one["securityContext"]["capabilities"]["add"] += ["SYS_ADMIN", "NET_RAW"]
        one["envFrom"] = [{"secretRef": {"name": THEIRS}}]
        one["env"][0]["valueFrom"] = {"secretKeyRef": {"name": THEIRS, "key": "a"}}
        one["volumeMounts"][-1]["mountPropagation"] = "Bidirectional"
    spec["containers"][1]["readinessProbe"]["httpGet"]["host"] = THEIRS
    spec["containers"][2]["readinessProbe"]["tcpSocket"]["host"] = THEIRS
    tried, plain = objects_of(replace(desired, spec=spec), EVERYTHING_HERE), objects_of(desired, EVERYTHING_HERE)
    assert (tried.controller, tried.secrets, tried.claims) == (plain.controller, plain.secrets, plain.claims)


@pytest.mark.parametrize(
    "volume", [{"persistentVolumeClaim": {"claimName": THEIRS}}, {"csi": {}}, {"projected": {"sources": []}}]
)
def test_a_volume_of_kubernetes_is_no_volume(volume: Obj) -> None:
    with pytest.raises(InvalidInput):
        rendered({}, spec={"containers": [container()], "volumes": [{"name": "a", **volume}]})


def test_a_pod_has_no_token_no_links_and_not_the_clusters_dns() -> None:
    pod = pod_of(rendered({}))
    assert (pod["automountServiceAccountToken"], pod["enableServiceLinks"], pod["dnsPolicy"]) == (False, False, "None")
    assert pod["priorityClassName"] == "veil-instance"
    assert [one["tolerationSeconds"] for one in pod["tolerations"]] == [5, 5]


def test_variables_files_and_logins_are_in_secrets_alone() -> None:
    template = with_login(LOGIN, "ghcr.io/team/app")
    variables = [{"name": "A", "value": "sesame"}, {"name": "B", "value": "sesame@$(status.podIP)"}]
    template["containers"][0] |= {"env": variables, "args": ["--password=$(A)"], "ports": [{"containerPort": 1}]}
    template["containers"][0]["volumeMounts"] = [{"name": "login", "mountPath": "/login"}]
    objects = rendered(template)
    assert "sesame" not in json.dumps(objects.controller)
    assert b"sesame" in {base64.b64decode(value) for value in objects.secrets[0]["data"].values()}


@pytest.mark.parametrize(
    ("image", "asked", "own", "policy"),
    [
        ("app:1", "IfNotPresent", False, "Always"),
        (f"app@sha256:{'0' * 64}", None, False, "Always"),
        ("veil.dev/app:1", "Always", False, "Never"),
        ("app:1", None, True, "IfNotPresent"),
        ("app", None, True, "Always"),
        ("app:1", "Always", True, "Always"),
        ("app:1", "Never", True, "Never"),
    ],
)
def test_the_registry_is_asked_whether_a_stranger_may_have_an_image(
    image: str, asked: str | None, own: bool, policy: str
) -> None:
    given = container(image=image) | ({"imagePullPolicy": asked} if asked else {})
    (written,) = pod_of(rendered({"containers": [given]}, own=own))["containers"]
    assert written["imagePullPolicy"] == policy
    assert written["image"].startswith(("docker.io/library/app", "veil.dev/app"))


def test_a_stranger_has_its_own_logins_and_never_the_service_accounts() -> None:
    def logins(template: Obj) -> object:
        objects = rendered(template)
        (named,) = pod_of(objects)["imagePullSecrets"]
        return json.loads(stored(objects, named["name"], ".dockerconfigjson"))["auths"]

    assert logins(with_login(LOGIN, "ghcr.io/team/app")) == {
        "ghcr.io/team/app": {"auth": base64.b64encode(b"ann:sesame").decode()}
    }
    assert logins(with_login(LOGIN, "quay.io/team/app")) == {}
    assert pod_of(rendered({}, own=True))["imagePullSecrets"] == []
    with pytest.raises(Forbidden, match="identity token"):
        rendered(with_login(json.dumps({"auths": {"ghcr.io": {"identitytoken": "t"}}}), "ghcr.io/team/app"))


def test_values_beyond_a_secrets_size_are_refused() -> None:
    variables = [{"name": "A", "value": "a" * 100_000}, {"name": "B", "value": "$(A)" * 10}]
    with pytest.raises(Forbidden, match="at most"):
        rendered({"containers": [container(env=variables)]})
