"""Writes what haproxy needs to serve the sites and the tunnel of this machine: its configuration and its other files. Pure.

haproxy looks a host up in one table and the path below it in two others. So rules cost a request nothing, and no name that a user
wrote stands where it could be a directive. Its worker is confined to a directory that has nothing but sockets, one for each port
of a service, and has no rights outside.

Source: https://docs.haproxy.org/2.6/configuration.html. The longest entry of a ``map_beg`` that fits is found first; of a
``map_end``, the first in the file.
"""

import hashlib
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec import structs

from veil.cluster.dialling import tunnel
from veil.host.services.state import CarrierState, Site, SiteRoute

CONFIGURATION = "haproxy.cfg"
CERTIFICATES = "certificates.list"
HOSTS = "hosts.map"
CHALLENGES = "challenges.map"
REDIRECTS = "redirects.map"
EXACT = "exact.map"
PREFIX = "prefix.map"
SUFFIXES = "suffixes.map"
WIDER = "wider.map"
SOCKETS = "sockets"
"""The directory to which haproxy's worker is confined."""

TUNNEL = "tunnel"
"""This names the tunnel's backend, and its socket in SOCKETS."""

TUNNEL_REQUESTS_PER_S = 2000
"""How many requests one address may send to the tunnel. A request carries what has come together within a round trip."""

CONNECTIONS_MAX = 4096
"""How many connections of clients haproxy holds at a time. Each takes up to 33 kB while it transfers data."""

CLIENT_CONNECTIONS_MAX = 1024
"""How many connections may come from one address, behind which there may be a whole company or another proxy. The rest are for
all other clients."""

CLIENT_BITS = (32, 64)
"""How many bits of an address name one client: with IPv4 all, with IPv6 those of its network, which has 2^64 addresses."""

LEAVES = r"(^|/|\\|%(25)*(2f|5c))(\.|%(25)*2e)(\.|%(25)*2e)?((;|%(25)*3b)[^/]*)?(/|\\|%(25)*(2f|5c)|$)"
"""This matches a path with a part ``.`` or ``..``, however often it is encoded.

With such a part a client could leave what an Ingress opens, because the service resolves it and haproxy does not. Browsers
resolve it before they ask (RFC 3986, 5.2.4). Tomcat takes ``..;a`` for one.
"""

NOBODY = "nobody"
"""This backend gets the routes that lead to no existing port."""

ANY_HOST = "*"

_BY_SUFFIX = "s"
"""After a site's number, this names those of its routes that match hosts by suffix."""

_IS_FOR_TUNNEL = f"{{ path_beg {tunnel.PATH} }}"

_NO_SERVICE = 'http-request return status 503 content-type text/plain string "There is no such service.\\n"'


_HOST = re.compile(r"((\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?")
_PATH = re.compile(r"/[-A-Za-z0-9._~%!&',;:@=+/]*")
_PROOF = re.compile(r"[-_A-Za-z0-9]*")
"""Users' hosts, paths and thumbprints must match these patterns to get into the tables. None of them can end a word or a line."""


class WebPorts(NamedTuple):
    """This machine's ports for sites by HTTP and HTTPS, and for its tunnel; 0 for one that is not available."""

    http: int
    https: int
    tunnel: int = 0


