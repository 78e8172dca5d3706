"""Keeps a part from package registries, and from the network of other parts."""

import subprocess
from functools import cache

NO_INSTALLS = {"PIP_NO_INDEX": "1", "UV_OFFLINE": "1", "GOPROXY": "off", "npm_config_offline": "true", "MAMBA_OFFLINE": "true"}
"""With these variables a test that downloads a package fails on every machine. What it needs belongs in its part's tools."""

_IN_OWN_NETWORK = ("unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


@cache
def own_network_prefix() -> tuple[str, ...]:
    """Returns the words that run a command in a new network namespace, or none if this user cannot make one."""
    try:
        subprocess.run([*_IN_OWN_NETWORK, "true"], check=True, capture_output=True)
    except OSError, subprocess.CalledProcessError:
        return ()
    return _IN_OWN_NETWORK
