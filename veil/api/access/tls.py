"""A node's API has a CA of its own, and a server certificate that the node renews by itself.

The CA goes into the kubeconfig; nothing outside trusts it. Keys are ECDSA P-256, files readable by their owner only.
"""

import ssl
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from veil.base.processes import subprocesses
from veil.base.types import Clock
from veil.errors import ConfigInvalid


@dataclass(frozen=True, slots=True)
class ApiCertificates:
    """Holds the paths of the PEM files. ``ca`` is public and belongs into the kubeconfig."""

    ca: Path
    certificate: Path
    key: Path

    @classmethod
    def of(cls, directory: Path) -> ApiCertificates:
        return cls(directory / "ca.crt", directory / "server.crt", directory / "server.key")

    @property
    def ca_pem(self) -> str:
        return self.ca.read_text()


def ensure_certificates(directory: Path, hosts: Sequence[str], clock: Clock) -> ApiCertificates:
    """Returns the certificates in ``directory``, and makes each that is missing, expires soon or is for other hosts.

    It waits for a child process (:mod:`veil.api.access.certifying`). Raises ConfigInvalid.
    """
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    command = [sys.executable, "-m", "veil.api.access.certifying", str(directory), str(clock.now_s()), *hosts]
    process = subprocesses.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    if process.returncode:
        last_line = (process.stderr.splitlines() or [f"exit code {process.returncode}"])[-1]
        raise ConfigInvalid(
            f"{directory}: the API's certificates cannot be read or created: {last_line}",
            hint="delete them: the node creates new ones",
        )
    return ApiCertificates.of(directory)


def server_context(files: ApiCertificates) -> ssl.SSLContext:
    """Returns a context for listening with TLS 1.2 or newer."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(files.certificate, files.key)
    return context
