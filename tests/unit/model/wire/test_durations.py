"""No sender decides without a bound how long a node waits. Times in messages are found by reflection, and by their units."""

from collections.abc import Iterator
from typing import Annotated

from msgspec import Meta, Struct, inspect

from tests.unit.model.wire.examples import TYPES
from veil.cluster.mesh import messages as mesh
from veil.model.wire.codec import Message
from veil.model.wire.scalars import UInt

YEAR = {"s": 366 * 86400, "ms": 366 * 86400 * 1000}
"""A larger bound is none."""

MOMENT, MEASURED = "a point in time, and no duration", "a measurement: nothing waits for it"
OWN = "delays only the workload of its author"
UNBOUNDED = {
    "Accept.expires_s": MOMENT,
    "Bookmark.reset_s": MOMENT,
    "ContainerEnd.finished_s": MOMENT,
    "ContainerEnd.started_s": MOMENT,
    "ContainerFigures.cpu_ms": MEASURED,
    "ContainerReport.started_s": MOMENT,
    "DrawnOpen.expires_s": MOMENT,
    "InstanceStatus.observed_s": MOMENT,
    "InstanceStatus.started_s": MOMENT,
    "KeepPlaces.until_s": MOMENT,
    "ListedCopy.at_s": MOMENT,
    "LogOpen.since_s": "reaches into the past",
    "Open.expires_s": MOMENT,
    "PlacesHeld.expires_s": MOMENT,
    "RequestHead.deadline_ms": "its readers cut it to DEADLINE_MAX_S",
    "RestartOne.grace_s": "only shortens the template's grace period",
    "RoundNote.opened_s": MOMENT,
    "RoundNote.steps_ms": MEASURED,
    "ServiceMeeting.until_s": MOMENT,
    "ServiceOpen.at_s": MOMENT,
    "AddressOpen.at_s": MOMENT,
    "UplinkOpen.at_s": MOMENT,
    "ServiceTicket.until_s": MOMENT,
    "StatementLine.since_ms": MOMENT,
    "StatementLine.until_ms": MOMENT,
    "StatementQuestion.since_ms": MOMENT,
    "StatementQuestion.until_ms": MOMENT,
    "UsageStatement.until_ms": MOMENT,
    "Steering.min_ready_s": OWN,
    "Steering.ttl_s": OWN,
    "StillWaiting.due_in_s": "its reader cuts it to INHERITED_PAUSES_MAX pauses",
    "StillWaiting.earliest_in_s": "its reader cuts it to the time that is due",
    "StillWaiting.owed_s": "its reader cuts it to OWED_PAUSES_MAX pauses",
    "Takeover.expires_s": MOMENT,
    "HomeOffer.expires_s": MOMENT,
    "TrialAnswer.at_s": MOMENT,
    **{f"PolicyV{n}.transcript_retention_s": "a released form, which administrators write" for n in range(2, 8)},
}


def is_bounded(kind: inspect.Type, most: int) -> bool:
    if isinstance(kind, inspect.UnionType):
        return all(is_bounded(one, most) for one in kind.types if not isinstance(one, inspect.NoneType))
    return isinstance(kind, inspect.IntType | inspect.FloatType) and any(
        one is not None and one <= most for one in (kind.le, kind.lt)
    )


def unbounded(kind: object) -> Iterator[str]:
    """Yields the times without a bound in a type, however deep."""
    if isinstance(kind, inspect.StructType):
        for field in kind.fields:
            if (most := YEAR.get(field.name.rpartition("_")[2])) and not is_bounded(field.type, most):
                yield f"{kind.cls.__name__}.{field.name}"
            yield from unbounded(field.type)
    elif isinstance(kind, inspect.Type | tuple):
        for part in kind if isinstance(kind, tuple) else (getattr(kind, name) for name in kind.__struct_fields__):
            yield from unbounded(part)


def test_a_duration_in_a_message_has_a_bound_or_a_reason() -> None:
    of_mesh = [one for one in vars(mesh).values() if isinstance(one, type) and issubclass(one, Message)]
    found = set(unbounded(inspect.multi_type_info([*TYPES.values(), *of_mesh])))
    assert found == UNBOUNDED.keys(), "a new duration: give it `Meta(le=…)`, or say here why it needs none"


def test_the_search_finds_what_has_none() -> None:
    class Step(Struct):
        pause_ms: int | None

    class Order(Struct):
        short_s: Annotated[int, Meta(le=60)] | None
        long_s: UInt
        steps: tuple[Step, ...] | None

    assert list(unbounded(inspect.type_info(Order))) == ["Order.long_s", "Step.pause_ms"]
