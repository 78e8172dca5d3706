"""Reads the addresses by which kustomizations name folders of other repositories. Pure.

Source: "remote targets" in kustomize's examples/remoteBuild.md.
"""

import re
from typing import NamedTuple
from urllib.parse import parse_qs

from veil.errors import InvalidInput

_REMOTE = re.compile(r"(git::)?([a-z]+://|[\w.-]+@[\w.-]+[:/]|github\.com[:/])")
_ENDS_OF_REPOSITORY = (r"(.*?/_git/[^/]+)(.*)", r"(.*?)//(.*)", r"(.*?\.git)(/.*|)", r"([^/]+/[^/]+/[^/]+)(.*)")


class RemoteBase(NamedTuple):
    url: str
    ref: str
    path: str


def is_remote(entry: str) -> bool:
    """True if kustomize would fetch the entry."""
    return bool(_REMOTE.match(entry))


def remote_base(entry: str) -> RemoteBase:
    """Returns what an entry such as ``https://HOST/TEAM/REPOSITORY//FOLDER?ref=TAG`` names. Raises InvalidInput."""
    address, _, query = entry.removeprefix("git::").partition("?")
    scheme, _, rest = address.rpartition("://")
    if not scheme:
        scheme = "ssh" if "@" in rest else "https"
        rest = rest.replace(":", "/", 1)
    options = parse_qs(query)
    for pattern in _ENDS_OF_REPOSITORY:
        if match := re.fullmatch(pattern, rest):
            return RemoteBase(
                f"{scheme}://{match[1]}", (options.get("ref") or options.get("version") or [""])[0], match[2].strip("/")
            )
    raise InvalidInput("names no repository: write https://HOST/TEAM/REPOSITORY//FOLDER?ref=TAG")
