"""Errors become Kubernetes Status documents, which kubectl prints in its own words.

An error of Veil keeps its class name as ``reason`` unless Kubernetes has its own word for it. Its hint appears twice: in brackets
after the message for kubectl, and alone in a cause for Veil's client (:mod:`veil.client.answers`).
"""

from collections.abc import Sequence
from typing import Any

from veil import errors
from veil.base.types import Obj
from veil.client.answers import HINT, MISSING
from veil.errors import ManifestInvalid, VeilError
from veil.model.store.objects import Gone
from veil.secrecy.access.users import Unauthenticated


class Rejected(VeilError):
    """Stands for a refusal that only HTTP has a word for, with its code and its Status reason."""

    def __init__(
        self,
        code: int,
        status_reason: str,
        message: str,
        *,
        hint: str = "",
        causes: Sequence[Obj] = (),
        warnings: Sequence[str] = (),
    ) -> None:
        super().__init__(message, hint=hint)
        self.code = code
        self.status_reason = status_reason
        self.causes = list(causes)
        self.warnings = warnings


_CODES: tuple[tuple[type[VeilError], int, str], ...] = (
    (Gone, 410, "Expired"),
    (errors.ManifestInvalid, 422, "Invalid"),
    (errors.LimitExceeded, 413, "RequestEntityTooLarge"),
    (errors.InvalidInput, 400, "BadRequest"),
    (errors.NotFound, 404, "NotFound"),
    (errors.AlreadyExists, 409, "AlreadyExists"),
    (errors.Conflict, 409, "Conflict"),
    (errors.RestoreNeedsConfirmation, 409, ""),
    (Unauthenticated, 401, "Unauthorized"),
    (errors.Forbidden, 403, "Forbidden"),
    (errors.DeadlineExceeded, 504, ""),
    (errors.Unavailable, 503, ""),
    (errors.VeilError, 500, ""),
)
"""The first match counts; an empty reason means the class's own name."""


def code_and_reason(error: VeilError) -> tuple[int, str]:
    """Returns the HTTP code and the Status reason of an error."""
    if isinstance(error, Rejected):
        return error.code, error.status_reason
    code, reason = next((code, reason) for kind, code, reason in _CODES if isinstance(error, kind))
    return code, reason or error.reason


def status_of(error: VeilError, details: Obj | None = None) -> Obj:
    """Returns the Status document. ``details`` are the name, group and kind that the request was about."""
    code, reason = code_and_reason(error)
    causes: list[Obj] = list(error.causes) if isinstance(error, Rejected) else []
    message = error.message
    if isinstance(error, ManifestInvalid):
        causes += [{"reason": "FieldValueInvalid", "field": item.path, "message": item.message} for item in error.errors]
        message = _invalid_message(error, details or {})
    if isinstance(error, errors.NotFound) and error.missing:
        causes.append({"reason": MISSING, "field": error.missing[0], "message": error.missing[1]})
    if error.hint:
        causes.append({"reason": HINT, "field": "hint", "message": error.hint})
        message = f"{message} ({error.hint})"
    body: Obj = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": reason,
        "code": code,
    }
    body["details"] = (details or {}) | ({"causes": causes} if causes else {})  # kubectl debug assumes that it is there
    return body


def _invalid_message(error: ManifestInvalid, details: dict[str, Any]) -> str:
    problems = ", ".join(": ".join(part for part in (item.path, item.message) if part) for item in error.errors)
    qualified_kind = ".".join(part for part in (str(details.get("kind", "object")), str(details.get("group", ""))) if part)
    return f'{qualified_kind} "{details.get("name", "")}" is invalid: {f"[{problems}]" if len(error.errors) > 1 else problems}'
