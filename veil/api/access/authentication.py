"""The API admits callers over TLS by the node's bearer token, and over a unix socket by the socket's permissions."""

import hmac
import os
import re
import secrets
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from veil.api.access import rights
from veil.api.discovery import entries_of
from veil.api.kinds import KINDS, find_kind
from veil.api.ports import Caller
from veil.api.status import Rejected
from veil.errors import ConfigInvalid, Forbidden
from veil.inbound.web_port import recognised
from veil.types import Obj, Secret

TOKEN_BYTES = 32

OPEN_PATHS = frozenset({"/healthz", "/livez", "/readyz"})
"""What answers without a token."""

_DISCOVERY = re.compile(r"/(api(/v1)?|apis(/[^/]+){0,2}|openapi/.+)/?")
"""The same for every user. kubectl asks here first, and shows no message if it is refused here."""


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


def bearer(token: Secret) -> Middleware:
    """Returns a middleware that refuses requests without ``token``, except for OPEN_PATHS."""
    expected = b"Bearer " + token.reveal()

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        given = request.headers.get("Authorization", "").encode(errors="surrogateescape")
        if request.path not in OPEN_PATHS and not hmac.compare_digest(given, expected):
            raise Rejected(401, "Unauthorized", "Unauthorized", hint="use the token of the kubeconfig that the node wrote")
        if request.path not in OPEN_PATHS:
            recognised(request)
        return await handler(request)

    return check


@web.middleware
async def as_oneself(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuses a request in another user's name (`kubectl --as`), which would otherwise have all rights of its sender."""
    is_discovery = request.method == "GET" and _DISCOVERY.fullmatch(request.url.raw_path)
    if not is_discovery and any(name.lower().startswith("impersonate-") for name in request.headers):
        raise Forbidden("Veil does not act as another user or group", hint="leave out --as, --as-group and --as-uid")
    return await handler(request)


def rules(caller: Caller, asked: Obj) -> Obj:
    """Returns the answer to a SelfSubjectRulesReview: the same in every namespace, as far as this node knows."""
    found = []
    for kind in KINDS:
        for entry in entries_of(kind):
            _, _, subresource = entry["name"].partition("/")
            if verbs := [verb for verb in entry["verbs"] if rights.allowed(caller, kind, verb, subresource)]:
                found.append({"verbs": verbs, "apiGroups": [kind.resource.group], "resources": [entry["name"]]})
    return {
        "kind": "SelfSubjectRulesReview",
        "apiVersion": "authorization.k8s.io/v1",
        "metadata": {},
        "spec": asked.get("spec") or {},
        "status": {
            "resourceRules": found,
            "nonResourceRules": [{"verbs": ["get"], "nonResourceURLs": sorted(OPEN_PATHS)}],
            "incomplete": False,
        },
    }


def myself(caller: Caller) -> Obj:
    """Returns the answer to a SelfSubjectReview, which names the listener that the caller came by."""
    status = {"userInfo": {"username": caller.name, "groups": ["system:authenticated"]}}
    return {"kind": "SelfSubjectReview", "apiVersion": "authentication.k8s.io/v1", "metadata": {}, "status": status}


def review(caller: Caller, asked: Obj) -> Obj:
    """Returns the answer to a SelfSubjectAccessReview."""
    spec = asked.get("spec") or {}
    wanted = spec.get("resourceAttributes") or {}
    group, plural, verb = wanted.get("group", ""), wanted.get("resource", ""), wanted.get("verb", "")
    kind = next((kind for version in ("v1alpha1", "v1") if (kind := find_kind(group, version, plural))), None)
    everything = "*" in (plural, verb)
    answer = bool(kind and rights.allowed(caller, kind, verb, wanted.get("subresource", ""))) and not everything
    reason = "" if answer else "see the rights of each kind in the reference"
    return {
        "kind": "SelfSubjectAccessReview",
        "apiVersion": "authorization.k8s.io/v1",
        "metadata": {},
        "spec": spec,
        "status": {"allowed": answer, "reason": reason},
    }
