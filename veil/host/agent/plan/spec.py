"""Turns a Workload's template into what the runtime is asked to create. Pure.

Only its author's node has validated a sealed template, so this module checks everything as it reads it. A wrong template makes
one Instance fail, never the agent.
"""

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path
from typing import Any

from veil.base.types import Figures, Secret
from veil.errors import InvalidInput
from veil.host.agent.plan.keys import PAUSE, DesiredInstance, GpuRequest, container_id, container_labels
from veil.host.agent.plan.lifecycle import Hook, HookAction, hook_of
from veil.host.agent.plan.names import names_of
from veil.host.agent.plan.network_spec import Network, aliases_of, network_of
from veil.host.agent.plan.probes import Probes, probes_of
from veil.host.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.host.agent.plan.security import security_of, sysctls_of
from veil.host.agent.plan.variables import InstanceVariables
from veil.host.agent.volumes.directories import HostsFile, Volume, VolumeKind, mounts_of, volumes_of
from veil.host.datasets.programs import changes_of, of_the_machine
from veil.host.runtime.classes import RuntimeClass
from veil.host.runtime.images.credentials import Logins
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.images.reference import in_scope
from veil.host.runtime.isolation import VISIBLE_GPUS
from veil.host.runtime.ports import TERMINATION_LOG, ContainerSpec, Mount
from veil.model.kube_rules.expansion import expanded_words
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.job_policies import Rule, rules_of
from veil.model.manifest.kubernetes.once import as_honoured, needing_isolation
from veil.model.manifest.kubernetes.pods import POD_RULES, expands_as_kubelet
from veil.model.manifest.runtime_class import class_of
from veil.model.manifest.sidecars import is_sidecar, lasting
from veil.model.manifest.validation.rules import CONTAINERS_MAX, LOGIN_FILE
from veil.model.wire.names import is_dotted, is_label
from veil.model.wire.needs import ContainerResources

GRACE_DEFAULT_S = 30
GRACE_MAX_S = 3600
DATASET_GRACE_MAX_S = 30
"""The longest grace period with a dataset. It is short because a withdrawn permission does not hasten a stop that has begun."""
PIDS_MAX = 4096
"""How many processes one container may have: enough for any server, not enough for a fork bomb to bring the machine down."""


class RestartPolicy(StrEnum):
    ALWAYS = "Always"
    ON_FAILURE = "OnFailure"
    NEVER = "Never"


