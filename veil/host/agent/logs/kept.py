"""Keeps the logs of finished tasks, whose containers, volumes and networks are removed at once."""

from contextlib import suppress
from typing import NamedTuple

from veil.base import presence
from veil.base.types import ReplicaKey
from veil.host.agent.logs.container_logs import Logs


class KeptLog(NamedTuple):
    """Holds what reading a log needs of its template."""

    containers: tuple[str, ...] = ()
    datasets: tuple[str, ...] = ()
    """The rules of these datasets apply for as long as the log is kept."""


class KeptLogs:
    """Says which logs outlive their Instances. Its caller names them again after a restart, before the agent starts."""

    def __init__(self, logs: Logs) -> None:
        self._logs = logs
        self._kept: dict[ReplicaKey, KeptLog] = {}

    def of(self, key: ReplicaKey) -> KeptLog:
        return self._kept.get(key, KeptLog())

    def keys(self) -> list[ReplicaKey]:
        return list(self._kept)

    def keep(self, key: ReplicaKey, log: KeptLog) -> None:
        self._kept[key] = log
        self._logs.spared.add(key.text)

    def size_bytes(self, key: ReplicaKey) -> int:
        total = 0
        for path in presence.glob(self._logs.paths.instance(key.text), "*/*"):
            with suppress(OSError):  # it is being rotated
                total += path.stat().st_size
        return total

    def remove(self, key: ReplicaKey) -> None:
        if self._kept.pop(key, None) is not None:
            self._logs.spared.discard(key.text)
            self._logs.remove(key.text)
