"""Which GPUs a node finds in CDI files, and what it says of files that it cannot use."""

import os
from pathlib import Path

import pytest

from tests.doubles.gpus import MAJOR, device, node, write_file, write_nvidia
from veil.host.agent.machine.cdi_files import FILE_MAX_BYTES, parse
from veil.host.agent.machine.gpu_inventory import Inventory, find_gpus
from veil.host.agent.machine.nvml import NvidiaCard, NvmlAway
from veil.host.runtime.devices import DriverMount

UNKNOWN = ("", "")


def found(root: Path, *cards: NvidiaCard) -> Inventory:
    def nvml() -> list[NvidiaCard]:
        if not cards:
            raise NvmlAway("the library is not there")
        return list(cards)

    return find_gpus([root / "etc", root / "run"], nvml=nvml, dev=root / "dev", sys=root / "sys")


def names(root: Path) -> list[str]:
    return [gpu.name for gpu in found(root).gpus]


def card(minor: int) -> NvidiaCard:
    return NvidiaCard(uuid=f"GPU-{minor}", name="Tesla T4", minor=minor, memory_bytes=15 << 30)


@pytest.mark.parametrize("count", [1, 2, 8])
def test_a_card_counts_once_under_its_index_its_uuid_and_all(tmp_path: Path, count: int) -> None:
    write_nvidia(tmp_path / "run", *[UNKNOWN] * count)
    assert names(tmp_path) == [f"nvidia.com/gpu={number}" for number in range(count)]


def test_a_node_that_all_cards_share_is_no_cards_own(tmp_path: Path) -> None:
    kfd, cards = node("/dev/kfd", 9), [node(f"/dev/dri/renderD{128 + number}", number) for number in range(2)]
    pair = device("pair", *cards, kfd)
    write_file(tmp_path / "etc/amd.json", "amd.com/gpu", pair, device("0", cards[0], kfd), device("1", cards[1], kfd))
    assert {gpu.name: gpu.ids for gpu in found(tmp_path).gpus} == {f"amd.com/gpu={n}": {f"c{MAJOR}:{n}"} for n in range(2)}


def test_mig_instances_count_and_their_card_does_not(tmp_path: Path) -> None:
    whole, caps = node("/dev/nvidia0", 0), [node(f"/dev/nvidia-caps/nvidia-cap{number}", number) for number in (12, 21)]
    instances = [device(f"0:{number}", whole, cap) for number, cap in enumerate(caps)]
    write_file(tmp_path / "run/nvidia.json", "nvidia.com/gpu", device("0", whole, node("/dev/dri/card0", 99)), *instances)
    assert [gpu.text for gpu in found(tmp_path, card(0)).gpus] == [
        f"nvidia.com/gpu=0:{number} (unknown model, unknown memory)" for number in range(2)
    ]


def test_other_kinds_are_no_gpus(tmp_path: Path) -> None:
    for number, kind in enumerate(("intel.com/qat", "nvidia.com/gpu.coherent", "management.nvidia.com/gpu", "intel.com/gpu")):
        write_file(tmp_path / f"etc/{number}.json", kind, device("all", node("/dev/x", number)))
    assert names(tmp_path) == ["intel.com/gpu=all"]


def test_one_device_under_two_vendors_counts_once(tmp_path: Path) -> None:
    for name in ("a", "b"):
        write_file(tmp_path / f"etc/{name}.json", f"{name}.example/gpu", device("0", node(f"/dev/{name}", 1)))
    assert names(tmp_path) == ["a.example/gpu=0"]


def test_the_later_folder_wins_and_a_clash_in_one_folder_takes_out_that_device_alone(tmp_path: Path) -> None:
    write_file(tmp_path / "etc/a.json", "x.example/gpu", device("0", node("/dev/old", 0)), device("1", node("/dev/one", 1)))
    write_file(tmp_path / "run/a.json", "x.example/gpu", device("0", node("/dev/new", 2)), device("2", node("/dev/two", 3)))
    write_file(tmp_path / "run/b.json", "x.example/gpu", device("2", node("/dev/two", 3)))
    inventory = found(tmp_path)
    assert sorted(gpu.edits.devices.nodes[0].path for gpu in inventory.gpus) == ["/dev/new", "/dev/one"]
    assert inventory.problems == (f"{tmp_path}/run/a.json: x.example/gpu=2 is also in {tmp_path}/run/b.json",)