@dataclass(frozen=True, slots=True, kw_only=True)
class Planned:
    """One container as it should be, and its name inside the template."""

    name: str
    spec: ContainerSpec
    digest: str
    """The digest of all that the container is made from: with another one it has to be replaced."""
    disk_bytes: int = 0
    """What it may hold of the node's disk; 0 = no limit."""
    disk_request_bytes: int = 0
    """What is reserved for it where it has no limit."""
    gpus: GpuRequest | None = None
    pull: PullPolicy | None = None
    """The template's imagePullPolicy; None where it has none."""
    probes: Probes = Probes()
    post_start: HookAction | None = None
    pre_stop: HookAction | None = None
    quotes_log: bool = False
    """True if the end of its log stands for the termination message of a failed run that wrote none."""
    init: bool = False
    sidecar: bool = False
    """True for an init container that keeps running. The next one begins once it has started, and it ends after the others."""
    changes: Mapping[str, Any] = field(default_factory=dict, repr=False)
    """How the template changes what the image does, where the Instance has a dataset (:mod:`veil.host.datasets.programs`)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InstancePlan:
    """One Instance as it should be."""

    policy: RestartPolicy
    grace_s: int
    containers: tuple[Planned, ...]
    once: bool = False
    awaits_objects: bool = False
    lacks_key: bool = False
    """With either, no container starts (:mod:`veil.host.agent.plan.updates`)."""
    is_ending: bool = False
    """True if no container is started any more."""
    restarts_max: int | None = None
    """How often a container that failed is started again; None for what the policy says."""
    failure_rules: tuple[Rule, ...] = ()
    """The podFailurePolicy's rules: which failures do not count as tries, and which are final."""
    deadline_s: int = 0
    """How long it may take from the time at which its node began with it; 0 = no limit."""
    inits: tuple[Planned, ...] = ()
    """The init containers run one after the other, each to its end unless it is a sidecar, before the others are made."""
    volumes: tuple[Volume, ...] = ()
    hosts: HostsFile | None = None
    network: Network | None = None
    """The network that all containers share; None for loopback alone or the machine's."""
    host_network: bool = False
    """True if the Instance wants the machine's network."""
    host_pid: bool = False
    """True if it wants to see the machine's processes."""
    host_ipc: bool = False
    """True if it wants to share memory with the machine's processes."""
    own: bool = False
    """True if it is of a namespace of this node's operator."""
    memory_bytes: int = 0
    """What is reserved for all containers together; 0 if one of them names no memory."""
    disk_bytes: int = 0
    """What all containers and volumes may hold of the node's disk together; 0 = no limit."""
    logins: Logins = Logins()
    """The Instance's own logins for the registries of its images."""
    missing_class: str = ""
    """The runtime class that it asks for and that this node does not offer."""
    datasets: tuple[str, ...] = ()
    """The names of the datasets among its volumes."""
    template_digest: str = ""
    """Identifies the template, where the Instance has a dataset."""
    of_the_machine: tuple[str, ...] = ()
    """The template's fields by which it would get around the firewall."""
    template: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)
    """The template, with what depends on the Instance's variables and name."""

    @property
    def everything(self) -> tuple[Planned, ...]:
        return (*self.inits, *self.containers)

    @property
    def sidecars(self) -> tuple[Planned, ...]:
        """The sidecars, in the order of their start."""
        return tuple(init for init in self.inits if init.sidecar)

    @property
    def lasting(self) -> tuple[Planned, ...]:
        """The containers that run together for as long as the Instance does."""
        return (*self.sidecars, *self.containers)


class LogPaths:
    """Where a container's output goes: ``<root>/<instance>/<container>/<stream>.log``."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def instance(self, instance: str) -> Path:
        return self.root / instance

    def container(self, instance: str, container: str) -> Path:
        return self.root / instance / container

    def stream(self, instance: str, container: str, stream: str) -> Path:
        return self.container(instance, container) / f"{stream}.log"

    def last_words(self, instance: str, container: str) -> Path:
        return self.stream(instance, container, "termination")


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """What the node gives one Instance: its directories, and what it may ask for here."""

    node: str
    log_paths: LogPaths
    volumes_home: Path
    network_home: Path | None
    """Where the files of its network go; None if its containers have the network that the runtime gives them."""
    claims_home: Path = Path("claims")
    network_by_runtime: bool = False
    classes: RuntimeClasses = RUNC_ALONE
    nfs: Callable[[str], Path | None] = lambda export: None
    """Returns where the node has mounted an NFS export, or None."""
    share: Figures | None = None
    """What stands for the machine if the Instance is a guest of a node with a share."""
    requests_are_limits: bool = False
    """True if no container can use more than is reserved for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Shared:
    """What all containers of one Instance have in common."""

    desired: DesiredInstance
    surroundings: Surroundings
    grace_s: int
    runtime_class: RuntimeClass | None
    """The class that the template asks for; None if the node does not offer it."""
    reserved: Mapping[str, ContainerResources]
    """What is reserved for containers and sidecars, by name."""
    init_reserved: ContainerResources
    """An init container that is no sidecar has what is reserved for the containers together, because it runs before them."""
    digested_volumes: Any
    """The template's volumes as a container's digest has them: a file about a missing limit holds the request there."""
    volumes: Mapping[str, Volume]
    variables: InstanceVariables
    network: Network | None
    hosts: HostsFile | None
    sidecars: Sequence[str]
    """The sidecars' names, in the order of their start."""

    @property
    def network_mounts(self) -> Sequence[Mount]:
        """The files in which containers look up names."""
        if self.network is not None:
            return self.network.mounts
        return (self.hosts.mount,) if self.hosts is not None else ()

    @property
    def shares_in(self) -> Path | None:
        """Where the runtime keeps what the containers share. A single container is spared these mounts."""
        template = self.desired.spec
        has_several = len(template["containers"]) > 1 or template.get("initContainers")
        is_shared = template.get("shareProcessNamespace") or (POD_RULES in template and has_several)
        return self.surroundings.volumes_home / "shared" if is_shared else None

    @property
    def class_name(self) -> str:
        """The runtime class as a driver knows it; empty for runc."""
        return "" if self.runtime_class is None or self.runtime_class.is_runc else self.runtime_class.name


