"""What a GitSource may say, and that no message repeats what may be a credential."""

from typing import Any

import pytest

from tests.doubles.api import a_gitsource
from veil.errors import InvalidInput, ManifestInvalid
from veil.model.kube_rules.duration import parse_duration
from veil.model.manifest.validation.credentials import masked, masked_beside, unmasked
from veil.model.manifest.validation.validate import default, validate_object

SECRET = "s3cr%t/tok"
IN_URL = "spec.url: must have no user, password or token"
SSH = "ssh://git@git.example.org/shop.git"


def refusal(**spec: Any) -> str:
    with pytest.raises(ManifestInvalid) as caught:
        validate_object(a_gitsource(**spec))
    return str(caught.value)


@pytest.mark.parametrize(
    ("spec", "said"),
    [
        ({"url": f"https://bot:{SECRET.replace('/', '%2F')}@git.example.org/a"}, IN_URL),
        ({"url": f"https://{SECRET.replace('/', '')}@git.example.org/a"}, IN_URL),
        ({"url": "https://git.example.org/a?token=s3cr"}, IN_URL),
        ({"url": "ssh://git:s3cr@git.example.org/a"}, IN_URL),
        ({"url": "http://git.example.org/a"}, "spec.url: must begin with https://, ssh:// or file://"),
        ({"url": "git@git.example.org:a"}, "ssh://git@HOST/PATH is the long form"),
        ({"url": "ssh://-oProxyCommand=s3cr/a"}, "spec.url: must name a user and a server that do not begin with -"),
        ({"url": "ssh://-oProxyCommand=s3cr@git.example.org/a"}, "spec.url: must name a user and a server that do not begin"),
        ({"url": "https://git.example.org"}, "spec.url: must name a server and a path"),
        ({"url": "file://host/a"}, "spec.url: must name a server and a path"),
        ({"url": "https://git.example.org:port/a"}, "spec.url: is not a URL"),
        ({"url": 5}, "spec.url: must be a string, not ***"),
        ({"credentials": SECRET}, "spec.credentials: must be an object, not ***"),
        ({"credentials": {"token": 1234567}}, "spec.credentials.token: must be a string, not ***: put it in quotes"),
        ({"credentials": {"token": "a", "password": "b", "username": "c"}}, "credentials.token: replaces a password"),
        ({"credentials": {"password": "b"}}, "spec.credentials: username is missing"),
        ({"credentials": {"privateKey": "b"}}, "credentials.privateKey: does not apply to a URL with https://"),
        ({"url": SSH, "credentials": {"privateKey": "b"}}, "spec.credentials: ssh needs privateKey, and knownHosts"),
        ({"interval": "1d"}, 'spec.interval: "1d" is not a duration: its units are h, m, s, ms, for example 30s, 1m or 1h30m'),
        ({"interval": "60"}, 'spec.interval: "60" is not a duration'),
        ({"interval": "1ms"}, "spec.interval: must be at least 1s"),
        ({"timeout": "601s"}, "spec.timeout: must be at most 10m"),
        ({"ref": {}}, "spec.ref: needs exactly one of branch, tag, semver, commit"),
        ({"ref": {"branch": "main", "tag": "v1"}}, "spec.ref: needs exactly one of"),
        ({"ref": {"branch": "refs/heads/main"}}, "spec.ref.branch: must be the short name"),
        ({"ref": {"commit": "4f4f4f4"}}, "is not a full commit ID"),
        ({"ref": {"semver": "newest"}}, "spec.ref.semver: 'newest' is not a range of versions, such as ^1.2"),
        ({"path": "../up"}, "spec.path: must lead from the root to a folder"),
        ({"path": "/srv"}, "spec.path: must lead from the root to a folder"),
        ({"verify": {"mode": "Tag", "keys": ["k"]}}, "spec.verify.mode: Tag needs a tag"),
    ],
)
def test_what_is_refused_is_told_without_its_secret(spec: dict[str, Any], said: str) -> None:
    found = refusal(**spec)
    assert said in found
    assert "s3cr" not in found
    assert "1234567" not in found


@pytest.mark.parametrize("url", ["https://git.example.org:8443/a/b.git", "file:///srv/shop.git", "https://git.example.org/ä"])
def test_urls_that_are_taken(url: str) -> None:
    assert validate_object(a_gitsource(url=url))["spec"]["url"] == url


def test_defaults_leave_what_runs_alone() -> None:
    spec = default(a_gitsource())["spec"]
    assert (spec["interval"], spec["deletionPolicy"], spec["driftPolicy"], spec["suspend"]) == ("1m", "Orphan", "Correct", False)


def test_durations_are_added_up() -> None:
    assert [parse_duration(text) for text in ("1m", "1h30m", "1.5s", "500ms")] == [60, 5400, 1.5, 0.5]


def test_a_mask_stands_for_the_value_that_was_there() -> None:
    live = a_gitsource(credentials={"username": "bot", "password": SECRET})
    shown = masked(live)
    assert shown["spec"]["credentials"] == {"username": "***", "password": "***"}
    assert unmasked(shown, live) == live
    shown["spec"]["credentials"]["username"] = "other"
    assert unmasked(shown, live)["spec"]["credentials"] == {"username": "other", "password": SECRET}
    with pytest.raises(InvalidInput, match=r"credentials\.username: \*\*\* stands for a value that is kept"):
        unmasked(masked(live), None)


def test_beside_each_other_a_credential_that_differs_says_so() -> None:
    before, after = a_gitsource(credentials={"username": "bot", "password": "one"}), a_gitsource(credentials={"username": "bot"})
    assert masked_beside(before, after)[0] == masked(before)
    after["spec"]["credentials"]["password"] = "two"
    shown = [obj["spec"]["credentials"] for obj in masked_beside(before, after) if obj]
    assert shown == [{"username": "***", "password": f"*** ({side})"} for side in ("before", "after")]
    assert masked_beside(None, after) == (None, masked(after))
