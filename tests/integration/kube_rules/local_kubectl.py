"""Runs Kubernetes' own code for patches and JSONPath, which needs no server."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterable

import pytest

from veil.base.types import Obj

ROUNDS = int(os.environ.get("ROUNDS", "1"))
"""Multiplies the number of generated cases."""

needs_kubectl = pytest.mark.skipif(shutil.which("kubectl") is None, reason="needs kubectl")


def patch_locally(objects: Iterable[Obj], form: str, patch: object, template: str) -> subprocess.CompletedProcess[str]:
    """Prints each object that the patch fits by the JSONPath ``template``."""
    command = ["kubectl", "patch", "--local", "-f", "-", f"--type={form}", "-p", json.dumps(patch), "-o", f"jsonpath={template}"]
    return subprocess.run(command, input="\n".join(map(json.dumps, objects)), capture_output=True, text=True, check=False)


def patched_by_kubectl(objects: Iterable[Obj], form: str, patch: object) -> list[Obj]:
    """Returns the objects that the patch fits."""
    return [json.loads(line) for line in patch_locally(objects, form, patch, r'{@}{"\n"}').stdout.splitlines()]
