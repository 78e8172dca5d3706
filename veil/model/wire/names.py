"""Checks the syntax of names that other nodes or users have written.

Names end up in rules of a firewall, in hosts files, in paths, on terminals. Admission accepts only names of these forms. A node
checks each name again that did not pass its own admission, so that no character in it has a special meaning there.
"""

import re
from typing import Annotated

from msgspec import Meta

NAME_MAX_CHARS = 63

LONG_NAME_MAX_CHARS = 253
"""How long the name of a ConfigMap or Secret may be, as in Kubernetes: Helm calls a Secret after its release and revision."""

ALIAS_CHARS = 28
"""How long the alias of a hidden name is: `x-`, and 130 bits in base32."""

LABEL = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?\Z"
"""Matches a part of a DNS name, which is what most objects, containers and namespaces are called."""

DOTTED = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?\Z"
"""Matches a part of a DNS name with dots in it, which the names of ConfigMaps and Secrets may have."""

NODE = r"^[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?\Z"
"""Matches the name that a node chooses for itself, as far as it can be the value of a label."""

HOST = r"^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_])?\Z"
"""Matches a name that programs look up, as hosts files and search lists have it."""

HOST_MAX_CHARS = 253

Label = Annotated[str, Meta(min_length=1, max_length=NAME_MAX_CHARS, pattern=LABEL)]

CLAIM_NAME_MAX_CHARS = 140
"""A claim's name has room for those of a volume and a StatefulSet, and leaves room in its envelope for where its data is."""

_DOTTED_KINDS = {
    "ConfigMap": LONG_NAME_MAX_CHARS,
    "Secret": LONG_NAME_MAX_CHARS,
    "PodDisruptionBudget": LONG_NAME_MAX_CHARS,
    "PersistentVolumeClaim": CLAIM_NAME_MAX_CHARS,
}


def is_label(text: str) -> bool:
    """True if ``text`` can be the name of a namespace."""
    return _is(LABEL, text)


def is_dotted(text: str) -> bool:
    """True if ``text`` can be the name of a container, which is also that of a directory."""
    return _is(DOTTED, text)


def is_name_of(kind: str, text: str) -> bool:
    """True if admission accepts ``text`` as the name of an object of ``kind``."""
    return _is(DOTTED, text, _DOTTED_KINDS[kind]) if kind in _DOTTED_KINDS else _is(LABEL, text)


def is_node_name(text: str) -> bool:
    """True if other nodes accept ``text`` as the name that a node gives itself."""
    return _is(NODE, text)


def is_host_name(text: str) -> bool:
    """True if a template can give a host this name, or use it as a search domain."""
    return len(text) <= HOST_MAX_CHARS and re.match(HOST, text) is not None


def _is(pattern: str, text: str, max_chars: int = NAME_MAX_CHARS) -> bool:
    return len(text) <= max_chars and re.match(pattern, text) is not None