def plan_instance(desired: DesiredInstance, surroundings: Surroundings) -> InstancePlan:
    """Returns what the runtime should have of an Instance. Raises InvalidInput for a template that cannot be run."""
    try:
        return _plan(replace(desired, spec=as_honoured(desired.spec)), surroundings)
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise InvalidInput(
            f"the template of {desired.namespace}/{desired.workload} cannot be run: {type(error).__name__}",
            hint="apply the manifest again: the error then names the wrong field",
        ) from error


def _plan(desired: DesiredInstance, surroundings: Surroundings) -> InstancePlan:
    _check_names(desired, desired.spec["containers"], desired.spec.get("initContainers") or [])
    variables = InstanceVariables(
        desired, names_of(desired), surroundings.node, surroundings.share, surroundings.requests_are_limits
    )
    template = variables.filled_template()
    containers = template["containers"]
    inits = template.get("initContainers") or []
    shared = _shared(replace(desired, spec=template), surroundings, variables)
    mounted = {str(mount["name"]) for container in (*containers, *inits) for mount in container.get("volumeMounts") or ()}
    secrets = [shared.volumes[str(secret["name"])] for secret in template.get("imagePullSecrets") or ()]
    limits = [variables.limits_of(name, reserved) for name, reserved in shared.reserved.items()]
    planned_inits = [_planned(init, shared) for init in inits]
    return InstancePlan(
        policy=RestartPolicy(template.get("restartPolicy", RestartPolicy.ALWAYS)),
        grace_s=shared.grace_s,
        containers=tuple(_planned(container, shared) for container in containers),
        once=bool(template.get("once")),
        restarts_max=None if template.get("backoffLimit") is None else int(template["backoffLimit"]),
        failure_rules=rules_of(template),
        deadline_s=int(template.get("activeDeadlineSeconds") or 0),
        inits=tuple(replace(init, init=True, spec=replace(init.spec, ports=())) for init in planned_inits),
        volumes=tuple(volume for volume in shared.volumes.values() if volume.name in mounted),
        hosts=shared.hosts,
        network=shared.network,
        host_network=bool(template.get("hostNetwork", False)),
        host_pid=bool(template.get("hostPID", False)),
        host_ipc=bool(template.get("hostIPC", False)),
        own=desired.own,
        memory_bytes=_total(list(shared.reserved.values())).memory_bytes,
        disk_bytes=_total(limits).disk_bytes,
        logins=Logins(tuple(map(_login_file, secrets))),
        missing_class=class_of(template) if shared.runtime_class is None else "",
        datasets=datasets_of(template),
        of_the_machine=tuple(of_the_machine(template)),
        template=template,
    )


def _check_names(desired: DesiredInstance, containers: Sequence[Mapping[str, Any]], inits: Sequence[Mapping[str, Any]]) -> None:
    """Raises ValueError for names that are not fit for paths, ids and host names."""
    if not is_label(desired.namespace) or not is_label(desired.workload):
        raise ValueError("the name of its namespace or workload is invalid")
    names = [str(container["name"]) for container in (*containers, *inits)]
    if not containers or len(names) > CONTAINERS_MAX or len(set(names)) != len(names) or not all(map(is_dotted, names)):
        raise ValueError("the containers' names are invalid")


