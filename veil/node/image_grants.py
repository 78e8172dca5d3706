"""The node checks whether its settings would give Instances of other operators' namespaces their images again."""

import asyncio
from collections.abc import Iterable

from veil.base.types import Clock
from veil.errors import Forbidden, ImageUnavailable
from veil.host.agent.warnings import InstanceWarnings
from veil.host.runtime.images.credentials import login_for, usable
from veil.host.runtime.images.reference import ImageReference
from veil.host.runtime.images.registries import Registries
from veil.node.conditions.health import ConditionVerdict

CHECK_S = 60.0
"""How long a verdict is kept: it takes a look-up for each registry."""


class ImagesGiven:
    """Checks the condition ImagesGiven.

    The operator's logins and the registries in its private networks are for its own namespaces, unless it shares them.
    """

    def __init__(self, warnings: InstanceWarnings, registries: Registries, clock: Clock) -> None:
        self._warnings = warnings
        self._registries = registries
        self._clock = clock
        self._verdict: str | ConditionVerdict = ""
        self._again_s = 0.0

    async def check(self) -> str | ConditionVerdict:
        if self._clock.monotonic_s() >= self._again_s:
            images = self._warnings.others_images()
            self._verdict = await asyncio.to_thread(self._judge, images) if images else ""
            self._again_s = self._clock.monotonic_s() + CHECK_S
        return self._verdict

    def _judge(self, images: dict[ImageReference, list[str]]) -> str | ConditionVerdict:
        """Returns the images that the settings forbid, as a problem; else a verdict on those whose login is not shared."""
        forbidden = {reference for reference in images if self._is_forbidden(reference)}
        if forbidden:
            return _format_images(images, forbidden)
        if needing_login := {reference for reference in images if self._has_login(reference)}:
            return ConditionVerdict(True, "LoginNotShared", _format_images(images, needing_login))
        return ""

    def _is_forbidden(self, reference: ImageReference) -> bool:
        try:
            self._registries.check(reference, trusted=False)
        except Forbidden:
            return True
        return False

    def _has_login(self, reference: ImageReference) -> bool:
        """True if the operator has a login for the image, and does not share it with other operators' Instances."""
        try:
            login = login_for(self._registries.logins, reference.registry, reference.repository)
        except ImageUnavailable:
            return False
        return usable(login) is not None and not self._registries.shared


def _format_images(images: dict[ImageReference, list[str]], references: Iterable[ImageReference]) -> str:
    return ", ".join(f"{reference.registry} ({', '.join(images[reference])})" for reference in sorted(references, key=str))
