"""Finds this machine's GPUs in its CDI files, and what the drivers know of their models and memory.

A file lists one GPU under several names, and groups of them too. So a GPU is known by the device nodes that no other GPU has.
NVIDIA's cards without a file are found through NVML, and come without their driver's libraries.
"""

import os
import re
import stat
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from veil.base import presence
from veil.errors import InvalidInput
from veil.host.agent.machine.cdi_files import CdiDevice, ContainerEdits, MountEdit, NodeEdit, read_folders
from veil.host.agent.machine.nvml import NvidiaCard, NvmlAway, read_nvml
from veil.host.runtime.devices import NODE_TYPES, DeviceNode, Devices, DriverHook, DriverMount
from veil.model.kube_rules.quantity import format_bytes, parse_bytes
from veil.model.wire.needs import NVIDIA

MODEL = "veil.dev/gpu-model"
MEMORY = "veil.dev/gpu-memory"
"""With these annotations of a device, or of its file, an operator says what no driver reports."""

_CONTROL_DEVICES = ("nvidiactl", "nvidia-uvm", "nvidia-uvm-tools", "nvidia-modeset")
"""CUDA opens these beside a card's own device, as far as the driver has made them."""

_CARD = re.compile(r"nvidia([0-9]+)")


@dataclass(frozen=True, slots=True)
class Edits:
    """What a container gets with a GPU."""

    devices: Devices = field(default_factory=Devices)
    env: tuple[str, ...] = ()
    groups: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Gpu:
    """One GPU, or one MIG instance. An unknown model is empty, and unknown memory is 0."""

    name: str
    vendor: str
    ids: frozenset[str]
    """What only this GPU has: the numbers of device nodes, such as ``c195:0``, and NVIDIA's UUID."""
    edits: Edits = field(default_factory=Edits)
    common: Edits = field(default_factory=Edits)
    """What its file gives once for all of its devices."""
    model: str = ""
    memory_bytes: int = 0
    pids: tuple[int, ...] = ()
    """The processes that compute on it, as far as its driver reports them."""

    @property
    def text(self) -> str:
        """Describes it for the operator."""
        memory = format_bytes(self.memory_bytes) if self.memory_bytes else "unknown memory"
        return f"{self.name} ({self.model or 'unknown model'}, {memory})"


@dataclass(frozen=True, slots=True)
class Inventory:
    """The GPUs in the order of their files, and why others are missing."""

    gpus: tuple[Gpu, ...] = ()
    problems: tuple[str, ...] = ()
    """Each names a CDI file."""
    driver_problem: str = ""


def find_gpus(
    folders: Sequence[Path],
    *,
    nvml: Callable[[], list[NvidiaCard]] = read_nvml,
    dev: Path = Path("/dev"),
    sys: Path = Path("/sys"),
) -> Inventory:
    """Returns what the CDI files in ``folders`` describe. Blocks for some milliseconds."""
    devices, problems = read_folders(folders)
    devices = _gpu_entries(devices)
    described = []
    for device in devices:
        try:
            described.append(_gpu_of(device))
        except ValueError as error:
            problems.append(f"{device.path}: {error}")
    gpus = [_with_sysfs(gpu, sys) for gpu in _distinct(described)]
    driver_problem = ""
    has_file = any(device.file.kind == f"{NVIDIA}/gpu" for device in devices)
    try:
        cards = {card.minor: card for card in nvml()}
    except NvmlAway as error:
        if not has_file and any(_CARD.fullmatch(path.name) for path in presence.glob(dev, "nvidia*")):
            driver_problem = f"there are device nodes of GPUs, but {error}"
    else:
        gpus = [known for gpu in gpus if (known := _with_nvml(gpu, cards))]
        if not has_file:
            bare, driver_problem = _without_file(cards.values(), dev)
            gpus += [gpu for gpu in bare if all(gpu.ids.isdisjoint(other.ids) for other in gpus)]
    return Inventory(tuple(gpus), tuple(dict.fromkeys(problems)), driver_problem)


