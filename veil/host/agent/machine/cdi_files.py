"""Reads the files of the Container Device Interface (CDI), in which vendors say what a container needs for each device.

It accepts what the reference library accepts: names of fields in any case, ``null`` for none, and YAML's numbers as text.
Source: the Container Device Interface 1.1.0.
"""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from veil.base import presence

FILE_MAX_BYTES = 4 << 20
"""The file of eight NVIDIA cards has some 50 KiB."""

_Absolute = Annotated[str, Meta(pattern=r"^/[^\x00]*\Z")]
_Variable = Annotated[str, Meta(pattern=r"^[^=\x00]+=[^\x00]*\Z")]
_Number = Annotated[int, Meta(ge=0, lt=1 << 32)]


class _Part(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """Refuses unknown fields, as the specification does: the device may not work without one of them."""


class NodeEdit(_Part, frozen=True):
    path: _Absolute
    host_path: str = ""
    type: Literal["", "b", "c", "u", "p"] = ""
    major: Annotated[int, Meta(ge=0, lt=1 << 12)] = 0
    minor: Annotated[int, Meta(ge=0, lt=1 << 20)] = 0
    file_mode: _Number | None = None
    permissions: Annotated[str, Meta(pattern=r"^([rwm]*|none)\Z")] = ""
    uid: _Number | None = None
    gid: _Number | None = None


class MountEdit(_Part, frozen=True):
    host_path: Annotated[str, Meta(pattern=r"^[^\x00]+\Z")]
    container_path: _Absolute
    type: str = ""
    options: tuple[str, ...] = ()


class HookEdit(_Part, frozen=True):
    hook_name: Literal["prestart", "createRuntime", "createContainer", "startContainer", "poststart", "poststop"]
    path: _Absolute
    args: tuple[str, ...] = ()
    env: tuple[_Variable, ...] = ()
    timeout: Annotated[int, Meta(gt=0)] | None = None


class ContainerEdits(_Part, frozen=True):
    env: tuple[_Variable, ...] = ()
    device_nodes: tuple[NodeEdit, ...] = ()
    mounts: tuple[MountEdit, ...] = ()
    hooks: tuple[HookEdit, ...] = ()
    additional_gids: tuple[_Number, ...] = ()
    intel_rdt: dict[str, Any] | None = None
    net_devices: tuple[Any, ...] = ()


class DeviceEntry(_Part, frozen=True):
    name: Annotated[str, Meta(pattern=r"^[A-Za-z0-9]([-A-Za-z0-9_.:]*[A-Za-z0-9])?\Z")]
    annotations: dict[str, str] = {}
    container_edits: ContainerEdits = ContainerEdits()


class CdiFile(_Part, frozen=True):
    cdi_version: Annotated[str, Meta(pattern=r"^v?[01]\.[0-9]+\.[0-9]+\Z")]
    kind: Annotated[str, Meta(pattern=r"^[A-Za-z][-A-Za-z0-9_.]*/[A-Za-z0-9][-A-Za-z0-9_.]*\Z")]
    devices: Annotated[tuple[DeviceEntry, ...], Meta(min_length=1)]
    annotations: dict[str, str] = {}
    container_edits: ContainerEdits = ContainerEdits()


_PARTS = (NodeEdit, MountEdit, HookEdit, ContainerEdits, DeviceEntry, CdiFile)
_SPELLINGS = {name.lower(): name for part in _PARTS for name in part.__struct_encode_fields__}
_NUMBERS = ("major", "minor", "fileMode", "uid", "gid", "timeout", "additionalGids")


@dataclass(frozen=True, slots=True)
class CdiDevice:
    """One device, and the file whose own edits go with it."""

    path: Path
    file: CdiFile
    entry: DeviceEntry

    @property
    def name(self) -> str:
        """The name by which a runtime is asked for it, such as ``nvidia.com/gpu=0``."""
        return f"{self.file.kind}={self.entry.name}"


def read_folders(folders: Sequence[Path]) -> tuple[list[CdiDevice], list[str]]:
    """Returns the devices of all valid files, and what is wrong with the others. Blocks.

    A later folder's device replaces one of the same name. Two of one name in one folder are both left out.
    """
    devices: dict[str, CdiDevice] = {}
    problems: list[str] = []
    for folder in folders:
        by_name: dict[str, list[CdiDevice]] = {}
        for device in _devices_in(folder, problems):
            by_name.setdefault(device.name, []).append(device)
        for name, (first, *others) in by_name.items():
            devices.pop(name, None)
            if others:
                problems.append(f"{first.path}: {name} is also in {others[0].path}")
            else:
                devices[name] = first
    return list(devices.values()), problems


def _devices_in(folder: Path, problems: list[str]) -> Iterator[CdiDevice]:
    try:
        paths = sorted(path for path in folder.iterdir() if path.suffix in (".json", ".yaml") and not presence.is_dir(path))
    except FileNotFoundError:
        return
    except OSError as error:
        problems.append(f"{folder}: {error.strerror}")
        return
    for path in paths:
        try:
            file = _read(path)
        except (OSError, ValueError) as error:
            problems.append(f"{path}: {error.strerror if isinstance(error, OSError) else error}")
        else:
            yield from (CdiDevice(path, file, entry) for entry in file.devices)


def _read(path: Path) -> CdiFile:
    if path.stat().st_size > FILE_MAX_BYTES or not presence.is_file(path):
        raise ValueError(f"it is no regular file of at most FILE_MAX_BYTES={FILE_MAX_BYTES}")
    return parse(path.read_text(encoding="utf-8-sig"))


@lru_cache(maxsize=32)  # the node looks every few seconds, and YAML is slow
def parse(text: str) -> CdiFile:
    """Returns what a file in JSON or YAML says. Raises ValueError with the line or the field that is wrong."""
    try:
        return msgspec.convert(_normalised(_load(text)), CdiFile)
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    except msgspec.ValidationError as error:
        raise ValueError(re.sub(r"`str` matching regex '.*'", "another form of text", str(error)).replace("$.", "")) from error


def _load(text: str) -> Any:
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        import yaml  # most machines have no such file

    class TextLoader(yaml.BaseLoader):
        """Reads every scalar but null as text: YAML 1.1 would take the MIG device 0:1 for a number."""

    TextLoader.add_implicit_resolver("!null", re.compile(r"^(~|null|)$"), ["~", "n", ""])
    TextLoader.add_constructor("!null", lambda loader, node: None)
    try:
        return yaml.load(text, TextLoader)  # noqa: S506 - it makes no objects
    except yaml.MarkedYAMLError as error:
        raise ValueError(f"line {error.problem_mark.line + 1 if error.problem_mark else 1}: {error.problem}") from error
    except yaml.YAMLError as error:
        raise ValueError("it is neither JSON nor YAML") from error


def _normalised(value: Any, field: str = "") -> Any:
    """Returns ``value`` with the specification's spelling of fields, without nulls, and with numbers where it has them."""
    if isinstance(value, dict) and field != "annotations":
        named = {_SPELLINGS.get(str(name).lower(), str(name)): child for name, child in value.items() if child is not None}
        return {name: _normalised(child, name) for name, child in named.items()}
    if isinstance(value, list):
        return [_normalised(item, field) for item in value]
    if field in _NUMBERS and isinstance(value, str) and re.fullmatch(r"0o?[0-7]+|0x[0-9a-fA-F]+|0|[1-9][0-9]*", value):
        return int(value, 8 if value.startswith("0") and value.isdecimal() else 0)
    return value
