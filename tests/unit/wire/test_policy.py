"""The cluster's policy as bytes."""

import pytest

from veil.errors import WireInvalid
from veil.wire.codec import encode
from veil.wire.nodes import NodeInfo
from veil.wire.policy import (
    AskingPolicy,
    ChannelPolicy,
    ClusterPolicy,
    FinalPolicy,
    HourlyPolicy,
    LeastVersionPolicy,
    asking_of,
    changed,
    channel_of,
    finality_of,
    has_hourly_terms,
    least_version_of,
    names_channel,
    read_policy,
    release_of,
    shown,
)


def test_no_bytes_are_the_defaults() -> None:
    assert read_policy(b"") == ClusterPolicy(profile="default", transcript_retention_s=24 * 3600)


def test_a_policy_is_read_as_it_was_written() -> None:
    policy = ClusterPolicy(profile="precise", transcript_retention_s=0)
    assert read_policy(encode(policy)) == policy
    assert finality_of(policy) == ""
    final = FinalPolicy(profile="precise", finality="latest")
    assert read_policy(encode(final)) == final
    assert finality_of(final) == "latest"


@pytest.mark.parametrize("content", [b"{}", b"\x80", encode(NodeInfo(peer=bytes(32), sequence=1, name="a", addresses=()))])
def test_other_bytes_are_refused(content: bytes) -> None:
    with pytest.raises(WireInvalid):
        read_policy(content)


def test_a_change_keeps_the_oldest_form_that_says_it() -> None:
    plain = changed(ClusterPolicy(), {"profile": "precise"})
    assert type(plain) is ClusterPolicy
    final = changed(plain, {"finality": "latest"})
    assert final == FinalPolicy(profile="precise", finality="latest")
    asking = changed(final, {"min_candidates": 4})
    assert asking == AskingPolicy(profile="precise", finality="latest", min_candidates=4)
    assert (finality_of(asking), read_policy(encode(asking))) == ("latest", asking)
    assert finality_of(changed(plain, {"replicas_per_hour": 0})) == ""
    assert changed(changed(plain, {"replicas_per_hour": 0}), {"profile": "default"}).replicas_per_hour == 0


def test_a_channel_is_an_address_and_can_be_given_up() -> None:
    plain = ClusterPolicy(profile="precise")
    named = changed(plain, {"channel": bytes(range(20))})
    assert channel_of(read_policy(encode(named))) == "0x000102030405060708090a0b0c0d0e0f10111213"
    assert names_channel(encode(named))
    assert changed(named, {"channel": b""}) == AskingPolicy(profile="precise")
    for other in (b"", encode(plain), b"\x80", encode(ChannelPolicy(channel=b"short"))):
        assert not names_channel(other)


def test_clusters_that_say_nothing_of_it_have_the_bounds_all_the_same() -> None:
    for policy in (ClusterPolicy(), FinalPolicy()):
        assert (asking_of(policy).min_candidates, asking_of(policy).replicas_per_hour) == (8, 8)


def test_terms_stay_hours_once_they_are() -> None:
    assert not any(has_hourly_terms(content) for content in (b"", b"unreadable", encode(AskingPolicy())))
    hourly = changed(FinalPolicy(finality="safe"), {"terms": "hours"})
    assert hourly == HourlyPolicy(finality="safe")
    assert has_hourly_terms(encode(changed(hourly, {"profile": "precise", "finality": "latest"})))


def test_a_least_version_keeps_everything_else_and_can_be_lifted() -> None:
    for before in (ClusterPolicy(profile="precise"), HourlyPolicy(finality="safe", channel=bytes(20))):
        bound = changed(before, {"least_version": (0, 3, 0)})
        assert type(bound) is LeastVersionPolicy
        assert (read_policy(encode(bound)), least_version_of(bound)) == (bound, (0, 3, 0))
        assert shown(bound) == shown(before) | {"leastVersion": "0.3.0"}
        assert has_hourly_terms(encode(bound)) == has_hourly_terms(encode(before))
        lifted = changed(bound, {"least_version": ()})
        assert (shown(lifted), least_version_of(lifted)) == (shown(before), (0, 0, 0))


@pytest.mark.parametrize(
    ("version", "release"), [("0.10.2", (0, 10, 2)), ("0.3.0.dev4", (0, 3, 0)), ("", (0, 0, 0)), ("x", (0, 0, 0))]
)
def test_versions_are_compared_by_their_numbers(version: str, release: tuple[int, int, int]) -> None:
    assert release_of(version) == release
