"""Keeps the proxy of a founding command for the machine's services, which systemd starts without the shell's variables."""

import os
from collections.abc import Mapping
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.outbound.proxies import proxy_url
from veil.base.processes.child import PROXY
from veil.base.settings import env_file
from veil.base.settings.loading import read_env_file

FILE = Path("/etc/default/veil-node")
"""The units of the node and of the chain both read this file."""

_FOR_HTTPS = frozenset(("HTTPS_PROXY", "https_proxy"))


def stored_proxy() -> dict[str, str]:
    """Returns the proxy's variables that the services get. Raises ConfigInvalid."""
    return {name: value for name, value in read_env_file(FILE).items() if name in PROXY}


def has_proxy() -> bool:
    """True if this process has a proxy for HTTPS."""
    return bool(_own_value("HTTPS_PROXY"))


def is_proxy_declined() -> bool:
    """True if this process has HTTPS_PROXY, and no spelling of it has a value."""
    return {os.environ[name] for name in _FOR_HTTPS & os.environ.keys()} == {""}


def use_stored_proxy() -> None:
    """Gives this process the services' proxy in place of its own. Raises ConfigInvalid."""
    use_proxy(stored_proxy())


def use_proxy(variables: Mapping[str, str]) -> None:
    """Gives this process the proxy in ``variables`` in place of its own, and none of their other values."""
    for name in PROXY:
        os.environ.pop(name, None)
        if name in variables:
            os.environ[name] = variables[name]


def store_proxy() -> bool:
    """Stores this process's proxy, if it has one, for root alone. Returns True if the file changed. Raises OSError."""
    if not has_proxy():
        return False
    values = {"HTTPS_PROXY": proxy_url(_own_value("HTTPS_PROXY")), "NO_PROXY": "".join(_own_value("NO_PROXY").split())}
    stored = stored_proxy()
    names = [name for name in PROXY if name in stored or name in values]  # a stored name in small letters would win
    wanted = stored | {name: values[name.upper()] for name in names if values[name.upper()]}
    if wanted == stored:
        FILE.chmod(0o600)
        return False
    text = env_file.decoded(FILE.read_bytes()) if presence.exists(FILE) else ""
    replace_file(FILE, env_file.with_values(text, wanted).encode())
    return True


def forget_proxy() -> bool:
    """Empties the services' proxy for HTTPS. Returns True if they had one. Raises ConfigInvalid, OSError.

    NO_PROXY stays, because it also limits an HTTP_PROXY that the operator has added.
    """
    emptied = {name: "" for name, value in stored_proxy().items() if value and name in _FOR_HTTPS}
    if not emptied:
        return False
    replace_file(FILE, env_file.with_values(env_file.decoded(FILE.read_bytes()), emptied).encode())
    return True


def _own_value(name: str) -> str:
    return os.environ.get(name.lower(), os.environ.get(name, ""))
