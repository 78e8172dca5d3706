"""Says in words why a request of :mod:`veil.base.outbound.sessions` failed, and what a proxy answered. No text has its login."""

import re
from http import HTTPStatus
from urllib.parse import urlsplit

import aiohttp

from veil.base.outbound.answers import ServerAnswer
from veil.base.outbound.proxies import NOT_A_PROXY, proxy_for, proxy_place
from veil.base.outbound.reasons import why_unconnected
from veil.errors import Forbidden, VeilError

_PHRASES = {status.value: status.phrase for status in HTTPStatus}
_HTTPS_PORT = 443


def why_failed(url: str, error: BaseException) -> str:
    """Returns the reason for a request that raised ``error``."""
    parts = urlsplit(url)
    proxy = proxy_for(url)
    cause = error.__cause__ or error
    if isinstance(error, Forbidden):
        return f"{parts.hostname} is no address of another machine"
    if isinstance(error, VeilError) and cause is error:
        return error.message
    if isinstance(cause, aiohttp.ClientConnectorError):
        cause = cause.os_error
    if proxy is None:
        return why_unconnected(parts.hostname or "", parts.port or _HTTPS_PORT, cause)
    if (place := proxy_place(proxy)) is None:
        return NOT_A_PROXY
    name = "the proxy {}:{}".format(*place)
    if isinstance(cause, aiohttp.ClientHttpProxyError):
        meaning = _meaning(cause.status, has_login="@" in proxy)
        return f"{name} answers {_status_text(cause.status)} to CONNECT {parts.netloc}: {meaning}"
    if isinstance(error.__cause__, (aiohttp.ClientProxyConnectionError, aiohttp.ClientConnectorDNSError)):
        return f"{name} cannot be reached: {why_unconnected(*place, cause)}"
    if isinstance(cause, TimeoutError):
        return f"{name} gives no answer for {parts.netloc}: the proxy is silent, or that port is silent to it"
    return f"{name} breaks off the connection to {parts.netloc}"


def why_answered(url: str, answer: ServerAnswer) -> str:
    """Returns who may have given an unexpected ``answer``, which came inside TLS."""
    text = _status_text(answer.status)
    if code := re.match(r"[A-Z_]{1,40}", answer.headers.get("X-Squid-Error", "")):
        text += f" ({code[0]})"
    if (proxy := proxy_for(url)) is None or (place := proxy_place(proxy)) is None:
        return f"the server answers {text}"
    text = f"the proxy {place[0]}:{place[1]}, or the server behind it, answers {text}"
    if answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return f"{text}. A proxy that opens TLS does so if it cannot reach the server, or does not trust its certificate"
    return f"{text}: {_meaning(answer.status, has_login='@' in proxy)}"


def _status_text(status: int) -> str:
    return f"{status} {_PHRASES.get(status, '')}".strip()


def _meaning(status: int, *, has_login: bool) -> str:
    if status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
        return "it rejects the login in HTTPS_PROXY" if has_login else "it wants a login, as in http://USER:PASSWORD@HOST:PORT"
    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return "it cannot reach that port, so the fault is behind it"
    return "its rules do not allow that address"