def _gpu_entries(devices: Iterable[CdiDevice]) -> list[CdiDevice]:
    """Leaves out other kinds, the kinds that NVIDIA's tools write for themselves, and ``all`` beside other names."""
    of_gpus = [device for device in devices if device.file.kind.endswith("/gpu") and f".{NVIDIA}/" not in device.file.kind]
    names = Counter(device.file.kind for device in of_gpus)
    return [device for device in of_gpus if device.entry.name != "all" or names[device.file.kind] == 1]


def _gpu_of(device: CdiDevice) -> Gpu:
    """Returns the GPU that a CDI device describes. Raises ValueError for a device that no container could use."""
    common = _resolved(device.file.container_edits)
    edits = _resolved(device.entry.container_edits)
    if not (ids := _ids(edits.devices.nodes)):
        raise ValueError(f"{device.name} has no device node of its own, so Veil cannot keep it to one container")
    annotations = device.file.annotations | device.entry.annotations
    try:
        memory_bytes = parse_bytes(annotations.get(MEMORY, 0))
    except InvalidInput as error:
        raise ValueError(f"{MEMORY} must be a quantity such as 40Gi") from error
    return Gpu(
        name=device.name,
        vendor=device.file.kind.partition("/")[0].lower(),
        ids=ids,
        edits=replace(edits, devices=replace(edits.devices, names=(device.name,))),
        common=common,
        model=annotations.get(MODEL, ""),
        memory_bytes=memory_bytes,
    )


def _ids(nodes: Iterable[DeviceNode]) -> frozenset[str]:
    return frozenset(f"{node.type}{node.major}:{node.minor}" for node in nodes if node.type != "p")


def _resolved(edits: ContainerEdits) -> Edits:
    """Fills in what the file leaves to the machine. Raises ValueError if the machine lacks something."""
    if edits.intel_rdt is not None or edits.net_devices:
        raise ValueError("Veil applies neither intelRdt nor netDevices")
    mounts = tuple(map(_mount, edits.mounts))
    hooks = tuple(DriverHook(stage=h.hook_name, path=h.path, args=h.args, env=h.env, timeout_s=h.timeout) for h in edits.hooks)
    needed = [mount.source for mount in mounts if mount.type == "bind"]
    needed += [hook.path for hook in hooks if hook.stage != "startContainer"]  # that one is the image's
    if missing := next((path for path in needed if not os.path.exists(path)), None):
        raise ValueError(f"{missing} does not exist")
    devices = Devices(nodes=tuple(map(_node, edits.device_nodes)), mounts=mounts, hooks=hooks)
    return Edits(devices, edits.env, tuple(filter(None, edits.additional_gids)))


def _mount(edit: MountEdit) -> DriverMount:
    """Returns the mount of an edit. Without a type and options it is a bind mount, as in the specification's examples."""
    options = edit.options
    destination = os.path.normpath(edit.container_path)
    if {"bind", "rbind"}.isdisjoint(options):
        if edit.type not in ("", "bind", "none"):
            return DriverMount(source=edit.host_path, destination=destination, type=edit.type, options=options)
        options = ("rbind", *options)
    if destination.startswith("/sys/"):  # a guest's view keeps only these
        options = tuple("rbind" if option == "bind" else option for option in options)
    return DriverMount(source=edit.host_path, destination=destination, options=options)


def _node(edit: NodeEdit) -> DeviceNode:
    source = edit.host_path or edit.path
    kind = edit.type.replace("u", "c")
    major = edit.major
    minor = edit.minor
    mode = 0o666
    is_complete = kind == "p" or bool(kind and major)
    try:
        node_stat = os.stat(source)
    except OSError as error:
        if not is_complete:
            raise ValueError(f"{source}: {error.strerror}") from error
    else:
        mode = node_stat.st_mode
        actual_kind = next((letter for letter, bits in NODE_TYPES.items() if bits == stat.S_IFMT(mode)), "")
        if not actual_kind or kind not in ("", actual_kind):
            raise ValueError(f"{source} is no device node" + (f" of type {kind}" if kind else ""))
        if major and (major, minor) != (os.major(node_stat.st_rdev), os.minor(node_stat.st_rdev)):
            raise ValueError(f"{source} does not have the numbers {major}:{minor}")  # they may be another device's by now
        kind = actual_kind
        major = os.major(node_stat.st_rdev)
        minor = os.minor(node_stat.st_rdev)
    return DeviceNode(
        path=edit.path,
        source=source,
        type=kind,
        major=major,
        minor=minor,
        mode=(mode if edit.file_mode is None else edit.file_mode) & 0o777,
        uid=edit.uid,
        gid=edit.gid,
        access="" if edit.permissions == "none" else edit.permissions or "rwm",
    )


