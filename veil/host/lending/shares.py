"""Reads and writes amounts as operators type them: ``50%``, or ``cpu=4,memory=25%``. Pure.

A percentage becomes a fixed figure at once. It refers to the machine's size, so the share says nothing of its load.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction

from veil.base.types import NOTHING, Figures
from veil.errors import Conflict, InvalidInput, did_you_mean
from veil.host.lending.terms import UNLIMITED
from veil.model.kube_rules.quantity import format_bytes, format_cpu, parse_bytes, parse_count, parse_cpu

FREE = "whatever-is-free"
PROPOSED = "50%"

NO_QUOTA = Figures(cpu_milli=UNLIMITED, memory_bytes=UNLIMITED, disk_bytes=UNLIMITED, gpu_count=UNLIMITED)

WHOLE_QUOTA = NO_QUOTA
"""A Kubernetes member with this share lends its whole quota, also after that has changed."""

_FORMS = (
    f"write a percentage such as 50%, or amounts such as cpu=4,memory=8Gi,disk=20Gi,gpus=1; a share may also be nothing or {FREE}"
)


@dataclass(frozen=True, slots=True)
class _Resource:
    field: str
    parse: Callable[[str], int]
    show: Callable[[int], str]
    step: int
    """A percentage is rounded down to a multiple of this amount."""
    least: int
    """The smallest amount with which a container can run in a share."""

    def of(self, figures: Figures) -> int:
        return int(getattr(figures, self.field))

    def rounded(self, amount: int) -> int:
        return amount // self.step * self.step


_RESOURCES = {
    "cpu": _Resource("cpu_milli", parse_cpu, format_cpu, step=1, least=10),
    "memory": _Resource("memory_bytes", parse_bytes, format_bytes, step=1 << 20, least=16 << 20),
    "disk": _Resource("disk_bytes", parse_bytes, format_bytes, step=1 << 20, least=16 << 20),
    "gpus": _Resource("gpu_count", parse_count, str, step=1, least=0),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class LendableMachine:
    """Says what a share is taken from."""

    size: Figures
    """The machine's resources, limited by VEIL_CAPACITY_*."""
    most: Figures
    """The most that can be lent: ``size`` without what the system needs."""
    spare_disk_bytes: int
    """How much of the disk can be set aside now."""
    how_to_grow: str = "raise VEIL_CAPACITY_* if the machine has more"


def read_share(text: str, machine: LendableMachine, present: Figures | None = None) -> Figures | None:
    """Returns the share; None for whatever is free. Raises InvalidInput.

    A resource that the text leaves out stays as in the ``present`` share, or is half of the machine's.
    """
    if text.strip() == FREE:
        return None
    if text.strip() in ("nothing", "none", "0"):
        return NOTHING
    part, named_amounts = _read(text, machine.size, machine.most)
    if part is None and present is not None and present != NOTHING:
        share = replace(present, **named_amounts)
    else:
        share = replace(_part_of(machine, _read_percentage(PROPOSED) if part is None else part), **named_amounts)
    for name, resource in _RESOURCES.items():
        if share != NOTHING and resource.of(share) < resource.least:
            raise InvalidInput(
                f"no guest can run with {name}={resource.show(resource.of(share))}",
                hint=f"lend at least {name}={resource.show(resource.least)}, or write `nothing`",
            )
    return share


