"""Explains the reasons that come from a workload's rules: replicas that start together, replicas kept apart, and trials."""

from veil.client.command_line.causes import Cause

_TRIAL = (
    "Nothing: `veil fits` removes its trial once it has the answer. A home node removes a trial that is left over, and so does "
    "`veil delete`."
)

RULES: dict[str, tuple[Cause, str, str]] = {
    "NoRoomForGroup": (
        Cause.NONE_FITS,
        "Its replicas start all at once or not at all, and nodes accept only some of them. Veil has given these places back. "
        "A node does not say whether it is full, or a rule of its operator forbids them.",
        "Ask for fewer or smaller replicas, or add a node. `veil fits -f FILE` says for how many there is a place. Veil retries "
        "with growing pauses. It tries at once when you scale the workload, or a node becomes eligible.",
    ),
    "HoldExpired": (
        Cause.COMMITTEE_BUSY,
        "Its replicas start all at once or not at all, and the search took longer than nodes hold a place. Veil has given the "
        "places back.",
        "Wait: Veil retries. If this persists, run `veil doctor` on the committee's nodes, or ask for fewer replicas.",
    ),
    "NoPlaceApart": (
        Cause.NO_CANDIDATE,
        "Its workload keeps replicas apart, and it waits for another organisation, region or node: those that could run it "
        "have their share of the replicas.",
        "Add a node of another organisation or region, or ask for fewer replicas. To let replicas share one, make the rule "
        "preferred (whenUnsatisfiable: ScheduleAnyway), or raise its maxSkew.",
    ),
    "Trial": (Cause.WELL, "The workload is only a question: Veil counts places for it, and starts nothing.", _TRIAL),
    "PlaceFound": (Cause.WELL, "It belongs to a trial. A node had a place for it, and has been given the place back.", _TRIAL),
    "NoPlaceFound": (Cause.NONE_FITS, "It belongs to a trial, and Veil found no place for it.", _TRIAL),
}