def files(
    state: CarrierState, *, directory: Path, ports: WebPorts, user: tuple[int, int], has_ipv6: bool = False
) -> dict[str, str]:
    """Returns haproxy's files, by their names below ``directory``.

    ``user`` has the worker's ids. A site with an invalid name or path is left out.
    """
    state = structs.replace(
        state,
        sites=tuple(filter(_is_sound, state.sites)),
        certificates=tuple(
            certificate
            for certificate in state.certificates
            if certificate.hosts and all(map(_HOST.fullmatch, certificate.hosts))
        ),
    )
    contents = {CONFIGURATION: _configuration(state, directory, ports, user, has_ipv6)}
    numbers = {site: str(number) for number, site in enumerate(state.sites)}
    contents[HOSTS] = _table((site.host or ANY_HOST, number) for site, number in numbers.items())
    contents |= _path_tables(numbers) | _wildcard_tables(numbers)
    contents[CHALLENGES] = _table((site.host, site.thumbprint) for site in numbers if site.thumbprint)
    contents[REDIRECTS] = _table((number, "yes") for site, number in numbers.items() if site.redirect and ports.https)
    certificates = {f"{_digest(certificate.pem)}.pem": certificate for certificate in state.certificates}
    shares_port = state.tunnel is not None and ports.tunnel == ports.https
    reserved = state.tunnel.name if state.tunnel and shares_port and _HOST.fullmatch(state.tunnel.name) else ""
    names = {file: _name_filters(certificate.hosts, reserved) for file, certificate in certificates.items()}
    contents[CERTIFICATES] = _table((str(directory / file), " ".join(hosts)) for file, hosts in names.items() if hosts)
    if state.tunnel is not None and ports.tunnel:
        contents[_tunnel_certificate(state)] = state.tunnel.pem
    if ports.tunnel and shares_port:  # the first line is for all names that no site has a certificate for
        contents[CERTIFICATES] = f"{directory / _tunnel_certificate(state)} {reserved or '!*'}\n{contents[CERTIFICATES]}"
    return contents | {name: certificate.pem for name, certificate in certificates.items()}


def _name_filters(hosts: Sequence[str], reserved: str) -> list[str]:
    """Returns the names for which haproxy may show a site's certificate. It prefers a wildcard's ECDSA key to a name's RSA."""
    if not reserved:
        return list(hosts)
    others = [host for host in hosts if host not in ("", reserved)]
    return [*others, f"!{reserved}"] if any(host.startswith("*") for host in others) else others


def _tunnel_certificate(state: CarrierState) -> str:
    return f"{TUNNEL}-{_digest(state.tunnel.pem if state.tunnel else '')}.pem"


def socket_of(route: SiteRoute) -> str:
    """Returns the name in SOCKETS of a route's socket. It is short, as paths of sockets have to be."""
    return _digest(f"{route.service}:{route.port}")


def _is_sound(site: Site) -> bool:
    """True if a site's host, paths and thumbprint are safe to write. A node of an earlier version may have checked less well."""
    paths = all(_PATH.fullmatch(route.path) for route in site.ways)
    return paths and bool(_HOST.fullmatch(site.host) and _PROOF.fullmatch(site.thumbprint))


def _path_tables(numbers: dict[Site, str]) -> dict[str, str]:
    exact = []
    prefixes = []
    for site, number in numbers.items():
        for shares in _by_path(site):
            route = shares[0]
            for name in (number, number + _BY_SUFFIX) if route.by_suffix else (number,):
                if route.exact:
                    exact.append((name + route.path, _backend(shares)))
                else:
                    prefixes.append((name + route.path.rstrip("/") + "/", _backend(shares)))
    return {EXACT: _table(exact), PREFIX: _table(prefixes)}


def _wildcard_tables(numbers: dict[Site, str]) -> dict[str, str]:
    """Returns the wildcards by their suffixes, and for each site the next wider one, which gets what no path matches.

    The wider site is one of the same namespace: no other namespace may answer under a site's name.
    """
    wildcards = {(site.namespace, site.host): number + _BY_SUFFIX for site, number in numbers.items() if _matches_by_suffix(site)}
    suffixes = [(host.removeprefix("*"), name) for (_, host), name in wildcards.items() if host]
    wider = []
    for site, number in numbers.items():
        parts = site.host.split(".")
        for host in (*(".".join(["*", *parts[start:]]) for start in range(1, len(parts))), ""):
            if host != site.host and (name := wildcards.get((site.namespace, host))):
                wider += [(number, name), (number + _BY_SUFFIX, name)]
                break
    return {SUFFIXES: _table(sorted(suffixes, key=lambda line: -len(line[0]))), WIDER: _table(wider)}


def _matches_by_suffix(site: Site) -> bool:
    return any(route.by_suffix for route in site.ways)


def _by_path(site: Site) -> Iterable[list[SiteRoute]]:
    """Returns the routes that share each path."""
    shares: dict[tuple[str, bool], list[SiteRoute]] = {}
    for route in site.ways:
        shares.setdefault((route.path, route.exact), []).append(route)
    return shares.values()


