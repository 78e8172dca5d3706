"""Describes the rules that an operator sets for one dataset. Pure."""

from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path, PurePosixPath

from veil.host.datasets.addresses import DatabaseAddress
from veil.host.signatures.signers import ImageSigner

MOUNT_PATH_DEFAULT = PurePosixPath("/data")


class Permission(StrEnum):
    """Names what is closed to a workload with a dataset until the operator lists it under ``allow``."""

    COMMAND = "command"
    ARGS = "args"
    ENV = "env"
    PROBES = "probes"
    FILES = "files"
    MOUNTS = "mounts"
    VOLUMES = "volumes"
    USER = "user"
    DNS = "dns"
    LOGS = "logs"
    EXEC = "exec"
    PORT_FORWARD = "port-forward"
    INCOMING = "incoming"


PERMISSION_WORDS = {
    Permission.COMMAND: "choose the command and its folder",
    Permission.ARGS: "choose the arguments",
    Permission.ENV: "set environment variables",
    Permission.PROBES: "add probes and hooks",
    Permission.FILES: "bring files",
    Permission.MOUNTS: "mount the dataset and other volumes anywhere",
    Permission.VOLUMES: "mount volumes that outlive the program",
    Permission.USER: "choose the user",
    Permission.DNS: "change how names are resolved",
    Permission.LOGS: "read what the program prints",
    Permission.EXEC: "run commands and copy files",
    Permission.PORT_FORWARD: "connect to the program's ports",
    Permission.INCOMING: "connect to the program from the named workloads",
}
"""Each completes "the owner may …"."""

AROUND_REVIEW = frozenset({Permission.LOGS, Permission.EXEC, Permission.PORT_FORWARD, Permission.VOLUMES})
"""Each of these would carry results past a reviewer, so a dataset with reviewed results gives none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Dataset:
    """Holds one dataset of the operator's file."""

    name: str
    path: Path
    mount_path: PurePosixPath = MOUNT_PATH_DEFAULT
    """Where programs get the dataset. At another path, an approved program could mistake it for files that it sends out."""
    nfs: bool = False
    """True if ``path`` has to be on a mounted NFS export whose server answers."""
    contact: str = ""
    owners: frozenset[str] = frozenset()
    """Lists the approved owners' accounts, in lower case."""
    images: frozenset[str] = frozenset()
    """Lists the digests of the images that may run as they were built."""
    signers: tuple[ImageSigner, ...] = ()
    connect_to: frozenset[str] = frozenset()
    """Lists the workloads that programs may connect to, as ``namespace/name``."""
    databases: frozenset[DatabaseAddress] = frozenset()
    allow: frozenset[Permission] = frozenset()
    variables: frozenset[str] = frozenset()
    """A template may set these environment variables to any value."""
    is_reviewed: bool = False
    """True if a run's log and files stay at the site until a reviewer releases them."""

    def workloads_in(self, namespace: str) -> frozenset[str]:
        """Returns the names of the workloads that a program of ``namespace`` may connect to."""
        return frozenset(workload.partition("/")[2] for workload in self.connect_to if workload.partition("/")[0] == namespace)

    @property
    def destinations(self) -> list[str]:
        """Returns all that programs may connect to, as the file has it."""
        return [*sorted(self.connect_to), *map(str, sorted(self.databases))]

    @property
    def words(self) -> str:
        """Returns the rules as sentences for the record."""
        signed = [f"any image signed by {signer.words}" for signer in self.signers]
        allowed = [PERMISSION_WORDS[permission] for permission in sorted(self.allow)] + [
            f"set {name}" for name in sorted(self.variables)
        ]
        return (
            f"Folder: {self.path}. Programs get it at: {self.mount_path}. Owners: {', '.join(sorted(self.owners)) or 'none'}. "
            f"Images: {', '.join([*sorted(self.images), *signed]) or 'only those approved one by one'}. "
            f"Programs may connect to: {', '.join(self.destinations) or 'nothing'}. "
            f"Owners may also: {'; '.join(allowed) or 'nothing'}. Contact: {self.contact}."
            f"{' Results leave only after a review.' if self.is_reviewed else ''}"
        )
