"""Made-up GPUs: CDI files in the shapes that vendors' tools write, for device numbers that no driver has."""

import json
import os
import stat
from pathlib import Path
from typing import Any

MAJOR = 123
"""Linux keeps the numbers from 120 to 127 for experiments. Opening such a device fails with ENXIO, unless a cgroup forbids it."""


def node(path: str, minor: int, **more: Any) -> dict[str, Any]:
    """Returns a device node that needs none on the machine."""
    return {"path": path, "hostPath": f"/made-up{path}", "type": "c", "major": MAJOR, "minor": minor, **more}


def real_node(path: Path, minor: int, mode: int = 0o600) -> str:
    """Makes a device node, which needs root, and returns its path."""
    path.parent.mkdir(parents=True, exist_ok=True)
    os.mknod(path, stat.S_IFCHR, os.makedev(MAJOR, minor))
    path.chmod(mode)
    return str(path)


def device(name: str, *nodes: dict[str, Any], model: str = "", memory: str = "", **edits: Any) -> dict[str, Any]:
    annotations = {f"veil.dev/gpu-{field}": text for field, text in {"model": model, "memory": memory}.items() if text}
    return {"name": name, "annotations": annotations, "containerEdits": {"deviceNodes": list(nodes), **edits}}


def write_file(path: Path, kind: str, *devices: dict[str, Any], **edits: Any) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"cdiVersion": "0.7.0", "kind": kind, "devices": devices, "containerEdits": edits}))


def write_nvidia(folder: Path, *cards: tuple[str, str], **edits: Any) -> None:
    """Lists each card, a model and its memory, under its index, under its UUID and in ``all``."""
    nodes = [node(f"/dev/nvidia{number}", number) for number in range(len(cards))]
    devices = [
        device(f"{prefix}{number}", nodes[number], model=model, memory=memory)
        for prefix in ("", "GPU-")
        for number, (model, memory) in enumerate(cards)
    ]
    edits = {"env": ["NVIDIA_VISIBLE_DEVICES=void"], "deviceNodes": [node("/dev/nvidiactl", 255)]} | edits
    write_file(folder / "nvidia.json", "nvidia.com/gpu", *devices, device("all", *nodes), **edits)
