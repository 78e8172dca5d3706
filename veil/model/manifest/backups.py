"""Reads which backups the annotations of a claim, or of a StatefulSet's claim templates, ask for. Pure.

Annotations that cannot be read give a rule with a ``problem``: the manifest is accepted, and the claim's status says why it has
no backups.
"""

import json
from collections.abc import Mapping

from msgspec import Struct

from veil.base.types import Obj
from veil.model.manifest.kubernetes import statefulsets
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.wire.scalars import HOOK_TIMEOUT_MAX_S

EVERY = "veil.dev/backup"
KEEP = "veil.dev/backup-keep"
SECRET = "veil.dev/backup-secret"  # noqa: S105 - an annotation
HOOK = "veil.dev/backup-hook"
HOOK_CONTAINER = "veil.dev/backup-hook-container"
HOOK_TIMEOUT = "veil.dev/backup-hook-timeout-seconds"
ANNOTATIONS = (EVERY, KEEP, SECRET, HOOK, HOOK_CONTAINER, HOOK_TIMEOUT)

PERIODS_S = {"hourly": 3600, "daily": 86400, "weekly": 7 * 86400}
DEFAULT_SECRET = "veil-backup"  # noqa: S105 - a name

KEEP_DEFAULT = 7
KEEP_MAX = 200
"""A claim's record lists all of its backups, and is sealed again with each new one."""

HOOK_TIMEOUT_DEFAULT_S = 600
HOOK_MAX_CHARS = 4096


class BackupRule(Struct, frozen=True, kw_only=True, rename="camel"):
    """Says how one claim is backed up."""

    every: str = ""
    keep: int = KEEP_DEFAULT
    secret: str = DEFAULT_SECRET
    hook: tuple[str, ...] = ()
    hook_container: str = ""
    hook_timeout_s: int = HOOK_TIMEOUT_DEFAULT_S
    problem: str = ""
    """Why the annotations cannot be followed; empty if they can."""

    @property
    def period_s(self) -> int:
        """Returns the time between two backups; a day for a rule that names none."""
        return PERIODS_S.get(self.every, PERIODS_S["daily"])


def backup_rules(obj: Obj) -> dict[str, BackupRule]:
    """Returns the rules of a stored object: a claim's under the empty name, a StatefulSet's under their volumes' names."""
    if obj["kind"] == CLAIM:
        metadata_by_name = {"": obj["metadata"]}
    elif obj["kind"] == "Workload":
        claims = statefulsets.OWNER.kept_of(obj).get(statefulsets.TEMPLATES)
        claim_metadata = (
            [claim.get("metadata") for claim in claims if isinstance(claim, dict)] if isinstance(claims, list) else []
        )
        metadata_by_name = {
            str(entry["name"]): entry for entry in claim_metadata if isinstance(entry, dict) and entry.get("name")
        }
    else:
        return {}
    rules = {name: _rule(metadata.get("annotations")) for name, metadata in metadata_by_name.items()}
    return {name: rule for name, rule in rules.items() if rule is not None}


def _rule(annotations: object) -> BackupRule | None:
    mapping = annotations if isinstance(annotations, dict) else {}
    settings = {str(name): str(value) for name, value in mapping.items() if str(name).startswith(EVERY)}
    if not settings:
        return None
    try:
        return _read(settings)
    except ValueError as error:
        return BackupRule(secret=settings.get(SECRET) or DEFAULT_SECRET, problem=str(error))


def _read(settings: Mapping[str, str]) -> BackupRule:
    """Returns the rule that a claim's backup annotations ask for. Raises ValueError, with a sentence for the user."""
    if unknown := sorted(settings.keys() - ANNOTATIONS):
        raise ValueError(f"{unknown[0]} is unknown: there are {', '.join(ANNOTATIONS)}")
    if settings.get(EVERY) not in PERIODS_S:
        raise ValueError(f"{EVERY} must be hourly, daily or weekly")
    return BackupRule(
        every=settings[EVERY],
        keep=_number(settings, KEEP, KEEP_DEFAULT, KEEP_MAX),
        secret=settings.get(SECRET) or DEFAULT_SECRET,
        hook=_command(settings.get(HOOK, "").strip()),
        hook_container=settings.get(HOOK_CONTAINER, ""),
        hook_timeout_s=_number(settings, HOOK_TIMEOUT, HOOK_TIMEOUT_DEFAULT_S, HOOK_TIMEOUT_MAX_S),
    )


def _number(settings: Mapping[str, str], name: str, default: int, maximum: int) -> int:
    text = settings.get(name, str(default))
    if not (text.isascii() and text.isdigit() and len(text) < 10 and 1 <= int(text) <= maximum):
        raise ValueError(f"{name} must be a number from 1 to {maximum}")
    return int(text)


def _command(text: str) -> tuple[str, ...]:
    """Parses a hook. A JSON list is a program with its arguments; other text runs in the container's shell."""
    if len(text) > HOOK_MAX_CHARS:
        raise ValueError(f"{HOOK} is longer than HOOK_MAX_CHARS={HOOK_MAX_CHARS}: put a script into the image")
    if not text.removeprefix("[").lstrip().startswith('"') or not text.startswith("["):
        return ("/bin/sh", "-ec", text) if text else ()
    try:
        words = json.loads(text)
    except ValueError, RecursionError:
        words = [None]
    if not all(isinstance(word, str) for word in words):
        raise ValueError(f'{HOOK} begins with [" and is no JSON list of strings')
    return tuple(words)
