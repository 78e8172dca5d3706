"""What a guest finds of hardware and kernels that the test's machine lacks."""

from pathlib import Path

import pytest

from veil.host.runtime.containerd.isolation import guest_files
from veil.host.runtime.containerd.isolation.guest_files import write


def test_an_unknown_entry_or_counter_of_proc_is_covered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guest_files, "PROC", proc := tmp_path / "real")
    for name in ("novel", "spl/arcstats", "version", "12/stat", "sys/vm/counter", "sys/vm/setting", "sys/kernel/osrelease"):
        write(proc / name, "17\t4\n")
    write(proc / "cgroups", "memory\t4\t97\t1\n")
    (proc / "sys/vm/setting").chmod(0o644)
    places = guest_files.make_proc(tmp_path, guest_files.proc_entries())
    assert places == ["/proc/cgroups", "/proc/novel", "/proc/spl", "/proc/sys/vm/counter"]
    made = {path.name: path.read_text() for path in (tmp_path / "proc").rglob("*") if path.is_file()}
    assert made == {"cgroups": "memory\t4\t1\t1\n", "novel": "", "counter": "0\t0\n"}


def test_gpus_come_with_their_bridges_and_without_the_disks_beside_them(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guest_files, "SYS", real := tmp_path / "real")
    (real / "bus/pci/devices").mkdir(parents=True)
    for device, vendor in {"bridge": "0x8086", "bridge/card": "0x10de", "bridge/disk": "0x144d"}.items():
        write(real / "devices/pci0" / device / "vendor", vendor)
        write(real / "devices/pci0" / device / "current_link_speed", "2.5")
        (real / "bus/pci/devices" / Path(device).name).symlink_to(f"../../../devices/pci0/{device}")
    for name in ("initstate", "refcnt"):
        write(real / "module/nvidia" / name, "1")
    guest_files.add_gpus(tree := tmp_path / "made")
    assert {path.parent.name for path in tree.glob("bus/pci/devices/*/vendor")} == {"bridge", "card"}
    assert {path.name for path in tree.rglob("*") if path.is_file()} == {"vendor", "numa_node", "initstate"}


def test_a_guest_finds_its_own_card_and_amds_topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guest_files, "SYS", real := tmp_path / "real")
    nodes = {"226:128": "pci0/a/drm/renderD128", "226:129": "pci0/b/drm/renderD129", "240:0": "virtual/kfd/kfd"}
    for number, place in nodes.items():
        node, kind = real / "devices" / place, Path(place).parent.name
        for folder in (node / "topology", real / "class" / kind, real / "dev/char"):
            folder.mkdir(parents=True, exist_ok=True)
        (node / "subsystem").symlink_to(real / "class" / kind)
        (node / "device").symlink_to("../..")
        for link in (real / "dev/char" / number, real / "class" / kind / node.name):
            link.symlink_to(f"../../devices/{place}")
    given = ["1:3", "226:128", "240:0"]
    assert guest_files.places_of_devices(given) == [f"{real}/devices/pci0/a", f"{real}/devices/virtual/kfd/kfd/topology"]
    guest_files.add_devices(tree := tmp_path / "made", given)
    assert {path.name for path in tree.rglob("*") if path.is_symlink()} == {"226:128", "renderD128", "240:0", "kfd"}


def test_the_masks_of_many_processors_have_the_kernels_form(tmp_path: Path) -> None:
    guest_files.make_sys(tmp_path, 34, [])
    topology = tmp_path / "devices/system/cpu/cpu33/topology"
    assert (topology / "core_cpus").read_text() == "00000002,00000000\n"
    assert (topology / "package_cpus").read_text() == "00000003,ffffffff\n"
