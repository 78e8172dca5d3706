"""The package has the versions that a node expects and that the tests use."""

import re

from veil.features.gitops.render.install import PINNED
from veil_package.build import CHECKOUT
from veil_package.conda import read_pins
from veil_package.programs import TOOLS
from veil_package.python import node_requirements


def test_both_processors_get_the_tested_programs() -> None:
    tested = dict(re.findall(r"^CONDA_(\w+) := (\S+)$", (CHECKOUT / "packaging/tools.mk").read_text(), re.MULTILINE))
    assert {pin.rpartition("=")[0] for pin in read_pins("programs-amd64")} == {tested[tool.name] for tool in TOOLS}
    assert all(tested[tool.name].endswith(tool.module.version.replace("v", "=")) for tool in TOOLS)
    assert all(tested[name] == f"{program.package}={program.version}" for name, program in PINNED.items())


def test_a_node_gets_no_test_tool() -> None:
    names = set(re.findall(r"^(\S+)==", node_requirements(), re.MULTILINE))
    assert names >= {"libp2p", "web3", "opentelemetry-sdk"}
    assert not names & {"pytest", "mypy", "concrete-python"}
