"""Remembers what Kubernetes forgets of an Instance: how its work ended, and what its earlier pods did.

Kubernetes collects pods, and administrators may delete finished Jobs. Work must not run again because of that.
"""

import logging
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import ReplicaKey
from veil.model.wire.placement.rounds import InstanceStatus

log = logging.getLogger(__name__)

_SUFFIX = ".json"


class PodRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Holds what is known of one Instance beyond its present pod."""

    pod: str = ""
    """The uid of its last pod; empty before the first."""
    pod_created_s: float = 0.0
    pod_has_begun: bool = False
    pod_restarts: int = 0
    earlier_pods: int = 0
    earlier_restarts: int = 0
    """The restarts in earlier pods, and one for each of them that had begun: that is what a machine would count."""
    was_running: bool = False
    """True if its last phase was Running."""
    failed_container: str = ""
    exit_code: int = 0
    """How ``failed_container`` ended. It is kept here because a Job that fails deletes its pod."""
    end: InstanceStatus | None = None
    """Its last status, once its work has ended for good."""
    end_said: str = ""

    @property
    def restarts(self) -> int:
        return self.earlier_restarts + self.pod_restarts


class PodRecords:
    """Keeps one file for each Instance below ``root``. The methods that write or read files block, and raise OSError."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._records: dict[ReplicaKey, PodRecord] = {}

    def adopt(self) -> None:
        """Reads what an agent before this one wrote."""
        self._root.mkdir(parents=True, exist_ok=True, mode=0o700)
        for path in presence.glob(self._root, f"*{_SUFFIX}"):
            try:
                key, record = msgspec.json.decode(path.read_bytes(), type=tuple[ReplicaKey, PodRecord])
            except msgspec.DecodeError:
                log.warning("the record of %s cannot be read: what Kubernetes has of it counts", path.stem)
                path.unlink()
            else:
                self._records[key] = record

    def __contains__(self, key: ReplicaKey) -> bool:
        return key in self._records

    def keys(self) -> set[ReplicaKey]:
        return set(self._records)

    def of(self, key: ReplicaKey) -> PodRecord:
        return self._records.get(key, PodRecord())

    def put(self, key: ReplicaKey, record: PodRecord) -> None:
        """Replaces a record. It is on the disk, whole, when this returns."""
        path = self._root / f"{key.text}{_SUFFIX}"
        replace_file(path, msgspec.json.encode((key, record)))
        self._records[key] = record

    def remove(self, key: ReplicaKey) -> None:
        (self._root / f"{key.text}{_SUFFIX}").unlink(missing_ok=True)
        self._records.pop(key, None)