def _part_of(machine: LendableMachine, part: Fraction) -> Figures:
    """Returns a fraction of the machine.

    If the disk is too full for that, its amount is rounded down to a power of two, which reveals little of how full it is.
    """
    share = Figures(**_parts(part, machine.size, machine.most))
    spare_bytes = int(machine.spare_disk_bytes * part)
    if share.disk_bytes <= spare_bytes:
        return share
    return replace(share, disk_bytes=(1 << spare_bytes.bit_length()) // 2)


def read_quota(text: str, share: Figures, present: Figures = NO_QUOTA) -> Figures:
    """Returns the ``present`` quota with the amounts of the text, whose percentages refer to ``share``. Raises InvalidInput."""
    part, named_amounts = _read(text, share, share)
    return replace(present, **({} if part is None else _parts(part, share, share)) | named_amounts)


def _parts(part: Fraction, whole: Figures, most: Figures) -> dict[str, int]:
    return {
        resource.field: resource.rounded(min(int(resource.of(whole) * part), resource.of(most)))
        for resource in _RESOURCES.values()
    }


def _read(text: str, whole: Figures, most: Figures) -> tuple[Fraction | None, dict[str, int]]:
    """Returns the percentage that names no resource, and the named amounts by field."""
    part = None
    named_amounts = dict[str, int]()
    for item in re.split(r"[,\s]+", text.strip()):
        name, is_named, value = item.partition("=")
        if not is_named and item.endswith("%") and part is None:
            part = _read_percentage(item)
            continue
        resource = _RESOURCES.get({"gpu": "gpus", "cpus": "cpu"}.get(name, name))
        if resource is None or not is_named:
            raise InvalidInput(f"cannot read {item!r}", hint=did_you_mean(name, _RESOURCES) + _FORMS)
        if resource.field in named_amounts:
            raise InvalidInput(f"{name} is given twice", hint="give one amount for each resource")
        amount = _parts(_read_percentage(value), whole, most)[resource.field] if value.endswith("%") else resource.parse(value)
        if 0 < amount < resource.step:
            raise InvalidInput(f"{item} is only {amount} bytes", hint=f"add a unit, as in {name}=8Gi")
        named_amounts[resource.field] = amount
    return part, named_amounts


def _read_percentage(text: str) -> Fraction:
    if not re.fullmatch(r"[0-9]{1,3}(\.[0-9]{1,3})?%", text) or Fraction(text[:-1]) > 100:
        raise InvalidInput(f"{text!r} is not a percentage", hint="write one from 0% to 100%")
    return Fraction(text[:-1]) / 100


def check_room(share: Figures, machine: LendableMachine, *, owner_holds: Figures = NOTHING, present: Figures = NOTHING) -> None:
    """Raises Conflict if the share grows beyond the machine, or into what the owner's work holds. It may always shrink."""
    for name, resource in _RESOURCES.items():
        wanted = resource.of(share)
        most = resource.of(machine.most)
        held = resource.of(owner_holds)
        if wanted <= (possible := max(most - held, resource.of(present))):
            continue
        size, limit = (resource.show(resource.rounded(amount)) for amount in (resource.of(machine.size), possible))
        refusal = f"cannot lend {name}={resource.show(wanted)}: this node has {size}"
        if system_needs := resource.of(machine.size) - most:
            refusal += f", of which the system needs {resource.show(system_needs)}"
        if wanted > most:
            raise Conflict(refusal, hint=f"lend at most {name}={limit}, or {machine.how_to_grow}")
        raise Conflict(
            f"{refusal}, and your own workloads hold {resource.show(held)}",
            hint=f"lend at most {name}={limit}, or scale your workloads down first",
        )


def amounts_of(figures: Figures) -> dict[str, str]:
    """Returns Kubernetes' quantities by resource, without the unlimited ones."""
    return {
        name: resource.show(resource.of(figures)) for name, resource in _RESOURCES.items() if resource.of(figures) < UNLIMITED
    }


def share_text(share: Figures | None) -> str:
    """Returns the text that :func:`read_share` reads as this share."""
    if share == WHOLE_QUOTA:
        return "100%"
    if share is None or share == NOTHING:
        return FREE if share is None else "nothing"
    return ",".join(f"{name}={amount}" for name, amount in amounts_of(share).items())


def rounded(figures: Figures) -> Figures:
    """Returns the figures with sizes in whole MiB."""
    return Figures(**_parts(Fraction(1), figures, figures))
