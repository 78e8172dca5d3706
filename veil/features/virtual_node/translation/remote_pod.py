"""Writes the remote Pod. A field that this module does not know goes to Veil's API, which honours or refuses it. Pure."""

from copy import deepcopy
from fractions import Fraction
from math import ceil

from veil.base.types import Obj
from veil.features.virtual_node.kinds import remote_name
from veil.features.virtual_node.network.stand_ins import PodNetwork
from veil.features.virtual_node.settings import NetworkValues, OpenedNamespace, VirtualNodeSettings
from veil.features.virtual_node.translation.admission import containers_of
from veil.features.virtual_node.translation.downward import DownwardApi
from veil.features.virtual_node.translation.sources import PodSources, mounted_volumes
from veil.features.virtual_node.translation.variables import ContainerVariables
from veil.features.virtual_node.translation.volume_files import VolumeFiles
from veil.model.kube_rules.expansion import literal
from veil.model.kube_rules.pod_names import NDOTS, host_name, searched_domains
from veil.model.kube_rules.quantity import amount

TOKEN_CPU = Fraction(1, 10)
"""A CPU request up to this size, without a limit, is dropped. A host of 0.9.0 or in Kubernetes would make it a limit."""

_SCHEDULER_FIELDS = {"affinity", "nodeName", "nodeSelector", "overhead", "preemptionPolicy", "priority", "priorityClassName"}
_SCHEDULER_FIELDS |= {"runtimeClassName", "schedulerName", "schedulingGates", "tolerations", "topologySpreadConstraints", "os"}
_DONE_HERE = {"activeDeadlineSeconds", "automountServiceAccountToken", "enableServiceLinks", "ephemeralContainers"}
_DONE_HERE |= {"readinessGates", "serviceAccount", "serviceAccountName", "setHostnameAsFQDN", "subdomain"}
_DROPPED_CONTAINER_FIELDS = {"envFrom", "resizePolicy", "stdin", "stdinOnce", "tty"}


def remote_pod(pod: Obj, sources: PodSources, network: PodNetwork, opened: OpenedNamespace, settings: VirtualNodeSettings) -> Obj:
    """Returns the Pod for Veil's API. Only its name and its organisations are public. Raises InvalidInput."""
    pod = pod if network.address else _without_account(pod)
    metadata = pod["metadata"]
    written = pod["spec"]
    downward = DownwardApi(pod, network.address, pod["status"].get("hostIP", settings.address), settings.budget)
    files = VolumeFiles(sources, downward, network.token, network.authority)
    logins = list(files.logins(pod))
    hostname = written.get("hostname") or host_name(metadata["name"].replace(".", "-"))
    spec = _without(written, _SCHEDULER_FIELDS | _DONE_HERE) | {
        "once": True,
        "hostname": hostname,
        "volumes": [*map(files.remote, mounted_volumes(pod)), *logins],
        "imagePullSecrets": [{"name": login["name"]} for login in logins],
    }
    for kind in ("initContainers", "containers"):
        spec[kind] = [
            _container(container, ContainerVariables(container, sources, downward)) for container in written.get(kind, ())
        ]
    if network.address and written.get("dnsPolicy", "ClusterFirst").startswith("ClusterFirst"):
        spec |= {"dnsPolicy": "None", "dnsConfig": _resolver(pod, settings.network)}
    if network.address and "subdomain" in written:
        full_name = f"{hostname}.{written['subdomain']}.{metadata['namespace']}.svc.{settings.network.domain}"
        spec["hostAliases"] = [{"ip": network.address, "hostnames": [full_name, hostname]}, *written.get("hostAliases", ())]
    annotations = {"veil.dev/organisations": ",".join(opened.organisations)} if opened.organisations else {}
    return {"metadata": {"name": remote_name(metadata["uid"]), "annotations": annotations}, "spec": _filled(spec) | network.spec}


def remote_ephemeral(container: Obj, pod: Obj, sources: PodSources, settings: VirtualNodeSettings) -> Obj:
    """Returns an ephemeral container for the remote Pod. Raises InvalidInput."""
    status = pod["status"]
    downward = DownwardApi(pod, status.get("podIP", ""), status.get("hostIP", settings.address), settings.budget)
    console = {name: True for name in ("stdin", "tty") if container.get(name)}
    return _container(container, ContainerVariables(container, sources, downward)) | console


def _without_account(pod: Obj) -> Obj:
    """Leaves out the volume that Kubernetes adds for the API. A dataset's site would count it as a change of the program."""
    pod = deepcopy(pod)
    for container in containers_of(pod):
        container["volumeMounts"] = [
            mount for mount in container.get("volumeMounts", ()) if not mount["name"].startswith("kube-api-access-")
        ]
    return pod


def _container(container: Obj, variables: ContainerVariables) -> Obj:
    new = _without(container, _DROPPED_CONTAINER_FIELDS) | {
        "env": [{"name": name, "value": literal(value)} for name, value in variables.values.items()],
        "volumeMounts": [_mount(mount, variables) for mount in container.get("volumeMounts", ())],
        "resources": _resources(container.get("resources", {})),
    }
    for name in ("command", "args"):
        new[name] = [literal(variables.expanded(word)) for word in container.get(name, ())]
    for name in ("startupProbe", "readinessProbe", "livenessProbe"):
        if command := container.get(name, {}).get("exec", {}).get("command"):
            new[name] = container[name] | {"exec": {"command": list(map(variables.expanded, command))}}
        elif request := container.get(name, {}).get("httpGet"):
            new[name] = container[name] | {"httpGet": request | {"path": _rooted(request.get("path", ""))}}
    return _filled(new)


def _mount(mount: Obj, variables: ContainerVariables) -> Obj:
    mount = mount | {"mountPath": _rooted(mount["mountPath"])}
    if "subPathExpr" not in mount:
        return mount
    return _without(mount, {"subPathExpr"}) | {"subPath": variables.sub_path(mount["subPathExpr"])}


def _rooted(path: str) -> str:
    return "/" + path.removeprefix("/")


def _resources(resources: Obj) -> Obj:
    requests, limits = (_figures(resources.get(kind, {})) for kind in ("requests", "limits"))
    if "cpu" not in limits and amount(requests.get("cpu", 1)) <= TOKEN_CPU:
        del requests["cpu"]
    return _filled(resources | {"requests": requests, "limits": limits})


def _figures(written: Obj) -> Obj:
    """Returns requests or limits as Kubernetes reads them: a fraction of a byte is rounded up, and 0 is left out."""
    return {name: text if name == "cpu" else str(ceil(amount(text))) for name, text in written.items() if amount(text)}


def _resolver(pod: Obj, network: NetworkValues) -> Obj:
    own = pod["spec"].get("dnsConfig", {})
    domain = network.domain
    searches = (*searched_domains(pod["metadata"]["namespace"], domain), *own.get("searches", ()))
    options = {option["name"]: option for option in ({"name": "ndots", "value": str(NDOTS)}, *own.get("options", ()))}
    return {
        "nameservers": list(dict.fromkeys((network.dns, *own.get("nameservers", ()))))[:3],
        "searches": list(dict.fromkeys(searches)),
        "options": list(options.values()),
    }


def _without(part: Obj, names: set[str]) -> Obj:
    return {name: value for name, value in part.items() if name not in names}


def _filled(part: Obj) -> Obj:
    return {name: value for name, value in part.items() if value not in ([], {})}
