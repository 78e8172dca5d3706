"""The cluster's policy as bytes."""

import cbor2
import pytest

from veil.errors import InvalidInput, WireInvalid
from veil.model.wire.codec import canonical, encode
from veil.model.wire.compatibility import release_of
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.policy import (
    NEW_CLUSTER,
    ClusterPolicy,
    changed,
    has_hourly_terms,
    least_version_in,
    names_channel,
    policy_fields,
    read_policy,
    reads_extensible,
    write_policy,
)


def form_of(policy: ClusterPolicy) -> int:
    """Returns the version of the form in which ``policy`` is written, once it has come back whole."""
    assert read_policy(write_policy(policy)) == policy
    return int(cbor2.loads(write_policy(policy))[0].removeprefix("veil/cluster-policy."))


def test_no_bytes_are_the_defaults() -> None:
    assert read_policy(b"") == ClusterPolicy(profile="default", transcript_retention_s=24 * 3600)


@pytest.mark.parametrize("content", [b"{}", b"\x80", encode(NodeInfo(peer=bytes(32), sequence=1, name="a", addresses=()))])
def test_other_bytes_are_refused(content: bytes) -> None:
    with pytest.raises(WireInvalid):
        read_policy(content)


@pytest.mark.parametrize(
    ("changes", "form"),
    [
        ({"profile": "precise", "transcript_retention_s": 0}, 2),
        ({"profile": "precise", "finality": "latest"}, 3),
        ({"finality": "latest", "min_candidates": 4}, 4),
        ({"replicas_per_hour": 0}, 4),
        ({"channel": bytes(20)}, 5),
        ({"finality": "safe", "terms": "hours"}, 6),
        ({"least_version": (0, 3, 0)}, 7),
        ({"least_version": (0, 3, 9), "terms": "hours"}, 7),
        ({"least_version": (0, 4, 0)}, 8),
    ],
)
def test_a_policy_is_written_in_the_oldest_form_that_says_it_until_all_read_the_newest(
    changes: dict[str, object], form: int
) -> None:
    policy = changed(ClusterPolicy(), changes)
    assert form_of(policy) == form
    assert reads_extensible(write_policy(policy)) == (form == 8)


def test_a_channel_is_an_address_and_can_be_given_up() -> None:
    plain = ClusterPolicy(profile="precise")
    named = changed(plain, {"channel": bytes(range(20))})
    assert read_policy(write_policy(named)).channel_address == "0x000102030405060708090a0b0c0d0e0f10111213"
    assert names_channel(write_policy(named))
    assert changed(named, {"channel": b""}) == plain
    for other in (b"", write_policy(plain), b"\x80", write_policy(ClusterPolicy(channel=b"short"))):
        assert not names_channel(other)


def test_clusters_that_say_nothing_of_it_have_the_bounds_all_the_same() -> None:
    for policy in (ClusterPolicy(), ClusterPolicy(finality="safe")):
        found = read_policy(write_policy(policy))
        assert (found.min_candidates, found.replicas_per_hour) == (8, 8)


def test_terms_stay_hours_once_they_are() -> None:
    assert not any(has_hourly_terms(content) for content in (b"", b"unreadable", write_policy(ClusterPolicy(min_candidates=4))))
    for hourly in (ClusterPolicy(finality="safe", terms="hours"), NEW_CLUSTER):
        assert has_hourly_terms(write_policy(changed(hourly, {"profile": "precise", "finality": "latest"})))


@pytest.mark.parametrize("least", [(0, 3, 0), (0, 4, 0)])
def test_a_least_version_keeps_everything_else_and_can_be_lifted(least: tuple[int, int, int]) -> None:
    for before in (ClusterPolicy(profile="precise"), ClusterPolicy(finality="safe", channel=bytes(20), terms="hours")):
        content = write_policy(changed(before, {"least_version": least}))
        assert least_version_in(content) == least
        assert policy_fields(read_policy(content)) == policy_fields(before) | {"leastVersion": f"0.{least[1]}.0"}
        assert has_hourly_terms(content) == has_hourly_terms(write_policy(before))
        assert write_policy(changed(read_policy(content), {"least_version": (0, 0, 0)})) == write_policy(before)


def test_a_change_keeps_the_settings_of_later_versions_and_refuses_a_form_without_them() -> None:
    later = read_policy(canonical(["veil/cluster-policy.8", {"least_version": [0, 4, 0], "judges": ["a"]}]))
    assert cbor2.loads(write_policy(changed(later, {"profile": "precise"})))[1]["judges"] == ["a"]
    with pytest.raises(InvalidInput, match="cannot read"):
        write_policy(changed(later, {"least_version": (0, 3, 0)}))


def test_a_node_that_is_too_old_for_the_policy_still_agrees_on_terms_and_forms() -> None:
    content = canonical(["veil/cluster-policy.8", {"least_version": [9, 0, 0], "terms": "hours", "!judges": ["a"]}])
    with pytest.raises(WireInvalid, match="'judges': update Veil"):
        read_policy(content)
    assert (has_hourly_terms(content), least_version_in(content), reads_extensible(content)) == (True, (9, 0, 0), True)


def test_a_setting_out_of_bounds_is_not_written() -> None:
    with pytest.raises(InvalidInput, match="out of its bounds"):
        write_policy(ClusterPolicy(min_candidates=0))


@pytest.mark.parametrize(
    ("version", "release"), [("0.10.2", (0, 10, 2)), ("0.3.0.dev4", (0, 3, 0)), ("", (0, 0, 0)), ("x", (0, 0, 0))]
)
def test_versions_are_compared_by_their_numbers(version: str, release: tuple[int, int, int]) -> None:
    assert release_of(version) == release
