"""Reads a machine's address from its one source, VEIL_LIBP2P_ANNOUNCE in `node.env`.

Other files name the address that the machine had when they were written. That one counts only while `node.env` names none: on a
witness, and on a machine that is not yet a member.
"""

from collections.abc import Iterable
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from veil.base.settings.loading import ENV_FILE, read_env_file
from veil.cluster.mesh.addresses import parse_place, split_peer
from veil.errors import ConfigInvalid

SETTING = "VEIL_LIBP2P_ANNOUNCE"


def own_address(directory: Path, stored: str) -> str:
    """Returns the first host that the node in ``directory`` announces, or ``stored`` if it announces that too, or none."""
    hosts = []
    spelled = stored
    with suppress(ConfigInvalid):  # the node reports a faulty file, which must not stop the chain for all members
        hosts = hosts_in(read_env_file(directory / ENV_FILE).get(SETTING, "").split(","))
    with suppress(ValueError):
        spelled = str(ip_address(stored))
    return hosts[0] if hosts and spelled not in hosts else stored


def hosts_in(multiaddrs: Iterable[str]) -> list[str]:
    """Returns the hosts of those that are valid."""
    hosts = []
    for text in multiaddrs:
        with suppress(ConfigInvalid):
            hosts.append(parse_place(split_peer(text.strip())[0]).host)
    return hosts
