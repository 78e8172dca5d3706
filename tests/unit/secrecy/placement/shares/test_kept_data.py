"""A guest's own data does not keep it from coming back to that data."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from veil.base.types import Figures, Generation, ReplicaKey
from veil.model.wire.objects import Envelope, encode_envelope, object_id
from veil.model.wire.steering import Steering, place_of
from veil.secrecy.placement.rules.policies import LentShare, Traits
from veil.secrecy.placement.rules.rooms import Rooms

HERE, THERE, GIB = b"\1" * 32, b"\2" * 32, 1 << 30
SIZE = Figures(cpu_milli=1000, memory_bytes=GIB, disk_bytes=4 * GIB, gpu_count=0)


@pytest.mark.parametrize("is_short", [False, True])
@pytest.mark.parametrize(
    ("made_for", "place", "fits"),
    [
        (("lab", "db"), place_of(HERE), True),
        (("lab", "a-named-claim"), place_of(HERE), True),
        (("lab", "db"), place_of(THERE), False),
        (("lab", "other"), "", False),
        (("city", "db"), place_of(HERE), False),
    ],
)
def test_a_claim_of_3_gib_with_2_gib_of_data_in_a_share_of_4(
    made_for: tuple[str, str], place: str, fits: bool, is_short: bool
) -> None:
    share = LentShare(size=SIZE, disk_taken_bytes=2 * GIB, kept_bytes={object_id(*made_for): 2 * GIB}, is_disk_short=is_short)
    envelope = Envelope(kind="Workload", namespace="lab", name="db", uid=bytes(16), steering=Steering(places=(place,)))
    view = Mock(object=lambda *_: Mock(deleting=False, envelope=encode_envelope(envelope)), with_annex=lambda stored: stored)
    rooms = Rooms(Mock(view=view, peer=HERE, traits=Traits(share=lambda: share, borrower=lambda _: "lab")), Mock(promised=dict))
    assert rooms.reserve(ReplicaKey(envelope.object_id, Generation(1), 0), replace(SIZE, disk_bytes=3 * GIB), 60) == fits
    assert rooms.of_guests().closed == is_short
