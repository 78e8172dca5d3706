"""Reads logins of registries as ``docker login`` writes them: ``{"auths": {registry: {"auth": base64 of user:password}}}``.

The node's logins are in a file, which is read for each pull, so that a change needs no restart; one that others may read is
refused. A workload's own logins come with its sealed template. A login is used for the registry it stands under and for no other.
Programs that keep logins (``credsStore``, ``credHelpers``) are not run; if an image is refused, the error names the program.
"""

import base64
import binascii
import json
import re
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from veil.base.types import Secret
from veil.errors import ImageUnavailable

FILE_MAX_BYTES = 1 << 20
_MALFORMED = (ValueError, AttributeError, TypeError, binascii.Error)
_DOCKER_HUB = ("docker.io", "index.docker.io", "registry-1.docker.io")


NONE = Secret(b"")


@dataclass(frozen=True, slots=True)
class RegistryLogin:
    """A name and a password, or an identity token (a refresh token of OAuth 2) instead of the password."""

    username: str = field(repr=False)
    password: Secret = NONE
    identity_token: Secret = NONE
    sealed: bool = False
    """True for a workload's own login, whose user name no message shows."""
    program: str = ""
    """This program keeps the login, if there is none here."""

    @property
    def words(self) -> str:
        """How a message names the login's owner."""
        return "the workload's own login" if self.sealed else self.username or "the identity token"

    @property
    def basic(self) -> str:
        """The header for basic authentication (RFC 7617)."""
        return "Basic " + base64.b64encode(self.username.encode() + b":" + self.password.reveal()).decode()


def usable(login: RegistryLogin | None) -> RegistryLogin | None:
    """Returns the login, or None if a program keeps it."""
    return None if login is None or login.program else login


def credential_helper_hint(login: RegistryLogin | None) -> str:
    """Returns a remark for an error message that names the program which keeps the login; empty if no program does."""
    if login is None or not login.program:
        return ""
    return (
        f" (its login is kept by docker-credential-{login.program}, which Veil does not run: put the login itself into the file)"
    )


@dataclass(frozen=True, slots=True)
class Logins:
    """Holds a workload's own logins, as the texts of such files. The first with a login for a registry counts."""

    texts: tuple[Secret, ...] = ()

    def find(self, registry: str, repository: str = "") -> RegistryLogin | None:
        """Returns the login for an image of ``registry`` (host[:port]), or one that names the program that keeps it.

        Raises ImageUnavailable for a malformed text.
        """
        try:
            matches = (_find(text.reveal(), registry, repository) for text in self.texts)
            logins = [login for login in matches if login is not None]
            login = next(filter(usable, logins), logins[0] if logins else None)
        except _MALFORMED as error:
            raise ImageUnavailable(
                "the workload's registry logins cannot be used: they are not in the format that docker login writes",
                hint="correct config.json in the secret that imagePullSecrets names",
            ) from error
        return None if login is None else replace(login, sealed=True)


def login_for(path: Path | None, registry: str, repository: str = "") -> RegistryLogin | None:
    """Returns the login for an image of ``registry`` (host[:port]), or one that names its program; None when there is none.

    Blocks. Raises ImageUnavailable if the file is unusable.
    """
    if path is None:
        return None
    try:
        if path.stat().st_mode & 0o077:
            raise _unusable_file("other users can read it", "chmod 600 it")
        return _find(path.read_bytes()[:FILE_MAX_BYTES], registry, repository)
    except OSError as error:
        raise _unusable_file(error.strerror or "it cannot be read", "see VEIL_REGISTRY_CREDENTIALS") from error
    except _MALFORMED as error:
        raise _unusable_file("it is not in the format that docker login writes", "see VEIL_REGISTRY_CREDENTIALS") from error


def login_to_use(own: RegistryLogin | None, path: Path | None, registry: str, repository: str) -> RegistryLogin | None:
    """Returns the caller's own login, else that of the node's file ``path``.

    Blocks. Raises ImageUnavailable if the file is unusable.
    """
    if usable(own):
        return own
    node_login = login_for(path, registry, repository)
    return node_login if usable(node_login) or own is None else own


def _find(text: bytes, registry: str, repository: str) -> RegistryLogin | None:
    """Returns the login of the entry that matches the image most closely. If that entry is empty, no other entry is tried."""
    document = json.loads(text)
    image = f"{registry}/{repository}"
    fitting = [(name, entry) for name, entry in (document.get("auths") or {}).items() if _is_for(_place(name), image)]
    entry = max(fitting, key=lambda named_entry: len(_place(named_entry[0])), default=("", None))[1]
    if entry:
        return _login(entry)
    helper = (document.get("credHelpers") or {}).get(registry) or (document.get("credsStore") if entry is not None else None)
    return RegistryLogin("", program=str(helper)) if helper else None


def _place(name: str) -> str:
    """Returns the host and path in an entry's name, which may also have a scheme and the API's version."""
    place = re.sub(r"/v[12]/?$", "", name.partition("://")[2] if "://" in name else name).rstrip("/")
    host, slash, path = place.partition("/")
    return f"{'docker.io' if host in _DOCKER_HUB else host}{slash}{path}"


def _is_for(place: str, image: str) -> bool:
    """True if ``place`` covers the image.

    It can be ``registry``, ``registry/team`` (podman) or ``*.registry`` (Kubernetes; one label for each star).
    """
    wanted = place.split("/")
    parts = image.split("/")
    hosts = wanted[0].split("."), parts[0].split(".")
    same_host = len(hosts[0]) == len(hosts[1]) and all(map(fnmatchcase, hosts[1], hosts[0]))
    return same_host and wanted[1:] == parts[1 : len(wanted)]


def _login(entry: dict[str, Any]) -> RegistryLogin:
    text = str(entry.get("auth", "")).rstrip("=")
    decoded = base64.b64decode(text + "=" * (-len(text) % 4), validate=True).decode().rstrip("\0")
    name, colon, password = decoded.partition(":")
    name = str(entry.get("username", name))
    password = str(entry.get("password", password))
    token = str(entry.get("identitytoken", ""))
    if not token and not (name and (colon or password)):
        raise ValueError("neither a password nor a token")
    return RegistryLogin(name, Secret(password.encode()), Secret(token.encode()))


def _unusable_file(why: str, hint: str) -> ImageUnavailable:
    return ImageUnavailable(f"the node's file of registry logins cannot be used: {why}", hint=hint)