def _shared(desired: DesiredInstance, surroundings: Surroundings, variables: InstanceVariables) -> _Shared:
    template = desired.spec
    requested = desired.resources.containers
    reserved = {
        str(container["name"]): requested.get(str(container["name"]), ContainerResources()) for container in lasting(template)
    }
    volumes = volumes_of(
        template,
        surroundings.volumes_home,
        claims=surroundings.claims_home,
        found=desired.claims,
        replica=desired.key.replica,
        namespace=desired.namespace,
        line=desired.line,
        nfs=surroundings.nfs if desired.own else lambda export: None,
    )
    for name, volume in volumes.items():
        if volume.kind is VolumeKind.CLAIM and not volume.limit_bytes and not desired.own:
            volumes[name] = replace(volume, limit_bytes=1)  # the chain accepts the size 0, which would mean no limit
    names = variables.names
    home = surroundings.network_home
    by_runtime = surroundings.network_by_runtime
    network = network_of(template, home, desired.namespace, names.on_node, own=desired.own, by_runtime=by_runtime)
    network = network and replace(network, pod_names=names.by_rules, alias=desired.alias)
    if template.get("shareProcessNamespace") and (template.get("hostPID") or datasets_of(template)):
        raise ValueError("its containers cannot share their processes")
    if needing_isolation(template) and (network is None or template.get("hostIPC") or datasets_of(template)):
        raise ValueError("sysctls and the hosts of probes need namespaces of its own")
    has_loopback_only = network is None and home is not None and not by_runtime and not template.get("hostNetwork")
    grace_max_s = DATASET_GRACE_MAX_S if datasets_of(template) else GRACE_MAX_S
    return _Shared(
        desired=desired,
        surroundings=surroundings,
        grace_s=min(grace_max_s, max(0, int(template.get("terminationGracePeriodSeconds", GRACE_DEFAULT_S)))),
        runtime_class=surroundings.classes.find(class_of(template)),
        reserved=reserved,
        init_reserved=_total([reserved[str(container["name"])] for container in template["containers"]]),
        digested_volumes=replace(variables, requests_are_limits=True).filled_volumes(),
        volumes=volumes,
        variables=variables,
        network=network,
        hosts=HostsFile(surroundings.volumes_home, names.kernel, aliases_of(template)) if has_loopback_only else None,
        sidecars=[str(init["name"]) for init in template.get("initContainers") or () if is_sidecar(init)],
    )


def _login_file(volume: Volume) -> Secret:
    if volume.kind is not VolumeKind.SECRET:
        raise ValueError("registry logins must come from a Secret")
    return Secret(volume.files[LOGIN_FILE])


def _total(limits: list[ContainerResources]) -> ContainerResources:
    """Returns the sum of the limits; 0 (no limit) where one container has none."""

    def total(figures: list[int]) -> int:
        return sum(figures) if all(figures) else 0

    return ContainerResources(
        cpu_milli=total([limit.cpu_milli for limit in limits]),
        memory_bytes=total([limit.memory_bytes for limit in limits]),
        disk_bytes=total([limit.disk_bytes for limit in limits]),
    )


def _digest(container: Mapping[str, Any], reserved: ContainerResources, shared: _Shared) -> str:
    """Returns the digest of what a container is made from. The agent replaces a container whose label has another one.

    Running containers carry the digest over an update of Veil, so the same template must give the same bytes for good. Hence the
    order is fixed, and the parts after the first four count only where they are set: a new part goes last, in the same way.
    """
    template = shared.desired.spec
    where_set = [
        shared.digested_volumes,
        "bridge" if shared.network is not None else None,
        template.get("securityContext"),
        f"class {shared.class_name}" if shared.class_name else None,
        "hostPID" if template.get("hostPID") else None,
        "hostIPC" if template.get("hostIPC") else None,
    ]
    always = [dict(container), bool(template.get("hostNetwork", False)), reserved.cpu_milli, reserved.memory_bytes]
    made_from = [*always, *filter(None, where_set)]
    return hashlib.sha256(json.dumps(made_from, sort_keys=True).encode()).hexdigest()[:32]


def _without_gpus(variables: Mapping[str, str]) -> dict[str, str]:
    """Sets VISIBLE_GPUS to "void", whatever the template and the image say. The node names a request's GPUs later.

    It drops variables whose name begins with VISIBLE_GPUS and ``=``, because they would set it again.
    """
    return {name: value for name, value in variables.items() if not name.startswith(f"{VISIBLE_GPUS}=")} | {VISIBLE_GPUS: "void"}