def _distinct(entries: Sequence[Gpu]) -> list[Gpu]:
    """Leaves out second names, groups, and cards that are split into MIG instances. The rest keep their unique ids."""
    split = {_card_of(entry) for entry in entries if _is_mig(entry)}
    kept = [entry for entry in entries if _is_mig(entry) or _card_of(entry) not in split - {None}]
    users = Counter(id for entry in kept for id in entry.ids)
    for entry in sorted(kept, key=lambda entry: len(entry.ids))[::-1]:  # so the first name of the smallest stays
        if all(users[id] > 1 for id in entry.ids):
            kept.remove(entry)
            users.subtract(entry.ids)
    return [replace(entry, ids=frozenset(id for id in entry.ids if users[id] == 1)) for entry in kept]


def _is_mig(gpu: Gpu) -> bool:
    return any("/nvidia-caps/" in node.path for node in gpu.edits.devices.nodes)


def _card_of(gpu: Gpu) -> int | None:
    """Returns the number of the one NVIDIA card that it is, or is a part of."""
    cards = [match for node in gpu.edits.devices.nodes if (match := _CARD.fullmatch(os.path.basename(node.source)))]
    return int(cards[0][1]) if len(cards) == 1 else None


def _with_nvml(gpu: Gpu, cards: dict[int, NvidiaCard]) -> Gpu | None:
    """Adds what NVML reports to a GPU; returns None if its card does not answer.

    A MIG instance gets neither the memory nor the processes of its card.
    """
    if gpu.vendor != NVIDIA or (number := _card_of(gpu)) is None:
        return gpu
    if (card := cards.get(number)) is None:
        return None
    if _is_mig(gpu):
        return gpu
    memory_bytes = gpu.memory_bytes or card.memory_bytes
    return replace(gpu, ids=gpu.ids | {card.uuid}, model=gpu.model or card.name, memory_bytes=memory_bytes, pids=card.pids)


def _with_sysfs(gpu: Gpu, sys: Path) -> Gpu:
    """Adds what the kernel's amdgpu reports of a card."""
    cards = [sys / "dev/char" / id[1:] / "device" for id in sorted(gpu.ids) if id.startswith("c")]

    def read_attribute(name: str) -> str:
        for card in cards:
            try:
                return (card / name).read_text(errors="replace").strip()
            except OSError:
                continue
        return ""

    memory_bytes = gpu.memory_bytes or (int(text) if (text := read_attribute("mem_info_vram_total")).isdecimal() else 0)
    return replace(gpu, model=gpu.model or read_attribute("product_name"), memory_bytes=memory_bytes)


def _without_file(cards: Iterable[NvidiaCard], dev: Path) -> tuple[list[Gpu], str]:
    """Returns NVIDIA's cards with their device nodes alone, and why one is missing."""

    def edits_of(paths: Iterable[Path]) -> Edits:
        return Edits(Devices(nodes=tuple(_node(NodeEdit(path=str(path), file_mode=0o666)) for path in paths)))

    gpus = []
    problem = ""
    for card in cards:
        try:
            common = edits_of(dev / name for name in _CONTROL_DEVICES if presence.exists(dev / name))
            edits = edits_of([dev / f"nvidia{card.minor}"])
        except ValueError as error:
            problem = f"{error}: run nvidia-modprobe, or nvidia-smi once"
            continue
        ids = _ids(edits.devices.nodes) | {card.uuid}
        facts = Gpu(name=card.uuid, vendor=NVIDIA, ids=ids, model=card.name, memory_bytes=card.memory_bytes, pids=card.pids)
        gpus.append(replace(facts, edits=edits, common=common))
    return gpus, problem
