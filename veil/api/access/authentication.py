"""The API admits callers over TLS by a bearer token, and over a unix socket by the socket's permissions."""

import hmac
import os
import secrets
from collections.abc import Sequence
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from veil.base.types import Secret
from veil.cluster.inbound.web_port import mark_authenticated
from veil.errors import ConfigInvalid
from veil.secrecy.access.users import Authenticator, Credential, Unauthenticated

TOKEN_BYTES = 32

OPEN_PATHS = frozenset({"/healthz", "/livez", "/readyz"})
"""These paths answer without a token."""

SIGN_IN_PATH = "/sign-in"
"""Routes below it need no token either: users get one there."""

CREDENTIAL = web.RequestKey("credential", Credential)
"""The credential of a request's user. It is absent for the node's own token and sockets."""


def ensure_token(path: Path) -> Secret:
    """Returns the node's bearer token, and makes one if there is none, readable by its owner only. Raises ConfigInvalid."""
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        token = path.read_text().strip()
        if len(token) < TOKEN_BYTES:
            raise ConfigInvalid(f"{path}: the token is too short", hint="delete the file: the node creates a new one") from None
        return Secret(token.encode())
    token = secrets.token_hex(TOKEN_BYTES)
    with os.fdopen(descriptor, "w") as file:
        file.write(token + "\n")
    return Secret(token.encode())


def bearer(token: Secret, authenticators: Sequence[Authenticator]) -> Middleware:
    """Returns a middleware that admits the node's ``token`` and what one of ``authenticators`` accepts."""
    expected = b"Bearer " + token.reveal()

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        if is_open(request):
            return await handler(request)
        authorization = request.headers.get("Authorization", "")
        if not hmac.compare_digest(authorization.encode(errors="surrogateescape"), expected):
            if (credential := await _credential(request, authenticators)) is None:
                raise Unauthenticated("Unauthorized", hint="use the token of the kubeconfig that the node wrote")
            request[CREDENTIAL] = credential
        mark_authenticated(request)
        return await handler(request)

    return check


async def _credential(request: web.Request, authenticators: Sequence[Authenticator]) -> Credential | None:
    scheme, _, token = request.headers.get("Authorization", "").partition(" ")
    if scheme == "Bearer" and token and token.isascii():
        for authenticator in authenticators:
            if (credential := await authenticator.authenticate(token)) is not None:
                return credential
    return None


def narrowing(authenticators: Sequence[Authenticator]) -> Middleware:
    """Returns a middleware for the node's own socket, where a user's token narrows a request to that user's rights."""

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        if not is_open(request) and (credential := await _credential(request, authenticators)) is not None:
            request[CREDENTIAL] = credential
        return await handler(request)

    return check


def is_open(request: web.Request) -> bool:
    """True if the request needs no token. It goes by the route that will answer, whatever the path looks like."""
    resource = request.match_info.route.resource
    path = resource.canonical if resource is not None else request.path
    return path in OPEN_PATHS or f"{path}/".startswith(f"{SIGN_IN_PATH}/")
