"""Reads Kubernetes' quantities as figures, and calculates with them."""

from collections.abc import Callable, Mapping
from functools import lru_cache

from veil.base.types import NOTHING, Figures, Obj, together
from veil.errors import InvalidInput
from veil.model.kube_rules.quantity import QUANTITY_MAX, parse_cpu


def resource_names(gpu_resource: str) -> dict[str, str]:
    """Returns Kubernetes' name for each field of Figures."""
    return {"cpu_milli": "cpu", "memory_bytes": "memory", "disk_bytes": "ephemeral-storage", "gpu_count": gpu_resource}


@lru_cache(maxsize=1024)
def amount(field: str, quantity: str) -> int:
    """Returns a quantity in the unit of ``field``, rounded down. The API server keeps thousandths, also of a byte."""
    try:
        milli = parse_cpu(quantity)
    except InvalidInput:  # the API server has checked the form, so it is too large
        milli = QUANTITY_MAX
    return milli if field == "cpu_milli" else milli // 1000


def each(combine: Callable[..., int], *figures: Figures) -> Figures:
    """Returns ``combine`` of the figures' CPU, of their memory, and so on."""
    return Figures(
        cpu_milli=combine(*(operand.cpu_milli for operand in figures)),
        memory_bytes=combine(*(operand.memory_bytes for operand in figures)),
        disk_bytes=combine(*(operand.disk_bytes for operand in figures)),
        gpu_count=combine(*(operand.gpu_count for operand in figures)),
    )


def less(whole: Figures, part: Figures) -> Figures:
    """Returns ``whole`` without ``part``, and 0 where ``part`` is larger."""
    return whole.without(part)


def fits(part: Figures, whole: Figures) -> bool:
    return part.fits(whole)


def requests_of(spec: Obj, gpu_resource: str) -> Figures:
    """Returns what the scheduler and the quota count for a pod.

    That is its containers with the sidecars, or an init container with the sidecars before it if that is more, and the overhead
    of its runtime class. Source: `PodRequests` in k8s.io/component-helpers/resource.
    """
    return _pod_total(spec, gpu_resource, "requests")


def limits_of(spec: Obj, gpu_resource: str) -> Figures:
    """Returns what a quota on limits counts for a pod, summed as in :func:`requests_of`."""
    return _pod_total(spec, gpu_resource, "limits")


def _pod_total(spec: Obj, gpu_resource: str, side: str) -> Figures:
    def read(quantities: Mapping[str, str] | None) -> Figures:
        names = resource_names(gpu_resource).items()
        return Figures(**{field: amount(field, (quantities or {}).get(name, "0")) for field, name in names})

    def figures_of(container: Obj) -> Figures:
        return read((container.get("resources") or {}).get(side))

    sidecars = NOTHING
    starting = NOTHING
    for container in spec.get("initContainers") or ():
        meanwhile = together((sidecars, figures_of(container)))
        starting = each(max, starting, meanwhile)
        if container.get("restartPolicy") == "Always":
            sidecars = meanwhile
    running = together((sidecars, *map(figures_of, spec["containers"])))
    return together((each(max, starting, running), read(spec.get("overhead"))))
