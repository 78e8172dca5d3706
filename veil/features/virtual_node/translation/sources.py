"""Reads what a Pod names in its cluster, and refuses the Secrets that must stay there."""

import base64
from collections.abc import Iterator
from dataclasses import dataclass, field

from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import CORE_CLAIMS, CORE_CONFIGMAPS, CORE_SECRETS, CORE_SERVICES, KUBERNETES_POLICIES, Resource
from veil.errors import InvalidInput
from veil.features.virtual_node.kinds import CLASS, DRIVER, VOLUMES
from veil.features.virtual_node.settings import OpenedNamespace
from veil.features.virtual_node.translation.admission import containers_of, has_dataset, joins_network
from veil.model.kube_rules.selectors import selects

ANY_HOST = "veil.dev/any-host"
"""A Secret with this label, set to "true", may go to hosts that the owner has not named."""

_REFERENCES = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), CORE_CONFIGMAPS),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef"), CORE_SECRETS),
}


@dataclass(frozen=True, slots=True)
class PodSources:
    """Holds what the cluster had when the Pod started."""

    contents: dict[tuple[str, str], dict[str, bytes]] = field(default_factory=dict)
    """The contents of ConfigMaps and Secrets, by kind and name."""
    claims: dict[str, str] = field(default_factory=dict)
    """Each claim's name in Veil."""
    services: list[Obj] = field(default_factory=list)

    def chosen(self, source: Obj) -> dict[str, bytes]:
        """Returns the contents that a volume or variable names: all, or its ``key``, or its ``items``.

        Raises InvalidInput for what is missing and not optional.
        """
        ((resource, name, reference),) = _references(source)
        contents = self.contents.get((resource.kind, name))
        keys = [reference["key"]] if "key" in reference else [item["key"] for item in reference.get("items", ())]
        if not reference.get("optional"):
            if contents is None:
                raise InvalidInput(f'{resource.kind.lower()} "{name}" not found: create it')
            if absent := [key for key in keys if key not in contents]:
                raise InvalidInput(f'{resource.kind.lower()} "{name}" has no key {absent[0]}: add it')
        return {key: content for key, content in (contents or {}).items() if key in keys or not keys}


def names_object(source: Obj) -> bool:
    """True if a volume or a variable comes from a ConfigMap or a Secret."""
    return bool(source.keys() & _REFERENCES.keys())


def mounted_volumes(pod: Obj) -> list[Obj]:
    """Returns the volumes that a container uses. No other leaves the cluster."""
    used = {mount["name"] for container in containers_of(pod) for mount in container.get("volumeMounts", ())}
    return [volume for volume in pod["spec"].get("volumes", ()) if volume["name"] in used]


def parts_of(volume: Obj) -> list[Obj]:
    """Returns the sources of a projected volume, or any other volume itself."""
    return list(volume["projected"].get("sources") or ()) if "projected" in volume else [volume]


async def gather(client: ApiClient, pod: Obj, opened: OpenedNamespace) -> PodSources:
    """Reads the objects that the Pod names. Raises InvalidInput for a Secret or a claim that it cannot take along."""
    namespace = pod["metadata"]["namespace"]
    sources = PodSources()
    for resource, name in dict.fromkeys((kind, name) for source in _sources(pod) for kind, name, _ in _references(source)):
        if name and (obj := await client.find(resource, name, namespace)) is not None:
            sources.contents[resource.kind, name] = (
                _secret_contents(obj, opened) if resource == CORE_SECRETS else _config_map_contents(obj)
            )
    for volume in mounted_volumes(pod):
        if claim := volume.get("persistentVolumeClaim"):
            sources.claims[claim["claimName"]] = await _remote_claim(client, claim["claimName"], namespace)
    if joins_network(pod, opened):
        sources.services.append(await client.get(CORE_SERVICES, "kubernetes", "default"))
        if pod["spec"].get("enableServiceLinks", True):
            sources.services.extend((await client.list(CORE_SERVICES, namespace))["items"])
    elif not has_dataset(pod):  # its site's rules alone say what such a Pod reaches
        await _require_no_policy(client, pod)
    return sources


async def _require_no_policy(client: ApiClient, pod: Obj) -> None:
    """Raises InvalidInput if a NetworkPolicy selects the Pod: without a stand-in, the cluster sees none of its traffic."""
    for policy in (await client.list(KUBERNETES_POLICIES, pod["metadata"]["namespace"]))["items"]:
        if selects(policy["spec"].get("podSelector", {}), pod["metadata"].get("labels", {})):
            name = policy["metadata"]["name"]
            raise InvalidInput(f"the NetworkPolicy {name} cannot hold with `hosts: any`: name the hosts in the chart")


def _sources(pod: Obj) -> Iterator[Obj]:
    for volume in mounted_volumes(pod):
        yield from parts_of(volume)
    for container in containers_of(pod):
        yield from container.get("envFrom", ())
        yield from (entry.get("valueFrom", {}) for entry in container.get("env", ()))
    yield from ({"secret": login} for login in pod["spec"].get("imagePullSecrets", ()))


def _references(source: Obj) -> Iterator[tuple[Resource, str, Obj]]:
    for name in source.keys() & _REFERENCES.keys():
        yield _REFERENCES[name], source[name].get("secretName") or source[name].get("name", ""), source[name]


def _config_map_contents(obj: Obj) -> dict[str, bytes]:
    return {key: text.encode() for key, text in obj.get("data", {}).items()} | _decoded(obj.get("binaryData", {}))


def _secret_contents(secret: Obj, opened: OpenedNamespace) -> dict[str, bytes]:
    name = secret["metadata"]["name"]
    if secret.get("type") in ("kubernetes.io/service-account-token", "bootstrap.kubernetes.io/token"):
        raise InvalidInput(f"the Secret {name} is a token of this cluster, and stays here: use the chart's value `apiAccounts`")
    if not opened.organisations and secret["metadata"].get("labels", {}).get(ANY_HOST) != "true":
        raise InvalidInput(
            f"any member may host this Pod, and would read the Secret {name}: "
            f"name the namespace's `hosts` in the chart, or label the Secret {ANY_HOST}=true"
        )
    return _decoded(secret.get("data", {}))


def _decoded(data: Obj) -> dict[str, bytes]:
    return {key: base64.b64decode(text or "") for key, text in data.items()}


async def _remote_claim(client: ApiClient, name: str, namespace: str) -> str:
    """Returns the claim's name in Veil. A claim's author can name any volume, so the volume has to name this claim too."""
    claim = await client.find(CORE_CLAIMS, name, namespace)
    if claim and claim["spec"].get("volumeName") and (volume := await client.find(VOLUMES, claim["spec"]["volumeName"])):
        source = volume["spec"].get("csi", {})
        holder = volume["spec"].get("claimRef", {})
        if source.get("driver") == DRIVER and holder.get("uid") == claim["metadata"]["uid"]:
            return str(source["volumeHandle"])
    raise InvalidInput(f"the claim {name} is not bound to a volume in Veil: create it with storageClassName: {CLASS}")
