"""Hides the files of a template's secret volumes from users who may not read Secrets. A confidential template can hold them."""

from typing import Any

from veil.access.rules import ApiAction
from veil.api.access.read_only_accounts import Guest
from veil.api.ports import Caller
from veil.client.kinds import GROUP
from veil.errors import Forbidden
from veil.types import Obj

HIDDEN = "(hidden: you may not read Secrets)"

_WITH_TEMPLATES = ("Workload", "CronJob", "Revision")


def reads_secrets(caller: Caller, namespace: str) -> bool:
    """True if ``caller`` may read the Secrets of ``namespace``."""
    return not isinstance(caller, Guest) and any(
        caller.may(ApiAction(verb="get", group=group, resource="secrets", namespace=namespace)) for group in ("", GROUP)
    )


def as_permitted(caller: Caller, obj: Obj) -> Obj:
    """Returns a stored object as ``caller`` may read it."""
    if caller.user is None or obj["kind"] not in _WITH_TEMPLATES or reads_secrets(caller, obj["metadata"]["namespace"]):
        return obj
    return {key: _hidden(key, value) for key, value in obj.items()}


def check_whole(obj: Obj) -> None:
    """Raises Forbidden for an object that was read with hidden files: writing it back would destroy them."""
    if obj["kind"] in _WITH_TEMPLATES and HIDDEN in str(obj.get("spec")):
        raise Forbidden("the template has secret files that were hidden when you read it", hint="patch only what you change")


def _hidden(key: str, value: Any) -> Any:
    if isinstance(value, list):
        return [_hidden("", item) for item in value]
    if not isinstance(value, dict):
        return value
    if key == "annotations":  # kubectl keeps a copy of the manifest in one
        return {name: text for name, text in value.items() if not ("secret" in str(text) and "files" in str(text))}
    if key == "secret" and isinstance(value.get("files"), dict):
        return {**value, "files": dict.fromkeys(value["files"], HIDDEN)}
    return {name: _hidden(name, item) for name, item in value.items()}
