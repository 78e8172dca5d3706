"""Knows which runtime classes this node offers, and which of them an Instance gets."""

from collections.abc import Mapping
from dataclasses import dataclass

from veil.errors import NotFound
from veil.host.runtime.classes import PLAIN, RuntimeClass
from veil.model.wire.offers import RUNTIME_LABEL


@dataclass(frozen=True, slots=True)
class RuntimeClasses:
    """The classes that a node offers, the weakest first: the first is for workloads that ask for none."""

    offered: tuple[RuntimeClass, ...] = ()

    def find(self, asked: str) -> RuntimeClass | None:
        """Returns the class of that name, or the first one for ``""``; None where this node does not offer it."""
        return next((candidate for candidate in self.offered or (PLAIN,) if asked in ("", candidate.name)), None)

    @property
    def give_gpus(self) -> bool:
        """True if a workload that asks for no class could have a GPU."""
        return not (self.offered or (PLAIN,))[0].own_kernel

    def overhead_bytes(self, selector: Mapping[str, str]) -> int:
        """Returns the extra memory for each container of a workload that selects nodes by ``selector``."""
        selected = [candidate for candidate in self.offered if RUNTIME_LABEL + candidate.name in selector]
        return (selected or self.offered or (PLAIN,))[0].overhead_bytes


def not_offered(name: str) -> NotFound:
    return NotFound(
        f"this node does not offer the runtime class {name}",
        hint=(
            "its operator lists runtime classes in VEIL_RUNTIMES; nodes that offer this class have the label "
            f"{RUNTIME_LABEL}{name}"
        ),
    )


RUNC_ALONE = RuntimeClasses()
