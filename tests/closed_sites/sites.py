"""Sets up three founders with the package: clinic accepts only port 443, and lab and city have only their proxies.

Lab's proxy asks for a login, and city's opens TLS. Only the proxies resolve clinic's name. The firewalls drop packets silently.
"""

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field, replace

from bench.mesh.wires import Wire, Wires
from tests.organisations.founders import Founders, Terminal
from tests.package.machines import LOAD_IMAGE, DebianMachine, founders_with
from tests.package.systems import WITH_FLOWER
from tests.proxy.authority import Authority
from tests.proxy.squid import Rules, Squid, squid
from tests.slowness import SLOWDOWN
from tests.waiting import until
from veil.base.types import Obj

NAMES = ("clinic", "lab", "city")
HOST = "veil.clinic.example"
SECOND_HOST = "veil-2.clinic.example"
CERTIFICATE = "/etc/veil/clinic.pem"
PUBLIC = Authority("public")
LOGIN = ("lab", "w8z3k7q2@x9m4")
PROXY_PORT = 3128
SETTLES_S = 60.0 * SLOWDOWN

SETTINGS = {"VEIL_DIR": "/var/lib/veil", "VEIL_CAPACITY_DISK_GIB": "2"}
"""Up to six machines share one disk, and each sets half of this capacity aside."""

_OPENING = "tcp flags & (syn|ack) == syn"


@dataclass
class Sites:
    """Holds the machines by their organisations' names, any ``further`` machines, and the closed sites' proxies."""

    founders: Founders
    servers: Mapping[str, DebianMachine]
    further: Sequence[DebianMachine]
    proxies: Mapping[str, Squid] = field(default_factory=dict)

    @property
    def reachable(self) -> dict[str, DebianMachine]:
        """Clinic's machines by their host names. The first further machine is its second."""
        return dict(zip((HOST, SECOND_HOST), (self.servers["clinic"], *self.further), strict=False))

    def say(self, text: str) -> None:
        self.founders.organisations.say(text)

    async def found(self, issuer: Authority = PUBLIC) -> None:
        """All install the package, and clinic founds the cluster with a certificate of ``issuer``."""
        await asyncio.gather(*(server.install() for server in self.servers.values()))
        await self._write_certificate(HOST, issuer)
        self.founders.organisations.begin()
        await self.founders.found(VEIL_SITE_CERTIFICATE=CERTIFICATE)

    async def replace_certificate(self) -> None:
        """Gives clinic a certificate that city's proxy trusts, and returns when clinic serves it."""
        clinic = self.servers["clinic"]
        (clinic.operator.home / "public.pem").write_text(PUBLIC.certificate)
        await self._write_certificate(HOST, PUBLIC)
        asking = f"curl --silent --output /dev/null --cacert public.pem https://{HOST}/ && echo trusted"
        await until(lambda: clinic.says(asking), what="clinic serves its new certificate", every_s=1)

    async def _write_certificate(self, host: str, issuer: Authority) -> None:
        await self.reachable[host].run(f"install -D -m 600 /dev/stdin {CERTIFICATE} <<END\n{issuer.issue(host)}END")

    def joins(self, name: str, line: str, *, proxy: str = "") -> Terminal:
        """Types `veil join`. A closed site has its own proxy, unless ``proxy`` names another."""
        operator = self.servers[name].operator
        if name not in self.proxies:
            return self.founders.joins(operator, line)
        return self.founders.joins_dialling_out(operator, line, proxy=proxy or self.proxies[name].url)

    async def invite(self) -> dict[str, str]:
        """Returns the lines of lab and city."""
        return {name: await self.founders.invites(self.servers["clinic"].operator, name) for name in NAMES[1:]}

    async def join(self, lines: Mapping[str, str]) -> None:
        for place, name in enumerate(NAMES[1:], start=1):
            joining = self.joins(name, lines[name])
            await self.founders.admit(joining, name, *(self.servers[member].operator for member in NAMES[:place]))
            await joining.ends()
        await asyncio.gather(*(server.run(LOAD_IMAGE) for server in self.servers.values()))
        await self.all_validate()

    async def add_second_tunnel(self) -> None:
        first, second = self.reachable.values()
        await second.install()
        await self._write_certificate(SECOND_HOST, PUBLIC)
        line = await self.founders.invites(first.operator, "clinic-2", "Add a machine")
        answers = f"\n{SECOND_HOST}:443\n\n"
        joining = self.founders.types(second.operator, "3. Join", answers, LINE=line, VEIL_SITE_CERTIFICATE=CERTIFICATE)
        await self.founders.admit(joining, "clinic-2", first.operator)
        await joining.ends()

    async def status(self, name: str, holds: Callable[[Obj], object], what: str) -> Obj:
        """Returns `veil status` of a site once it holds. The site's node may still be starting."""

        async def wanted_status() -> object:
            typed = await self.servers[name].operator.types("veil status -o json")
            status = json.loads(typed.out) if typed.code == 0 else None
            return status if status and holds(status) else None

        status: Obj = await until(wanted_status, SETTLES_S, what=f"at {name}, {what}", every_s=3)
        self.say(f"at {name}, {what}")
        return status

    async def all_validate(self) -> None:
        def all_sign(status: Obj) -> bool:
            signing = {validator["name"] for validator in status["chain"]["validators"] if validator["signs"]}
            return signing == set(NAMES) and not status["chain"]["stopped"]

        for name in NAMES:
            await self.status(name, all_sign, "all three validate")


