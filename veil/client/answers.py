"""Parses the API's answers: Kubernetes Status documents into Veil's errors, and the lines of a watch into events.

The server writes the class of an error into ``reason`` (:mod:`veil.api.status`); whatever has no class here (a proxy, a
newer server) is told apart by its HTTP code.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Literal

import msgspec

from veil import errors
from veil.client.kinds import Obj
from veil.errors import FieldError, ManifestInvalid, VeilError

MISSING = "ObjectMissing"
"""The reason of the cause that has the plural and the name of an object that was not found."""

HINT = "Hint"
"""The reason of the cause that carries a hint."""

_BY_CODE: dict[int, type[VeilError]] = {
    400: errors.InvalidInput,
    401: errors.Forbidden,
    403: errors.Forbidden,
    404: errors.NotFound,
    409: errors.Conflict,
    410: errors.Conflict,
    413: errors.LimitExceeded,
    422: errors.InvalidInput,
    503: errors.NodeUnavailable,
    504: errors.DeadlineExceeded,
}


@dataclass(frozen=True, slots=True)
class Change:
    """One line of a watch. BOOKMARK carries nothing but a resourceVersion."""

    type: Literal["ADDED", "MODIFIED", "DELETED", "BOOKMARK"]
    object: Obj


def _classes(root: type[VeilError]) -> Iterator[type[VeilError]]:
    yield root
    for child in root.__subclasses__():
        yield from _classes(child)


def error_of(code: int, text: bytes) -> VeilError:
    """The error that an answer with HTTP ``code`` >= 400 means."""
    try:
        status = msgspec.json.decode(text, type=dict[str, Any])
    except msgspec.DecodeError, UnicodeDecodeError:
        status = {"message": text[:200].decode(errors="replace").strip() or f"HTTP {code}"}
    return error_of_status(status, code)


def error_of_status(status: Obj, code: int = 0) -> VeilError:
    """The error that a Status document means."""
    causes: list[Obj] = (status.get("details") or {}).get("causes") or []
    hint = next((str(cause.get("message", "")) for cause in causes if cause.get("reason") == HINT), "")
    message = str(status.get("message", "")).removesuffix(f" ({hint})")
    fields = [
        FieldError(str(cause.get("field", "")), str(cause.get("message", ""))) for cause in causes if cause.get("reason") != HINT
    ]
    reason = status.get("reason")
    if reason == "Invalid" and fields:
        return ManifestInvalid(fields, hint=hint)
    for cause in causes:
        if cause.get("reason") == MISSING:
            error = errors.NotFound(message, hint=hint)
            error.missing = str(cause.get("field")), str(cause.get("message"))
            return error
    if (kind := _class_of(str(reason))) is not None:
        return kind(message, hint=hint)
    return _BY_CODE.get(int(status.get("code", code) or code), VeilError)(message, hint=hint)


def error_of_class(name: str, message: str, hint: str) -> VeilError:
    """Returns an error of the class ``name``, or a VeilError if this release has no such class."""
    error_class = _class_of(name) or VeilError
    return error_class(message, hint=hint)


def _class_of(name: str) -> type[VeilError] | None:
    """Returns VeilError or its subclass called ``name``; None if there is none.

    It never returns ManifestInvalid, whose constructor takes a list of field errors in place of a message.
    """
    return next((kind for kind in _classes(VeilError) if kind.__name__ == name and kind is not ManifestInvalid), None)


def warning_of(header: str) -> str:
    """The text of a Warning header: the inverse of :func:`warning_header`."""
    return re.sub(r"\\(.)", r"\1", header.partition('"')[2].removesuffix('"'))


def warning_header(text: str) -> str:
    """A Warning header as Kubernetes writes it: with the code 299, no agent, and ``text`` as a quoted string.

    Source: RFC 7234, section 5.5, and RFC 9110, section 5.6.4. Clients drop a header that is not quoted well.
    """
    plain = re.sub(r"[\x00-\x1f\x7f]+", " ", text)
    quoted = re.sub(r'(["\\])', r"\\\1", plain)
    return f'299 - "{quoted}"'


def change_of(line: bytes) -> Change:
    """One watch line. Raises the error that an ERROR line carries (Conflict: list again, the version is too old)."""
    event = msgspec.json.decode(line, type=dict[str, Any])
    if event["type"] == "ERROR":
        raise error_of_status(event["object"])
    return Change(event["type"], event["object"])
