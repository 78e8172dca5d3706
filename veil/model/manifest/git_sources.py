"""Checks the rules of a GitSource that its schema cannot express, and masks its credentials.

A URL can hold a password, and so can anything below ``credentials``: no message repeats either.
"""

from collections.abc import Iterator
from copy import deepcopy
from typing import Any
from urllib.parse import SplitResult, urlsplit

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.duration import parse_duration
from veil.model.manifest.validation.explain import MASK
from veil.model.manifest.values.located import Path

SCHEMES = ("https", "ssh", "file")
REFS = ("branch", "tag", "semver", "commit")

DURATION_MIN_S = 1.0
TIMEOUT_MAX_S = 600.0

RECORDED = ("lastAppliedCommit", "lastAppliedRef", "lastAppliedAs", "inventory", "units")
"""These parts of the status are anchored on the chain, for the node that syncs next."""

_CREDENTIALS_BY_SCHEME = {
    "https": ("username", "password", "token", "ca"),
    "ssh": ("privateKey", "knownHosts"),
    "file": (),
}
"""Which credentials a URL of each scheme can use."""


def check_url(value: str | float) -> None:
    """Raises InvalidInput for a URL that a GitSource may not have. The message repeats nothing of ``value``."""
    text = str(value)
    try:
        url = urlsplit(text)
        _ = url.port
    except ValueError:
        raise InvalidInput("is not a URL") from None
    if url.scheme not in SCHEMES:
        raise InvalidInput("must begin with https://, ssh:// or file:// (ssh://git@HOST/PATH is the long form of git@HOST:PATH)")
    if url.password is not None or (url.scheme != "ssh" and url.username is not None) or url.query:
        raise InvalidInput("must have no user, password or token in it: they belong in spec.credentials, which is sealed")
    if url.fragment or any(not char.isprintable() or char.isspace() for char in text):
        raise InvalidInput("must have no white space and no # in it")
    if any((name or "").startswith("-") for name in (url.username, url.hostname)):
        raise InvalidInput("must name a user and a server that do not begin with -: ssh would take them for options")
    if not _has_host_and_path(url):
        raise InvalidInput("must name a server and a path on it, or with file:// only an absolute path")


def _has_host_and_path(url: SplitResult) -> bool:
    return bool(url.hostname) != (url.scheme == "file") and len(url.path) > 1


def broken_source(spec: dict[str, Any]) -> Iterator[tuple[Path, str]]:
    """Yields every rule that the spec of a GitSource breaks."""
    if sum(name in spec["ref"] for name in REFS) != 1:
        yield ("spec", "ref"), f"needs exactly one of {', '.join(REFS)}"
    for name in ("branch", "tag"):
        if spec["ref"].get(name, "").startswith("refs/"):
            yield ("spec", "ref", name), "must be the short name, without refs/heads/ and refs/tags/"
    if spec.get("path") and any(part in ("", ".", "..") for part in spec["path"].split("/")):
        yield ("spec", "path"), 'must lead from the root to a folder, such as deploy/production, without "." and ".."'
    for name in ("interval", "timeout"):
        if name in spec and parse_duration(spec[name]) < DURATION_MIN_S:
            yield ("spec", name), "must be at least 1s"
    if "timeout" in spec and parse_duration(spec["timeout"]) > TIMEOUT_MAX_S:
        yield ("spec", "timeout"), "must be at most 10m"
    verify_mode = spec.get("verify", {}).get("mode", "Commit") if "verify" in spec else "Commit"
    if verify_mode != "Commit" and not {"tag", "semver"} & spec["ref"].keys():
        yield ("spec", "verify", "mode"), f"{verify_mode} needs a tag: set spec.ref.tag or spec.ref.semver, or use Commit"
    yield from _broken_credentials(spec.get("credentials", {}), urlsplit(spec["url"]).scheme)


def _broken_credentials(credentials: dict[str, str], scheme: str) -> Iterator[tuple[Path, str]]:
    path = ("spec", "credentials")
    for name in credentials:
        if name not in (*_CREDENTIALS_BY_SCHEME[scheme], "ageKey"):
            accepted = ", ".join(_CREDENTIALS_BY_SCHEME[scheme]) or "none"
            yield (*path, name), f"does not apply to a URL with {scheme}://, which accepts {accepted}"
    if credentials.get("ageKey", MASK) != MASK and "AGE-SECRET-KEY-" not in credentials["ageKey"]:
        yield (*path, "ageKey"), "must hold a private key as age-keygen writes it, which begins with AGE-SECRET-KEY-"
    if "token" in credentials and "password" in credentials:
        yield (*path, "token"), "replaces a password: remove one of them"
    if "password" in credentials and "username" not in credentials:
        yield path, "username is missing: a password needs one"
    if scheme == "ssh" and not {"privateKey", "knownHosts"} <= credentials.keys():
        yield path, "ssh needs privateKey, and knownHosts with the server's keys"


def masked(obj: Obj) -> Obj:
    """Returns ``obj`` as users may see it: a GitSource with masked credentials, or ``obj`` itself where there are none."""
    credentials = _credentials_of(obj)
    if not credentials:
        return obj
    return {**obj, "spec": {**obj["spec"], "credentials": dict.fromkeys(credentials, MASK)}}


def masked_beside(before: Obj | None, after: Obj | None) -> tuple[Obj | None, Obj | None]:
    """Returns both objects as users may see them: the mask of a credential that differs says "before" or "after"."""
    old = _credentials_of(before or {})
    new = _credentials_of(after or {})
    return _marked(before, old, new, "before"), _marked(after, new, old, "after")


def _marked(obj: Obj | None, own: Obj, other: Obj, side: str) -> Obj | None:
    if obj is None or not own:
        return obj
    masks = {name: MASK if other.get(name, value) == value else f"{MASK} ({side})" for name, value in own.items()}
    return {**obj, "spec": {**obj["spec"], "credentials": masks}}


def unmasked(obj: Obj, live: Obj | None) -> Obj:
    """Returns ``obj`` with the credentials of ``live`` where it has the mask.

    Raises InvalidInput if ``live`` lacks a masked credential.
    """
    credentials = _credentials_of(obj)
    stored = _credentials_of(live or {})
    hidden = [name for name, value in credentials.items() if value == MASK]
    if missing := [name for name in hidden if name not in stored]:
        raise InvalidInput(
            f"spec.credentials.{missing[0]}: *** stands for a value that is kept, and there is none here",
            hint="write the value itself",
        )
    if not hidden:
        return obj
    whole: Obj = deepcopy(obj)
    whole["spec"]["credentials"] |= {name: stored[name] for name in hidden}
    return whole


def _credentials_of(obj: Obj) -> dict[str, Any]:
    if obj.get("kind") != "GitSource" or not isinstance(obj.get("spec"), dict):
        return {}
    credentials = obj["spec"].get("credentials")
    return credentials if isinstance(credentials, dict) else {}
