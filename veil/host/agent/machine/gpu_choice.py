"""Chooses GPUs for a request, so that the other replicas here still find those that they were promised. Pure.

Guests get the first GPUs and the owner the last. With a share each side keeps to its own, so that neither a guest's GPU nor
a refusal depends on what the owner uses.
"""

import re
from collections.abc import Mapping, Sequence

from veil.errors import InvalidInput
from veil.host.agent.machine.gpu_inventory import Gpu
from veil.host.agent.plan.keys import GpuRequest
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.wire.needs import GpuWish


def matches(gpu: Gpu, wish: GpuWish) -> bool:
    """True if the GPU is known to be what the wish asks for."""
    try:
        least_bytes = parse_bytes(wish.memory or 0)
    except InvalidInput:  # another member's node may have sealed any text
        return False
    is_model = not wish.model or any(
        _spaced_words(model) in _spaced_words(gpu.model) for model in wish.model.split(",") if gpu.model
    )
    return gpu.vendor == wish.vendor and gpu.memory_bytes >= least_bytes and is_model


def _spaced_words(name: str) -> str:
    """Returns a name with a space around each word, so that A10 is no part of A100."""
    return f" {' '.join(re.findall('[a-z0-9]+', name.lower()))} "


def free_for(gpus: Sequence[Gpu], held: Mapping[str, bool], lent: int | None, *, guest: bool) -> list[Gpu]:
    """Returns the GPUs that a guest or the owner may get, the preferred first.

    ``held`` has the names of those in use, and whether a guest uses them. ``lent`` is how many the share has; None without one.
    """
    free = [gpu for gpu in gpus if gpu.name not in held]
    if lent is not None:
        left_to_guests = max(0, lent - sum(held.values()))
        free = free[:left_to_guests] if guest else free[left_to_guests:]
    return free if guest else free[::-1]


def assign(requests: Sequence[GpuRequest], free: Mapping[bool, Sequence[Gpu]]) -> list[list[Gpu]]:
    """Returns GPUs for each request, out of ``free[request.guest]``. Where they do not suffice, later requests get too few.

    It finds a largest matching, by augmenting paths.
    """
    request_of: dict[str, int] = {}

    def add_one(number: int, tried: set[str]) -> bool:
        fitting = [gpu.name for gpu in free[requests[number].guest] if matches(gpu, requests[number].wish)]
        for name in sorted(fitting, key=request_of.__contains__):
            if name not in tried and request_of.get(name) != number:
                tried.add(name)
                if name not in request_of or add_one(request_of[name], tried):
                    request_of[name] = number
                    return True
        return False

    for number, request in enumerate(requests):
        for _ in range(min(request.gpu_count, len(free[request.guest]))):
            add_one(number, set())
    return [[gpu for gpu in free[request.guest] if request_of.get(gpu.name) == number] for number, request in enumerate(requests)]
