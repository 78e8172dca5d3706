"""Answers the downward API: what a Pod's programs may ask about the Pod. Pure."""

import json
from dataclasses import dataclass
from math import ceil

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.virtual_node.translation.admission import containers_of
from veil.model.kube_rules.quantity import amount


@dataclass(frozen=True, slots=True)
class DownwardApi:
    """Knows a Pod, the addresses that its status will have, and the Node's ``budget``."""

    pod: Obj
    pod_address: str
    host_address: str
    budget: Obj

    def value(self, source: Obj, container: str = "") -> str:
        """Returns what the ``fieldRef`` or ``resourceFieldRef`` in ``source`` stands for. Raises InvalidInput."""
        if "fieldRef" in source:
            return self._field(source["fieldRef"]["fieldPath"])
        if "resourceFieldRef" in source:
            return self._resource(source["resourceFieldRef"], container)
        raise InvalidInput(f"Veil cannot read {', '.join(source)}: use a ConfigMap")

    def _field(self, path: str) -> str:
        path, _, key = path.removesuffix("']").partition("['")
        part, _, name = path.partition(".")
        if part == "status":
            return self.pod_address if name.startswith("podIP") else self.host_address
        value = self.pod[part].get(name, "")
        if not isinstance(value, dict):
            return str(value)
        if key:
            return str(value.get(key, ""))
        return "\n".join(f"{entry_key}={json.dumps(text, ensure_ascii=False)}" for entry_key, text in sorted(value.items()))

    def _resource(self, reference: Obj, container: str) -> str:
        """Returns the value of a ``resourceFieldRef``. Without a limit it is what the Node has, as with a kubelet."""
        name = reference.get("containerName") or container
        resources = next(
            (candidate.get("resources", {}) for candidate in containers_of(self.pod) if candidate["name"] == name), None
        )
        if resources is None:
            raise InvalidInput(f"a resourceFieldRef names the container {name}, which the Pod does not have")
        kind, _, resource = reference["resource"].partition(".")
        figure = amount(resources.get(kind, {}).get(resource, 0))
        if kind == "limits" and not figure:
            figure = amount(self.budget.get(resource, 0))
        return str(ceil(figure / (amount(reference.get("divisor", 1)) or 1)))
