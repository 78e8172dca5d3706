"""Makes this machine pass on Instances' packets where other programs' rules would keep them back.

Docker makes iptables drop whatever Docker does not know, and ufw makes it drop what comes to the machine. firewalld refuses, by
rules of its own, what comes from no trusted zone. Veil's nftables rules have already judged what instances may send. So the rules
here let all their addresses pass, and reach the machine's ports that are meant for them. A program that is missing blocks
nothing. Source: iptables(8), firewall-cmd(1), ip-sysctl.
"""

import asyncio
from collections.abc import Collection
from ipaddress import IPv4Network
from pathlib import Path

from veil.base import presence
from veil.base.processes import subprocesses
from veil.host.runtime.machine.nft import may_have_table

_FIREWALLD = "firewalld"
_TRUSTED = "--zone=trusted"

LOCK_S = 5
"""How long iptables waits for others that change rules."""

SETTINGS = Path("/proc/sys/net")


async def let_pass(subnet: IPv4Network, ports: Collection[int]) -> None:
    """Adds the rules that let ``subnet`` pass, also after another program's new rules dropped them.

    ``ports`` are the machine's own that are for ``subnet``. One listing finds the rules that are there; iptables is asked about
    each other one, because it may print a rule in other words.
    """
    listed = (await _ask("iptables", "-w", str(LOCK_S), "-S") or "").splitlines()
    for rule in _rules(subnet, ports):
        if " ".join(("-A", *rule)) not in listed and not await _iptables("-C", *rule):
            await _iptables("-I", *rule)
    zones = await _zones()
    if zones and str(subnet) not in zones:
        await _ask("firewall-cmd", _TRUSTED, f"--add-source={subnet}")


async def let_pass_no_more(subnet: IPv4Network, ports: Collection[int]) -> None:
    """Removes the rules of :func:`let_pass`, if they are there."""
    for rule in _rules(subnet, ports):
        while await _iptables("-C", *rule) and await _iptables("-D", *rule):  # a restored dump can double them
            continue
    if str(subnet) in await _zones():
        await _ask("firewall-cmd", _TRUSTED, f"--remove-source={subnet}")


async def passing_rules(subnet: IPv4Network, ports: Collection[int]) -> list[str]:
    """Returns the rules of :func:`let_pass` that iptables has."""
    return [" ".join(rule) for rule in _rules(subnet, ports) if await _iptables("-C", *rule)]


def forward_packets() -> None:
    """Makes this machine pass on IPv4 packets that are for others. Raises OSError."""
    setting = SETTINGS / "ipv4" / "ip_forward"
    if setting.read_bytes().strip() != b"1":
        setting.write_bytes(b"1")


def lead_localhost(interface: str) -> None:
    """Lets this machine's 127.0.0.1 lead to ``interface``, where a rule says so. A missing interface is no error."""
    _set(f"ipv4/conf/{interface}/route_localnet", b"1")


def answer_for_others(interface: str) -> None:
    """Answers ARP on ``interface``, if it exists, for addresses behind other interfaces, so that their packets come here."""
    _set(f"ipv4/conf/{interface}/proxy_arp", b"1")


def ignore_routers(interface: str) -> None:
    """Keeps what is behind ``interface`` from giving this machine IPv6 routes. Does nothing without that interface or IPv6."""
    _set(f"ipv6/conf/{interface}/accept_ra", b"0")


def _set(name: str, value: bytes) -> None:
    setting = SETTINGS / name
    if presence.exists(setting):
        setting.write_bytes(value)


def _rules(subnet: IPv4Network, ports: Collection[int]) -> list[list[str]]:
    through = [["FORWARD", side, str(subnet), "-j", "ACCEPT"] for side in ("-s", "-d")]
    to = [["-p", protocol, "-m", protocol, "--dport", str(port)] for protocol in ("tcp", "udp") for port in ports]
    return through + [["INPUT", "-s", str(subnet), *port, "-j", "ACCEPT"] for port in to]


async def _zones() -> str:
    """Returns firewalld's rules for its zones; empty if it has none. It asks nft, as firewall-cmd takes half a second."""
    if not may_have_table(_FIREWALLD):
        return ""
    return await _ask("nft", "list", "chain", "inet", _FIREWALLD, "filter_FORWARD_ZONES") or ""


async def _iptables(*arguments: str) -> bool:
    """Runs iptables. True if it succeeded."""
    return await _ask("iptables", "-w", str(LOCK_S), *arguments) is not None


async def _ask(*command: str) -> str | None:
    """Runs a command and returns its output; None if it fails or is not installed.

    Its errors are dropped: they only say that a rule is missing, or that there are no rules.
    """
    pipe = asyncio.subprocess.PIPE
    quiet = asyncio.subprocess.DEVNULL
    try:
        process = await subprocesses.start(*command, stdout=pipe, stderr=quiet)
    except FileNotFoundError:
        return None
    printed, _ = await process.communicate()
    return printed.decode(errors="replace") if process.returncode == 0 else None
