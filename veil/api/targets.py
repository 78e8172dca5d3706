"""A request's path and query say what it is about: kind, namespace, name, subresource and options."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal
from urllib.parse import unquote

from veil.api.kinds import Kind, find_kind
from veil.api.status import Rejected
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules import ephemeral
from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS

Validation = Literal["Strict", "Warn", "Ignore"]

MANAGER_MAX_CHARS = 128

NUMBER_MAX_DIGITS = 19
"""Kubernetes' numbers have 64 bits."""

AUDITS = ("audit", "transcript")
"""The subresources of a kind that can be audited: the report, and the transcript that this node keeps."""

SESSION_SUBRESOURCES = ("exec", "attach", "portforward", "restart", "uplink")
"""The subresources that reach into a running Instance. A caller that may use one of these may use them all."""

EVICTION = "eviction"
"""A subresource of pods. `kubectl drain` uses it if discovery lists it, and else deletes pods, which restart on their node."""

_VALIDATIONS: dict[str, Validation] = {"Strict": "Strict", "Warn": "Warn", "Ignore": "Ignore"}
_NO_SUCH_RESOURCE = Rejected(404, "NotFound", "the server could not find the requested resource")


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestTarget:
    """Names a collection (empty ``name``), an object or its subresource."""

    kind: Kind
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def details(self) -> Obj:
        """Returns what a Status says it is about."""
        name_field = {"name": self.name} if self.name else {}
        return name_field | {"group": self.kind.resource.group, "kind": self.kind.resource.plural}


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """Says how to write. If the query names no ``manager``, :func:`parse_options` takes it from the user agent."""

    dry_run: bool = False
    manager: str = ""
    force: bool = False
    validation: Validation = "Strict"
    orphans: bool = False
    """True if a deletion is to leave what depends on the object."""
    foreground: bool = False
    """True if the object is to stay until its dependents are deleted."""
    grace_s: int | None = None
    """How long a deletion gives containers to end; None for what their template says."""
    compares: bool = False
    """True if the write names the state that it expects."""
    written_as: str = ""
    """The kind of Kubernetes that a Workload stands for. The request does not apply to a stored Workload of another kind."""
    shows_public: bool = False
    """True if a dry run answers with what other organisations could read (:mod:`veil.api.public_views`)."""
    assumed_names: str = ""
    """The ``spec.names`` which such a dry run assumes for a namespace that does not exist yet."""


def parse_target(raw_path: str) -> RequestTarget:
    """Returns the target of a path such as ``/apis/veil.dev/v1alpha1/namespaces/a/workloads/b``. Raises Rejected (404)."""
    parts = [unquote(part) for part in raw_path.strip("/").split("/")]
    if parts[:1] == ["api"] and len(parts) > 2:
        group = ""
        version = parts[1]
        rest = parts[2:]
    elif parts[:1] == ["apis"] and len(parts) > 3:
        group = parts[1]
        version = parts[2]
        rest = parts[3:]
    else:
        raise _NO_SUCH_RESOURCE
    namespace = ""
    if rest[0] == "namespaces" and len(rest) > 2 and find_kind(group, version, rest[2]):
        namespace = rest[1]
        rest = rest[2:]
    kind = find_kind(group, version, rest[0])
    if kind is None or len(rest) > 3 or (namespace and not kind.resource.namespaced):
        raise _NO_SUCH_RESOURCE
    name, subresource = (*rest[1:], "", "")[:2]
    if subresource not in ("", "status", *_subresources(kind)):
        raise _NO_SUCH_RESOURCE
    return RequestTarget(kind=kind, namespace=namespace, name=name, subresource=subresource)


def _subresources(kind: Kind) -> tuple[str, ...]:
    """Returns the subresources of a kind, other than ``status``."""
    logs = ("log", *SESSION_SUBRESOURCES) if kind.logs else ()
    audits = AUDITS if kind.audits else ()
    actions = ("drain",) * kind.drains + ("evict",) * kind.evicts
    actions += (EVICTION, ephemeral.SUBRESOURCE) * kind.restarts
    return logs + actions + ("preview",) * kind.previews + ("scale",) * kind.scales + audits


def parse_options(query: Mapping[str, str], user_agent: str = "") -> Options:
    """Returns the options in ``query``. Raises InvalidInput for options that are not Kubernetes'."""
    dry_run = query.get("dryRun", "")
    validation = _VALIDATIONS.get(query.get("fieldValidation") or "Strict")
    if dry_run not in ("", "All"):
        raise InvalidInput(f"dryRun: {dry_run!r}: the only value is All")
    if validation is None:
        raise InvalidInput(f"fieldValidation: {query['fieldValidation']!r}: one of {', '.join(_VALIDATIONS)}")
    manager = query.get("fieldManager") or user_agent.split("/", 1)[0]
    if len(manager) > MANAGER_MAX_CHARS or not manager.isprintable():
        raise InvalidInput("fieldManager: must be printable and at most MANAGER_MAX_CHARS=128 long")
    force = is_true(query.get("force", ""))
    written_as = query.get("writtenAs", "")
    if written_as and written_as not in WORKLOAD_FORMS:
        raise InvalidInput(f"writtenAs: {written_as!r}: one of {', '.join(WORKLOAD_FORMS)}")
    shows_public = is_true(query.get("showPublic", ""))
    names = query.get("assumedNames", "")
    if shows_public and not dry_run:
        raise InvalidInput("showPublic: needs dryRun=All")
    if names and not (shows_public and names in ("Hidden", "Public")):
        raise InvalidInput(f"assumedNames: {names!r}: Hidden or Public, and only with showPublic")
    return Options(
        dry_run=dry_run == "All",
        manager=manager,
        force=force,
        validation=validation,
        written_as=written_as,
        shows_public=shows_public,
        assumed_names=names,
    )


def is_number(text: str) -> bool:
    """True for a whole number of at most NUMBER_MAX_DIGITS. ``int`` raises for some thousand digits, which fit in a query."""
    return text.isascii() and text.isdigit() and len(text) <= NUMBER_MAX_DIGITS


def is_true(text: str) -> bool:
    """True if a query's ``text`` means yes; some clients write that with a capital letter."""
    return text.lower() in ("true", "1")
