"""`veil doctor` warns weeks before a quota of contents is full, and a removed content gives its room back."""

import os
from unittest.mock import Mock

import pytest

from veil.base.identity import peer_id_text
from veil.base.settings.groups import MeshLimits
from veil.cli.diagnosis.quota_checks import finding
from veil.client.command_line.check_results import Level
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.meshd.quota import Quota
from veil.errors import LimitExceeded
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body

DAY_S = 86_400
WRITER = bytes(32)
PART = encode(Body(spec={}))


class Member:
    def __init__(self, directory):
        self.store = BlobStore(directory / "blobs")
        self.settings = Mock(directory=directory, mesh=MeshLimits(peer_disk_mib=128, disk_mib=256, disk_free_mib=0))
        self.quota = Quota.within(self.store, self.settings.mesh)

    def receive(self, day, size_mib, peer=WRITER, head=PART):
        digest = bytes([day]) * 32
        self.quota.reserve(peer, digest, size_mib << 20)
        with self.store.path(digest).open("wb") as file:
            file.write(head)
            file.truncate(size_mib << 20)
        os.utime(self.store.path(digest), (day * DAY_S,) * 2)
        self.quota.settle(peer, digest, kept=True)
        return digest


def test_a_steady_writer_is_named_four_weeks_ahead(tmp_path):
    member = Member(tmp_path)
    for day in range(1, 37):
        member.receive(day, 2)
        result = finding(member.settings, day * DAY_S)
        assert (result.level is Level.WARN) == (day == 36)
    assert (
        result.message == f"the contents of {peer_id_text(WRITER)} take 72 of 128 MiB here: full in 28 days at last week's rate"
    )
    assert "VEIL_MESH_PEER_DISK_MIB" in result.todo


def test_the_quota_of_all_warns_when_it_is_nearly_full_without_growth(tmp_path):
    member = Member(tmp_path)
    for number in range(3):
        member.receive(number, 70, bytes([number]) * 32)
    assert "VEIL_MESH_DISK_MIB" in finding(member.settings, 99 * DAY_S).todo


def test_a_removal_by_the_node_gives_the_room_back(tmp_path):
    member = Member(tmp_path)
    digest = member.receive(1, 128)
    with pytest.raises(LimitExceeded):
        member.receive(2, 1)
    assert finding(member.settings, DAY_S).level is Level.WARN
    BlobStore(member.store.directory).drop(digest)
    assert not any(path.is_file() for path in tmp_path.rglob("*"))
    member.receive(2, 1)
    assert finding(member.settings, 2 * DAY_S).level is Level.OK


def test_one_busy_day_warns_but_the_keys_of_a_founding_do_not(tmp_path):
    member = Member(tmp_path)
    member.receive(1, 32, head=b"keys")
    assert finding(member.settings, DAY_S).level is Level.OK
    member.receive(2, 16)
    assert finding(member.settings, 2 * DAY_S).message.endswith("full in 5 days at the last day's rate")
