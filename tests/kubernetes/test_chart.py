"""What Helm makes of the chart's values. It needs no cluster."""

import base64
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.kubernetes.rendered import HELM, ROOT
from veil.base.settings.loading import ENV_FILE, NO_SETTINGS, load_settings
from veil.base.settings.node import settings_by_variable
from veil.base.types import Obj
from veil.cli.founding.pod import INVITATION

pytestmark = pytest.mark.skipif(HELM is None, reason="there is no helm: `make .setup/clients` fetches it")

REGISTRY = f"# sent\r\nVEIL_CHAIN_RPC=https://a.example/?key=1,https://b.example\r\nVEIL_CONTRACT_ADDRESS=0x{'11' * 20}\r\n"
INVITED: Obj = {"registry": "", "invitation": {"secret": "mail"}}


def helm(folder: Path, **values: object) -> subprocess.CompletedProcess[str]:
    file = folder / "values.yaml"
    file.write_text(yaml.safe_dump({"name": "campus", "image": "veil:1", "registry": REGISTRY} | values))
    command = [str(HELM), "template", "veil", str(ROOT / "packaging/helm/veil-member"), f"--values={file}"]
    return subprocess.run(command, capture_output=True, text=True)


def objects(folder: Path, **values: object) -> dict[str, Obj]:
    made = helm(folder, **values)
    assert made.returncode == 0, made.stderr
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.safe_load_all(made.stdout) if one}


def environment(made: dict[str, Obj]) -> dict[str, str]:
    """Returns the node's, as a kubelet puts it together."""
    given = {name: base64.b64decode(value).decode() for name, value in made["Secret/veil-settings"]["data"].items()}
    node = made["Deployment/veil"]["spec"]["template"]["spec"]["containers"][0]
    return given | {one["name"]: one["value"] for one in node["env"]}


def test_values_arrive_as_settings(tmp_path: Path) -> None:
    more = {"VEIL_CONTRACT_BLOCK": 21_000_000, "VEIL_NODE_LABELS": "a=b,c=d"}
    given = environment(objects(tmp_path, settings=more, storageClasses=["fast", "slow"], operator={"secret": "own"}))
    assert not given.keys() - settings_by_variable().keys() - set(NO_SETTINGS)
    settings = load_settings(tmp_path, given)
    assert (settings.name, settings.runtime, settings.contract_block) == ("campus", "kubernetes", 21_000_000)
    assert settings.rpc_urls == ("https://a.example/?key=1", "https://b.example")
    assert settings.labels == (("a", "b"), ("c", "d"))
    assert settings.kubernetes.storage_classes == ("fast", "slow")


def test_the_gates_image_arrives(tmp_path: Path) -> None:
    assert load_settings(tmp_path, environment(objects(tmp_path, gateImage="python:3"))).kubernetes.gate_image == "python:3"


def test_no_setting_makes_the_node_publish_an_address(tmp_path: Path) -> None:
    wished = {"VEIL_LIBP2P_LISTEN": "/ip4/0.0.0.0/tcp/4001", "VEIL_LIBP2P_ANNOUNCE": "/ip4/192.0.2.1/tcp/4001"}
    settings = load_settings(tmp_path, environment(objects(tmp_path, settings=wished)))
    assert (settings.listen, settings.announce) == ("/ip4/127.0.0.1/tcp/4001", ())


def test_a_new_setting_restarts_the_node_and_a_new_quota_does_not(tmp_path: Path) -> None:
    before = objects(tmp_path)["Deployment/veil"]
    assert objects(tmp_path, settings={"VEIL_NODE_COST": 3})["Deployment/veil"] != before
    assert objects(tmp_path, quota={"cpu": 1})["Deployment/veil"] == before


def test_an_invited_pod_has_the_secret_where_the_command_looks_and_waits_for_its_file(tmp_path: Path) -> None:
    pod = objects(tmp_path, **INVITED)["Deployment/veil"]["spec"]["template"]["spec"]
    node = pod["containers"][0]
    (secret,) = (volume for volume in pod["volumes"] if "secret" in volume)
    assert (secret["secret"]["secretName"], secret["secret"]["optional"]) == ("mail", True)
    assert {"name": secret["name"], "mountPath": str(INVITATION.parent), "readOnly": True} in node["volumeMounts"]
    script = node["args"][-1]
    assert "node init" not in script
    assert script.index(f'until [ -e "$VEIL_DIR/{ENV_FILE}" ]') < script.index("veil node run")


def test_a_pod_without_an_invitation_does_not_count_as_invited(tmp_path: Path) -> None:
    assert str(INVITATION.parent) not in helm(tmp_path).stdout
    assert objects(tmp_path, invitation=None) == objects(tmp_path)


@pytest.mark.parametrize("values", [{"registry": REGISTRY}, {"operator": {"secret": "own"}}], ids=["registry", "operator"])
def test_an_invitation_excludes_the_other_way_of_joining(tmp_path: Path, values: Obj) -> None:
    made = helm(tmp_path, **INVITED | values)
    assert made.returncode != 0
    assert "leave out registry and operator.secret" in made.stderr


def test_the_node_and_its_gateway_get_the_proxy(tmp_path: Path) -> None:
    proxy = {"HTTPS_PROXY": "http://proxy.example:3128", "NO_PROXY": ".example"}
    made = objects(tmp_path, **INVITED, settings=proxy)
    assert environment(made).items() >= proxy.items()
    gateway = made["Deployment/veil"]["spec"]["template"]["spec"]["containers"][1]
    sources = {variable["name"]: variable["valueFrom"]["secretKeyRef"] for variable in gateway["env"]}
    assert sources == {name: {"name": "veil-settings", "key": name, "optional": True} for name in proxy}


def test_nothing_belongs_to_the_whole_cluster(tmp_path: Path) -> None:
    namespaced = {"ServiceAccount", "Role", "RoleBinding", "Secret", "ConfigMap", "PersistentVolumeClaim", "Deployment"}
    namespaced |= {"ResourceQuota", "LimitRange", "NetworkPolicy", "Lease", "PodDisruptionBudget"}
    assert {one["kind"] for one in objects(tmp_path).values()} <= namespaced


@pytest.mark.parametrize(
    ("key", "value"),
    [("name", ""), ("name", "Campus 1"), ("image", ""), ("registry", ""), ("qouta", {}), ("settings", {"PATH": "/"})],
)
def test_a_wrong_value_is_named(tmp_path: Path, key: str, value: object) -> None:
    made = helm(tmp_path, **{key: value})
    assert made.returncode != 0
    assert "schema" in made.stderr
    assert ("PATH" if key == "settings" else key) in made.stderr


@pytest.mark.parametrize(
    "line", ["VEIL_ALLOWED_OWNERS: 0x22", "VEIL_ALLOWED_OWNERS 0x22", f"0x{'22' * 20}", "gvisor", "VEIL_CHAIN_RPC="]
)
def test_no_line_of_the_registrys_file_is_lost(tmp_path: Path, line: str) -> None:
    made = helm(tmp_path, registry=REGISTRY + line)
    assert made.returncode != 0
    assert "registry, line 4" in made.stderr
    assert "0x22" not in made.stderr


@pytest.mark.parametrize("line", ["", "[node]", "; sent", "Here are your settings:"])
def test_a_remark_in_the_registrys_file_changes_nothing(tmp_path: Path, line: str) -> None:
    assert objects(tmp_path, registry=REGISTRY + line)["Secret/veil-settings"] == objects(tmp_path)["Secret/veil-settings"]
