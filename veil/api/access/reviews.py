"""Answers `auth can-i` and `auth whoami`, from the authorizer that guards the requests."""

import msgspec

from veil.api.access import rights
from veil.api.access.actions import action_on
from veil.api.access.authentication import OPEN_PATHS
from veil.api.discovery import entries_of
from veil.api.kinds import KINDS
from veil.api.ports import Caller
from veil.api.targets import RequestTarget
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.errors import InvalidInput
from veil.secrecy.access.authorizer import Authorizer
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.access.users import AUTHENTICATED

_VERSION = "authorization.k8s.io/v1"
_BY_NAME = {(kind.resource.group, kind.resource.plural): kind for kind in KINDS}
_WITH_OWN_ROUTES = (GROUP, "metrics.k8s.io")


class _Question(msgspec.Struct, rename="camel"):
    resource_attributes: ApiAction | None = None
    non_resource_attributes: ApiAction | None = None
    namespace: str = ""


def access(caller: Caller, authorizer: Authorizer, asked: Obj) -> Obj:
    """Returns the answer to a SelfSubjectAccessReview. Raises InvalidInput."""
    question = _question(asked)
    action = question.resource_attributes or question.non_resource_attributes
    reason = _refusal(caller, authorizer, action) if action else "the question names no resource and no path"
    status = {"allowed": not reason, "reason": reason}
    return {
        "kind": "SelfSubjectAccessReview",
        "apiVersion": _VERSION,
        "metadata": {},
        "spec": asked.get("spec") or {},
        "status": status,
    }


def rules(caller: Caller, authorizer: Authorizer, asked: Obj) -> Obj:
    """Returns the answer to a SelfSubjectRulesReview: one rule for each resource, with the verbs that :func:`access` allows."""
    namespace = _question(asked).namespace
    served = [
        ApiAction(verb=verb, group=kind.resource.group, resource=resource, subresource=subresource, namespace=namespace)
        for kind in KINDS
        for entry in entries_of(kind)
        for resource, _, subresource in [entry["name"].partition("/")]
        for verb in entry["verbs"]
    ]
    user_rules = authorizer.rules(caller.user, namespace) if caller.user else []
    verbs: dict[tuple[str, str, str], list[str]] = {}
    paths: dict[str, list[str]] = {} if caller.user else {"get": sorted(OPEN_PATHS)}
    for action in dict.fromkeys((*served, *(action for rule in user_rules for action in rule.actions(namespace)))):
        if _refusal(caller, authorizer, action):
            continue
        if action.path:
            paths.setdefault(action.verb, []).append(action.path)
        else:
            verbs.setdefault((action.group, action.full_resource, action.name), []).append(action.verb)
    status = {
        "resourceRules": [
            {"verbs": allowed_verbs, "apiGroups": [group], "resources": [resource]} | ({"resourceNames": [name]} if name else {})
            for (group, resource, name), allowed_verbs in verbs.items()
        ],
        "nonResourceRules": [{"verbs": [verb], "nonResourceURLs": urls} for verb, urls in paths.items()],
        "incomplete": False,
    }
    return {
        "kind": "SelfSubjectRulesReview",
        "apiVersion": _VERSION,
        "metadata": {},
        "spec": asked.get("spec") or {},
        "status": status,
    }


def myself(caller: Caller, organisation: str) -> Obj:
    """Returns the answer to a SelfSubjectReview. The node's own token has the name of the listener that it came by."""
    user = caller.user
    roles = [f"{grant.role} in {grant.namespace or 'all namespaces'}" for grant in user.grants] if user else []
    extra = ({"organisation": [organisation]} if organisation else {}) | ({"roles": roles} if roles else {})
    info = {"username": caller.username, "groups": list(dict.fromkeys((*(user.groups if user else ()), AUTHENTICATED)))}
    status = {"userInfo": info | ({"extra": extra} if extra else {})}
    return {"kind": "SelfSubjectReview", "apiVersion": "authentication.k8s.io/v1", "metadata": {}, "status": status}


def _question(asked: Obj) -> _Question:
    try:
        return msgspec.convert(asked.get("spec") or {}, _Question)
    except msgspec.ValidationError as error:
        raise InvalidInput(f"spec: {error}") from error


def _refusal(caller: Caller, authorizer: Authorizer, action: ApiAction) -> str:
    """Returns why ``caller`` may not do the action, or "". Some kinds cannot be written, whatever the roles say.

    kubectl names a namespace even for a kind that has none, so the namespace is dropped then.
    """
    kind = _BY_NAME.get((action.group, action.resource))
    is_served = kind is not None or action.path or action.group in _WITH_OWN_ROUTES or action.verb == "impersonate"
    if caller.user is None and (not is_served or "*" in (action.resource, action.verb)):
        return "name one verb, and a resource that this node serves"
    if kind is not None and not rights.allowed(caller, kind, action.verb, action.subresource):
        return "see the rights of each kind in the reference"
    if kind is not None and not kind.resource.namespaced and action.verb != "bind":
        action = action_on(RequestTarget(kind=kind, name=action.name, subresource=action.subresource), action.verb)
    return authorizer.refusal(caller.user, action)
