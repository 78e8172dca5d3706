"""Sets aside loopback addresses for the machines of `veil dev up --founded`.

These machines share one host. Each listens only at its own address, so all keep the usual ports, and no other host reaches them.
"""

from ipaddress import IPv4Address, IPv4Network

DEV_MACHINES = IPv4Network("127.86.0.0/16")
EVERYWHERE = "0.0.0.0"  # noqa: S104 - other members are anywhere


def is_dev_machine(address: str) -> bool:
    try:
        return IPv4Address(address) in DEV_MACHINES
    except ValueError:
        return False


def listen_host(address: str, usual: str = EVERYWHERE) -> str:
    """Returns where the machine at ``address`` opens a port that a machine of its own opens at ``usual``."""
    return address if is_dev_machine(address) else usual
