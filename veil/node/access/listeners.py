"""Keeps the files by which clients reach the node's API: TLS and a token for people and tools, sockets for this machine."""

import json
import re

from veil.api.access.authentication import ensure_token
from veil.api.access.tls import ApiCertificates, ensure_certificates
from veil.client.kubeconfig import KubeConfig, write
from veil.config import NodeSettings
from veil.durable import ORDINARY_MODE, replacing
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.mesh.interfaces import machine_addresses
from veil.types import Secret, SystemClock

EVERYWHERE = ("0.0.0.0", "::")  # noqa: S104 - what is looked for, not listened on


class Endpoint:
    """Knows the paths and secrets of one node's API below its directory."""

    def __init__(self, settings: NodeSettings) -> None:
        self.directory = settings.directory / "api"
        self.directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.host, _, port = settings.api_listen.rpartition(":")
        self._names = settings.api_names
        self._console_names = self.names(settings.console_listen[0]) if settings.console_listen else []
        if not self.host or not re.fullmatch(r"[0-9]{1,5}", port):
            raise ConfigInvalid(f"VEIL_API_LISTEN: {settings.api_listen!r} is not host:port", hint="for example 127.0.0.1:6443")
        self.host = self.host.strip("[]")
        self.port = int(port)
        self.name = settings.name
        self.socket = settings.directory / "api.sock"
        self.controllers_socket = settings.directory / "ctl.sock"
        self._said = settings.directory / "endpoint.json"
        self._port_file = self.directory / "port"
        self._last_said = ""

    def wanted_port(self) -> int:
        """Returns the configured port, else the one of the last start, so that kubeconfigs stay right over restarts."""
        if self.port:
            return self.port
        try:
            return int(self._port_file.read_text())
        except (OSError, ValueError):
            return 0

    def token(self) -> Secret:
        """Returns the bearer token, which is made at the first start."""
        return ensure_token(self.directory / "token")

    def certificates(self) -> ApiCertificates:
        """Returns the node's own CA and its certificate, which is the console's too."""
        return ensure_certificates(self.directory, [*self.names(self.host), *self._console_names, "localhost"], SystemClock())

    def names(self, host: str) -> list[str]:
        """Returns the names that others may call this node by where it listens at ``host``: those that were set, then ``host``,
        or all of the machine's addresses if that is a wildcard.
        """
        here = [str(one) for one in machine_addresses()] if host in EVERYWHERE else [host]
        return [*self._names, *here] or ["127.0.0.1"]

    def announce(self, port: int, certificates: ApiCertificates) -> str:
        """Writes the port and the kubeconfig, and returns the URL."""
        host = self.names(self.host)[0]
        server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
        self._port_file.write_text(str(port))
        config = KubeConfig(server=server, ca_pem=certificates.ca_pem, token=self.token(), context=self.name)
        write(self.directory / "kubeconfig", {self.name: config}, self.name)
        return server

    def say(self, server: str, pids: dict[str, int]) -> None:
        """Writes the file that `veil dev status` and service managers read. Raises StorageUnavailable."""
        text = json.dumps({"api": server, "pids": pids}) + "\n"
        if text == self._last_said:
            return
        try:
            with replacing(self._said, mode=ORDINARY_MODE) as file:
                file.write(text.encode())
        except OSError as error:
            raise StorageUnavailable(f"{self._said}: {error.strerror}", hint="make room on the disk") from error
        self._last_said = text
