"""Says where the machine's programs are looked for."""

import os

_SBIN = "/usr/local/sbin:/usr/sbin:/sbin"


def search_path() -> str:
    """Returns PATH with the directories where runc and haproxy are, which a user's often lacks."""
    return os.environ.get("PATH", os.defpath) + os.pathsep + _SBIN
