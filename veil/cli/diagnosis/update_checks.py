"""Lists for `veil doctor` the steps after an update that apply to this cluster, in their order. It is pure.

An update ends when the least version is raised. No node can see whether an operator has taken the steps before that, so they
are listed until then. What a node can see has its own check, such as containers of the last release, or the registry's code.
"""

from collections.abc import Iterator

from veil.base.settings.node import NodeSettings
from veil.cli.diagnosis.cluster_facts import ClusterFacts
from veil.client.command_line.check_results import CheckResult, Level
from veil.model.wire.compatibility import OLDEST_PEER, release_of, version_text
from veil.model.wire.policy import NEW_CLUSTER

_TARGET = ".".join(map(str, NEW_CLUSTER.least_version))
_GUIDE = "docs/how-to/upgrade.md"


def findings(facts: ClusterFacts, settings: NodeSettings | None) -> Iterator[CheckResult]:
    """Yields nothing once the least version is a new cluster's, or for a user who may not read the policy."""
    least = release_of(facts.policy.get("leastVersion", ""))
    if "profile" not in facts.policy or least >= NEW_CLUSTER.least_version:
        return
    if least < OLDEST_PEER:
        yield _step(
            f"the rules of {version_text(OLDEST_PEER)} are off, and turning them on can stop replicas",
            f"first take the steps for each earlier release ({_GUIDE}#from-an-older-release)",
        )
    if settings is not None:
        yield from _of_settings(settings, is_founded=facts.is_founded)
    if facts.policy.get("channel"):
        yield _step(
            f"before {_TARGET}, another member could write into your namespaces through the state channel",
            "look through them once for objects that none of your people wrote",
        )
    yield _step(f"the rules of {_TARGET} are off until the least version is raised", _how_to_raise(facts))


def _of_settings(settings: NodeSettings, *, is_founded: bool) -> Iterator[CheckResult]:
    if settings.owners or settings.quota:
        yield _step(
            "VEIL_ALLOWED_OWNERS and VEIL_NODE_QUOTA go by a namespace's owner",
            "list owners, and not their editors. Raise a quota that an organisation's accounts each used",
        )
    if settings.git_hosts and is_founded:
        yield _step(
            "your own GitSources reach private addresses without VEIL_GIT_HOSTS",
            "remove that setting, unless other organisations need it",
        )


def _how_to_raise(facts: ClusterFacts) -> str:
    if older := sorted(_older_members(facts)):
        return f"first update and start {', '.join(older)}"
    raising = f"have the administrators run `veil policy set --least-version {_TARGET}` ({_GUIDE})"
    if not facts.overview.get("chain"):
        return raising
    witnesses = ", ".join(facts.overview["witnesses"])
    return f"check that veil-chain is updated on every machine{f', also on {witnesses}' if witnesses else ''}; then {raising}"


def _older_members(facts: ClusterFacts) -> Iterator[str]:
    for node in facts.nodes:
        status = node.get("status") or {}
        version = status.get("version", "")
        if status.get("phase") in ("Active", "Cordoned") and release_of(version) < NEW_CLUSTER.least_version:
            yield f"{node['metadata']['name']} ({version or 'not known'})"


def _step(message: str, todo: str) -> CheckResult:
    return CheckResult("update", Level.WARN, message, todo)