def _planned(container: Mapping[str, Any], shared: _Shared) -> Planned:
    desired = shared.desired
    network = shared.network
    hostname = shared.variables.names.kernel
    node = shared.surroundings.node
    log_paths = shared.surroundings.log_paths
    name = str(container["name"])
    reserved = shared.reserved.get(name, shared.init_reserved)
    limits = shared.variables.limits_of(name, reserved)
    sidecar = shared.sidecars.index(name) + 1 if name in shared.sidecars else 0
    digest = _digest(container, reserved, shared)
    variables = shared.variables.of(container)
    as_kubelet = expands_as_kubelet(desired.spec)
    spec = ContainerSpec(
        id=container_id(desired.key, name),
        image=in_scope(str(container["image"]), desired.namespace, desired.line),
        command=expanded_words(_string_list(container.get("command")), variables, as_kubelet=as_kubelet),
        args=expanded_words(_string_list(container.get("args")), variables, as_kubelet=as_kubelet),
        env=_without_gpus(variables),
        hostname=hostname,
        workdir=str(container.get("workingDir", "")),
        cpu_milli=limits.cpu_milli,
        memory_bytes=limits.memory_bytes,
        cpu_request_milli=0 if limits.cpu_milli else reserved.cpu_milli,
        memory_request_bytes=0 if limits.memory_bytes else reserved.memory_bytes,
        pids=PIDS_MAX,
        guest=not desired.own,
        network="host" if desired.spec.get("hostNetwork") else "none" if network is None else network.runtime_setting,
        ports=network.published if network is not None else (),
        host_pid=bool(desired.spec.get("hostPID", False)),
        host_ipc=bool(desired.spec.get("hostIPC", False)),
        shares_in=shared.shares_in,
        processes_of=container_id(desired.key, PAUSE) if desired.spec.get("shareProcessNamespace") else "",
        runtime_class=shared.class_name,
        read_only_root=bool(container.get("readOnlyRootFilesystem", False)),
        **security_of(desired.spec, container)._asdict(),
        mounts=(*shared.network_mounts, *mounts_of(container, shared.volumes)),
        stdout=log_paths.stream(desired.key.text, name, "stdout"),
        stderr=log_paths.stream(desired.key.text, name, "stderr"),
        last_words=None if datasets_of(desired.spec) else log_paths.last_words(desired.key.text, name),
        last_words_at=_last_words_at(container),
        sysctls=sysctls_of(desired.spec),
        labels=container_labels(desired.key, name, node=node, grace_s=shared.grace_s, spec_digest=digest, sidecar=sidecar),
    )
    gpus = GpuRequest(desired.slot or desired.key, desired.resources.gpu, limits.gpu_count, spec.guest)
    return Planned(
        name=name,
        spec=spec,
        digest=digest,
        disk_bytes=limits.disk_bytes,
        disk_request_bytes=0 if limits.disk_bytes else reserved.disk_bytes,
        gpus=gpus if gpus.gpu_count else None,
        pull=PullPolicy(container["imagePullPolicy"]) if "imagePullPolicy" in container else None,
        probes=probes_of(container),
        post_start=hook_of(container, Hook.POST_START),
        pre_stop=hook_of(container, Hook.PRE_STOP),
        quotes_log=container.get("terminationMessagePolicy") == "FallbackToLogsOnError",
        sidecar=sidecar > 0,
        changes=changes_of(desired.spec, container, spec.command, spec.args) if datasets_of(desired.spec) else {},
    )


def _last_words_at(container: Mapping[str, Any]) -> str:
    path = str(container.get("terminationMessagePath", TERMINATION_LOG))
    if not path.startswith("/") or ".." in path.split("/"):
        raise ValueError("a terminationMessagePath is invalid")
    return path


def _string_list(value: Any) -> tuple[str, ...]:
    if isinstance(value, str):
        raise TypeError("a list of strings is expected, not a single string")
    return tuple(str(word) for word in value or ())
