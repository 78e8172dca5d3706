"""A key holder gives out a share only for the object and the piece that it was made for."""

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.committee.key_requests import key_share
from tests.unit.secrecy.placement.marks.marked_round import MarkedRound
from veil.base.identity import seal
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import SealedPart, object_id
from veil.model.wire.placement.marks import MarkKeyRequest
from veil.model.wire.sealed import name_of
from veil.secrecy.fhe.sharing import SHARE_BYTES

NAMES = {
    "its own": lambda of: name_of(of, "resources"),
    "another object's": lambda of: name_of(object_id("other", "web"), "resources"),
    "its template's": lambda of: name_of(of, "template"),
    "none, as in an older epoch": lambda of: b"",
}


@pytest.mark.parametrize("name", NAMES)
def test_only_a_share_with_the_part_s_own_name_is_given(name):
    run = MarkedRound(fitting=(3,)).run()
    workload = run.table.workload
    part = decode(workload.blobs[workload.resources], SealedPart)
    box = seal(run.table.peers[2], NAMES[name](workload.id) + bytes(SHARE_BYTES))
    workload.blobs[workload.resources] = encode(replace(part, shares=(*part.shares[:2], box)))
    given = key_share(run.table, run.sent_to(MarkKeyRequest)[2], number=2)
    assert [share.share for _, share in given] == ([bytes(SHARE_BYTES)] if name == "its own" else [])


@pytest.mark.parametrize(("sealed_in", "is_given"), [(b"", False), (b"2" * 32, False), (b"3" * 32, True)])
def test_only_a_share_of_the_namespace_s_present_life_is_given(sealed_in, is_given):
    run = MarkedRound(fitting=(3,)).run()
    workload = run.table.workload
    run.table.view.life = lambda of: b"3" * 32
    part = decode(workload.blobs[workload.resources], SealedPart)
    box = seal(run.table.peers[2], name_of(workload.id, "resources") + sealed_in + bytes(SHARE_BYTES))
    workload.blobs[workload.resources] = encode(replace(part, shares=(*part.shares[:2], box)))
    given = key_share(run.table, run.sent_to(MarkKeyRequest)[2], number=2)
    assert [share.share for _, share in given] == [bytes(SHARE_BYTES)] * is_given
