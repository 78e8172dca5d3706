"""A remote Pod has all that its programs need, and nothing that must stay in the cluster."""

import json
from fractions import Fraction
from typing import cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.features.virtual_node.bound_pods import UID, FaultyApi, bound_pod
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.errors import InvalidInput
from veil.features.virtual_node.kinds import DRIVER, remote_name
from veil.features.virtual_node.network.stand_ins import PodNetwork
from veil.features.virtual_node.pods.pools import pool_labels, wanted_pools
from veil.features.virtual_node.settings import OpenedNamespace, PoolValues, VirtualNodeSettings
from veil.features.virtual_node.translation.admission import admit
from veil.features.virtual_node.translation.remote_pod import remote_pod
from veil.features.virtual_node.translation.sources import ANY_HOST, gather
from veil.model.kube_rules.expansion import expanded, literal
from veil.model.kube_rules.quantity import amount

SETTINGS = VirtualNodeSettings(namespaces={"shop": OpenedNamespace("any")}, budget={"cpu": 4})
NETWORK = PodNetwork(address="192.0.2.7", spec={}, token="dummy", authority="the stand-in's")
STORED: tuple[Obj, ...] = (
    {"kind": "NetworkPolicy", "metadata": {"name": "closed"}, "spec": {"podSelector": {"matchLabels": {"app": "db"}}}},
    {"metadata": {"name": "private"}, "data": {"key": "c2VjcmV0"}},
    {"metadata": {"name": "shared", "labels": {ANY_HOST: "true"}}, "data": {"key": "JChBKQ==", "bytes": "/w=="}},
    {"metadata": {"name": "token", "labels": {ANY_HOST: "true"}}, "type": "kubernetes.io/service-account-token"},
    {"metadata": {"name": "borrowed", "uid": "mine"}, "spec": {"volumeName": "theirs"}},
    {"metadata": {"name": "theirs"}, "spec": {"csi": {"driver": DRIVER, "volumeHandle": "k-1"}, "claimRef": {"uid": "another"}}},
)


async def translated(pod: Obj) -> Obj:
    opened = admit(pod, SETTINGS)
    return remote_pod(pod, await gather(cast(ApiClient, FaultyApi(*STORED)), pod, opened), NETWORK, opened, SETTINGS)


def mounting(volume: Obj, **mount: str) -> Obj:
    main = {"env": [{"name": "UP", "value": ".."}], "volumeMounts": [{"name": "v", "mountPath": "/v", **mount}]}
    return bound_pod(main, volumes=[{"name": "v", **volume}])


def from_secret(name: str, key: str, **more: bool) -> Obj:
    return {"name": key.upper(), "valueFrom": {"secretKeyRef": {"name": name, "key": key, **more}}}


