"""Reads the facts that 0.8.0 sends or stores only in the text of messages. No other code may search Veil's messages.

Nodes and commands of 0.8.0 read these words too, so they never change. Add nothing here: a new fact gets a field.
"""

import re
from collections.abc import Iterable

# These travel in messages whose released form has no room for another field.

CANNOT_RESTORE = "Veil cannot restore this backup into the claim"
NO_SUCH_PLATFORM = "does not exist for linux/"


def restore_obstacle_in(notes: Iterable[str]) -> str:
    """Returns the note of a backup that says why it cannot be restored; empty if there is none."""
    return next((note for note in notes if note.startswith(CANNOT_RESTORE)), "")


def lacks_platform(message: str) -> bool:
    """True if a replica's status says that its image does not exist for its node's processor."""
    return NO_SUCH_PLATFORM in message


# These have a field, and are read only where an older release has left it out.

IN_QUEUE = "it waits for the committee"


def is_queued(message: str) -> bool:
    """True if a replica's status says that other rounds are ahead of its own."""
    return message.startswith(IN_QUEUE)


def error_class_in(message: str) -> str:
    """Returns the name of the error with which a node's condition begins; empty if there is none."""
    match = re.match(r"([A-Z]\w+):", message)
    return match[1] if match else ""


def missing_object_in(message: str) -> tuple[str, str] | None:
    """Returns the plural and the name of the object that an API did not find."""
    match = re.fullmatch(r'([a-z]+)[a-z0-9.]* "(.+)" not found', message)
    return (match[1], match[2]) if match else None


def is_of_image(why: str) -> bool:
    """True if a dataset's stored refusal is about the image alone."""
    return why == "this site has not approved this image"
