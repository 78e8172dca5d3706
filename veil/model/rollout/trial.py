"""Reads the answer to a trial from its Instances, which all get their part of it at once (:mod:`.placement.trials`)."""

from collections.abc import Iterable

from veil.base.types import Obj

PLACE_FOUND = "PlaceFound"
"""An Instance of a trial has this reason when a node had a place for it."""

NO_PLACE_FOUND = "NoPlaceFound"
"""Any other Instance of an answered trial has this reason.

Its message is the search's last reason, a colon, and its explanation.
"""

FITS = "Fits"
"""An answer has this reason when each replica had a place."""


def trial_answer(current: Iterable[Obj], replicas: int) -> Obj | None:
    """Returns a Workload's ``status.trial`` from the Instances of its template; None until the answer is here."""
    statuses = [instance.get("status") or {} for instance in current]
    places = sum(status.get("reason") == PLACE_FOUND for status in statuses)
    no_place_messages = [str(status.get("message", "")) for status in statuses if status.get("reason") == NO_PLACE_FOUND]
    if places + len(no_place_messages) < replicas:
        return None
    reason, _, message = no_place_messages[0].partition(": ") if no_place_messages else (FITS, "", "")
    return {"replicas": replicas, "places": places, "reason": reason, "message": message}