@pytest.mark.parametrize(
    ("pod", "words"),
    [
        (bound_pod(runtimeClassName=None), "only if it asks to"),
        (bound_pod({"ports": [{"hostPort": 80}]}), "hostPort"),
        (bound_pod() | {"metadata": {"namespace": "shop", "labels": {"app": "db"}}}, "NetworkPolicy closed"),
        (bound_pod() | {"metadata": {"namespace": "kube-system", "ownerReferences": [{"kind": "DaemonSet"}]}}, "no DaemonSet"),
        (mounting({"nfs": {}}), "stays in this cluster"),
        (mounting({"secret": {"secretName": "private"}}), "would read the Secret private"),
        (mounting({"projected": {"sources": [{"secret": {"name": "private", "optional": True}}]}}), "would read"),
        (bound_pod({"env": [from_secret("private", "key")]}), "would read"),
        (bound_pod(imagePullSecrets=[{"name": "private"}]), "would read"),
        (bound_pod({"envFrom": [{"secretRef": {"name": "token"}}]}), "a token of this cluster"),
        (mounting({"projected": {"sources": [{"serviceAccountToken": {"path": "t", "audience": "vault"}}]}}), "no token leaves"),
        (mounting({"persistentVolumeClaim": {"claimName": "borrowed"}}), "not bound"),
        (bound_pod({"env": [from_secret("shared", "other")]}), "has no key other"),
        (bound_pod({"env": [from_secret("shared", "bytes")]}), "is no text"),
        (mounting({"emptyDir": {}}, subPathExpr="a/$(UP)"), "relative path"),
        (mounting({"emptyDir": {}}, subPathExpr="$(NONE)"), "missing value for NONE"),
        (bound_pod({"env": [{"name": "A", "value": "$(A)$(A)"}] * 40}), "more than 1 MiB"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
async def test_a_pod_is_refused_with_its_cause(pod: Obj, words: str) -> None:
    with pytest.raises(InvalidInput, match=words):
        await translated(pod)


async def test_no_name_is_public_and_an_unused_secret_stays() -> None:
    remote = await translated(bound_pod(volumes=[{"name": "v", "secret": {"secretName": "private"}}]))
    assert remote["metadata"] == {"name": remote_name(UID), "annotations": {}}
    assert "secret" not in json.dumps(remote)


async def test_variables_arrive_as_a_kubelet_computes_them() -> None:
    variables = [
        {"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        {"name": "B", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu", "divisor": "0"}}},
        {"name": "C", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['app']"}}},
        from_secret("shared", "key"),
        from_secret("absent", "gone", optional=True),
    ]
    remote = await translated(bound_pod({"env": variables, "args": ["$(A) $(B) $(C) $(KEY) $(GONE) $$(A) $$ $(A"]}))
    assert expanded(remote["spec"]["containers"][0]["args"][0], {"A": "again"}) == "192.0.2.7 4 web $(A) $(GONE) $(A) $ $(A"


@given(st.text("$()A", max_size=12))
def test_the_host_changes_no_escaped_text(text: str) -> None:
    assert expanded(literal(text), {"A": "again"}) == text


async def test_the_service_accounts_files_are_the_stand_ins() -> None:
    sources = [{"serviceAccountToken": {"path": "token"}}, {"configMap": {"name": "kube-root-ca.crt"}}]
    remote = await translated(mounting({"projected": {"sources": sources}}))
    assert remote["spec"]["volumes"][0]["secret"]["files"] == {"token": "dummy", "ca.crt": "the stand-in's"}


@pytest.mark.parametrize(
    ("text", "value"), [("250m", Fraction(1, 4)), ("1.5Ki", 1536), ("2E", 2 * 10**18), ("1e3", 1000), (2, 2)]
)
def test_quantities(text: str, value: Fraction) -> None:
    assert amount(text) == value


async def test_what_a_kubelet_tolerates_is_written_as_veil_needs_it() -> None:
    main = {"livenessProbe": {"httpGet": {"path": "healthz"}}, "volumeMounts": [{"name": "v", "mountPath": "keys"}]}
    pod = bound_pod(
        main, securityContext={"fsGroup": 1}, volumes=[{"name": "v", "secret": {"secretName": "shared", "defaultMode": 0o550}}]
    )
    pod["metadata"]["name"] = "migrate-1.2"
    spec = (await translated(pod))["spec"]
    (container,), (volume,) = spec["containers"], spec["volumes"]
    assert (container["livenessProbe"]["httpGet"]["path"], container["volumeMounts"][0]["mountPath"]) == ("/healthz", "/keys")
    assert (spec["hostname"], volume["secret"]["defaultMode"]) == ("migrate-1-2", 0o555)


@pytest.mark.parametrize("policy", ["Always", "OnFailure", "Never"])
def test_a_server_gets_no_slot(policy: str) -> None:
    labels = pool_labels(bound_pod(restartPolicy=policy), PoolValues(enabled=True), OpenedNamespace("any"), "ours")
    assert bool(labels) == (policy != "Always")


def test_a_pool_keeps_its_name_only_while_its_slots_can_stay() -> None:
    def names(hosts: tuple[str, ...] = ("0xa", "0xb"), cpu: int = 1, most: int = 1) -> set[str]:
        pool = PoolValues(enabled=True, slot={"cpu": cpu}, max_slots=most)
        return set(wanted_pools(VirtualNodeSettings(namespaces={"shop": OpenedNamespace(hosts)}, pool=pool), "ours"))

    assert names() == names(("0xB", "0xa"), most=5)
    assert len(names() | names(cpu=2) | names(("0xa",))) == 3


async def test_a_remote_pod_runs_once_and_only_at_the_named_organisations() -> None:
    pod, opened = bound_pod(), OpenedNamespace(("0x" + "a" * 40, "0x" + "b" * 40))
    remote = remote_pod(pod, await gather(cast(ApiClient, FaultyApi()), pod, admit(pod, SETTINGS)), NETWORK, opened, SETTINGS)
    assert remote["spec"]["once"] is True
    assert remote["metadata"]["annotations"] == {"veil.dev/organisations": f"0x{'a' * 40},0x{'b' * 40}"}


async def test_a_host_finds_no_reference_in_the_value_of_a_secret() -> None:
    remote = await translated(bound_pod({"env": [{"name": "A", "value": "wrong"}, from_secret("shared", "key")]}))
    assert {"name": "KEY", "value": "$$(A)"} in remote["spec"]["containers"][0]["env"]
