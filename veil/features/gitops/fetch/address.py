"""Says where a repository is and which credentials open it."""

from typing import Any
from urllib.parse import SplitResult, unquote, urlsplit

import msgspec

from veil.base.outbound.hosts import ANYWHERE, Hosts
from veil.base.outbound.servers import Server
from veil.base.types import Secret
from veil.errors import GitUnavailable
from veil.model.manifest.git_sources import check_url

ANY_USERNAME = "git"
"""This user name is sent with a token. Servers require a name, but ignore it."""


class Credentials(msgspec.Struct, frozen=True, kw_only=True):
    """Holds a user name and a password, a token (as the password alone), or the private key for ssh.

    The password and the key cannot be printed.
    """

    username: str = ""
    password: Secret | None = None
    private_key: Secret | None = None

    def login(self) -> tuple[str, bytes] | None:
        """Returns user name and password for https."""
        return None if self.password is None else (self.username or ANY_USERNAME, self.password.reveal())

    def key_file(self) -> bytes | None:
        """Returns the private key as OpenSSH takes it: it refuses CRLF, and a file without its last newline."""
        if self.private_key is None:
            return None
        return self.private_key.reveal().replace(b"\r\n", b"\n").strip() + b"\n"


def addresses_of(hosts: Hosts, name: str, port: int) -> list[str]:
    """Returns where to connect to, the best first; blocks. Raises Forbidden, GitUnavailable."""
    try:
        return hosts.addresses_of(Server(name), port)
    except OSError as error:
        raise GitUnavailable(f"{name} cannot be reached: {error}", hint="check the URL and the network") from None


class Remote(msgspec.Struct, frozen=True, kw_only=True):
    """Names a repository. Raises InvalidInput for an address that is not https, ssh or file, or that holds a password."""

    url: str
    credentials: Credentials = Credentials()
    known_hosts: str = ""
    """Holds the server's ssh keys, as in a file of that name; a host may have several."""
    ca: str = ""
    """Holds certificates (PEM) of the only authorities to trust; without them, those of the system."""
    hosts: Hosts = ANYWHERE
    """Says which servers this node lets sources read from."""

    def __post_init__(self) -> None:
        check_url(self.url)

    @classmethod
    def of(cls, spec: dict[str, Any], hosts: Hosts = ANYWHERE) -> Remote:
        """Returns the repository that the spec of a GitSource names."""
        given = spec.get("credentials") or {}
        secrets = {name: Secret(given[name].encode()) for name in ("password", "token", "privateKey") if name in given}
        credentials = Credentials(
            username=given.get("username", ""),
            password=secrets.get("token") or secrets.get("password"),
            private_key=secrets.get("privateKey"),
        )
        known_hosts = given.get("knownHosts", "")
        ca = given.get("ca", "")
        return cls(url=spec["url"], credentials=credentials, known_hosts=known_hosts, ca=ca, hosts=hosts)

    @property
    def parts(self) -> SplitResult:
        return urlsplit(self.url)

    @property
    def host(self) -> str:
        """Returns the server as messages name it."""
        return self.parts.hostname or "this machine"

    @property
    def path(self) -> str:
        """Returns the repository on its server, or on this machine."""
        return unquote(self.parts.path)
