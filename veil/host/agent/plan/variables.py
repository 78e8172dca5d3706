"""Works out a container's variables, and the parts of a template that depend on them or on the Instance's name. Pure."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from veil.base.types import Figures, Obj
from veil.host.agent.plan import addresses, resource_fields
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.limits import limits_within
from veil.host.agent.plan.names import OwnNames
from veil.model.kube_rules.expansion import environment, expanded, referenced
from veil.model.manifest.ending import ends
from veil.model.manifest.kubernetes.pods import POD_RULES, expands_as_kubelet
from veil.model.wire.needs import ContainerResources

OWN_FIELDS = "fields"
"""This field of a volume lists, by path, the files that hold ``metadata.name``, ``metadata.namespace``, a request or a limit."""


@dataclass(frozen=True, slots=True)
class InstanceVariables:
    """Knows what the variables of one Instance can name. ``share`` stands for the machine."""

    desired: DesiredInstance
    names: OwnNames
    node: str
    share: Figures | None
    requests_are_limits: bool = False

    def limits_of(self, container: str, reserved: ContainerResources) -> ContainerResources:
        """Returns the limits of a container for which ``reserved`` is set aside; 0 for none. Raises InvalidInput."""
        return limits_within(reserved, None if self.requests_are_limits else self.desired.resources.written.get(container))

    def of(self, container: Mapping[str, Any]) -> dict[str, str]:
        """Returns all variables of a container. Its template cannot replace the three of Veil's own."""
        desired = self.desired
        template = self.desired.spec
        own = {"VEIL_NODE": self.node, "VEIL_INSTANCE": self.names.on_node[0], "VEIL_NAMESPACE": desired.namespace}
        defaults = {"HOSTNAME": self.names.kernel}
        declared = [(str(entry["name"]), str(entry.get("value", ""))) for entry in container.get("env") or ()]
        values = [value for _, value in declared]
        has_rules = POD_RULES in template
        known = self._resources(values, str(container["name"]))
        known |= addresses.FIELDS | own | ({} if has_rules else defaults)
        if has_rules or "hostname" in template:
            known["metadata.name"] = self.names.pod
        index = {"JOB_COMPLETION_INDEX": str(desired.key.replica)} if ends(dict(template)) and not template.get("once") else {}
        return (
            defaults | index | environment([*defaults.items(), *declared], known, as_kubelet=expands_as_kubelet(template)) | own
        )

    def filled_template(self) -> Obj:
        """Returns the template with a subPath for each subPathExpr, and with the files about the pod. Raises ValueError."""
        template = dict(self.desired.spec)
        for kind in ("containers", "initContainers"):
            if template.get(kind):
                template[kind] = [self._with_sub_paths(container) for container in template[kind]]
        if template.get("volumes"):
            template["volumes"] = self.filled_volumes()
        return template

    def filled_volumes(self) -> list[Obj]:
        """Returns the template's volumes with the files about the pod."""
        return [self._with_own_fields(volume) for volume in self.desired.spec.get("volumes") or ()]

    def _resources(self, values: Iterable[str], container: str) -> dict[str, str]:
        resources = self.desired.resources
        written = resources.written if POD_RULES in self.desired.spec else {}
        limits = {name: self.limits_of(name, reserved) for name, reserved in resources.containers.items()}
        return resource_fields.resolve(values, container, resources.containers, self.share, written, limits=limits)

    def _with_sub_paths(self, container: Obj) -> Obj:
        mounts = [dict(mount) for mount in container.get("volumeMounts") or ()]
        if not (with_expression := [mount for mount in mounts if "subPathExpr" in mount]):
            return container
        variables = self.of(container)
        for mount in with_expression:
            path = expanded(expression := mount.pop("subPathExpr"), variables, as_kubelet=True)
            mount["subPath"] = path
            if not all(map(variables.get, referenced(expression))) or "\0" in path or path.startswith("/"):
                raise ValueError("a subPathExpr is invalid")
        return container | {"volumeMounts": mounts}

    def _with_own_fields(self, volume: Obj) -> Obj:
        secret = volume.get("secret") or {}
        if OWN_FIELDS not in secret:
            return volume
        values = {"metadata.name": self.names.pod, "metadata.namespace": self.desired.namespace}
        values |= {f"$({name})": figure for name, figure in self._resources(secret[OWN_FIELDS].values(), "").items()}
        files = {path: values[field] for path, field in secret[OWN_FIELDS].items()}
        return volume | {"secret": secret | {"files": secret["files"] | files}}
