"""Checks the rules that an object must follow beyond its schema. Each broken rule is a path and what is wrong there."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from functools import reduce
from ipaddress import IPv4Address, IPv4Network
from operator import getitem
from pathlib import PurePosixPath
from typing import Any

from veil.base.types import metadata_of
from veil.errors import LimitExceeded
from veil.model.kube_rules.quantity import QUANTITY_MAX, parse_bytes
from veil.model.manifest import autoscalers, own_names
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.ending import ends
from veil.model.manifest.envelope_room import WIDEST_RUN_NAME, require_room
from veil.model.manifest.fates.fields import FATES
from veil.model.manifest.git_sources import broken_source
from veil.model.manifest.kubernetes import cronjobs, disruption_budgets, task_pools
from veil.model.manifest.kubernetes.once import needing_isolation, once_field, once_fields
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.network import access_limits, http_routes, ingresses, network_policies, node_ports
from veil.model.manifest.placement import contradictions
from veil.model.manifest.references import references
from veil.model.manifest.runtime_class import class_of, selecting
from veil.model.manifest.schemas import ANCHORED_KINDS, HOMES_KINDS
from veil.model.manifest.sidecars import SMALLER, is_sidecar, larger
from veil.model.manifest.steering import PLACES, SPEC_FIELDS, has_data, names_claims
from veil.model.manifest.validation.explain import display_value
from veil.model.manifest.validation.pod_security import template_in
from veil.model.manifest.values import gpus
from veil.model.manifest.values.container_resources import parse_figure, reservation_of
from veil.model.manifest.values.located import Path
from veil.model.released.envelope import STEERING_LABELS
from veil.model.wire.codec import encode
from veil.model.wire.objects import BODY_MAX_BYTES, Body

TEMPLATE_MAX_BYTES = BODY_MAX_BYTES - 2048
"""How large a template may be, so that it fits a sealed part with its padding.