def wire_of(server: DebianMachine) -> Wire:
    return server.operator.machine.cable.wire


@contextmanager
def open_sites(network: Wires, machine_names: str = "abc") -> Iterator[Sites]:
    """Yields fresh machines that reach each other directly, and all resolve clinic's names."""
    systems = [WITH_FLOWER, *["13"] * (len(machine_names) - 1)]
    with founders_with(systems, lambda: nullcontext(network), machine_names) as (founders, servers):
        sites = Sites(founders, dict(zip(NAMES, servers, strict=False)), servers[len(NAMES) :])
        for server in servers:
            server.operator.environment = {**server.operator.environment, **SETTINGS}
        for host, reachable in sites.reachable.items():
            reachable.operator.environment = {**reachable.operator.environment, "ADDRESS": host}
            for server in servers:
                server.says(f"echo {wire_of(reachable).address} {host} >> /etc/hosts")
        yield sites


@contextmanager
def closed_sites(network: Wires, machine_names: str = "abc") -> Iterator[Sites]:
    """Yields fresh machines behind their firewalls."""
    with open_sites(network, machine_names) as sites, ExitStack() as stack:
        hosts = {host: wire_of(server).address for host, server in sites.reachable.items()}
        network.filter("ether type ip6 drop")
        for address in hosts.values():
            network.filter(f"ip daddr {address} ip protocol != tcp drop", f"ip daddr {address} {_OPENING} tcp dport != 443 drop")
        proxies = {}
        for name, rules in {"lab": Rules(hosts=hosts, login=LOGIN), "city": Rules(hosts=hosts, opens_tls=PUBLIC)}.items():
            server = sites.servers[name]
            server.says("sed -i /clinic.example/d /etc/hosts")
            wire = network.add()
            directory = sites.founders.organisations.cluster.directory / f"proxy-{name}"
            running = squid(directory, rules, address=wire.address, port=PROXY_PORT, namespace=wire.namespace)
            proxies[name] = stack.enter_context(running)
            network.filter(*_only_to(wire.address, wire_of(server).address))
        yield replace(sites, proxies=proxies)


def _only_to(proxy: str, machine: str) -> list[str]:
    return [
        f"ip saddr {machine} ip daddr {proxy} tcp dport {PROXY_PORT} accept",
        f"ip daddr {machine} ip saddr {proxy} tcp sport {PROXY_PORT} accept",
        f"ip saddr {machine} drop",
        f"ip daddr {machine} drop",
    ]
