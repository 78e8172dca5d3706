"""Computes a container's variables as a kubelet does, and replaces ``$(NAME)`` with them. Pure."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.virtual_node.translation.downward import DownwardApi
from veil.features.virtual_node.translation.sources import PodSources, names_object
from veil.model.kube_rules.expansion import Expansion, referenced

EXPANDED_MAX_CHARS = 1 << 20
"""How long a container's expanded references may be together.

Forty variables that each name the last one twice fill any memory.
"""


class ContainerVariables:
    """Holds the ``values`` of one container. Raises InvalidInput for a source that is missing."""

    def __init__(self, container: Obj, sources: PodSources, downward: DownwardApi) -> None:
        self.values = dict(pair for service in sources.services for pair in _links(service))
        self._expansion = Expansion(self.values, max_chars=EXPANDED_MAX_CHARS)
        for source in container.get("envFrom", ()):
            self.values |= {source.get("prefix", "") + key: _text(key, data) for key, data in sources.chosen(source).items()}
        for entry in container.get("env", ()):
            name = entry["name"]
            source = entry.get("valueFrom")
            if source is None:
                self.values[name] = self.expanded(entry.get("value", ""))
            elif names_object(source):
                self.values.update((name, _text(key, data)) for key, data in sources.chosen(source).items())
            else:
                self.values[name] = downward.value(source, container["name"])

    def expanded(self, text: str) -> str:
        """Returns ``text`` with the values. ``$$`` is one sign, and an unknown name stays."""
        return self._expansion.as_kubelet(text)

    def sub_path(self, expression: str) -> str:
        """Returns the folder that a ``subPathExpr`` names. Raises InvalidInput if that is not within its volume."""
        if empty := [name for name in referenced(expression) if not self.values.get(name)]:
            raise InvalidInput(f"subPathExpr: missing value for {', '.join(empty)}")
        path = self.expanded(expression)
        if path.startswith("/") or ".." in path.split("/"):
            raise InvalidInput(f"subPathExpr: {expression} must give a relative path without '..'")
        return path


def _text(key: str, data: bytes) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise InvalidInput(f"the key {key} is no text, so it cannot be a variable: mount it as a file") from None


def _links(service: Obj) -> Iterator[tuple[str, str]]:
    """Yields the variables of a Service, with those of Docker's links."""
    address = service["spec"].get("clusterIP", "None")
    ports = service["spec"].get("ports", ())
    if address == "None" or not ports:
        return
    prefix = _variable(service["metadata"]["name"])
    host = f"[{address}]" if ":" in address else address
    yield f"{prefix}_SERVICE_HOST", address
    yield f"{prefix}_SERVICE_PORT", str(ports[0]["port"])
    for port in ports:
        number = str(port["port"])
        protocol = port["protocol"].lower()
        url = f"{protocol}://{host}:{number}"
        link = f"{prefix}_PORT_{number}_{protocol.upper()}"
        if port is ports[0]:
            yield f"{prefix}_PORT", url
        if "name" in port:
            yield f"{prefix}_SERVICE_PORT_{_variable(port['name'])}", number
        yield from {link: url, f"{link}_PROTO": protocol, f"{link}_PORT": number, f"{link}_ADDR": address}.items()


def _variable(name: str) -> str:
    return name.upper().replace("-", "_")
