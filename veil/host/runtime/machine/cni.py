"""Attaches containers to a bridge of this machine, by the plugins of the Container Network Interface.

Each plugin is a program that reads its configuration from stdin and answers on stdout; one after the other they attach a
network namespace, and backwards, with what they answered, they detach it. They are ``bridge`` (an address on the bridge, and the
way out through this machine), ``portmap`` (published ports) and ``firewall`` (lets the traffic pass).

All containers on a bridge can reach each other, so this is for machines without nftables. On others each namespace has a link of
its own (:mod:`veil.host.runtime.machine.links`), with an address of the same subnet.

Source: Container Network Interface specification 0.4.0.
"""

import asyncio
import json
import os
import socket
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.outbound.routes import outward_mtu
from veil.base.processes import subprocesses
from veil.errors import ContainerFailed, NotFound
from veil.host.runtime.machine.leases import INTERFACE, Leases
from veil.host.runtime.ports import PortMapping

VERSION = "0.4.0"
IPAM_PLUGIN = "host-local"
ADDRESSES = "addresses"
"""The IPAM plugin keeps the addresses in this directory."""

PLUGIN_TIMEOUT_S = 30.0
ANY_PORT = (PortMapping(host_port=1, container_port=1, protocol="tcp"),)
"""If ``portmap`` is given any port, it removes all that a container published. Given none, it removes nothing."""
AT_ONCE = 2
"""Plugins wait for each other at the locks of iptables and of addresses: more at a time are not faster."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Attachment:
    """Holds the result of attaching, which detaching needs."""

    address: str
    """The address is IPv4, without a prefix."""
    interface: str
    """This machine's end of the link."""
    result: Mapping[str, Any]


