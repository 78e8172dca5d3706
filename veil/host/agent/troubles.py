"""Remembers why the last attempt for each container failed, until an attempt succeeds."""

import errno
import logging
import os

from veil.base.types import Clock, ReplicaKey
from veil.errors import ImageUnavailable, VeilError
from veil.host.agent.backoff import REFUSED_FIRST_S, REFUSED_MAX_S, Trouble, after_failure
from veil.host.agent.status import CONTAINER_ERROR, DISK_PRESSURE, IMAGE_PULL

log = logging.getLogger(__name__)


def says_disk_is_full(error: VeilError | OSError) -> bool:
    """True if the error says that the disk is full. containerd has no code of its own for it."""
    if isinstance(error, OSError):
        return error.errno == errno.ENOSPC
    return os.strerror(errno.ENOSPC).lower() in error.message.lower()


class Troubles:
    """Keeps failed attempts by Instance and container; each further one makes the pause longer."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._by_key: dict[ReplicaKey, dict[str, Trouble]] = {}

    def of(self, key: ReplicaKey) -> dict[str, Trouble]:
        return dict(self._by_key.get(key, {}))

    def set(self, key: ReplicaKey, container: str, trouble: Trouble) -> None:
        self._by_key.setdefault(key, {})[container] = trouble

    def failed(self, key: ReplicaKey, container: str, error: VeilError | OSError, *, disk_full: bool = False) -> None:
        """Notes one more failed attempt (``disk_full``: on a full disk, whatever the error says).

        The runtime's own message goes to the log and to the owner. The status gets a message that Veil writes.
        """
        if isinstance(error, VeilError):
            reason = error.reason
            detail = error.message
        else:
            reason = type(error).__name__
            detail = error.strerror or str(error)
        log.warning("%s: container %s: %s: %s", key.text, container, reason, detail)
        lacks_image = isinstance(error, ImageUnavailable)
        message = (
            f"the image of container {container} is missing" if lacks_image else f"container {container} cannot be run: {reason}"
        )
        before = self._by_key.get(key, {}).get(container)
        status_reason = IMAGE_PULL if lacks_image else CONTAINER_ERROR
        if disk_full or says_disk_is_full(error):
            status_reason = DISK_PRESSURE
            message = f"container {container} waits: the node's disk is full"
            detail = ""
        self.set(
            key, container, after_failure(before, reason=status_reason, message=message, now_s=self._clock.now_s(), said=detail)
        )

    def refused(self, key: ReplicaKey, container: str, reason: str, error: VeilError) -> None:
        """Notes that the node lacks something that the container asks for, and may have it soon."""
        before = self._by_key.get(key, {}).get(container)
        now_s = self._clock.now_s()
        trouble = after_failure(
            before, reason=reason, message=error.message, now_s=now_s, first_s=REFUSED_FIRST_S, most_s=REFUSED_MAX_S
        )
        self.set(key, container, trouble)

    def over(self, key: ReplicaKey, container: str) -> None:
        """Forgets a container's trouble, because an attempt has succeeded."""
        self._by_key.get(key, {}).pop(container, None)

    def forget(self, key: ReplicaKey) -> None:
        self._by_key.pop(key, None)
