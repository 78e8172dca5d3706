"""Gives a container the variables and arguments that it would have on a machine.

The plan has replaced every ``$(NAME)`` in the variables, and their values go into the Secret. Arguments keep their references for
the kubelet, because a replaced one could show a password in the pod. Every other ``$`` is doubled, which the kubelet undoes.
"""

import re
from collections.abc import Collection, Iterable, Mapping

from veil.base.types import Obj
from veil.features.kubernetes_member.objects.secret_values import SecretValues
from veil.host.agent.plan import addresses
from veil.host.agent.plan.spec import Planned
from veil.host.runtime.isolation import VISIBLE_GPUS
from veil.model.kube_rules.expansion import expanded

ADDRESS = "VEIL_POD_ADDRESS"
"""This variable holds the pod's address where another variable has it inside a longer text.

The variables of this name with a number after it hold the other parts of that text.
"""

_API_SERVER_VARIABLES = (
    *("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "KUBERNETES_SERVICE_PORT_HTTPS", "KUBERNETES_PORT"),
    *("KUBERNETES_PORT_443_TCP", "KUBERNETES_PORT_443_TCP_ADDR", "KUBERNETES_PORT_443_TCP_PORT", "KUBERNETES_PORT_443_TCP_PROTO"),
)
"""A kubelet sets these in every container that has no value for them.

Veil sets them empty, so that no program asks that server.
"""

_OWN = addresses.FIELDS["status.podIP"]
_NODE = addresses.FIELDS["status.hostIP"]
_NAME = re.compile(r"[ -<>-~]+")
"""Kubernetes takes printable ASCII without the equals sign as a variable's name."""


def escaped(text: str) -> str:
    """Returns ``text`` with each ``$`` doubled, which a kubelet undoes."""
    return text.replace("$", "$$")


def env_of(planned: Planned, values: SecretValues, *, node_address: str | None) -> list[Obj]:
    """Returns a container's ``env``. ``node_address`` is None for an Instance without a network. Raises ValueError."""
    variables = {**dict.fromkeys(_API_SERVER_VARIABLES, ""), **planned.spec.env}
    if planned.gpus:
        del variables[VISIBLE_GPUS]  # the device plugin sets it
    parts: dict[str, Obj] = {}
    entries = []
    for name, text in variables.items():
        value = text.replace(_NODE, node_address or addresses.LOOPBACK.node)
        pieces = value.split(_OWN) if node_address else [value.replace(_OWN, addresses.LOOPBACK.own)]
        if not _NAME.fullmatch(name) or any("\0" in piece for piece in pieces):
            raise ValueError("a variable is invalid")
        entries.append({"name": name, **_source(pieces, values, parts)})
    return [
        *({"name": name, **source} for name, source in parts.items()),
        *(entry for entry in entries if entry["name"] not in parts),
    ]


def _source(pieces: list[str], values: SecretValues, parts: dict[str, Obj]) -> Obj:
    """Returns the value that has the pod's address between ``pieces``, and adds the variables that it names to ``parts``."""
    address = {"valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "status.podIP"}}}
    if len(pieces) == 1:
        return _from_secret(pieces[0], values)
    if pieces == ["", ""]:
        return address
    parts[ADDRESS] = address
    references = []
    for piece in pieces:
        name = f"{ADDRESS}_{len(parts)}"
        parts |= {name: _from_secret(piece, values)} if piece else {}
        references.append(f"$({name})" if piece else "")
    return {"value": f"$({ADDRESS})".join(references)}


def _from_secret(text: str, values: SecretValues) -> Obj:
    return {"valueFrom": {"secretKeyRef": {"name": values.name, "key": values.add(text.encode())}}} if text else {"value": ""}


def words_of(words: Iterable[object], variables: Collection[str], *, as_kubelet: bool = False) -> list[str]:
    """Returns a template's command or arguments for a kubelet that knows ``variables``. Raises ValueError."""
    marks = {name: f"\0{name}\0" for name in variables}
    return [_kubernetes_argument(str(word), marks, as_kubelet) for word in words]


def _kubernetes_argument(word: str, marks: Mapping[str, str], as_kubelet: bool) -> str:
    if "\0" in word:
        raise ValueError("an argument is invalid")
    pieces = expanded(word, marks, as_kubelet=as_kubelet).split("\0")
    return "".join(f"$({piece})" if index % 2 else escaped(piece) for index, piece in enumerate(pieces))
