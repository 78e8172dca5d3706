"""The settings say which container runtime a node uses, and how its containers get a network."""

from collections.abc import Callable, Iterable
from pathlib import Path

from veil.base.identity import DiskKey
from veil.base.settings.loading import docker_files
from veil.base.settings.node import NodeSettings
from veil.base.types import Figures
from veil.errors import ConfigInvalid
from veil.host.agent.machine.capacity import SYSTEM_RESERVE, measure_machine, part_of
from veil.host.agent.network.firewall import Attached, gateway_of
from veil.host.agent.network.networks import Networks, RuntimeNetworks, networks_in
from veil.host.agent.network.own_block import OwnBlock
from veil.host.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.host.runtime.classes import MACHINE_OVERHEAD_BYTES, RuntimeClass, offered_classes, only_own_kernels
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.docker import DockerRuntime
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.machine.cgroups import CgroupLimits
from veil.host.runtime.ports import Runtime
from veil.host.runtime.process import ProcessRuntime
from veil.host.services.policies import FREE
from veil.host.services.state import ServedInstance
from veil.host.services.supervisor import CarrierSupervisor

PIDS_GIVEN_PERCENT = 75
"""All containers' part of the machine's process ids.

At 90 % the node accepts no work (:mod:`veil.host.agent.machine.pressure`).
"""

PIDS_LENT_PERCENT = 50
"""The guests' part of the containers' process ids, on a node with a share."""

KERNEL_SETTINGS = Path("/proc/sys/kernel")

MEMORY_LEAST_BYTES = 64 << 20

WEIGHT_LEAST_PERCENT = 25


def make_classes(settings: NodeSettings) -> RuntimeClasses:
    """Returns the runtime classes that this node offers. Raises ConfigInvalid."""
    if settings.runtimes and settings.runtime != "containerd":
        in_cluster = settings.runtime == "kubernetes"
        hint = "name the cluster's in VEIL_KUBERNETES_RUNTIME_CLASSES" if in_cluster else "set VEIL_RUNTIME=containerd"
        raise ConfigInvalid(f"VEIL_RUNTIMES: the {settings.runtime} runtime has no classes", hint=hint)
    if settings.runtime == "kubernetes":
        return RuntimeClasses(tuple(_class_in_cluster(*names) for names in settings.kubernetes.runtime_classes))
    return RuntimeClasses(offered_classes(settings.runtimes, settings.runtime_least, settings.directory / "runtimes"))


def _class_in_cluster(name: str, cluster_class: str) -> RuntimeClass:
    """Returns a class of a Kubernetes member.

    The node may not read a RuntimeClass, so for a ``cluster_class`` it sets aside what a virtual machine takes.
    """
    return RuntimeClass(name=name, overhead_bytes=MACHINE_OVERHEAD_BYTES if cluster_class else 0)


def registries_of(settings: NodeSettings) -> Registries:
    """Returns the operator's settings for image registries: logins, listed hosts and mirrors. Raises ConfigInvalid."""
    if settings.registry_mirrors and settings.runtime in ("docker", "kubernetes"):
        where = "Docker's daemon.json" if settings.runtime == "docker" else "the runtimes of the cluster's machines"
        hint = f"remove the setting, and name the mirror in {where}"
        raise ConfigInvalid(f"VEIL_REGISTRY_MIRRORS: with {settings.runtime} the node does not pull images itself", hint=hint)
    return Registries(
        logins=settings.registry_credentials,
        shared=settings.registry_credentials_shared == "yes",
        listed=settings.registry_hosts,
        mirrors=settings.registry_mirrors,
    )


def make_runtime(
    settings: NodeSettings, classes: RuntimeClasses = RUNC_ALONE, *, for_containers: bool = True, key: DiskKey | None = None
) -> Runtime:
    """Returns the driver, not started yet.

    Without ``for_containers`` it is not set up to create containers. Raises ConfigInvalid.
    """
    if settings.runtime == "kubernetes":
        raise ConfigInvalid(
            "this node runs pods, and has no access to the container runtimes of its cluster",
            hint="push images to a registry that the cluster's machines reach",
        )
    if settings.runtime == "process":
        return ProcessRuntime(settings.directory / "processes")
    if settings.runtime == "docker":
        files = docker_files(settings.directory)
        files.mkdir(mode=0o700, exist_ok=True)
        return DockerRuntime(
            settings.docker_socket,
            files,
            namespace=f"veil-{settings.name}",
            registries=registries_of(settings),
        )
    return ContainerdRuntime(
        settings.containerd_socket,
        namespace=settings.containerd_namespace,
        snapshotter=settings.containerd_snapshotter,
        runc_root=Path(settings.runc_root) if settings.runc_root else None,
        cgroup_parent=settings.cgroup_parent,
        confinement=Confinement(
            groups=True,
            user_namespaces=for_containers,
            own_profile=for_containers,
            classes=classes.offered,
            own_machines=for_containers,
            key=key,
        ),
        registries=registries_of(settings),
        image_max_bytes=settings.image_max_gib << 30,
    )


def refuses_strangers(settings: NodeSettings, runtime: Runtime) -> bool:
    """True if root in another organisation's container would be this machine's root, and the operator does not allow that."""
    if settings.strangers_as_root != "no" or not isinstance(runtime, ContainerdRuntime):
        return False
    return not runtime.has_user_namespaces and not only_own_kernels(settings.runtimes, settings.runtime_least)