HEAD = "cdiVersion: 0.7.0\nkind: x.example/gpu\ndevices:\n- name: a\n  containerEdits:\n    "
NODES = "deviceNodes: [{path: /dev/null}]\n    "


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", "Expected `object`, got `null`"),
        ('{"kind": \n[}', "line 2: "),
        ("\0", "it is neither JSON nor YAML"),
        ("[" * 5000, "it is nested too deeply"),
        ("#" * (FILE_MAX_BYTES + 1), "FILE_MAX_BYTES"),
        ("cdiVersion: 2.0.0\nkind: x.example/gpu", "at `cdiVersion`"),
        ("cdiVersion: 0.7.0\nkind: x.example/gpu\ndevices: []", "at `devices`"),
        (HEAD + "colour: red", "unknown field `colour` - at `devices[0].containerEdits`"),
        (HEAD + "env: [A]", "at `devices[0].containerEdits.env[0]`"),
        (HEAD + "hooks: [{hookName: later, path: /bin/true}]", "Invalid enum value 'later'"),
        (HEAD + "env: [A=1]", "x.example/gpu=a has no device node of its own"),
        (HEAD + "deviceNodes: [{path: /made-up}]", "/made-up: No such file or directory"),
        (HEAD + "deviceNodes: [{path: /dev}]", "/dev is no device node"),
        (HEAD + "deviceNodes: [{path: /dev/null, type: b}]", "/dev/null is no device node of type b"),
        (HEAD + "deviceNodes: [{path: /dev/null, major: 1, minor: 5}]", "/dev/null does not have the numbers 1:5"),
        (HEAD + NODES + "mounts: [{hostPath: /made-up.so.1, containerPath: /a}]", "/made-up.so.1 does not exist"),
        (HEAD + NODES + "hooks: [{hookName: createContainer, path: /made-up}]", "/made-up does not exist"),
        (HEAD + NODES + "intelRdt: {closID: a}", "Veil applies neither intelRdt nor netDevices"),
        (HEAD + NODES + "\n  annotations: {veil.dev/gpu-memory: much}", "must be a quantity"),
    ],
    ids=lambda text: text[-24:].encode("unicode_escape").decode(),
)
def test_a_bad_file_is_named_with_its_cause_and_the_others_count(tmp_path: Path, text: str, cause: str) -> None:
    write_nvidia(tmp_path / "run", UNKNOWN)
    (bad := tmp_path / "run/bad.yaml").write_text(text)
    inventory = found(tmp_path)
    (problem,) = inventory.problems
    assert problem.startswith(f"{bad}: ")
    assert cause in problem
    assert [gpu.name for gpu in inventory.gpus] == ["nvidia.com/gpu=0"]


def test_a_pipe_is_not_opened_and_other_files_are_not_read(tmp_path: Path) -> None:
    (tmp_path / "etc/folder.json").mkdir(parents=True)
    (tmp_path / "etc/spec.tmp").write_text("{")
    os.mkfifo(tmp_path / "etc/pipe.json")
    (problem,) = found(tmp_path).problems
    assert "pipe.json: it is no regular file" in problem


def test_yaml_is_read_as_go_reads_it() -> None:
    text = HEAD.replace("name: a", "name: 0:1") + "env:\n    additionalGIDs: [44]\n    deviceNodes: [{path: /a, fileMode: 0660}]"
    (entry,) = parse(text).devices
    edits = entry.container_edits
    assert (entry.name, edits.env, edits.additional_gids, edits.device_nodes[0].file_mode) == ("0:1", (), (44,), 0o660)


def test_a_mount_without_a_type_binds(tmp_path: Path) -> None:
    mounts = [
        {"hostPath": "/dev/null", "containerPath": "/a"},
        {"hostPath": "/dev/null", "containerPath": "/b/", "type": "none", "options": ["bind", "rw"]},
        {"hostPath": "tmpfs", "containerPath": "/c", "type": "tmpfs"},
    ]
    write_nvidia(tmp_path / "run", UNKNOWN, mounts=mounts)
    assert found(tmp_path).gpus[0].common.devices.mounts == (
        DriverMount(source="/dev/null", destination="/a"),
        DriverMount(source="/dev/null", destination="/b", options=("bind", "rw")),
        DriverMount(source="tmpfs", destination="/c", type="tmpfs", options=()),
    )


def test_model_and_memory_come_from_the_operator_or_else_from_the_driver(tmp_path: Path) -> None:
    write_nvidia(tmp_path / "run", UNKNOWN, ("Mine", "1Gi"), UNKNOWN)
    write_file(tmp_path / "etc/amd.json", "amd.com/gpu", device("0", node("/dev/dri/renderD128", 128)))
    (folder := tmp_path / f"sys/dev/char/{MAJOR}:128/device").mkdir(parents=True)
    (folder / "product_name").write_text("Instinct MI210\n")
    (folder / "mem_info_vram_total").write_text(f"{64 << 30}\n")
    assert [gpu.text for gpu in found(tmp_path, card(0), card(1)).gpus] == [
        "amd.com/gpu=0 (Instinct MI210, 64Gi)",
        "nvidia.com/gpu=0 (Tesla T4, 15Gi)",
        "nvidia.com/gpu=1 (Mine, 1Gi)",
    ], "the third card does not answer"


def test_nvidia_cards_without_a_file_come_with_their_device_nodes(tmp_path: Path) -> None:
    assert found(tmp_path) == Inventory()
    (tmp_path / "dev").mkdir()
    for name, stand_in in {"nvidia0": "null", "nvidiactl": "zero"}.items():
        (tmp_path / "dev" / name).symlink_to(f"/dev/{stand_in}")
    assert found(tmp_path).driver_problem == "there are device nodes of GPUs, but the library is not there"
    inventory = found(tmp_path, card(0), card(1))
    (gpu,) = inventory.gpus
    assert (gpu.ids, gpu.edits.devices.names) == ({"GPU-0", "c1:3"}, ())
    assert [Path(one.path).name for one in (*gpu.edits.devices.nodes, *gpu.common.devices.nodes)] == ["nvidia0", "nvidiactl"]
    assert "nvidia1: No such file or directory" in inventory.driver_problem
