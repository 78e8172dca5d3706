"""Reads a machine's address from its one source, VEIL_LIBP2P_ANNOUNCE in `node.env`.

Other files name the address that the machine had when they were written. That one counts only while `node.env` names none: on a
witness, and on a machine that is not yet a member.
"""

from collections.abc import Iterable
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from veil.base.settings.loading import ENV_FILE, read_env_file
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.errors import ConfigInvalid

SETTING = "VEIL_LIBP2P_ANNOUNCE"


def own_address(directory: Path, stored: MachineAddress) -> MachineAddress:
    """Returns the tunnel that the node in ``directory`` announces, or else its first host.

    It keeps the ``stored`` host if the node announces that too, or none.
    """
    announced = []
    spelled = stored.host
    with suppress(ConfigInvalid):  # the node reports a faulty file, which must not stop the chain for all members
        announced = read_env_file(directory / ENV_FILE).get(SETTING, "").split(",")
    with suppress(ValueError):
        spelled = str(ip_address(stored.host))
    if not (hosts := hosts_in(announced)):
        return stored
    return tunnel_in(announced) or MachineAddress(stored.host if spelled in hosts else hosts[0])


def hosts_in(multiaddrs: Iterable[str]) -> list[str]:
    """Returns the hosts of those that are valid."""
    return list(dict.fromkeys(place.host for place in places_in(multiaddrs)))
