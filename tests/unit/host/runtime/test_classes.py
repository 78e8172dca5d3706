"""Settings become what containerd runs a container with."""

import subprocess
from pathlib import Path

import pytest

from veil.errors import ConfigInvalid
from veil.host.runtime.classes import PLAIN, RUNC_SHIM, offered_classes
from veil.host.runtime.containerd.records import runtime_of, with_owner
from veil.host.runtime.containerd.schema import message


@pytest.fixture
def program(tmp_path: Path) -> Path:
    """Says how it was called."""
    path = tmp_path / "it's" / "runsc"
    path.parent.mkdir()
    path.write_text('#!/bin/sh\necho "$@"\n')
    path.chmod(0o755)
    return path


def test_the_floor_takes_the_weaker_ones_away(program: Path, tmp_path: Path) -> None:
    named = [("plain", RUNC_SHIM), ("crun", "/bin/sh"), ("kata", "io.containerd.kata.v2")]
    every = offered_classes(named, "", tmp_path)
    assert [(one.name, one.own_kernel, one.is_runc) for one in every] == [
        ("plain", False, True),
        ("crun", False, False),
        ("kata", True, False),
    ]
    assert offered_classes(named, "kata", tmp_path) == every[2:]
    assert every[2].overhead_bytes > every[0].overhead_bytes == 0
    with pytest.raises(ConfigInvalid, match="VEIL_RUNTIME_LEAST: gvisor"):
        offered_classes(named, "gvisor", tmp_path)


def test_a_program_that_is_not_there(tmp_path: Path) -> None:
    for path in (tmp_path / "runsc", tmp_path):
        with pytest.raises(ConfigInvalid, match="VEIL_RUNTIMES"):
            offered_classes([("gvisor", str(path))], "", tmp_path / "launchers")


def test_gvisor_is_called_with_options_of_its_own(program: Path, tmp_path: Path) -> None:
    (gvisor,) = offered_classes([("gvisor", str(program))], "", tmp_path / "launchers")
    said = subprocess.run([gvisor.program, "create", "a b"], capture_output=True, text=True, check=True).stdout
    assert said == "--network=host --overlay2=none create a b\n"


def test_a_record_says_what_runs_it(tmp_path: Path) -> None:
    (crun, kata) = offered_classes([("crun", "/bin/sh"), ("kata", "io.containerd.kata.v2")], "", tmp_path)
    options = message("containerd.runc.v1.Options")
    for one, program in ((PLAIN, ""), (crun, "/bin/sh")):
        runtime = runtime_of(one, Path("/root"))
        assert runtime.name == RUNC_SHIM
        found = options.FromString(with_owner(runtime, 7).value)
        assert (found.root, found.binary_name, found.io_uid, found.io_gid) == ("/root", program, 7, 7)
    runtime = runtime_of(kata, Path("/root"))
    assert (runtime.name, runtime.HasField("options"), with_owner(runtime, 0)) == ("io.containerd.kata.v2", False, None)
