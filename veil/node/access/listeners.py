"""Keeps the files by which clients reach the node's API: TLS and a token for people and tools, sockets for this machine."""

import json
import logging
import re
from contextlib import suppress

from veil.api.access.authentication import ensure_token
from veil.base.durable import ORDINARY_MODE, replace_file, replacing
from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Secret, SystemClock
from veil.client import kubeconfig
from veil.client.kubeconfig import KubeConfig
from veil.cluster.mesh.interfaces import machine_addresses
from veil.cluster.mesh.own_address import hosts_in
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.node.access.certificates import OwnCertificates

log = logging.getLogger(__name__)

EVERYWHERE = ("0.0.0.0", "::")  # noqa: S104 - what is looked for, not listened on


class Endpoint:
    """Knows the paths and secrets of one node's API below its directory."""

    def __init__(self, settings: NodeSettings, clock: Clock | None = None) -> None:
        self.directory = settings.directory / "api"
        self.directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.host, _, port = settings.api_listen.rpartition(":")
        self._names = settings.api_names
        self._announced = hosts_in(settings.announce)
        self._console = settings.console_listen
        if not self.host or not re.fullmatch(r"[0-9]{1,5}", port):
            raise ConfigInvalid(f"VEIL_API_LISTEN: {settings.api_listen!r} is not host:port", hint="for example 127.0.0.1:6443")
        self.host = self.host.strip("[]")
        self.port = int(port)
        self.name = settings.name
        self.socket = settings.directory / "api.sock"
        self.controllers_socket = settings.directory / "ctl.sock"
        self._status_file = settings.directory / "endpoint.json"
        self._port_file = self.directory / "port"
        self._last_status = ""
        self._config: KubeConfig | None = None
        self._bound_port = 0
        self.tls = OwnCertificates(self.directory, self._certified_names, clock or SystemClock())

    def wanted_port(self) -> int:
        """Returns the configured port, else the one of the last start, so that kubeconfigs stay right over restarts."""
        return self.port or self._last_port()

    def _last_port(self) -> int:
        try:
            return int(self._port_file.read_text())
        except OSError, ValueError:
            return 0

    def token(self) -> Secret:
        """Returns the bearer token, which is made at the first start."""
        return ensure_token(self.directory / "token")

    def _certified_names(self) -> list[str]:
        """Returns the names in the node's certificate, which the API and the console share."""
        return [*self.names(self.host), *(self.names(self._console[0]) if self._console else ()), "localhost"]

    def names(self, host: str) -> list[str]:
        """Returns the names that others may call this node by where it listens at ``host``: those that were set, then ``host``.

        A wildcard stands for the machine's addresses, an announced one first, and then for what else the node announces.
        """
        if host not in EVERYWHERE:
            return [*self._names, host]
        addresses = sorted(map(str, machine_addresses()), key=lambda address: address not in self._announced)
        return list(dict.fromkeys([*self._names, *(addresses or ["127.0.0.1"]), *self._announced]))

    def announce(self, port: int) -> str:
        """Writes the port and the kubeconfigs where they differ, and returns the URL."""
        host = self.names(self.host)[0]
        server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
        token = self._config.token if self._config else self.token()  # the API reads its file only at a start
        config = KubeConfig(server=server, ca_pem=self.tls.ensure().ca_pem, token=token, context=self.name)
        if config != self._config:
            if port != self._last_port():
                replace_file(self._port_file, str(port).encode())
            self._write_kubeconfigs(config)
        self._config = config
        self._bound_port = port
        return server

    def _write_kubeconfigs(self, config: KubeConfig) -> None:
        """Writes the operator's kubeconfig and the node's own.

        The node's own comes last, because it says which entries of the operator's file are this node's.
        """
        own = self.directory / "kubeconfig"
        earlier = None
        with suppress(ConfigInvalid):
            earlier = kubeconfig.load(own)
        try:
            kubeconfig.follow(self.directory.with_name("kubeconfig"), earlier or config, config)
        except ConfigInvalid as error:
            log.warning("%s: use %s instead", error.message, own)
        if earlier != config:
            kubeconfig.write(own, {self.name: config}, self.name)

    async def renew(self) -> None:
        """Keeps the certificates and the kubeconfigs right while the API listens. Raises ConfigInvalid, OSError."""
        if self._config is not None:
            await self.tls.renew()
            self.announce(self._bound_port)

    def write_status(self, pids: dict[str, int]) -> None:
        """Writes the file that `veil dev status` and service managers read. Raises StorageUnavailable."""
        text = json.dumps({"api": self._config.server if self._config else "", "pids": pids}) + "\n"
        if text == self._last_status:
            return
        try:
            with replacing(self._status_file, mode=ORDINARY_MODE) as file:
                file.write(text.encode())
        except OSError as error:
            raise StorageUnavailable(f"{self._status_file}: {error.strerror}", hint="make room on the disk") from error
        self._last_status = text
