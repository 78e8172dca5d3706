"""Generated merge patches of a kustomization give what `kubectl kustomize` gives."""

import json
import subprocess
from pathlib import Path
from random import Random

import pytest
import yaml

from tests.integration.kube_rules.local_kubectl import ROUNDS, needs_kubectl
from tests.seeds import SEED
from veil.base.types import Obj
from veil.model.kube_rules.kustomize import merged

pytestmark = needs_kubectl

OBJECTS = 20
KEYS = {"containers": "name", "initContainers": "name", "volumes": "name", "env": "name", "volumeMounts": "mountPath"}
POD_LISTS = ("containers", "initContainers", "volumes", "tolerations")
CONTAINER_LISTS = ("env", "volumeMounts", "envFrom")


def some_part(chance: Random, lists: tuple[str, ...], stored: Obj | None = None) -> Obj:
    """Returns a part of an object, or a patch for the part ``stored``."""
    part: Obj = {chance.choice("ab"): chance.randrange(100)}
    if stored and chance.random() < 0.3:
        part[chance.choice("ab")] = None
    for field in (field for field in lists if chance.random() < 0.7):
        key, part[field] = KEYS.get(field, "name"), []
        items = {item[key]: item for item in (stored or {}).get(field, ())} if field in KEYS else {}
        for name in chance.sample("cdefg", chance.randint(1, 4)):
            if name in items and part[field] and chance.random() < 0.3:
                part[field].append({key: name, "$patch": "delete"})
            else:
                inner = CONTAINER_LISTS if field.endswith("ontainers") else ()
                part[field].append({key: name} | some_part(chance, inner, items.get(name)))
    return part


@pytest.mark.parametrize("number", range(ROUNDS))
def test_a_patch_gives_what_kustomize_gives(number: int, tmp_path: Path) -> None:
    chance = Random(f"{SEED}/{number}")
    heads = [{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"n{index:02}"}} for index in range(OBJECTS)]
    pods: list[Obj] = [head | {"spec": some_part(chance, POD_LISTS)} for head in heads]
    patches = [pod | {"spec": some_part(chance, POD_LISTS, pod["spec"])} for pod in pods]
    (tmp_path / "pods.yaml").write_text(yaml.safe_dump_all(pods))
    kustomization = {"resources": ["pods.yaml"], "patches": [{"patch": yaml.safe_dump(patch)} for patch in patches]}
    (tmp_path / "kustomization.yaml").write_text(json.dumps(kustomization))
    built = subprocess.run(["kubectl", "kustomize", str(tmp_path)], capture_output=True, text=True, check=False)
    assert built.returncode == 0, built.stderr
    for pod, patch, theirs in zip(pods, patches, yaml.safe_load_all(built.stdout), strict=True):
        assert merged(pod, patch) == theirs, f"{patch['spec']} on {pod['spec']}"
