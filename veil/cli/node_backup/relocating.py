"""Rewrites the settings of a backup for another address and another directory."""

import re
from collections.abc import Mapping

from veil.cluster.mesh.addresses import TcpAddress
from veil.cluster.mesh.loopback import is_dev_machine, listen_host

_MULTIADDRS = ("VEIL_LIBP2P_ANNOUNCE", "VEIL_LIBP2P_LISTEN")
_LISTENERS = ("VEIL_SERVICES_LISTEN", "VEIL_API_LISTEN", "VEIL_CONSOLE_LISTEN")


def at_address(settings: Mapping[str, str], old: str, new: TcpAddress) -> dict[str, str]:
    """Returns the settings with ``new`` wherever they name the machine by its ``old`` address. Ports stay."""
    moved = dict(settings)
    announce, listen = _MULTIADDRS
    if not old:
        return moved | {announce: str(new)}
    for name in settings.keys() & _MULTIADDRS:
        place = f"/{new.kind}/{new.host}/" if new.ip or name == announce else f"/ip4/{listen_host(new.host)}/"
        moved[name] = re.sub(rf"/\w+/{re.escape(old)}/", place, settings[name])
    if new.kind == "ip6" and listen in moved and "/ip6/" not in moved[listen]:
        moved[listen] = moved[listen].replace("/ip4/0.0.0.0/", "/ip6/::/")
    for name in settings.keys() & _LISTENERS:
        host, _, port = settings[name].rpartition(":")
        if host.strip("[]") == old:
            moved[name] = f"[{new.host}]:{port}" if new.kind == "ip6" else f"{new.host}:{port}"
    names = [name.strip() for name in settings.get("VEIL_API_NAMES", "").split(",")]
    if old in names and old != new.host:  # the old name stays in the certificate, for kubeconfigs that still reach it
        names.insert(names.index(old), new.host)
        moved["VEIL_API_NAMES"] = ",".join(dict.fromkeys(names))
    if is_dev_machine(old) and "VEIL_CHAIN_RPC" in settings:
        moved["VEIL_CHAIN_RPC"] = settings["VEIL_CHAIN_RPC"].replace(f"//{old}:", f"//{listen_host(new.host, '127.0.0.1')}:")
    return moved


def in_directory(settings: Mapping[str, str], old: str, new: str) -> dict[str, str]:
    """Returns the settings with each path below ``old`` moved to ``new``."""
    old_prefix = re.compile(rf"(?<![^,=\s]){re.escape(old)}(?=/|$)")
    return {name: old_prefix.sub(lambda _: new, value) for name, value in settings.items()}
