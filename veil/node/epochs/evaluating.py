"""A committee member keeps its evaluator running, or abstains where it cannot have one.

A machine whose evaluator gives other bits than the epoch's known answer cannot take part in decisions: its partial decryption
would belong to another ciphertext. Such a member *abstains*: it takes no part in decisions, and stays candidate and coordinator.
It tries again from time to time, because what was missing may have been memory; meanwhile its condition says why.
"""

import asyncio
import logging

from veil.errors import ClassUnreachable, Unavailable
from veil.node.conditions.health import ConditionVerdict
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.evaluation.installed import EvaluatorMissing

log = logging.getLogger(__name__)

EVALUATOR_RETRY_S = 300.0
"""The pause before another try to start an evaluator. A start with each engine costs ten seconds of one core."""

BUSY_RETRY_S = 10.0
"""The first pause if the machine lacked time or memory. It doubles each time, up to EVALUATOR_RETRY_S."""

NOT_IN_COMMITTEE = ConditionVerdict(
    True, "NotInCommittee", "this node holds no share of the epoch's key: others evaluate and decrypt"
)

_REASONS = {ClassUnreachable: "ClassUnreachable", EvaluatorMissing: "EvaluatorMissing"}


class MemberEvaluator:
    """Keeps one evaluator's process running for one key epoch. Level-triggered: :meth:`keep_running` does what is missing."""

    def __init__(self, child: ChildEvaluator) -> None:
        self.child = child
        self._start_error: Unavailable | None = None
        self._retry_s = 0.0
        self._pause_s = BUSY_RETRY_S

    @property
    def pid(self) -> int:
        """Returns the evaluator's process id; 0 while there is none."""
        return self.child.child_pid or 0

    @property
    def usable(self) -> ChildEvaluator | None:
        """Returns the evaluator to work with; None while this member abstains."""
        return None if self._start_error is not None else self.child

    @property
    def verdict(self) -> ConditionVerdict:
        """Returns the evaluator's state, for the node's condition."""
        if self._start_error is not None:
            reason = next((word for kind, word in _REASONS.items() if isinstance(self._start_error, kind)), "EvaluatorAway")
            return ConditionVerdict(False, reason, f"this member abstains: {self._start_error.message}")
        if not self.pid:
            return ConditionVerdict(False, "EvaluatorAway", "the evaluator has ended and is being restarted")
        if gaps := "; ".join(self.child.unconfined):
            return ConditionVerdict(
                True, "InClass", f"{self.child.engine}, but this machine does not confine the evaluator fully: {gaps}"
            )
        return ConditionVerdict(True, "InClass", self.child.engine)

    async def keep_running(self) -> None:
        """Starts a child that is not there, unless an attempt has failed lately. Failing is no error here.

        An attempt that fails leaves no process behind.
        """
        if self.pid or (self._start_error is not None and asyncio.get_running_loop().time() < self._retry_s):
            return
        try:
            await self.child.start()
        except Unavailable as error:
            await self.child.close()
            pause_s = EVALUATOR_RETRY_S if isinstance(error, tuple(_REASONS)) else self._pause_s
            self._retry_s = asyncio.get_running_loop().time() + pause_s
            self._start_error = error
            self._pause_s = min(2 * self._pause_s, EVALUATOR_RETRY_S)
            log.warning("this committee member abstains: %s", error.message)
        except BaseException:
            await self.child.close()
            raise
        else:
            self._start_error = None
            self._pause_s = BUSY_RETRY_S

    async def close(self) -> None:
        """Ends the child."""
        await self.child.close()
