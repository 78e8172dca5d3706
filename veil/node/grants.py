"""What this node's machine gives to whose workloads, as its operator has said."""

from collections.abc import Callable
from pathlib import Path

from veil.agent.machine.consent import Consent
from veil.agent.volumes.nfs import NfsMounts
from veil.manifest.machine_needs import NFS, port_of
from veil.types import ObjectId


class Grants:
    """``owns``: whether a workload's namespace is the operator's own; ``paths`` are those that workloads may mount."""

    def __init__(self, consent: Consent, *, paths: tuple[Path, ...], nfs: NfsMounts, owns: Callable[[ObjectId], bool]) -> None:
        self._consent = consent
        self._paths = paths
        self._nfs = nfs
        self._owns = owns

    def has(self, workload: ObjectId, need: str) -> bool:
        """Whether the workload would have here what it asks of the machine (:mod:`veil.manifest.machine_needs`)."""
        if need.startswith("/"):
            return Path(need) in self._paths
        if need.startswith(NFS):
            return self._nfs.find(need.removeprefix(NFS)) is not None and self._owns(workload)
        shared = {"hostNetwork": self._consent.network, "hostPID": self._consent.pid, "hostIPC": self._consent.ipc}
        return self._owns(workload) or shared.get(need, False) or self._consent.gives(port_of(need))
