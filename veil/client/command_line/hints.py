"""Adds the user's namespace to the commands that a hint names. Without it, a pasted command would act in another namespace."""

import re

from veil.client.kinds import RESOURCES

NAMESPACED = (
    *("annotate", "audit", "backup", "cp", "delete", "describe", "discard", "edit", "exec", "get", "gitops", "label", "logs"),
    *("port-forward", "restart", "restore", "rollout", "scale", "top", "undelete", "wait", "why"),
)
"""The commands that look for an object in the namespace of ``-n``."""

_COMMAND = re.compile(rf"`(?P<head>veil (?P<name>{'|'.join(NAMESPACED)}) (?P<arguments>[^`]+?))(?P<tail> -- [^`]*)?`")
_CLUSTER_WIDE_KINDS = {
    word
    for resource in RESOURCES
    if not resource.namespaced
    for word in (resource.plural, resource.kind.lower(), *resource.short_names)
}


def in_namespace(hint: str, namespace: str) -> str:
    """Returns ``hint`` with ``-n`` in each command that has arguments and needs it. An empty ``namespace`` changes nothing."""

    def add_namespace(command: re.Match[str]) -> str:
        words = re.split("[ /]", command["arguments"])
        if words[0] in _CLUSTER_WIDE_KINDS or (command["name"], words[0]) == ("gitops", "install") or {"-n", "-A"} & set(words):
            return command[0]
        return f"`{command['head']} -n {namespace}{command['tail'] or ''}`"

    return _COMMAND.sub(add_namespace, hint) if namespace else hint