The margin is twice PAD_BYTES of :mod:`veil.model.wire.sealed`. Importing that module would load a cryptographic library here.
"""

LOGIN_FILE = "config.json"
"""A secret volume that imagePullSecrets names has this file, as `docker login` writes it."""

VOLUME_KINDS = (
    *("claim", "persistentVolumeClaim", "emptyDir", "hostPath"),
    *("config", "secret", "configMap", "downwardAPI", "projected", "nfs", "dataset"),
)
VALUE_SOURCES = ("configMapKeyRef", "secretKeyRef", "fieldRef", "resourceFieldRef")
PROBE_ACTIONS = ("exec", "httpGet", "tcpSocket", "grpc")

_ZERO = (0, "0%")
_SHARE = re.compile(r"[0-9]{1,3}%", re.ASCII)

_SIDECAR_ONLY_FIELDS = {"ports", "lifecycle", "startupProbe", "readinessProbe", "livenessProbe"}

_CLAIM_ON_EVERY_NODE = (
    "a PersistentVolumeClaim is on one node, whatever its accessModes, and these replicas run on every node: "
    "use an emptyDir, or let one Pod serve the claim to them"
)

CONTAINERS_MAX = 32
"""How many containers and init containers one template may have together."""

Broken = tuple[Path, str]


def broken_rules(obj: dict[str, Any], *, in_file: bool = False) -> Iterator[Broken]:
    """Yields every rule that ``obj``, which its schema allows, breaks. ``in_file`` is true if it comes from a file."""
    yield from own_names.broken(obj, in_file=in_file)
    metadata = metadata_of(obj)
    if obj["kind"] in ("Namespace", "Node") and "namespace" in metadata:
        yield ("metadata", "namespace"), f"a {obj['kind']} is in no namespace: remove it"
    if obj["kind"] in ANCHORED_KINDS:
        yield from _envelope(obj)
    if obj["kind"] == "GitSource":
        yield from broken_source(obj["spec"])
    if obj["kind"] == "CronJob":
        yield from cronjobs.broken(obj)
        for path, message in broken_rules(cronjobs.workload_for(obj, WIDEST_RUN_NAME)):
            yield ("spec", "workload", *path), message
    if obj["kind"] == "Service":
        yield from _service(obj["spec"])
    if obj["kind"] == "Ingress":
        yield from ingresses.broken(obj)
        yield from http_routes.broken(obj) if http_routes.holds(obj) else ()
    yield from access_limits.broken(obj)
    if obj["kind"] == "NetworkPolicy":
        yield from network_policies.broken(obj)
    if obj["kind"] == autoscalers.KIND:
        yield from autoscalers.broken(obj)
    if obj["kind"] == disruption_budgets.KIND:
        yield from disruption_budgets.broken(obj["spec"])
    if obj["kind"] in HOMES_KINDS:
        yield from _size(obj.get("spec", {}), ("spec",))
    if obj["kind"] == "Workload":
        spec = obj["spec"]
        yield from _placement(spec.get("placement", {}))
        yield from contradictions(spec, is_single=is_bare(spec))
        yield from _everywhere(spec)
        yield from _bare(spec)
        yield from _once(spec, ("spec", "template"))
        yield from task_pools.broken(obj)
        yield from _data(spec)
        yield from _runtime_class(spec)
        yield from _strategy(spec.get("strategy", {}))
        yield from _ending(spec, ("spec",))
        yield from _template(spec["template"], ("spec", "template"))
        yield from _network(spec["template"], ("spec", "template"))
        sealed = spec.get("confidential", True)  # the node that writes it fills this in, and judges again
        yield from _volumes(spec["template"], ("spec", "template"), sealed=sealed)
        yield from _users(spec["template"], ("spec", "template"))
        yield from _broken_references(spec["template"], ("spec", "template"), sealed=sealed)


def _service(spec: dict[str, Any]) -> Iterator[Broken]:
    ports = spec.get("ports", [])
    opens = spec.get("type") in node_ports.OPENS
    if not ports and spec.get("clusterIP") != "None":
        yield ("spec", "ports"), "name the ports at which it is reached, or set clusterIP to None for those of the containers"
    if spec.get("type") == "NodePort" and spec.get("clusterIP") == "None":
        yield ("spec", "clusterIP"), "None makes a headless Service: remove it, or the type NodePort"
    wanted_ports = [(port["nodePort"], port.get("protocol", "TCP")) if "nodePort" in port else None for port in ports]
    for index, node_port in enumerate(wanted_ports):
        where = ("spec", "ports", index, "nodePort")
        if node_port is not None and not opens:
            yield where, "needs the type NodePort or LoadBalancer"
        elif node_port is not None and node_port in wanted_ports[:index]:
            yield where, f"{node_port[0]} appears twice"


def _everywhere(spec: dict[str, Any]) -> Iterator[Broken]:
    for name in ("parallel", "partition", "claimsEndWithWorkload", "claimsEndWithReplica") if not spec.get("ordered") else ():
        if name in spec:
            yield ("spec", name), "is for replicas that are known by their number: set ordered, or remove it"
    if spec.get("everyNode") and spec.get("placement", {}).get("antiAffinity"):
        yield ("spec", "placement", "antiAffinity"), "everyNode already implies it: remove it"


def _bare(spec: dict[str, Any]) -> Iterator[Broken]:
    if not is_bare(spec):
        return
    if spec.get("replicas", 1) > 1:
        yield ("spec", "replicas"), "at most 1 where the template's identity is Name: two cannot have one name"
    for name in ("everyNode", "ordered"):
        if spec.get(name):
            yield ("spec", name), "is for several replicas: remove it, or the template's identity Name"


def _once(spec: dict[str, Any], path: Path) -> Iterator[Broken]:
    template = spec["template"]
    if not template.get("once"):
        for below in once_fields(template):
            why = "write it below podRules" if below == ("hostname",) else FATES[once_field(below)].why
            yield (*path, *below), f"is not supported: {why}"
        return
    if not is_bare(spec) or spec.get("parallelism") != 1:
        yield (*path, "once"), "is for a single Pod: remove it, or write the kind Pod"
    for name in sorted(template.keys() & {"backoffLimit", "podFailurePolicy", "fencing"}):
        yield (*path, name), "once decides that: remove one of them"
    for field_path in needing_isolation(template):
        if template.get("hostNetwork") or template.get("hostIPC") or template.get("network") != "bridge" or datasets_of(template):
            yield (*path, *field_path), "needs the network bridge, and neither hostIPC nor a dataset: remove it"
        elif field_path[-1] == "host":
            try:
                IPv4Address(reduce(getitem, field_path, template))
            except ValueError:
                yield (*path, *field_path), "must be an IPv4 address"


def _data(spec: dict[str, Any]) -> Iterator[Broken]:
    if not has_data(spec):
        return
    if names_claims(spec):
        if any("claim" in volume for volume in spec["template"]["volumes"]):
            yield (
                ("spec", "template", "volumes"),
                "has claims of its own: it cannot name a PersistentVolumeClaim, too",
            )
        if spec.get("everyNode"):
            yield ("spec", "template", "volumes"), _CLAIM_ON_EVERY_NODE
        return
    if not spec.get("ordered"):
        yield ("spec", "ordered"), "must be true where replicas have data: two of one number would share it"
    if spec.get("everyNode") or ends(spec["template"]):
        yield ("spec", "template", "volumes"), "a claim is for replicas that run forever and are known by their number"


def _placement(placement: dict[str, Any]) -> Iterator[Broken]:
    is_lowest_latency = placement.get("policy", "BinPack") == "LowestLatency"
    if is_lowest_latency and "region" not in placement:
        yield ("spec", "placement", "policy"), "LowestLatency needs a region: set spec.placement.region"
    if not is_lowest_latency and "region" in placement:
        yield ("spec", "placement", "region"), "only the policy LowestLatency uses it: remove it, or set that policy"


def _runtime_class(spec: dict[str, Any]) -> Iterator[Broken]:
    template = spec["template"]
    selector = spec.get("placement", {}).get("nodeSelector", {})
    if template.get("runtimeClassName", class_of(template)) != class_of(template):
        yield ("spec", "template", "runtimeClassName"), "runtimeClass names another one: remove one of them"
    for label in selecting(template):
        if label in selector:
            yield ("spec", "placement", "nodeSelector", label), "the template's runtime class already implies it: remove it"


def _strategy(strategy: dict[str, Any]) -> Iterator[Broken]:
    for name in ("maxSurge", "maxUnavailable"):
        figure = strategy.get(name)
        if isinstance(figure, str) and not _SHARE.fullmatch(figure):
            yield (
                ("spec", "strategy", name),
                f'must be a number of replicas or a share such as "25%", not {display_value(figure)}',
            )
    rolling = strategy.get("type", "RollingUpdate") == "RollingUpdate"
    if rolling and strategy.get("maxUnavailable", 0) in _ZERO and strategy.get("maxSurge", 1) in _ZERO:
        yield ("spec", "strategy", "maxSurge"), "maxSurge and maxUnavailable are both 0: nothing could ever be replaced"


def _ending(spec: dict[str, Any], path: Path) -> Iterator[Broken]:
    """Yields the broken rules for the fields that are only for work that ends, such as parallelism."""
    why = "its containers would restart forever: set the template's restartPolicy to OnFailure or Never"
    if not ends(spec["template"]):
        yield from (((*path, name), why) for name in ("parallelism", "ttlSecondsAfterFinished") if name in spec)
        of_template = ("backoffLimit", "podFailurePolicy", "successPolicy")
        yield from (((*path, "template", name), why) for name in of_template if name in spec["template"])
    for index, rule in enumerate(spec["template"].get("podFailurePolicy", {}).get("rules", ())):
        if ("onExitCodes" in rule) == ("onPodConditions" in rule):
            where = (*path, "template", "podFailurePolicy", "rules", index)
            yield where, "needs exactly one of onExitCodes, onPodConditions"


def _template(template: dict[str, Any], path: Path) -> Iterator[Broken]:
    containers = template["containers"]
    inits = template.get("initContainers", [])
    yield from _duplicate_names([container["name"] for container in containers], (*path, "containers"))
    yield from _inits(inits, {container["name"] for container in containers}, path)
    totals = Counter[str]()
    for index, container in enumerate(containers):
        yield from _duplicate_names([entry["name"] for entry in container.get("env", [])], (*path, "containers", index, "env"))
    for here, container in _lasting(template, path):
        yield from _probes(container, here)
        yield from _hooks(container, here)
        resources = container.get("resources", {})
        yield from _limits(resources, (*here, "resources"))
        for name, value in reservation_of(resources).items():
            totals[name] += parse_figure(name, value)
    for name, total in totals.items():
        if total > QUANTITY_MAX:
            yield (*path, "containers"), f"the containers ask for too much {name} together"
    yield from _gpus(template, path)
    if template.get("shareProcessNamespace") and (template.get("hostPID") or datasets_of(template)):
        yield (*path, "shareProcessNamespace"), "cannot be combined with hostPID or a dataset: remove it"
    yield from _size(template, path)


def _gpus(template: dict[str, Any], path: Path) -> Iterator[Broken]:
    vendors = gpus.vendors_of(template)
    if len(vendors) > 1:
        yield (*path, "containers"), f"ask for GPUs of {' and '.join(vendors)}: choose one vendor"
    for field in () if vendors else sorted(template.keys() & gpus.FIELDS):
        yield (*path, field), "needs a container that asks for a GPU: add a limit such as nvidia.com/gpu: 1"


def _size(template: dict[str, Any], path: Path) -> Iterator[Broken]:
    size = len(encode(Body(spec={"template": template})))
    if size > TEMPLATE_MAX_BYTES:
        yield path, f"takes {size} bytes, TEMPLATE_MAX_BYTES is {TEMPLATE_MAX_BYTES}"


def _lasting(template: dict[str, Any], path: Path) -> list[tuple[Path, dict[str, Any]]]:
    """Returns containers and sidecars, and where they are."""
    containers = [((*path, "containers", index), container) for index, container in enumerate(template["containers"])]
    inits = enumerate(template.get("initContainers", []))
    return containers + [((*path, "initContainers", index), init) for index, init in inits if is_sidecar(init)]


def _inits(inits: list[dict[str, Any]], taken: set[str], path: Path) -> Iterator[Broken]:
    yield from _duplicate_names([init["name"] for init in inits], (*path, "initContainers"))
    for index, init in enumerate(inits):
        here = (*path, "initContainers", index)
        if init["name"] in taken:
            yield (*here, "name"), f'"{init["name"]}" is the name of a container, too'
        yield from _duplicate_names([entry["name"] for entry in init.get("env", [])], (*here, "env"))
        for name in () if is_sidecar(init) else _SIDECAR_ONLY_FIELDS & init.keys():
            yield (*here, name), "needs restartPolicy: Always; others run alone, before the containers"
    if len(inits) + len(taken) > CONTAINERS_MAX:
        yield (*path, "initContainers"), f"more than CONTAINERS_MAX={CONTAINERS_MAX} with the containers"


def _network(template: dict[str, Any], path: Path) -> Iterator[Broken]:
    host = template.get("hostNetwork", False)
    listed = [
        ((*here, "ports", number), port)
        for here, container in _lasting(template, path)
        for number, port in enumerate(container.get("ports", []))
    ]
    if host and template.get("network") == "bridge":
        yield (*path, "network"), "hostNetwork is set: remove one of them"
    for name in ("hostAliases", "dnsConfig") if host else ():
        if name in template:
            yield (*path, name), "hostNetwork is set: its programs resolve names as the machine does"
    if template.get("network") == "none" and listed:
        yield (*path, "network"), "the containers' ports would be unreachable: remove this field or the ports"
    if "uplink" in template:
        yield from _uplink(template, (*path, "uplink"), has_host_port=any(port.get("hostPort") for _, port in listed))
    taken: set[tuple[int, str]] = set()
    for where, port in listed:
        published = (port.get("hostPort", 0), port.get("protocol", "TCP"))
        if host and published[0] not in (0, port["containerPort"]):
            yield (*where, "hostPort"), "hostNetwork is set: must be the containerPort, or left out"
        if published in taken:
            yield (*where, "hostPort"), f"{published[0]}/{published[1]} appears twice"
        taken |= {published} if published[0] else set()


def _uplink(template: dict[str, Any], path: Path, *, has_host_port: bool) -> Iterator[Broken]:
    excluded = {
        "hostNetwork": template.get("hostNetwork"),
        "network: none": template.get("network") == "none",
        "a hostPort": has_host_port,
        "a dataset": any("dataset" in volume for volume in template.get("volumes", [])),
    }
    yield from ((path, f"cannot be combined with {what}") for what, is_set in excluded.items() if is_set)
    try:
        address = IPv4Address(template["uplink"]["address"])
        for network in template["uplink"]["networks"]:
            IPv4Network(network)
    except ValueError:
        yield path, "needs an IPv4 address and IPv4 ranges, such as 10.244.1.7 and 10.244.0.0/16"
        return
    if address.is_loopback or address.is_multicast or address.is_unspecified:
        yield (*path, "address"), "must be an address that an interface can have"


def _volumes(template: dict[str, Any], path: Path, *, sealed: bool) -> Iterator[Broken]:
    volumes = template.get("volumes", [])
    yield from _duplicate_names([volume["name"] for volume in volumes], (*path, "volumes"))
    for index, volume in enumerate(volumes):
        if sum(kind in volume for kind in VOLUME_KINDS) != 1:
            yield (*path, "volumes", index), f"needs exactly one of {', '.join(VOLUME_KINDS)}"
        if "secret" in volume:
            yield from _secret(volume["secret"], (*path, "volumes", index, "secret"), sealed=sealed)
        yield from _downward_api_files(volume, (*path, "volumes", index))
        for number, source in enumerate(volume.get("projected", {}).get("sources", [])):
            yield from _downward_api_files(source, (*path, "volumes", index, "projected", "sources", number))
        if ".." in volume.get("hostPath", {}).get("path", "").split("/"):
            yield (*path, "volumes", index, "hostPath", "path"), 'must not have ".." in it'
    yield from _logins(template.get("imagePullSecrets", []), volumes, (*path, "imagePullSecrets"), sealed=sealed)
    known = {volume["name"]: volume for volume in volumes}
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, [])):
            yield from _mounts(container.get("volumeMounts", []), known, (*path, kind, index, "volumeMounts"))


def _downward_api_files(source: dict[str, Any], path: Path) -> Iterator[Broken]:
    for index, item in enumerate(source.get("downwardAPI", {}).get("items", [])):
        where = (*path, "downwardAPI", "items", index)
        if ("fieldRef" in item) == ("resourceFieldRef" in item):
            yield where, "needs exactly one of fieldRef, resourceFieldRef"
        elif "resourceFieldRef" in item and "containerName" not in item["resourceFieldRef"]:
            yield (*where, "resourceFieldRef"), "needs containerName"


def _secret(secret: dict[str, Any], path: Path, *, sealed: bool) -> Iterator[Broken]:
    is_inline = "files" in secret or "binary" in secret
    texts = secret.get("files", {})
    binary = secret.get("binary", {})
    if is_inline == ("secretName" in secret):
        yield path, "needs exactly one of files, secretName"
    if is_inline and not sealed:
        yield path, "would be published with the template: set spec.confidential"
    names = {*texts, *binary}
    for name in sorted(names):
        if "//" in name or "\0" in name:
            yield path, f"{display_value(name)} is not a valid path"
        elif (name in texts and name in binary) or not names.isdisjoint(map(str, PurePosixPath(name).parents)):
            yield path, f"{display_value(name)} is at or below the path of another file"
    for name in sorted(secret.get("modes", {}).keys() - names):
        yield (*path, "modes", name), "is not in files or binary"


def _users(template: dict[str, Any], path: Path) -> Iterator[Broken]:
    pod_context = template.get("securityContext", {})
    if "runAsGroup" in pod_context and "runAsUser" not in pod_context:
        yield (*path, "securityContext", "runAsGroup"), "needs runAsUser beside it"
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, [])):
            own = container.get("securityContext", {})
            if "runAsGroup" in own and "runAsUser" not in {**pod_context, **own}:
                yield (*path, kind, index, "securityContext", "runAsGroup"), "needs runAsUser beside it"


def _broken_references(template: dict[str, Any], path: Path, *, sealed: bool) -> Iterator[Broken]:
    """Yields what is wrong in how a template names ConfigMaps and Secrets."""
    for reference in () if sealed else dict.fromkeys(references(template)):
        yield path, f"{reference} would be published, because its contents travel with the template: set spec.confidential"
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, [])):
            for number, entry in enumerate(container.get("env", [])):
                if "valueFrom" in entry and ("value" in entry or len(entry["valueFrom"]) != 1):
                    where = (*path, kind, index, "env", number, "valueFrom")
                    yield where, f"needs exactly one of {', '.join(VALUE_SOURCES)}, and no value beside it"
            for number, source in enumerate(container.get("envFrom", [])):
                if len(source.keys() - {"prefix"}) != 1:
                    yield (*path, kind, index, "envFrom", number), "needs exactly one of configMapRef, secretRef"


def _logins(pull_secrets: list[dict[str, Any]], volumes: list[dict[str, Any]], path: Path, *, sealed: bool) -> Iterator[Broken]:
    secrets = {volume["name"]: volume["secret"].get("files", {}) for volume in volumes if "secret" in volume}
    for index, entry in enumerate(pull_secrets):
        if sealed and entry["name"] not in [volume["name"] for volume in volumes]:
            continue  # a Secret of the namespace
        if LOGIN_FILE not in secrets.get(entry["name"], {}):
            yield (*path, index, "name"), f"must name a volume with a secret that has the file {LOGIN_FILE}"
            continue
        try:
            login = json.loads(secrets[entry["name"]][LOGIN_FILE])
        except ValueError:
            login = None
        if not isinstance(login, dict) or not isinstance(login.get("auths"), dict):
            yield (*path, index, "name"), f"{LOGIN_FILE} of that secret is not as docker login writes it: it has no auths"


def _mounts(mounts: list[dict[str, Any]], known: dict[str, dict[str, Any]], path: Path) -> Iterator[Broken]:
    places: list[list[str]] = []
    for index, mount in enumerate(mounts):
        parts = mount["mountPath"].rstrip("/").split("/")
        if mount["name"] not in known:
            yield (*path, index, "name"), f'there is no volume "{mount["name"]}"'
        for name in ("subPath", "subPathExpr"):
            if mount.get(name, "").startswith("/") or ".." in mount.get(name, "").split("/"):
                yield (*path, index, name), 'must lead into the volume: no "/" at the start, and no ".."'
        if "subPath" in mount and "subPathExpr" in mount:
            yield (*path, index, "subPathExpr"), "cannot be combined with subPath: remove one of them"
        if ".." in parts or (parts[1:2] in (["proc"], ["sys"], ["dev"], []) and parts != ["", "dev", "shm"]):
            yield (*path, index, "mountPath"), 'must not have ".." in it, nor be below /proc, /sys or /dev (but /dev/shm)'
        if parts in places:
            yield (*path, index, "mountPath"), "is the mount path of another volume"
        places.append(parts)


def _probes(container: dict[str, Any], path: Path) -> Iterator[Broken]:
    for name in ("startupProbe", "readinessProbe", "livenessProbe"):
        if name not in container:
            continue
        probe = container[name]
        for action in ("httpGet", "tcpSocket"):
            port = probe.get(action, {}).get("port")
            if isinstance(port, str) and port not in [listed.get("name") for listed in container.get("ports", [])]:
                yield (*path, name, action, "port"), f'the container has no port with the name "{port}"'
        if sum(action in probe for action in PROBE_ACTIONS) != 1:
            yield (*path, name), f"needs exactly one of {', '.join(PROBE_ACTIONS)}"
        if name != "readinessProbe" and probe.get("successThreshold", 1) != 1:
            yield (*path, name, "successThreshold"), "must be 1: one success is enough for this probe"


def _hooks(container: dict[str, Any], path: Path) -> Iterator[Broken]:
    for name, hook in container.get("lifecycle", {}).items():
        if len(hook) != 1:
            yield (*path, "lifecycle", name), "needs exactly one of exec, httpGet, sleep"
        port = hook.get("httpGet", {}).get("port")
        if isinstance(port, str) and port not in [listed.get("name") for listed in container.get("ports", [])]:
            yield (*path, "lifecycle", name, "httpGet", "port"), f'the container has no port with the name "{port}"'


def _duplicate_names(names: list[str], path: Path) -> Iterator[Broken]:
    for index, name in enumerate(names):
        if name in names[:index]:
            yield (*path, index, "name"), f'"{name}" appears twice'


HARMLESS = {
    "IPC_LOCK": "the limit on locked memory stays the same",
    "SYS_NICE": "a container's share of the processors is what it asks for",
    "SYS_PTRACE": "no container can trace a process",
    "SYS_RESOURCE": "a container's limits are what it asks for",
    "SYS_TIME": "containers can read the machine's clock, but cannot set it",
}
"""Databases ask for these capabilities and run without them. Each maps to why it has no effect."""

_REVEALED_BY_POLICY = {
    "LowestCost": "which node is the cheapest",
    "LowestLatency": "which node is the nearest",
    "PriorityRoundRobin": "which node has the best priority",
}
"""Maps each policy that ranks nodes by a figure of their operators to what a placement then reveals."""


def remarks(obj: dict[str, Any]) -> Iterator[Broken]:
    """Yields the fields of a valid object that mean something else than its author may think."""
    if obj["kind"] == "Service" and obj["spec"].get("type") in node_ports.OPENS:
        yield (
            ("spec", "type"),
            "opens its ports at those home nodes of its namespace that its owner operates, and at no other address",
        )
    if obj["kind"] == autoscalers.KIND:
        yield from autoscalers.remarks(obj)
    if obj["kind"] == ingresses.KIND:
        yield from ingresses.remarks(obj)
        yield from http_routes.remarks(obj) if http_routes.holds(obj) else ()
    if obj["kind"] == "NetworkPolicy":
        yield from network_policies.remarks(obj)
    yield from own_names.remarks(obj)
    yield from _without_network(obj)
    yield from _revealing_policy(obj)
    yield from _zero_limits(obj)
    yield from _gpu_variables(obj)
    yield from _ignored_capabilities(obj["spec"]["template"] if obj["kind"] == "Workload" else {})
    yield from _nfs_remarks(obj["spec"]["template"] if obj["kind"] == "Workload" else {})
    for index, container in enumerate(obj["spec"]["template"]["containers"] if obj["kind"] == "Workload" else ()):
        resources = container.get("resources", {})
        requests = resources.get("requests") or {}
        for name, value in (resources.get("limits") or {}).items():
            if name in requests and parse_figure(name, value) > parse_figure(name, requests[name]):
                where = ("spec", "template", "containers", index, "resources", "limits", name)
                yield where, "is above the request: a node sets the limit aside"
    for index, init in enumerate(obj["spec"]["template"].get("initContainers", ()) if obj["kind"] == "Workload" else ()):
        if not is_sidecar(init) and (larger_resources := larger(init, obj["spec"]["template"])):
            yield ("spec", "template", "initContainers", index, "resources"), f"{SMALLER} {' and '.join(larger_resources)}"


def _without_network(obj: dict[str, Any]) -> Iterator[Broken]:
    """Yields a remark for a template in Veil's own form that has no network.

    In Kubernetes' form every pod has one, and an author who writes ``none`` knows it.
    """
    if obj["kind"] not in ("Workload", "CronJob"):
        return
    is_run = obj["kind"] == "CronJob"
    where: Path = ("spec", "workload", "spec", "template") if is_run else ("spec", "template")
    template = (obj["spec"]["workload"] if is_run else obj)["spec"]["template"]
    listed = any(container.get("ports") for container in template["containers"])
    if "network" not in template and not listed and not template.get("hostNetwork"):
        yield (*where, "network"), "is none, as no container lists ports: set bridge for outside access, or none to confirm this"


def _revealing_policy(obj: dict[str, Any]) -> Iterator[Broken]:
    """Yields a remark for a policy under which one node can be ahead in every decision, as if it were asked alone."""
    if obj["kind"] not in ("Workload", "CronJob"):
        return
    is_run = obj["kind"] == "CronJob"
    where: Path = ("spec", "workload", "spec") if is_run else ("spec",)
    policy = (obj["spec"]["workload"] if is_run else obj)["spec"].get("placement", {}).get("policy")
    if policy in _REVEALED_BY_POLICY:
        reveals = (
            f"({policy}) reveals {_REVEALED_BY_POLICY[policy]}, and whether that node has room: BinPack and Spread reveal less"
        )
        yield (*where, "placement", "policy"), reveals


def _zero_limits(obj: dict[str, Any]) -> Iterator[Broken]:
    """Yields a remark for each limit of 0, which is none, as in Kubernetes."""
    template = template_in(obj)
    remark = "is 0, which means no limit: write the most that it may use"
    where: Path = ("spec", "workload", "spec", "template") if obj["kind"] == "CronJob" else ("spec", "template")
    for index, volume in enumerate(template.get("volumes", ())):
        if not parse_bytes(volume.get("emptyDir", {}).get("sizeLimit", 1)):
            yield (*where, "volumes", index, "emptyDir", "sizeLimit"), remark
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, ())):
            for name, value in (container.get("resources", {}).get("limits") or {}).items():
                if not gpus.is_gpu(name) and not parse_figure(name, value):
                    yield (*where, kind, index, "resources", "limits", name), remark


def _gpu_variables(obj: dict[str, Any]) -> Iterator[Broken]:
    template = template_in(obj)
    where: Path = ("spec", "workload", "spec", "template") if obj["kind"] == "CronJob" else ("spec", "template")
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, ())):
            for number, variable in enumerate(container.get("env", ())):
                if variable["name"] == "NVIDIA_VISIBLE_DEVICES" and variable.get("value") != "void":
                    yield (*where, kind, index, "env", number), "is ignored: a container gets GPUs by the resource nvidia.com/gpu"


def _nfs_remarks(template: dict[str, Any]) -> Iterator[Broken]:
    for index, volume in enumerate(template.get("volumes", [])):
        if "nfs" in volume:
            why = "works only on nodes of the namespace's owner that have mounted it (VEIL_NFS_MOUNTS): "
            yield ("spec", "template", "volumes", index, "nfs"), f"{why}a persistentVolumeClaim needs no server"


def _ignored_capabilities(template: dict[str, Any]) -> Iterator[Broken]:
    for kind in ("containers", "initContainers"):
        for index, container in enumerate(template.get(kind, [])):
            added = container.get("securityContext", {}).get("capabilities", {}).get("add", [])
            for number, name in enumerate(added):
                if name in HARMLESS:
                    where = ("spec", "template", kind, index, "securityContext", "capabilities", "add", number)
                    yield where, f"({name}) is ignored: {HARMLESS[name]}"


def _limits(resources: dict[str, Any], path: Path) -> Iterator[Broken]:
    requests = resources.get("requests") or {}
    for name, value in (resources.get("limits") or {}).items():
        if name in requests and parse_figure(name, value) < parse_figure(name, requests[name]):
            yield (*path, "limits", name), "must not be below the request"


def _envelope(obj: dict[str, Any]) -> Iterator[Broken]:
    """Yields what keeps the public part off the chain in every cluster. The writing node checks the limits of its own cluster."""
    for label in obj["metadata"].get("labels", {}).keys() & STEERING_LABELS.keys() if obj["kind"] == "Workload" else ():
        field = STEERING_LABELS[label]
        proper_field = (
            f"spec.{SPEC_FIELDS[field]}" if field in SPEC_FIELDS else f"status.{PLACES if field == 'places' else field}"
        )
        yield ("metadata", "labels", label), f"stands for {proper_field} on the chain: set that instead"
    try:
        require_room(obj, extensible=True)
    except LimitExceeded as error:
        yield ("spec", "placement"), f"{error.message}: {error.hint}"
