"""Adds notes to `veil why` about images that are built for another processor than their node's."""

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from veil.model.released import sentences

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

LAST_LINES = 3
"""How much of a log is read: a program that could not be started has written nothing else."""

_NOT_RUNNABLE = b"exec format error"
"""The runtime logs this of a program for another processor. Images may name a wrong one, so nodes try to run every image."""

_REMEDY = "build the image for that node too, or select nodes by the label kubernetes.io/arch"


def image_notes(message: str) -> Iterator[str]:
    """Yields the remedy if ``message`` says that an image does not exist for its node."""
    if sentences.lacks_platform(message):
        yield f"the image is for other processors than its node's: {_REMEDY}"


def program_notes(client: BlockingClient, namespace: str, instance: str) -> Iterator[str]:
    """Yields the remedy if the log of a failed Instance shows that its node cannot execute its program."""
    from veil.client.kinds import INSTANCES
    from veil.errors import VeilError

    with suppress(VeilError):  # the diagnosis also holds if the log is unreachable, or closed to this user
        if _NOT_RUNNABLE in b"".join(client.logs(INSTANCES, instance, namespace, tail_lines=LAST_LINES)):
            yield f"its program is for another processor than its node's, or a script without #! (exec format error): {_REMEDY}"