async def leave_room(
    settings: NodeSettings,
    runtime: ContainerdRuntime,
    own_bytes: int,
    promised_milli: int,
    share: Figures | None = None,
    *,
    notice: bool = False,
) -> list[str]:
    """Limits all containers together to the room that the node does not use itself, with a CPU weight for their promised part.

    With a ``share``, guests are limited to it, and the weight is fixed. ``notice`` is true while a guest has been told to leave.
    Returns the names of the limits that the kernel does not hold afterwards.
    """
    whole = _limits_of_all(settings, own_bytes)
    machine_milli = measure_machine(settings.directory).cpu_milli
    lent = None
    if share is not None:
        pids = whole.pids * PIDS_LENT_PERCENT // 100
        lent = CgroupLimits(memory_bytes=share.memory_bytes, pids=pids, cpu_milli=share.cpu_milli)
        promised_milli = whole.cpu_milli or machine_milli
    missing = list(await runtime.limit(whole, lent, notice=notice))
    return missing if runtime.weight.set(weight_of(promised_milli, machine_milli)) else [*missing, "CPU weight"]


def weight_of(promised_milli: int, machine_milli: int) -> int:
    """Returns the CPU weight of all containers, in per cent of another program's. Pure.

    It is their promised part of the machine's processors, so that a hundred small containers do not keep the machine's owner
    waiting. The lower bound keeps them from starving.
    """
    return min(100, max(WEIGHT_LEAST_PERCENT, 100 * promised_milli // machine_milli))


def _limits_of_all(settings: NodeSettings, own_bytes: int = 0) -> CgroupLimits:
    """Returns the limits of all containers together: the offered part of the machine, and most of its process ids.

    A container that asks for nothing has no limit of its own, and a hundred small ones can fill the machine's process ids.
    An owner who gives a part of the processors wants to have the others. The nodes of a development cluster are one person's.
    """
    machine = measure_machine(settings.directory)
    given = part_of(machine, settings.capacity_share, capacity_limits(settings))
    memory_bytes = given.memory_bytes - SYSTEM_RESERVE.memory_bytes - own_bytes
    pids = min(int((KERNEL_SETTINGS / name).read_text()) for name in ("pid_max", "threads-max")) * PIDS_GIVEN_PERCENT // 100
    cpu_milli = given.cpu_milli if given.cpu_milli < machine.cpu_milli and settings.preset != "dev" else 0
    return CgroupLimits(
        memory_bytes=max(memory_bytes, MEMORY_LEAST_BYTES), pids=int(pids * settings.capacity_share), cpu_milli=cpu_milli
    )


def capacity_limits(settings: NodeSettings) -> Figures:
    """Returns the operator's VEIL_CAPACITY_* limits, with 0 for one that is not set."""
    return Figures(
        cpu_milli=settings.capacity_cpus * 1000,
        memory_bytes=settings.capacity_memory_gib << 30,
        disk_bytes=settings.capacity_disk_gib << 30,
        gpu_count=0,
    )


def daemon_socket(settings: NodeSettings) -> Path | None:
    """Returns where the runtime's daemon listens, if it has one."""
    return {"containerd": settings.containerd_socket, "docker": settings.docker_socket}.get(settings.runtime)


def make_image_store(settings: NodeSettings) -> Runtime:
    """Returns a driver for images, for use beside a running node.

    It sees no containers, or their output would be written twice.
    """
    if settings.runtime != "docker":
        return make_runtime(settings, for_containers=False)
    return DockerRuntime(settings.docker_socket, docker_files(settings.directory), namespace=f"veil-{settings.name}-images")


def make_services(settings: NodeSettings, on_served: Callable[[], object]) -> CarrierSupervisor | None:
    """Returns the supervisor of the *carrier*, the process that carries connections to Instances; None without containerd.

    The carrier runs below the Instances' cgroup, and ends with them.
    """
    if settings.runtime != "containerd":
        return None
    address = str(gateway_of(settings.network_subnet))
    cgroup = f"{settings.cgroup_parent}/services"
    return CarrierSupervisor(
        settings.directory,
        address=address,
        listen=settings.services_listen,
        cgroup=cgroup,
        on_served=on_served,
        pod_network=settings.pod_network,
    )


def make_networks(
    settings: NodeSettings, services: CarrierSupervisor | None = None, block_number: Callable[[], int | None] = lambda: None
) -> Networks | RuntimeNetworks | None:
    """Returns what gives containers their networks; None for a runtime whose containers have the machine's.

    The Docker API accepts no network namespace: Docker makes its own.
    """
    if settings.runtime == "process":
        return None
    if settings.runtime == "docker":
        return RuntimeNetworks()

    def report_attached(attached: Iterable[Attached]) -> None:
        if services is not None:
            services.tell(map(_to_served_instance, attached))

    networks = networks_in(
        settings.directory / "networks",
        subnet=settings.network_subnet,
        plugins=settings.cni_plugins,
        allowed=settings.network_allow,
        block=OwnBlock(settings.pod_network, block_number, settings.network_subnet) if settings.pod_network else None,
        tell=report_attached,
        policies=services.policies if services is not None else lambda namespace: FREE,
    )
    if services is not None:
        services.narrow = networks.narrow_soon
    return networks


def _to_served_instance(attached: Attached) -> ServedInstance:
    return ServedInstance(
        address=str(attached.address),
        namespace=attached.namespace,
        names=attached.names,
        alias=attached.alias,
        own=attached.own,
        instance=attached.instance,
        ports=attached.listens,
        udp_ports=attached.datagrams,
        reach=attached.reach,
        uplink=attached.uplink,
        network=attached.network,
        link=attached.interface,
    )
