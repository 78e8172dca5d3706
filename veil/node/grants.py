"""The operator decides what this node's machine gives to whose workloads."""

from collections.abc import Callable
from pathlib import Path

from veil.base.types import ObjectId
from veil.host.agent.machine.consent import Consent
from veil.host.agent.volumes.nfs import NfsMounts
from veil.model.wire.needs import MachineNeeds


class Grants:
    """Applies the operator's consent.

    ``owns`` tells whether a workload's namespace is the operator's own; ``paths`` are those that workloads may mount.
    """

    def __init__(self, consent: Consent, *, paths: tuple[Path, ...], nfs: NfsMounts, owns: Callable[[ObjectId], bool]) -> None:
        self._consent = consent
        self._paths = paths
        self._nfs = nfs
        self._owns = owns

    def has(self, workload: ObjectId, needs: MachineNeeds) -> bool:
        """True if the workload would have here all that it asks of the machine."""
        if not all(Path(path) in self._paths for path in needs.directories):
            return False
        if any(self._nfs.find(export) is None for export in needs.nfs):
            return False
        shared = {"hostNetwork": self._consent.network, "hostPID": self._consent.pid, "hostIPC": self._consent.ipc}
        is_given = all(shared[name] for name in needs.shared) and all(self._consent.gives(port) for port, _ in needs.ports)
        return (is_given and not needs.nfs) or self._owns(workload)
