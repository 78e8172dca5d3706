"""Says which failures of a Job's pods count, and when its work is done before all of its pods have succeeded. Pure.

Both policies have Kubernetes' own form. https://kubernetes.io/docs/concepts/workloads/controllers/job/
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from enum import StrEnum
from itertools import groupby
from typing import Any, NamedTuple


class FailureAction(StrEnum):
    """Names what a rule makes of a failure."""

    FAIL = "FailJob"
    IGNORE = "Ignore"
    COUNT = "Count"


class Rule(NamedTuple):
    """Holds one rule of a podFailurePolicy. Without ``codes`` it is about pods that their node has ended."""

    action: FailureAction
    container: str = ""
    """Names the container that the rule is about; empty for any."""
    codes: frozenset[int] = frozenset()
    is_negated: bool = False
    """True if the rule is about all exit codes except ``codes``."""

    def meets(self, container: str, exit_code: int) -> bool:
        return bool(self.codes) and self.container in ("", container) and (exit_code in self.codes) != self.is_negated


def rules_of(template: Mapping[str, Any]) -> tuple[Rule, ...]:
    """Returns the rules of the template's podFailurePolicy.

    Raises KeyError, TypeError, ValueError for a malformed policy.
    """
    rules = []
    for rule in (template.get("podFailurePolicy") or {}).get("rules") or ():
        codes = rule.get("onExitCodes") or {}
        values = frozenset(int(code) for code in codes.get("values") or ())
        rules.append(
            Rule(FailureAction(rule["action"]), str(codes.get("containerName", "")), values, codes.get("operator") == "NotIn")
        )
    return tuple(rules)


def verdict(rules: Collection[Rule], container: str, exit_code: int) -> FailureAction:
    """Returns the action of the first rule that matches this container and exit code; COUNT if none does."""
    return next((rule.action for rule in rules if rule.meets(container, exit_code)), FailureAction.COUNT)


def on_disruption(rules: Collection[Rule]) -> FailureAction:
    """Returns what the rules say of a pod that its node has ended, or that was lost with it."""
    return next((rule.action for rule in rules if not rule.codes), FailureAction.COUNT)


def forgives_nodes(rules: Collection[Rule]) -> bool:
    """True if a pod that its node has ended does not count as failed."""
    return on_disruption(rules) is FailureAction.IGNORE


def is_met(policy: Any, succeeded: Collection[int]) -> bool:
    """True if the pods with the numbers ``succeeded`` satisfy a successPolicy."""
    for rule in (policy or {}).get("rules") or ():
        indexes = set(_numbers(rule["succeededIndexes"])) if "succeededIndexes" in rule else None
        count = len(set(succeeded) if indexes is None else indexes & set(succeeded))
        if count >= rule.get("succeededCount", 1 if indexes is None else len(indexes)):
            return True
    return False


def ranges_of(numbers: Iterable[int]) -> str:
    """Returns numbers as a text such as ``0,1,3-5``. Kubernetes writes a range for three or more."""
    parts: list[str] = []
    for _, neighbours in groupby(enumerate(sorted(set(numbers))), key=lambda pair: pair[1] - pair[0]):
        run = [str(number) for _, number in neighbours]
        parts += [f"{run[0]}-{run[-1]}"] if len(run) > 2 else run
    return ",".join(parts)


def _numbers(text: str) -> Iterator[int]:
    """Yields the numbers in a text such as ``0,2-4``."""
    for part in text.split(","):
        first, _, last = part.partition("-")
        yield from range(int(first), min(int(last or first), int(first) + NUMBERS_MAX) + 1)


NUMBERS_MAX = 1000
"""How many numbers a range yields beyond its first: no work has more pods."""
