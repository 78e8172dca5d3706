"""Single templates of the chart, for tests that run a node's parts outside of a pod."""

import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.kubernetes.given import GivenNamespace
from veil.base.types import Obj
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

ROOT = Path(__file__).parents[2]
HELM = shutil.which("helm") or shutil.which("helm", path=str(ROOT / ".setup" / "clients" / "helm" / "bin"))
NEEDED = ("name=member", f"image={BUSYBOX_IMAGE}", "registry=VEIL_CONTRACT_ADDRESS=0x11")


def rendered(given: GivenNamespace, template: str, *values: str) -> list[Obj]:
    """Returns the objects of ``template`` for this namespace. ``values`` are those of `--set`."""
    if HELM is None:
        pytest.skip("there is no helm: `make .setup/clients` fetches it")
    command = [HELM, "template", "veil", str(ROOT / "packaging/helm/veil-member"), f"--namespace={given.config.namespace}"]
    command += [f"--show-only=templates/{template}", *(f"--set={value}" for value in (*NEEDED, *values))]
    text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    return [obj for obj in yaml.safe_load_all(text) if obj]
