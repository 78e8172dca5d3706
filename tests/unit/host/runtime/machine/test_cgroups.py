"""Limits are set and read back, in directories that behave like cgroup v1 and v2."""

from dataclasses import replace
from pathlib import Path

import pytest

from veil.host.runtime.machine import cgroups
from veil.host.runtime.machine.cgroups import CgroupLimits, missing_limits, move_into, set_limits

LIMITS = CgroupLimits(memory_bytes=1 << 20, pids=7, cpu_milli=250)
ALL = ["memory", "swap", "processes", "CPU"]
V1 = {"memory.limit_in_bytes": str(1 << 62), "memory.swappiness": "60", "pids.max": "max", "cpu.cfs_quota_us": "-1"}
V2 = {"memory.max": "max", "memory.swap.max": "max", "pids.max": "max", "cpu.max": "max 100000"}
versions = pytest.mark.parametrize("files", [V1, V2], ids=["v1", "v2"])


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only hierarchy of a machine with swap."""
    monkeypatch.setattr(cgroups, "roots", lambda: [tmp_path])
    monkeypatch.setattr(cgroups, "SWAPS", tmp_path / "swaps")
    cgroups.SWAPS.write_text("Filename Type Size Used Priority\n/swap file 1024 0 -2\n")
    return tmp_path


def lay(directory: Path, files: dict[str, str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (directory / name).write_text(f"{text}\n")


@versions
def test_each_limit_is_set_and_each_loss_is_found(root: Path, files: dict[str, str]) -> None:
    lay(root / "veil", files)
    assert missing_limits("/veil", LIMITS) == ALL
    for limit, (name, unlimited) in zip(ALL, files.items(), strict=True):
        set_limits("/veil", LIMITS)
        assert [(root / "veil" / one).read_text().split()[0] for one in files] == ["1048576", "0", "7", "25000"]
        lay(root / "veil", {name: unlimited})
        assert missing_limits("/veil", LIMITS) == [limit]


@pytest.mark.parametrize(("off", "missing"), [("", []), ("memory", ["memory", "swap"])])
def test_v2_passes_controllers_on_from_the_root(
    root: Path, monkeypatch: pytest.MonkeyPatch, off: str, missing: list[str]
) -> None:
    below = {root: root / "veil", root / "veil": root / "veil" / "services"}
    for directory in below:
        lay(directory, {"cgroup.subtree_control": ""})
    write = Path.write_text

    def as_the_kernel(path: Path, text: str) -> None:
        if path.name != "cgroup.subtree_control":
            write(path, text)
        elif text[1:] == off or not (path.parent == root or path.with_name(f"{text[1:]}.max").exists()):
            raise FileNotFoundError
        else:
            lay(below[path.parent], {name: value for name, value in V2.items() if name.startswith(text[1:])})

    monkeypatch.setattr(Path, "write_text", as_the_kernel)
    set_limits("/veil/services", LIMITS)
    assert missing_limits("/veil/services", LIMITS) == missing


@versions
def test_containers_that_run_already_lose_their_swap(root: Path, files: dict[str, str]) -> None:
    lay(root / "veil", files)
    lay(root / "veil" / "one", files)
    unlimited = CgroupLimits(memory_bytes=0, pids=0)
    assert missing_limits("/veil/one", unlimited) == ["swap"]
    set_limits("/veil", LIMITS)
    assert missing_limits("/veil/one", unlimited) == []


def test_a_machine_without_swap_needs_no_limit_on_it(root: Path) -> None:
    cgroups.SWAPS.write_text("Filename Type Size Used Priority\n")
    assert missing_limits("/veil", LIMITS) == ["memory", "processes", "CPU"]


def test_memory_that_the_kernel_rounded_down_is_held(root: Path) -> None:
    lay(root / "veil", V2)
    set_limits("/veil", LIMITS)
    assert missing_limits("/veil", replace(LIMITS, memory_bytes=(1 << 20) + 1, pids=6)) == ["processes"]


@pytest.mark.parametrize(("files", "in_use", "prefix"), [(V1, "memory.usage_in_bytes", "total_"), (V2, "memory.current", "")])
def test_a_lower_limit_drops_cached_files_and_ends_no_program(
    root: Path, files: dict[str, str], in_use: str, prefix: str
) -> None:
    lay(root / "veil", files | {in_use: str(2 << 20)})
    set_limits("/veil", LIMITS)
    assert missing_limits("/veil", LIMITS) == ["memory"]
    lay(root / "veil", {"memory.stat": f"{prefix}active_file {1 << 19}\n{prefix}inactive_file {1 << 19}"})
    set_limits("/veil", LIMITS)
    assert missing_limits("/veil", LIMITS) == []


def test_limits_hold_only_for_a_process_that_is_inside(root: Path) -> None:
    lay(root / "veil", V2 | {"cgroup.procs": "420"})
    set_limits("/veil", LIMITS)
    assert missing_limits("/veil", LIMITS, pid=42) == ALL
    move_into("/veil", 42)
    assert missing_limits("/veil", LIMITS, pid=42) == []


def test_the_whole_machine_is_never_limited(root: Path) -> None:
    lay(root, V1)
    set_limits("/", LIMITS)
    assert missing_limits("/", LIMITS) == ALL
