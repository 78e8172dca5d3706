"""The node shows on its own Node object each of its parts that works, or why it does not."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import NamedTuple

from veil.base.types import Obj
from veil.errors import VeilError
from veil.model.manifest.values.conditions import conditions_of, new_condition
from veil.model.store.objects import ObjectStore

STARTING = "Starting"
"""The reason of each condition from the node's start until it has been looked at."""


class ConditionVerdict(NamedTuple):
    """Holds what a check found, for parts that can be well or unwell in several ways."""

    is_ok: bool
    reason: str
    message: str = ""


Check = Callable[[], str | ConditionVerdict | VeilError | Awaitable[str | ConditionVerdict]]
"""Returns what is wrong in words (empty for nothing), or a verdict with a reason of its own. May return or raise a VeilError."""


@dataclass(frozen=True, slots=True)
class Condition:
    """Describes one condition of the node, and how it is checked."""

    kind: str
    good: str
    """The reason when all is well."""
    bad: str
    check: Check

    async def examine(self) -> tuple[ConditionVerdict, str]:
        """Runs the check. Returns the verdict, and the name of the error behind it, if there is one."""
        try:
            result = self.check()
            if isinstance(result, Awaitable):
                result = await result
        except VeilError as error:
            result = error
        if isinstance(result, VeilError):
            return ConditionVerdict(False, self.bad, f"{result.reason}: {result.message}"), result.reason
        if isinstance(result, ConditionVerdict):
            return result, ""
        return ConditionVerdict(not result, self.bad if result else self.good, result), ""


class NodeHealth:
    """Writes the conditions of this node's object, whose name ``name`` gives (empty: none yet). :meth:`sync` is level-triggered.

    ``facts`` returns further fields of the Node's status.
    """

    def __init__(
        self,
        store: ObjectStore,
        name: Callable[[], str],
        conditions: list[Condition],
        now: Callable[[], str],
        facts: Callable[[], Obj] = dict,
    ) -> None:
        self._store = store
        self._name = name
        self._conditions = conditions
        self._now = now
        self._facts = facts
        self._written: tuple[Obj, dict[str, ConditionVerdict], Obj] | None = None
        """The Node as it was stored last, with the verdicts and facts in it."""
        self.verdicts: dict[str, ConditionVerdict] = {}
        """What each check found last, by condition; empty until all were made once."""

    def begin(self) -> None:
        """Sets the conditions to Unknown before any client can ask, because the last run's verdicts may be outdated."""
        node = self._store.find("Node", "", self._name())
        if node is None:
            return
        own_kinds = {condition.kind for condition in self._conditions}
        conditions = [
            new_condition(entry["type"], None, STARTING, "", before=(), now=self._now()) if entry["type"] in own_kinds else entry
            for entry in node.get("status", {}).get("conditions", [])
        ]
        self._store.put({**node, "status": {**node.get("status", {}), "conditions": conditions}})

    async def sync(self) -> None:
        """Runs all checks, and writes what they found once the registry has this node under its name."""
        results = {condition.kind: await condition.examine() for condition in self._conditions}
        self.verdicts = {kind: verdict for kind, (verdict, _) in results.items()}
        node = self._store.find("Node", "", self._name())
        facts = self._facts()
        if node is None or (node, self.verdicts, facts) == self._written:
            return
        status = dict(node.get("status", {}))
        before = conditions_of(node)
        now = self._now()
        conditions = [entry for entry in before if entry["type"] not in self.verdicts]
        for kind, (verdict, error_class) in results.items():
            entry = new_condition(kind, *verdict, before=before, now=now)
            if error_class:
                entry["errorClass"] = error_class
            conditions.append(entry)
        self._written = (self._store.put({**node, "status": {**status, **facts, "conditions": conditions}}), self.verdicts, facts)
