"""What a container reads of its machine: it has one of the size that it was given."""

import time
from pathlib import Path

import psutil
import pytest

from veil.host.runtime.containerd.isolation import proc_files
from veil.host.runtime.containerd.isolation.proc_files import (
    Load,
    Memory,
    cpuinfo,
    loadavg,
    meminfo,
    memory_of,
    stat,
    used_cpu_s,
)

MB = 1 << 20
MACHINE = "MemTotal:       24683716 kB\nMemFree:        20396880 kB\nMemAvailable:   21871840 kB\nCached:          1566048 kB\n"
MACHINE += "Active(anon):        280 kB\nHugePages_Total:       7\nHugepagesize:       2048 kB\nDirectMap1G:    25165824 kB\n"


def group(directory: Path, **files: str) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (directory / name.replace("__", ".")).write_text(f"{text}\n")
    return directory


def test_memory_is_its_own() -> None:
    said = meminfo(Memory(limit=64 * MB, used=40 * MB, cached=24 * MB, idle=16 * MB), MACHINE)
    assert [line.split()[:2] for line in said.splitlines()] == [
        ["MemTotal:", "65536"],
        ["MemFree:", "24576"],
        ["MemAvailable:", "40960"],
        ["Cached:", "24576"],
        ["Active(anon):", "0"],
        ["HugePages_Total:", "0"],
        ["Hugepagesize:", "2048"],
        ["DirectMap1G:", "0"],
    ]
    assert [len(line) for line in said.splitlines()] == [len(line) for line in MACHINE.splitlines()], "as the kernel sets it"


@pytest.mark.parametrize("limit", [64 * MB, None])
def test_both_versions_of_cgroups_and_the_limit_of_all(tmp_path: Path, limit: int | None) -> None:
    """What has no limit of its own has what all containers have together, and still its own use."""
    v1, stat = tmp_path / "memory", f"cache 1\ntotal_cache {3 * MB}\ninactive_file 1\ntotal_inactive_file {2 * MB}"
    v2, stat2 = tmp_path / "unified", f"file {3 * MB}\ninactive_file {2 * MB}"
    group(v1 / "veil", memory__limit_in_bytes=f"{900 * MB}", memory__usage_in_bytes=f"{100 * MB}", memory__stat=stat)
    group(v1 / "veil/a", memory__limit_in_bytes=str(limit or (1 << 63) - 4096), memory__usage_in_bytes="5", memory__stat=stat)
    group(v2 / "veil", memory__max=str(900 * MB), memory__current=str(100 * MB), memory__stat=stat2)
    group(v2 / "veil/a", memory__max=str(limit or "max"), memory__current="5", memory__stat=stat2)
    expected = (limit or 900 * MB, 5)
    for root in (v1, v2):
        found = memory_of([tmp_path / "cpu", root], "/veil/a")
        assert (found.limit, found.used) == expected
        assert (found.cached, found.idle) == (3 * MB, 2 * MB)
        assert memory_of([root], "/veil/removed") == Memory(limit=900 * MB), "a guest can keep its file open past its end"
    assert memory_of([v1], "/other") == Memory(limit=psutil.virtual_memory().total)


def test_time_of_processors_in_both_versions(tmp_path: Path) -> None:
    group(tmp_path / "v1/veil/a", cpuacct__usage="2500000000", cpuacct__stat="user 200\nsystem 50")
    group(tmp_path / "v2/veil/a", cpu__stat="usage_usec 2500000\nuser_usec 2000000\nsystem_usec 500000")
    group(tmp_path / "cpu/veil/a", cpu__stat="nr_periods 3\nnr_throttled 1")
    assert used_cpu_s([tmp_path / "cpu", tmp_path / "v1"], "/veil/a") == (2.5, 0.5)
    assert used_cpu_s([tmp_path / "v2"], "/veil/a") == (2.5, 0.5)
    assert used_cpu_s([tmp_path], "/veil/a") is None


def test_load_is_how_many_processors_it_kept_busy() -> None:
    load = Load(cpu_s=0.0, at_s=0.0)
    for number in range(1, 13):
        load = load.later(number * 5 * 1.5, number * 5.0)
    assert loadavg(load, 7) == "0.95 0.27 0.10 1/7 7\n", "after a minute, 1 - 1/e of it"
    for number in range(13, 1000):
        load = load.later(90.0, number * 5.0)
    assert loadavg(load, 7).startswith("0.00 0.00 0.0")


def test_time_of_processors_as_programs_read_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """By psutil, from two looks: of two processors one was busy, for a fifth of that time in the kernel."""
    began_s, up_s = time.time(), time.clock_gettime(time.CLOCK_BOOTTIME)
    monkeypatch.setattr(psutil, "PROCFS_PATH", str(tmp_path))
    looks = []
    for busy_s, passed_s in ((3.0, 0.0), (13.0, 10.0)):
        monkeypatch.setattr(proc_files.time, "clock_gettime", lambda clock, up_s=up_s + passed_s: up_s)
        (tmp_path / "stat").write_text(stat(Load(cpu_s=busy_s, kernel_s=busy_s / 5, at_s=0.0), 4, 2))
        looks.append(psutil.cpu_times())
        assert [each.user for each in psutil.cpu_times(percpu=True)] == pytest.approx([looks[-1].user / 2] * 2, abs=0.02)
    spent = [later - before for before, later in zip(*looks, strict=True)]
    assert spent[:4] == pytest.approx([8.0, 0.0, 2.0, 10.0], abs=0.03)
    assert not any(spent[4:])
    assert began_s - 2 <= psutil.boot_time() + up_s + 10.0 <= time.time() + 2


def test_processors(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proc_files.os, "sched_getaffinity", lambda pid: set(range(8)))
    assert [proc_files.processors(cpu_milli) for cpu_milli in (0, 10, 1000, 1001, 99_000)] == [8, 1, 1, 2, 8]
    machine = "".join(f"processor\t: {number}\nmodel\t: same\n\n" for number in range(3)) + "Hardware\t: a board\n"
    assert cpuinfo(machine, 2) == machine.replace("processor\t: 2\nmodel\t: same\n\n", "")
    assert cpuinfo(machine, 3) == machine
