"""Hides the files of a template's secret volumes from users who may not read Secrets. A confidential template can hold them.

The variables of a Pod with ``once`` are hidden too: the virtual node writes the values of Secrets there.
"""

from typing import Any

from veil.api.access.read_only_accounts import ReadOnlyAccount
from veil.api.ports import Caller
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.errors import Forbidden
from veil.model.manifest.kubernetes.once import is_once
from veil.secrecy.access.rules import ApiAction

HIDDEN = "(hidden: you may not read Secrets)"

_WITH_TEMPLATES = ("Workload", "CronJob", "Revision")
_FORMS = ("files", "binary")


def reads_secrets(caller: Caller, namespace: str) -> bool:
    """True if ``caller`` may read the Secrets of ``namespace``."""
    return not isinstance(caller, ReadOnlyAccount) and any(
        caller.may(ApiAction(verb="get", group=group, resource="secrets", namespace=namespace)) for group in ("", GROUP)
    )


def as_permitted(caller: Caller, obj: Obj) -> Obj:
    """Returns a stored object as ``caller`` may read it."""
    if caller.user is None or obj["kind"] not in _WITH_TEMPLATES or reads_secrets(caller, obj["metadata"]["namespace"]):
        return obj
    with_variables = is_once((obj.get("spec") or {}).get("workload") or obj)
    return {key: _hidden(key, value, with_variables) for key, value in obj.items()}


def check_whole(obj: Obj) -> None:
    """Raises Forbidden for an object that was read with hidden files: writing it back would destroy them."""
    if obj["kind"] in _WITH_TEMPLATES and HIDDEN in str(obj.get("spec")):
        raise Forbidden("the template has secret files that were hidden when you read it", hint="patch only what you change")


def _hidden(key: str, value: Any, with_variables: bool) -> Any:
    if isinstance(value, list):
        return [_hidden(key, item, with_variables) for item in value]
    if not isinstance(value, dict):
        return value
    if key == "annotations":  # kubectl keeps a copy of the manifest in one
        return {name: text for name, text in value.items() if not _has_secrets(str(text), with_variables)}
    if key == "secret":
        return value | {form: dict.fromkeys(value[form], HIDDEN) for form in _FORMS if isinstance(value.get(form), dict)}
    if key == "env" and with_variables and "value" in value:
        return value | {"value": HIDDEN}
    return {name: _hidden(name, item, with_variables) for name, item in value.items()}


def _has_secrets(manifest: str, with_variables: bool) -> bool:
    return ("secret" in manifest and any(form in manifest for form in _FORMS)) or (with_variables and '"env"' in manifest)
