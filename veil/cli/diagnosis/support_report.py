"""Builds the file of `veil doctor --report`, which an operator may send to a stranger.

No text is copied into it, because messages, logs and settings can hold names, addresses and tokens. Each value is a number, a
truth value, a version made of numbers, or a word that Veil's own code lists. Capacity, demand and load are left out too.
"""

import os
import platform
from collections.abc import Collection, Sequence
from pathlib import Path

from veil import __version__, errors
from veil.base.settings.loading import ENV_FILE, read_env_file
from veil.base.settings.node import settings_by_variable
from veil.base.types import Obj
from veil.cli.diagnosis.cluster_facts import ClusterFacts
from veil.cli.diagnosis.explanations import EXPLANATIONS
from veil.cli.diagnosis.node_checks import ADVICE, ADVICE_BY_REASON
from veil.client.command_line.check_results import CheckResult
from veil.model.wire.compatibility import release_of, version_text

FORMAT = "veil/doctor-report.1"

WITHHELD = "(withheld)"
"""Stands for a value that is on no list."""

CHECKS = (
    *ADVICE,
    *("Eligible", "KeyDealers", "KeyEpoch", "KeysRenewed", "NextKeyDealers", "SealedMarks", "Versions"),
    *("ClaimSizes", "PodSecurity", "SealedByDefault", "WorkAtHome"),
    *("founding", "update", "way"),
    *("api", "version", "settings", "keys", "addresses", "journal", "disk", "contents", "evaluator", "gitops", "lending"),
    *("chain", "contract", "finality", "clock", "blocks", "veil-chain", "voting-power", "scheduled", "registry", "channel"),
    *("runtime", "containers", "strangers", "apparmor", "routes", "pod network", "guard", "owner", "quota", "rights"),
    *("placeholders", "pods without figures"),
)

_CHECKS_WITH_A_NAME = ("runtime class", "priority class", "guests' view")
"""These checks can end in a name that the operator chose."""

_ERROR_CLASSES = [name for name, kind in vars(errors).items() if isinstance(kind, type) and issubclass(kind, errors.VeilError)]

_SETTING_VALUES = (
    *("yes", "no", "containerd", "docker", "kubernetes", "process", "dev", "lan", "wan"),
    *("latest", "safe", "finalized", "consented", "any", "kernel", "concrete"),
)
_SHOWN_SETTINGS = (
    *("VEIL_RUNTIME", "VEIL_PRESET", "VEIL_FINALITY", "VEIL_KEY_EPOCHS"),
    *("VEIL_EVALUATOR_ENGINE", "VEIL_STRANGERS_AS_ROOT", "VEIL_LIBP2P_MDNS"),
)
"""Of all other settings, the report says only that they are set."""


def support_report(results: Sequence[CheckResult], facts: ClusterFacts, directory: Path | None) -> Obj:
    """Returns the report. It has settings only with the node's ``directory``."""
    return {
        "format": FORMAT,
        "veil": __version__,
        "python": _version(platform.python_version()),
        "system": _word(platform.system(), ("Linux", "Darwin")),
        "kernel": _version(platform.release()),
        "architecture": _word(platform.machine(), ("x86_64", "aarch64", "arm64")),
        "checks": [_check(result) for result in results],
        "settings": _settings(directory) if directory else None,
        "cluster": _cluster(facts) if facts.nodes else None,
    }


def _check(result: CheckResult) -> Obj:
    name = next((start for start in _CHECKS_WITH_A_NAME if result.check.startswith(start)), None) or _word(result.check, CHECKS)
    fields: Obj = {"check": name, "state": str(result.level), "untrusted": result.untrusted}
    if result.reason in ADVICE_BY_REASON or result.reason in EXPLANATIONS:
        fields["reason"] = result.reason
    if result.error_class in _ERROR_CLASSES:
        fields["errorClass"] = result.error_class
    return fields


def _settings(directory: Path) -> Obj | None:
    try:
        values = read_env_file(directory / ENV_FILE) | dict(os.environ)
    except errors.ConfigInvalid:  # the check `settings` has failed too
        return None
    return {
        name: _word(values[name], _SETTING_VALUES) if name in _SHOWN_SETTINGS else WITHHELD
        for name in settings_by_variable()
        if values.get(name)
    }


def _cluster(facts: ClusterFacts) -> Obj:
    fields: Obj = {
        "leastVersion": _version(facts.policy.get("leastVersion")),
        "nodes": [_node(node.get("status") or {}) for node in facts.nodes],
    }
    if facts.overview:
        fields["founders"] = _number(facts.overview["founders"])
        fields["organisations"] = len(facts.overview["organisations"])
    if keys := facts.overview.get("keys"):
        fields["keys"] = {name: _number(keys.get(name)) for name in ("epoch", "threshold", "members")}
    if chain := facts.overview.get("chain"):
        fields["chain"] = {
            "block": _number(chain["block"]),
            "stopped": bool(chain["stopped"]),
            "validators": len(chain["validators"]),
            "signing": sum(bool(validator["signs"]) for validator in chain["validators"]),
        }
    return fields


def _node(status: Obj) -> Obj:
    phase = _word(status.get("phase"), ("Pending", "Active", "Cordoned", "Leaving", "Gone"))
    return {"phase": phase, "version": _version(status.get("version"))}


def _word(value: object, allowed: Collection[str]) -> str:
    return str(value) if value in allowed else WITHHELD


def _number(value: object) -> int | None:
    return value if isinstance(value, int) else None


def _version(value: object) -> str | None:
    """Returns only the three numbers: a partner words its own version, and a kernel's can name its machine."""
    return version_text(release_of(str(value))) if value else None