def _backend(shares: Sequence[SiteRoute]) -> str:
    if len(shares) > 1:
        return _digest(" ".join(f"{socket_of(route)}*{route.weight}" for route in shares))
    return socket_of(shares[0]) if shares[0].port else NOBODY


def _split(shares: Sequence[SiteRoute]) -> Iterator[str]:
    """Yields a backend that draws a service for each request. haproxy's own weights end at 256, and a route's at a million."""
    yield f"backend {_backend(shares)}"
    yield f"    http-request set-var(txn.draw) rand({sum(route.weight for route in shares)})"
    start = 0
    for route in sorted(shares, key=lambda route: route.port):  # haproxy wants its own answers before the servers
        is_drawn = f"if {{ var(txn.draw) -m int {start}:{start + route.weight - 1} }}"
        if route.port:
            yield f"    use-server from{start} {is_drawn}"
            yield f"    server from{start} unix@/{socket_of(route)}"
        else:
            yield f"    {_NO_SERVICE} {is_drawn}"
        start += route.weight


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:24]


def _table(lines: Iterable[tuple[str, str]]) -> str:
    """Returns the text of a map file. The first line of a key counts."""
    values: dict[str, str] = {}
    for key, value in lines:
        values.setdefault(key, value)
    return "".join(f"{key} {value}\n" for key, value in values.items())


def _configuration(state: CarrierState, directory: Path, ports: WebPorts, user: tuple[int, int], has_ipv6: bool) -> str:
    lines = _for_sites(state, directory, ports, has_ipv6) if ports.http or ports.https else []
    if ports.tunnel not in (0, ports.https):
        lines += _frontend(TUNNEL, {ports.tunnel: f" ssl crt {directory / _tunnel_certificate(state)} alpn http/1.1"}, has_ipv6)
        lines += [f"    http-request deny deny_status 404 unless {_IS_FOR_TUNNEL}", f"    default_backend {TUNNEL}-streams"]
    if ports.tunnel:
        lines += [
            f"backend {TUNNEL}-streams",
            "    stick-table type ipv6 size 20k expire 1m store http_req_rate(1s),conn_cur",
            "    http-request track-sc1 src,ipmask({},{})".format(*CLIENT_BITS),
            f"    http-request deny deny_status 429 if {{ sc1_http_req_rate gt {TUNNEL_REQUESTS_PER_S} }}",
            f"    http-request deny deny_status 429 if {{ sc1_conn_cur gt {CLIENT_CONNECTIONS_MAX} }}",  # HTTP/2 has many in one
            "    http-request set-header X-Real-IP %[src]",
            f"    server carrier unix@/{TUNNEL}",
        ]
    settings = _GLOBAL.format(sockets=directory / SOCKETS, uid=user[0], gid=user[1], connections=CONNECTIONS_MAX)
    return settings + "".join(f"{line}\n" for line in lines)


def _frontend(name: str, options_by_port: dict[int, str], has_ipv6: bool) -> list[str]:
    """Returns the beginning of a frontend: its ports, and the limit for each client."""
    open_ports = [(port, options) for port, options in options_by_port.items() if port]
    return [
        f"frontend {name}",
        *(f"    bind *:{port}{options}" for port, options in open_ports),
        *(f"    bind :::{port} v6only{options}" for port, options in open_ports if has_ipv6),
        "    stick-table type ipv6 size 20k expire 1m store conn_cur",
        "    tcp-request connection track-sc0 src,ipmask({},{})".format(*CLIENT_BITS),
        f"    tcp-request connection reject if {{ sc0_conn_cur gt {CLIENT_CONNECTIONS_MAX} }}",
    ]


