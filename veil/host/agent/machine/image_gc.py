"""Removes unused images when the runtime's disk fills up. The figures are the kubelet's.

From 85 % on, the images that were not used for the longest time go, one after the other, until 80 % is reached. Only images that
were pulled can go: one that was imported from a file could not be fetched again. What has been here for less than two minutes
stays, because its container may be on the way.

On a node with a share, guests' images go only when together they are larger than its disk: a guest's registry sees each pull,
and must not learn from it how full the owner's disk is.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Mapping

from veil.base.types import Clock
from veil.errors import RuntimeUnavailable, VeilError
from veil.host.runtime.images.reference import full_name
from veil.host.runtime.ports import DiskSpace, Image, Runtime

log = logging.getLogger(__name__)

HIGH_PERCENT = 85
LOW_PERCENT = 80
MIN_AGE_S = 120.0
PERIOD_S = 300.0


class ImageGc:
    """Collects unused images.

    ``wanted`` returns the images of what is to run here. ``removed`` is called with each removed image.
    """

    def __init__(
        self,
        runtime: Runtime,
        clock: Clock,
        wanted: Callable[[], Iterable[str]],
        removed: Callable[[str], None],
        of_guests: dict[str, float],
    ) -> None:
        self.of_guests = of_guests
        self._runtime = runtime
        self._clock = clock
        self._wanted = wanted
        self._removed = removed
        self._seen_s: dict[str, float] = {}
        """When each image was first seen."""
        self._used_s: dict[str, float] = {}
        """When it was last seen used, or first seen."""

    async def run(self) -> None:
        """Collects unused images every PERIOD_S, until it is cancelled."""
        while True:
            try:
                await self.collect()
            except RuntimeUnavailable:
                log.debug("unused images cannot be removed: the runtime does not answer")
            except VeilError as error:
                log.warning("unused images cannot be removed: %s", error.reason)
            await asyncio.sleep(PERIOD_S)

    async def collect(self) -> int:
        """Removes unused images if the disk is full enough. Returns how many. Raises VeilError."""
        images = await self._runtime.images()
        used = _full_names(container.image for container in await self._runtime.list()) | _full_names(self._wanted())
        now_s = self._clock.monotonic_s()
        self._seen_s = {image.name: self._seen_s.get(image.name, now_s) for image in images}
        self._used_s = {image.name: now_s if image.name in used else self._used_s.get(image.name, now_s) for image in images}
        count = 0
        if percent(await self._runtime.disk()) < HIGH_PERCENT:
            return count
        old = [image for image in images if now_s - self._seen_s[image.name] >= MIN_AGE_S and image.name not in self.of_guests]
        for image in candidates(old, used, self._used_s):
            await self._runtime.remove_image(image.name)
            self._removed(image.name)
            log.info("image %s removed: the disk is full", image.name)
            count += 1
            if percent(await self._runtime.disk()) <= LOW_PERCENT:
                return count
        log.warning("the disk for containers is full, and no unused image is left to remove")
        return count

    async def collect_of_guests(self, wanted: Iterable[str], most_bytes: int | None) -> None:
        """Removes the images that guests have left, until all of theirs fit ``most_bytes``. None means that there is no share.

        ``wanted`` are those of the present guests. Raises VeilError.
        """
        if most_bytes is None:
            return self.of_guests.clear()
        if not (unused := self.of_guests.keys() - _full_names(wanted)):
            return None
        pulled = {image.name for image in await self._runtime.images() if image.pulled}
        sizes = {name: await self._runtime.image_bytes(name) for name in pulled & self.of_guests.keys()}
        for name in sorted(unused & pulled, key=lambda name: (self.of_guests[name], name)):
            if sum(sizes.values()) > most_bytes:
                del sizes[name], self.of_guests[name]
                if name not in _full_names(self._wanted()):
                    await self._runtime.remove_image(name)
                self._removed(name)
        return None


def candidates(images: Iterable[Image], used: Collection[str], used_s: Mapping[str, float]) -> list[Image]:
    """Returns the images that may go, the longest unused first. Pure."""
    unused = [image for image in images if image.pulled and image.name not in used]
    return sorted(unused, key=lambda image: (used_s[image.name], image.name))


def percent(disk: DiskSpace) -> float:
    return 100 * disk.used_bytes / disk.total_bytes if disk.total_bytes else 0.0


def _full_names(names: Iterable[str]) -> set[str]:
    """Returns the images' names as the runtime writes them. It leaves out what is no valid name."""
    return set(map(full_name, names)) - {""}
