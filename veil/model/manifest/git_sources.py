"""Checks the rules of a GitSource that its schema cannot express, and names what a sync notes on its objects.

A URL can hold a password, and so can anything below ``credentials``: no message repeats either.
"""

from collections.abc import Iterator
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

PERSONAL = ("request", "suspend")
"""A person sets these fields with `veil gitops`. They stay as they are unless the repository says otherwise."""

FROM_GIT = "veil.dev/annotations-from-git"
"""This annotation lists the names of Git's annotations, and then the fields' digests. A node of 0.8.0 knows only the names."""
FIELD_LIST = "fields="
"""The digests follow this text."""

_CREDENTIALS_BY_SCHEME = {
    "https": ("username", "password", "token", "ca"),
    "ssh": ("privateKey", "knownHosts"),
    "file": (),
}
"""Which credentials a URL of each scheme can use."""


def lists_fields(live: Obj) -> bool:
    """True if a sync has noted Git's fields on the object."""
    return FIELD_LIST in (live["metadata"].get("annotations") or {}).get(FROM_GIT, "")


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
