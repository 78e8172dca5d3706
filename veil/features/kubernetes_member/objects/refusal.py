"""Says why this cluster cannot run a replica, from the needs that a node sees before it accepts."""

from collections.abc import Collection, Iterator

from veil.base.settings.groups import KubernetesSettings
from veil.features.kubernetes_member.objects.images import is_open_to_all
from veil.model.wire.needs import Feature, GpuWish, MachineNeeds

_NEVER_GIVEN: dict[str, str] = {
    Feature.IMAGE_FILES: "a claim of the class image-files",
    Feature.LOOPBACK_CALLS: "a probe or hook that connects to a Pod without a network",
    Feature.SERVER_DEADLINE: "activeDeadlineSeconds with restartPolicy Always",
    Feature.COUNTED_RESTARTS: "backoffLimit or podFailurePolicy for several containers with restartPolicy OnFailure",
    Feature.MANY_FAILURE_RULES: "a podFailurePolicy with this many rules",
    Feature.LONG_START_SLEEP: "a postStart sleep that is longer than the grace period",
    Feature.LOOSE_NAMES: "a name of a host, header, file or container that a pod cannot have",
    Feature.UPLINK: "an uplink",
    Feature.HOME_IMAGES: "an image that was loaded at its home node",
    Feature.ONCE: "a Pod with once",
    Feature.TASK_SLOTS: "the slots of a TaskPool",
    Feature.LONG_SEARCH_LIST: "this many DNS search domains",
}


def refusal(needs: MachineNeeds, settings: KubernetesSettings, *, own: bool = False, registry_hosts: Collection[str] = ()) -> str:
    """Returns the first thing that the replica asks for and cannot have here; empty if it can run.

    ``own``: its namespace is the operator's. ``registry_hosts``: VEIL_REGISTRY_HOSTS. The text quotes nothing of the template.
    """
    return next(_lacking(needs, settings, own, registry_hosts), "")


def gives_gpus(wish: GpuWish, settings: KubernetesSettings) -> bool:
    """True if the cluster's resource is that vendor's, as ``gpu.intel.com/xe`` is Intel's. It cannot choose a model or memory."""
    domain = settings.gpu_resource.partition("/")[0]
    return wish.vendor in (domain, ".".join(domain.split(".")[-2:])) and not (wish.model or wish.memory)


def _lacking(needs: MachineNeeds, settings: KubernetesSettings, own: bool, registry_hosts: Collection[str]) -> Iterator[str]:
    machine_features = {"a hostPort": needs.ports, "a hostPath volume": needs.directories, "an nfs volume": needs.nfs}
    yield from (description for description, is_needed in machine_features.items() if is_needed)
    yield from needs.shared
    for feature in needs.features:
        if feature == Feature.CLAIMS:
            yield from () if settings.storage_classes else ("a claim",)
        elif feature == Feature.NO_PULL:
            yield from () if own else ("imagePullPolicy Never for an image of a registry",)
        elif feature != Feature.SHARED_PROCESSES:
            yield _NEVER_GIVEN.get(feature, "a feature of a later version of Veil")
    if not own and not all(is_open_to_all(registry, registry_hosts) for registry in needs.registries):
        yield "an image of a registry that is not in VEIL_REGISTRY_HOSTS"
