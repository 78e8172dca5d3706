"""Charts, and pods that a released version has made, start Veil's programs by these module names."""

import runpy
import subprocess
import sys
from importlib.util import find_spec
from unittest.mock import Mock

import pytest

RELEASED = {
    "veil.pods.guard": "veil.features.kubernetes_member.guard",
    "veil.pods.network.knock": "veil.features.kubernetes_member.network.knock",
    "veil.services.carrier.gateway": "veil.host.services.carrier.gateway",
    "veil.virtual_node": "veil.features.virtual_node",
    "veil.virtual_node.network.program": "veil.features.virtual_node.network.program",
}


@pytest.mark.parametrize(("name", "program"), RELEASED.items())
def test_a_released_name_runs_its_program(name: str, program: str, monkeypatch: pytest.MonkeyPatch) -> None:
    run_module = runpy.run_module
    monkeypatch.setattr(runpy, "run_module", started := Mock())
    run_module(name, run_name="__main__")
    started.assert_called_once_with(program, run_name="__main__", alter_sys=True)
    assert find_spec(program) is not None


def test_the_program_gets_its_arguments() -> None:
    assert "remove" in subprocess.check_output([sys.executable, "-m", "veil.virtual_node", "--help"], text=True)
