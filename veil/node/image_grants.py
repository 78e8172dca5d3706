"""The node checks whether its settings would give Instances of other operators' namespaces their images again."""

import asyncio
from collections.abc import Iterable

from veil.agent.warnings import InstanceWarnings
from veil.errors import Forbidden, ImageUnavailable
from veil.node.conditions.health import ConditionVerdict
from veil.runtime.images.credentials import login_for, usable
from veil.runtime.images.reference import ImageReference
from veil.runtime.images.registries import Registries
from veil.types import Clock

LOOK_S = 60.0
"""How long a verdict is kept: it takes a look-up for each registry."""


class ImagesGiven:
    """Checks the condition ImagesGiven.

    The operator's logins and the registries in its private networks are for its own namespaces, unless it shares them.
    """

    def __init__(self, warnings: InstanceWarnings, registries: Registries, clock: Clock) -> None:
        self._warnings = warnings
        self._registries = registries
        self._clock = clock
        self._found: str | ConditionVerdict = ""
        self._again_s = 0.0

    async def check(self) -> str | ConditionVerdict:
        if self._clock.monotonic_s() >= self._again_s:
            images = self._warnings.others_images()
            self._found = await asyncio.to_thread(self._judge, images) if images else ""
            self._again_s = self._clock.monotonic_s() + LOOK_S
        return self._found

    def _judge(self, images: dict[ImageReference, list[str]]) -> str | ConditionVerdict:
        """In words what they are not given any more; a Verdict otherwise."""
        forbidden = {reference for reference in images if self._is_forbidden(reference)}
        if forbidden:
            return _listed(images, forbidden)
        if kept := {reference for reference in images if self._has_login(reference)}:
            return ConditionVerdict(True, "LoginNotShared", _listed(images, kept))
        return ""

    def _is_forbidden(self, reference: ImageReference) -> bool:
        try:
            self._registries.check(reference, trusted=False)
        except Forbidden:
            return True
        return False

    def _has_login(self, reference: ImageReference) -> bool:
        """Whether the operator has one that the Instances are not given."""
        try:
            found = login_for(self._registries.logins, reference.registry, reference.repository)
        except ImageUnavailable:
            return False
        return usable(found) is not None and not self._registries.shared


def _listed(images: dict[ImageReference, list[str]], those: Iterable[ImageReference]) -> str:
    return ", ".join(f"{reference.registry} ({', '.join(images[reference])})" for reference in sorted(those, key=str))
