"""Honours further fields for Pods that keep one node for life (``once: true``), such as those of the virtual node. Pure.

Other objects may be stored with these fields among their ignored ones. Honouring them there would replace their replicas at the
next write.
"""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from functools import reduce
from operator import getitem
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.values.located import Path

_FIELDS: Mapping[Path, str] = {
    ("hostname",): "PodSpec.hostname",
    ("securityContext", "sysctls"): "PodSecurityContext.sysctls",
    ("terminationMessagePath",): "Container.terminationMessagePath",
    ("terminationMessagePolicy",): "Container.terminationMessagePolicy",
    ("httpGet", "host"): "HTTPGetAction.host",
    ("tcpSocket", "host"): "TCPSocketAction.host",
}
_WITH_OTHER_NAMES = ("metadata", "volumes", "podRules")


def is_once(workload: Obj) -> bool:
    """True for the Workload of such a Pod, if this node reads its template. It may be malformed."""
    spec = workload.get("spec")
    template = spec.get("template") if isinstance(spec, dict) else None
    return isinstance(template, dict) and template.get("once") is True


def once_field(path: Path) -> str:
    """Returns the key in the table of fates if ``path`` leads to one of these fields; empty for any other."""
    return _FIELDS.get(path[-1:]) or _FIELDS.get(path[-2:], "")


def once_fields(part: Any, path: Path = ()) -> Iterator[Path]:
    """Yields where a template has these fields."""
    below = part.items() if isinstance(part, Mapping) else enumerate(part) if isinstance(part, list) else ()
    for step, value in below:
        if once_field(here := (*path, step)):
            yield from [here] if value else []
        elif step not in _WITH_OTHER_NAMES:
            yield from once_fields(value, here)


def as_honoured(template: Mapping[str, Any]) -> Mapping[str, Any]:
    """Returns a template without these fields, unless it has ``once``.

    The template cannot be trusted to lack them: only its author's node has validated it.
    """
    if template.get("once") or not (paths := list(once_fields(template))):
        return template
    rest: Any = deepcopy(template)
    for *above, name in paths:
        del reduce(getitem, above, rest)[name]
    return dict(rest)


def needing_isolation(template: Mapping[str, Any]) -> list[Path]:
    """Returns the fields that are safe only in the Instance's own network and IPC namespace."""
    return [path for path in once_fields(template) if path[-1] in ("host", "sysctls")]
