"""Checks whether the node's directory is on an encrypted disk, as far as Linux can see that."""

from collections.abc import Iterator
from pathlib import Path

import psutil

from veil.base import presence
from veil.client.command_line.check_results import CheckResult, Level

BLOCK_DEVICES = Path("/sys/class/block")

_ENCRYPTING = ("CRYPT-LUKS", "CRYPT-PLAIN")
"""cryptsetup begins a device's UUID like this. CRYPT-VERITY and CRYPT-INTEGRITY encrypt nothing."""

_TODO = "unless the storage below this machine encrypts it, move it to LUKS (docs/concepts/disk-encryption.md)"


def mount_of(path: Path) -> tuple[str, str]:
    """Returns the source and the kind of the file system that ``path`` is on; empty texts if it is unknown."""
    mounts = {Path(part.mountpoint): (part.device, part.fstype) for part in psutil.disk_partitions(all=True)}
    path = path.resolve()
    return next((mounts[place] for place in (path, *path.parents) if place in mounts), ("", ""))


def findings(directory: Path) -> Iterator[CheckResult]:
    source, _ = mount_of(directory)
    device = BLOCK_DEVICES / Path(source).resolve().name if source.startswith("/dev/") else None
    if device is None or not presence.is_dir(device):
        yield CheckResult("disk", Level.WARN, f"Veil cannot tell whether the disk of {directory} is encrypted", _TODO)
    elif is_encrypted(device):
        yield CheckResult("disk", Level.OK, f"{directory} is on an encrypted disk")
    else:
        yield CheckResult("disk", Level.WARN, f"{directory} is on a plain disk, whose thief can open your Secrets", _TODO)


def is_encrypted(device: Path) -> bool:
    """True if ``device`` encrypts, or all devices below it do, as with LVM on LUKS."""
    if presence.exists(uuid := device / "dm/uuid") and uuid.read_text().startswith(_ENCRYPTING):
        return True
    below = list(presence.glob(device, "slaves/*"))
    return bool(below) and all(map(is_encrypted, below))
