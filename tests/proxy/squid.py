"""Runs Debian's Squid as a site's proxy. `make .setup/squid` unpacks it, so it is never a service of the machine.

It allows CONNECT to one port alone, as Squid's default file does, and resolves only the names that the test gives it.
"""

import os
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote

from tests.doubles.ports import free_port
from tests.proxy.authority import Authority
from tests.waiting import blocking_until

UNPACKED = Path(__file__).parents[2] / ".setup" / "squid"
WHY_NOT = "" if UNPACKED.exists() else "`make .setup/squid` fetches Squid"

_HELPERS = UNPACKED / "usr/lib/squid"
_APART = (
    *("unshare", "--map-root-user", "--mount", "sh", "-ec"),
    'mount -t tmpfs tmpfs /dev/shm; exec unshare --map-user=13 --map-group=13 "$@"',
    "sh",
)
"""A killed Squid leaves its shared memory behind. And as root it would become a user who cannot read the test's folders."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """What a proxy allows. It answers 403 for a host that is not in ``hosts``, and 407 without ``login``.

    With ``opens_tls`` it reads every request, passes no WebSocket, and accepts only servers of that authority.
    """

    hosts: Mapping[str, str] = field(default_factory=dict)
    """The address of each name. An IP address that clients ask for stands for itself."""
    connect_port: int = 443
    login: tuple[str, str] | None = None
    opens_tls: Authority | None = None


@dataclass(frozen=True, slots=True)
class Request:
    """One line of the access log. Squid writes it when the request has ended. ``user`` is "-" without a login."""

    client: str
    status: int
    method: str
    url: str
    user: str


class Squid:
    """Listens at ``address`` in the named network ``namespace``, or else in that of the calling thread.

    ``authority`` signs the certificates that clients see when it opens TLS. New ``rules`` hold from the next start.
    """

    def __init__(self, directory: Path, rules: Rules, *, address: str, port: int, namespace: str | None) -> None:
        self.rules = rules
        self.address = address
        self.port = port
        self.authority = Authority("inspection")
        self._directory = directory
        self._entering = ("nsenter", f"--net=/run/netns/{namespace}") if namespace else ()
        self._process: subprocess.Popen[bytes] | None = None
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "access.log").touch()

    @property
    def url(self) -> str:
        """The value of HTTPS_PROXY, with the login."""
        login = ":".join(quote(part, safe="") for part in self.rules.login) + "@" if self.rules.login else ""
        return f"http://{login}{self.address}:{self.port}"

    def start(self) -> None:
        """Returns when it listens."""
        assert self._process is None, "it runs already"
        configuration = self._write("squid.conf", "\n".join([*self._basics(), *self._access(), *self._listening()]))
        program = max((UNPACKED / "usr/sbin").glob("squid*"))
        libraries = ":".join(map(str, UNPACKED.glob("usr/lib/*-linux-gnu")))
        log = self._directory / "squid.log"
        with log.open("wb") as output:
            process = subprocess.Popen(
                [*self._entering, *_APART, program, "-N", "-d1", "-f", configuration],
                env=os.environ | {"LD_LIBRARY_PATH": libraries},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        self._process = process
        blocking_until(lambda: "Accepting" in log.read_text() or process.poll() is not None, state=log.read_text)
        assert process.poll() is None, log.read_text()

    def stop(self) -> None:
        """Kills it, which breaks every connection. Its helpers end with their input."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    def restart(self) -> None:
        self.stop()
        self.start()

    def access_log(self) -> list[Request]:
        """Returns the requests of all its starts."""
        *lines, _unfinished = (self._directory / "access.log").read_text().split("\n")
        return [Request(client, int(status), method, url, user) for client, status, method, url, user in map(str.split, lines)]

    def _basics(self) -> list[str]:
        hosts = "\n".join(f"{address} {name}" for name, address in self.rules.hosts.items() if name != address)
        return [
            f"hosts_file {self._write('hosts', hosts)}",
            "dns_nameservers 127.0.0.1",
            "visible_hostname proxy.example",
            "logformat short %>a %>Hs %rm %ru %un",
            f"access_log stdio:{self._directory}/access.log short",
            *("cache_log /dev/null", "pid_filename none", "netdb_filename none", "pinger_enable off"),
            *("cache deny all", "cache_mem 0", "max_filedescriptors 4096"),
            f"mime_table {UNPACKED}/usr/share/squid/mime.conf",
            f"icon_directory {UNPACKED}/usr/share/squid/icons",
            f"error_directory {UNPACKED}/usr/share/squid-langpack/en",
            f"err_page_stylesheet {UNPACKED}/etc/squid/errorpage.css",
            f"unlinkd_program {_HELPERS}/unlinkd",
        ]

    def _access(self) -> list[str]:
        lines = [f"acl SSL_ports port {self.rules.connect_port}", "http_access deny !SSL_ports"]
        if self.rules.login:
            user, password = self.rules.login
            digest = subprocess.check_output(["openssl", "passwd", "-apr1", "-stdin"], input=password, text=True).strip()
            lines += [f"auth_param basic program {_HELPERS}/basic_ncsa_auth {self._write('passwords', f'{user}:{digest}')}"]
            lines += ["acl staff proxy_auth REQUIRED", "http_access deny !staff"]
        if self.rules.hosts:
            lines += [f"acl members dstdomain -n {' '.join(self.rules.hosts)}", "http_access allow members"]
        return [*lines, "http_access deny all"]

    def _listening(self) -> list[str]:
        port = f"http_port {self.address}:{self.port}"
        if self.rules.opens_tls is None:
            return [port]
        signing = self._write("inspection.pem", self.authority.key_and_certificate)
        return [
            f"{port} ssl-bump tls-cert={signing} generate-host-certificates=on",
            f"sslcrtd_program {_HELPERS}/security_file_certgen",
            "sslcrtd_children 1 startup=1",
            f"tls_outgoing_options cafile={self._write('trusted.pem', self.rules.opens_tls.certificate)} default-ca=off",
            *("acl first at_step SslBump1", "ssl_bump peek first", "ssl_bump bump all"),
        ]

    def _write(self, name: str, text: str) -> Path:
        path = self._directory / name
        path.write_text(text + "\n")
        return path


@contextmanager
def squid(
    directory: Path, rules: Rules, *, address: str = "127.0.0.1", port: int | None = None, namespace: str | None = None
) -> Iterator[Squid]:
    """Runs a :class:`Squid` with its files in ``directory``, on ``port`` or a free one."""
    proxy = Squid(directory, rules, address=address, port=port or free_port(), namespace=namespace)
    try:
        proxy.start()
        yield proxy
    finally:
        proxy.stop()
