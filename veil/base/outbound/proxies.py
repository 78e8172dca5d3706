"""Finds the proxy for a request to the outside, from HTTPS_PROXY, HTTP_PROXY and NO_PROXY (and their lower-case forms)."""

import base64
import os
from collections.abc import Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import NamedTuple
from urllib.parse import quote, unquote_to_bytes, urlsplit
from urllib.request import getproxies, proxy_bypass

from veil.errors import RequestFailed

NOT_A_PROXY = "the proxy is not of the form http://USER:PASSWORD@HOST:PORT"

_CORRECT_IT = "correct HTTPS_PROXY or HTTP_PROXY of the node"
_USUAL_PORTS = {"http": 80, "https": 443}


def proxy_for(url: str) -> str | None:
    """Returns the proxy's URL, or None for a direct connection. This machine is always reached directly."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    proxies = getproxies()
    if not proxies.get(parts.scheme) or _is_here(host) or _is_in(host, proxies.get("no", "")):
        return None
    return None if proxy_bypass(parts.netloc.rpartition("@")[2]) else proxy_url(proxies[parts.scheme])


def proxy_url(text: str) -> str:
    """Returns a proxy as people write it in the form that libraries read: with a scheme, and with its login encoded."""
    scheme, has_scheme, rest = text.strip().partition("://")
    login, has_login, place = (rest if has_scheme else scheme).rpartition("@")
    encoded = ":".join(quote(unquote_to_bytes(os.fsencode(part)), safe="") for part in login.split(":", 1))
    return f"{scheme if has_scheme else 'http'}://{encoded}{has_login}{place}"


def split_login(proxy: str) -> tuple[str, dict[str, str]]:
    """Returns a proxy's URL without its login, and the header for that. Libraries put the URL into their errors."""
    scheme, _, rest = proxy.partition("://")
    login, _, place = rest.rpartition("@")
    if proxy_place(proxy) is None:  # without its host, the password would stand where the port belongs
        raise RequestFailed(NOT_A_PROXY, hint=_CORRECT_IT)
    pair = unquote_to_bytes(login if ":" in login else f"{login}:")
    return f"{scheme}://{place}", {"Proxy-Authorization": f"Basic {base64.b64encode(pair).decode()}"} if login else {}


class ProxyRoute(NamedTuple):
    """Holds aiohttp's arguments for one request. With TLS the login goes to the proxy alone, and else with the request."""

    proxy: str | None
    proxy_headers: dict[str, str] | None
    headers: dict[str, str]


def route_to(url: str) -> ProxyRoute:
    """Raises RequestFailed for a proxy that cannot be used."""
    if (proxy := proxy_for(url)) is None:
        return ProxyRoute(None, None, {})
    proxy, login = split_login(proxy)
    return ProxyRoute(proxy, login, {}) if urlsplit(url).scheme == "https" else ProxyRoute(proxy, login, login)


def for_libraries(variables: Mapping[str, str]) -> dict[str, str]:
    """Returns a child's variables with well-formed proxies. A library would quote a malformed one. Raises RequestFailed."""
    names = [name for name in variables if name.lower() in ("http_proxy", "https_proxy")]
    proxies = {name: proxy_url(variables[name]) for name in names if variables[name]}
    if not all(map(proxy_place, proxies.values())):
        raise RequestFailed(NOT_A_PROXY, hint=_CORRECT_IT)
    return {**variables, **proxies}


def proxy_place(proxy: str) -> tuple[str, int] | None:
    """Returns the host and the port in a proxy's URL, which can be shown; None unless it is the URL of an HTTP proxy."""
    with suppress(ValueError):
        parts = urlsplit(proxy)
        if parts.hostname and parts.scheme in _USUAL_PORTS:
            return parts.hostname, parts.port or _USUAL_PORTS[parts.scheme]
    return None


def _is_here(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or host.endswith(".localhost")


def _is_in(host: str, no_proxy: str) -> bool:
    """True if ``host`` is an address in one of the networks in NO_PROXY, as curl and Go read it."""
    for entry in no_proxy.split(","):
        with suppress(ValueError):
            if ip_address(host) in ip_network(entry.strip(), strict=False):
                return True
    return False
