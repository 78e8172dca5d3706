"""These checks say which listener's callers may write what.

The contract decides about chain-held objects; this is about everything else.

Replicas are made and removed by this node's controllers alone, over their own socket; projections and views by nobody.
"""

from veil.api.access.read_only_accounts import check_no_guest
from veil.api.kinds import BARE_POD, POD, Kind
from veil.api.ports import Caller
from veil.api.status import Rejected
from veil.base.types import Obj
from veil.client.kinds import ENDPOINTS, ENDPOINTSLICES, PODS
from veil.errors import Forbidden
from veil.secrecy.access.table import SUBRESOURCES, Content, Party, reads

_FOR_PEOPLE = frozenset({Content.COMMANDS, Content.TRANSCRIPTS, Content.NODE})
_WORKLOAD_HINT = "change the Workload: its controller makes and removes replicas"
_REGISTRY_HINT = "a Node shows the registry's data and the node's own report: only `spec.unschedulable` can be changed"
_VIEW_HINT = "they are read-only: change the Workload"
_VIEW_HINTS = {
    PODS: "a pod belongs to a workload: change the workload; delete a pod to restart it; `veil node drain` empties a node",
    **dict.fromkeys((ENDPOINTS, ENDPOINTSLICES), "they list the pods behind a Service: apply a Service with a selector"),
}
"""Says what to do instead of writing a view."""


def check_create(caller: Caller, kind: Kind) -> None:
    """Raises Rejected (405) or Forbidden unless ``caller`` may create objects of ``kind``."""
    if _is_off_chain(caller, kind) or (kind.controllers_note and caller.controllers):
        return
    _check_writable(kind)
    if kind.controllers_create and not caller.controllers:
        raise Forbidden(f"{kind.resource.plural} are made by this node's controllers", hint=_WORKLOAD_HINT)
    if not kind.anchored and not kind.controllers_create:
        raise Rejected(
            405,
            "MethodNotAllowed",
            f"{kind.resource.plural} are a projection of the chain and cannot be created",
            hint=_hint(kind),
        )


def check_delete(caller: Caller, kind: Kind) -> None:
    """Raises Rejected (405) or Forbidden unless ``caller`` may delete objects of ``kind``."""
    if kind.restarts:
        check_asks(caller, "restart")
    if kind.restarts or kind.refusal or _is_off_chain(caller, kind):
        return
    _check_writable(kind)
    if kind.controllers_create and not caller.controllers:
        raise Forbidden(f"{kind.resource.plural} are removed by this node's controllers", hint=_WORKLOAD_HINT)
    if not kind.anchored and not kind.controllers_create:
        raise Rejected(
            405,
            "MethodNotAllowed",
            f"{kind.resource.plural} are a projection of the chain and cannot be deleted",
            hint=_hint(kind),
        )


def check_update(caller: Caller, kind: Kind, *, status: bool) -> None:
    """Raises Rejected (405) or Forbidden unless ``caller`` may update objects of ``kind``, or their ``status``."""
    if _is_off_chain(caller, kind) or (kind.cordons and not status and not caller.controllers):
        return
    _check_writable(kind)
    if caller.controllers or (kind.anchored and not status):
        return
    what = f"the status of {kind.resource.plural}" if status else kind.resource.plural
    raise Forbidden(f"{what} can be written by this node's controllers only", hint="" if status else _hint(kind))


def check_visible(caller: Caller, obj: Obj) -> None:
    """Raises Forbidden when a controller writes an object that another node's controllers are in charge of."""
    if not caller.visible(obj):
        raise Forbidden(
            f"this node does not coordinate {obj['kind']} {obj['metadata']['name']}", hint="leave it to its coordinator"
        )


def check_cordon(before: Obj, after: Obj) -> None:
    """Raises Forbidden when a Node is changed in more than ``spec.unschedulable``."""
    specs = [{**(obj.get("spec") or {}), "unschedulable": None} for obj in (before, after)]
    labels = [obj["metadata"].get("labels") or {} for obj in (before, after)]
    if specs[0] != specs[1] or labels[0] != labels[1]:
        raise Forbidden("only a node's operator sets its labels and taints", hint=f"{_REGISTRY_HINT}; labels are in its settings")


def check_asks(caller: Caller, subresource: str) -> None:
    """Raises Forbidden unless ``caller`` may ask for ``subresource``.

    Guests may ask only for what viewers read. Controllers may not ask for what only people need.
    """
    content = SUBRESOURCES[subresource]
    if not reads((Party.VIEWER,), content):
        check_no_guest(caller, subresource)
    if caller.controllers and content in _FOR_PEOPLE:
        raise Forbidden(f"{subresource} is not for controllers", hint="use the node's own API")


def allowed(caller: Caller, kind: Kind, verb: str, subresource: str) -> bool:
    """True if ``caller`` may use ``verb`` on ``kind``; a SelfSubjectAccessReview gets this answer."""
    if kind == POD and verb in ("create", "update", "patch") and not subresource:
        kind = BARE_POD
    checks = {"create": check_create, "delete": check_delete, "deletecollection": check_delete}
    try:
        if subresource in SUBRESOURCES:
            check_asks(caller, subresource)
        elif verb in checks and not subresource:
            checks[verb](caller, kind)
        elif verb in ("update", "patch"):
            check_update(caller, kind, status=subresource == "status")
    except Forbidden, Rejected:
        return False
    return True


def _is_off_chain(caller: Caller, kind: Kind) -> bool:
    """True for a kind that users write, and that the chain does not hold.

    Raises Forbidden if controllers write a role, because they act for a namespace's editors.
    """
    if kind.grants and caller.controllers:
        raise Forbidden(f"{kind.resource.plural} are not for controllers", hint="use the node's own API")
    return kind.grants or bool(kind.why_no_effect)


def _hint(kind: Kind) -> str:
    if kind.controllers_create:
        return _WORKLOAD_HINT
    return _REGISTRY_HINT if kind.resource.kind == "Node" else ""


def _check_writable(kind: Kind) -> None:
    if kind.view:
        raise Rejected(
            405,
            "MethodNotAllowed",
            f"{kind.resource.plural} are made by this node and cannot be written",
            hint=_VIEW_HINTS.get(kind.resource, _VIEW_HINT),
        )
