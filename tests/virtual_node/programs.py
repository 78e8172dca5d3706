"""Gives both clusters the image of a Python program that `make test-virtual-node` has installed."""

import subprocess

import pytest

from bench.virtual_node.clusters import ClusterPair
from bench.virtual_node.machines import HOSTS, REAL_NODE
from tests.programs.images import PROGRAMS, PYTHON_VARIABLES, archive_of, layer_with, python_with
from tests.pythons import released_python


def load_program(clusters: ClusterPair, name: str, modules: str, **config: object) -> str:
    """Returns the image's name. It has ``modules`` compiled, with all that they import, so its containers start quickly."""
    if not (packages := PROGRAMS / name).exists():
        pytest.skip(f"`make .setup/programs/{name}` installs it")
    subprocess.run([released_python(), "-S", "-c", f"import {modules}"], cwd=packages, env={}, check=True)
    image, hosts = f"example.org/{name}:1", [host for host in HOSTS if host in clusters.accounts]
    with archive_of(layer_with(python_with(packages)), [*PYTHON_VARIABLES, "HOME=/tmp", "USER=user"], **config) as archive:
        clusters.machines.load(image, archive, REAL_NODE, *hosts)
    return image