def _for_sites(state: CarrierState, directory: Path, ports: WebPorts, has_ipv6: bool) -> list[str]:
    def look_up(name: str) -> str:
        return f"map_str({directory / name})"

    has_tunnel = bool(ports.tunnel) and ports.tunnel == ports.https
    tls = f" ssl{'' if has_tunnel else ' strict-sni'} crt-list {directory / CERTIFICATES} alpn h2,http/1.1"
    to_tunnel = f"    http-request set-var(txn.to) str({TUNNEL}-streams) if {{ ssl_fc }} {_IS_FOR_TUNNEL}"
    port = "" if ports.https == 443 else f":{ports.https}"
    challenge = "{ path -m reg ^/\\.well-known/acme-challenge/[-_A-Za-z0-9]+$ }"
    splits = {_backend(shares): shares for site in state.sites for shares in _by_path(site) if len(shares) > 1}
    backends = {socket_of(route) for site in state.sites for route in site.ways if route.port}
    unrouted = "if !{ var(txn.to) -m found }"
    by_path = [
        f"    http-request set-var(txn.key) var(txn.site),concat(,txn.path) {unrouted}",
        f"    http-request set-var(txn.to) var(txn.key),{look_up(EXACT)} {unrouted}",
        f"    http-request set-var(txn.to) var(txn.key),concat(/),map_beg({directory / PREFIX}) {unrouted}",
    ]
    by_wider_site = [f"    http-request set-var(txn.site) var(txn.site),{look_up(WIDER)} {unrouted}", *by_path]
    wildcard_depths = {site.host.count(".") for site in state.sites if _matches_by_suffix(site)}
    return [
        *_frontend("sites", {ports.http: "", ports.https: tls}, has_ipv6),
        *[to_tunnel] * has_tunnel,
        f"    http-request deny deny_status 400 if {{ path -m reg -i {_quoted(LEAVES)} }}",
        "    http-request set-var(txn.host) req.hdr(host),host_only,lower",
        # an issuer of certificates asks by HTTP, and is answered whatever else is below that path
        f"    http-request set-var(txn.proof) var(txn.host),{look_up(CHALLENGES)}",
        "    http-request return status 200 content-type text/plain lf-string %[path,field(4,/)].%[var(txn.proof)]"
        f" if {{ var(txn.proof) -m found }} {challenge}",
        f"    http-request set-var(txn.site) var(txn.host),{look_up(HOSTS)}",
        f'    http-request set-var(txn.site) var(txn.host),regsub("^[^.]*","*"),{look_up(HOSTS)}'
        " if !{ var(txn.site) -m found }",
        f"    http-request set-var(txn.site) var(txn.host),map_end({directory / SUFFIXES}) if !{{ var(txn.site) -m found }}",
        f"    http-request set-var(txn.site) str({ANY_HOST}),{look_up(HOSTS)} if !{{ var(txn.site) -m found }}",
        f"    http-request redirect code 308 location https://%[var(txn.host)]{port}%[pathq]"
        f" if !{{ ssl_fc }} {{ var(txn.site),{look_up(REDIRECTS)} -m found }}",
        "    http-request set-var(txn.path) path",
        *by_path,
        *by_wider_site * len(wildcard_depths),
        '    http-request return status 404 content-type text/plain string "Nobody serves this address.\\n"'
        " if !{ var(txn.to) -m found }",
        "    http-request set-header X-Forwarded-For %[src]",
        "    http-request set-header X-Real-IP %[src]",
        "    http-request set-header X-Forwarded-Host %[req.hdr(host)]",
        "    http-request set-header X-Forwarded-Port %[dst_port]",
        "    http-request set-header X-Forwarded-Proto http",
        "    http-request set-header X-Forwarded-Proto https if { ssl_fc }",
        "    http-request del-header Forwarded",
        "    http-request del-header Proxy",  # CGI programs would take it for HTTP_PROXY
        "    http-request del-header ^x.*_ -m reg",  # and X_Real_IP for X-Real-IP
        "    use_backend %[var(txn.to)]",
        f"backend {NOBODY}",
        f"    {_NO_SERVICE}",
        *(f"backend {name}\n    server services unix@/{name}" for name in sorted(backends)),
        *(line for shares in splits.values() for line in _split(shares)),
    ]


def _quoted(text: str) -> str:
    """Returns the text as one word of the configuration, of which nothing is expanded."""
    return f"'{text}'"


_GLOBAL = """\
global
    log stdout format raw daemon err
    noreuseport
    nbthread 2
    maxconn {connections}
    chroot {sockets}
    uid {uid}
    gid {gid}
    ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets
defaults
    mode http
    log global
    http-reuse never
    timeout connect 15s
    timeout http-request 30s
    timeout http-keep-alive 60s
    timeout client 1h
    timeout server 1h
    timeout tunnel 24h
    http-error status 502 content-type text/plain string "Nobody answers behind this address for now.\\n"
"""