class Plugins:
    """A chain of plugins, by their configurations. ``name`` is the network's name, and ``leases`` has its addresses."""

    def __init__(self, configurations: Mapping[str, Mapping[str, Any]], *, name: str, directory: Path, leases: Leases) -> None:
        self._configurations = configurations
        self._leases = leases
        self._name = name
        self._directory = directory
        self._turns = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - only the operator's own Instances join the bridge

    def check(self) -> None:
        """Raises NotFound when a plugin is not on this machine."""
        missing = [name for name in (*self._configurations, IPAM_PLUGIN) if not presence.exists(self._directory / name)]
        if missing:
            raise NotFound(
                f"there is no CNI plugin {', '.join(missing)} in {self._directory}",
                hint="install containernetworking-plugins, or set VEIL_CNI_PLUGINS to where they are",
            )

    async def attach(self, id: str, namespace: Path, ports: Sequence[PortMapping], *, own: bool = False) -> Attachment:
        """Gives ``namespace`` an address. Call :meth:`detach` before repeating it. Raises ContainerFailed, NotFound."""
        self.check()
        result: dict[str, Any] | None = None
        async with self._turns:
            for plugin in self._configurations:
                result = await self._run(plugin, "ADD", id, namespace, ports, result)
        try:
            assert result is not None
            address = str(result["ips"][0]["address"]).partition("/")[0]
            interface = str(result["interfaces"][0]["name"])
        except (KeyError, IndexError, TypeError) as error:
            raise ContainerFailed(
                f"network of {id}: the plugins gave no address", hint="check the version of the CNI plugins"
            ) from error
        return Attachment(address=address, interface=interface, result=result)

    async def detach(
        self, id: str, namespace: Path | None, ports: Sequence[PortMapping], result: Mapping[str, Any] | None
    ) -> None:
        """Removes whatever attaching has made. Raises ContainerFailed, NotFound.

        ``namespace`` is None if it is gone. ``result`` is None if attaching was interrupted at an unknown point.
        """
        self.check()
        if result is None:
            ports = ports or ANY_PORT
            result = await asyncio.to_thread(self._partial_result, id)
        async with self._turns:
            for plugin in reversed([*self._configurations]):
                await self._run(plugin, "DEL", id, namespace, ports, result)

    def _partial_result(self, id: str) -> dict[str, Any] | None:
        """Returns a result with the addresses that ``host-local`` gave to ``id``, by which ``firewall`` finds its rules."""
        ips = [{"version": "4", "address": f"{address}/32"} for address in self._leases.held_by(id)]
        return {"cniVersion": VERSION, "ips": ips} if ips else None

    async def _run(
        self,
        plugin: str,
        command: str,
        id: str,
        namespace: Path | None,
        ports: Sequence[PortMapping],
        result: Mapping[str, Any] | None,
    ) -> dict[str, Any] | None:
        configuration = {**self._configurations[plugin], "type": plugin, "cniVersion": VERSION, "name": self._name}
        if plugin == "bridge":
            configuration["mtu"] = outward_mtu()
        if plugin == "portmap":
            listed = [
                {"hostPort": port.host_port, "containerPort": port.container_port, "protocol": port.protocol} for port in ports
            ]
            configuration["runtimeConfig"] = {"portMappings": listed}
        if result is not None:
            configuration["prevResult"] = result
        variables = {
            "CNI_COMMAND": command,
            "CNI_CONTAINERID": id,
            "CNI_NETNS": str(namespace or ""),
            "CNI_IFNAME": INTERFACE,
            "CNI_PATH": str(self._directory),
            "PATH": os.environ.get("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"),
        }
        output = await self._ask(plugin, command, json.dumps(configuration).encode(), variables)
        return _document(output) if output.strip() else None

    async def _ask(self, plugin: str, command: str, stdin: bytes, variables: Mapping[str, str]) -> bytes:
        process = await subprocesses.start(
            str(self._directory / plugin),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=dict(variables),
        )
        try:
            output, complaint = await subprocesses.finish(process, stdin, deadline_s=PLUGIN_TIMEOUT_S)
        except TimeoutError as error:
            raise ContainerFailed(
                f"CNI plugin {plugin} {command} took over {PLUGIN_TIMEOUT_S:.0f} s",
                hint="another program may hold the lock of iptables",
            ) from error
        if process.returncode:
            reason = str((_document(output) or {}).get("msg") or complaint.decode(errors="replace").strip() or "no output")
            raise ContainerFailed(f"CNI plugin {plugin} {command}: {reason}", hint="see the machine's interfaces and iptables")
        return output


def leases_in(home: Path, *, name: str, subnet: IPv4Network) -> Leases:
    """Returns the addresses of the network ``name``, where the plugins keep them."""
    return Leases(home / ADDRESSES / name, subnet)


def bridge(home: Path, *, name: str, subnet: IPv4Network, plugins: Path) -> Plugins:
    """Returns the plugins that put all namespaces on one bridge, an interface ``name`` of at most 15 characters."""
    bridged = {"bridge": name, "isGateway": True, "ipMasq": True, "hairpinMode": True, "ipam": _addresses(home, subnet)}
    configurations: dict[str, dict[str, Any]] = {
        "bridge": bridged,
        "portmap": {"snat": True},
        "firewall": {"backend": "iptables"},
    }
    return Plugins(configurations, name=name, directory=plugins, leases=leases_in(home, name=name, subnet=subnet))


def _addresses(home: Path, subnet: IPv4Network) -> dict[str, Any]:
    return {
        "type": IPAM_PLUGIN,
        "ranges": [[{"subnet": str(subnet)}]],
        "routes": [{"dst": "0.0.0.0/0"}],
        "dataDir": str(home / ADDRESSES),
    }


async def remove_interface(name: str) -> None:
    """Removes a network interface, if it exists."""
    if name not in dict(socket.if_nameindex()).values():
        return
    quiet = asyncio.subprocess.DEVNULL
    process = await subprocesses.start("ip", "link", "delete", name, stderr=quiet)
    await process.wait()


def _document(output: bytes) -> dict[str, Any]:
    try:
        document = json.loads(output)
    except ValueError:
        return {}
    return document if isinstance(document, dict) else {}
