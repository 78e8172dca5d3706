"""Carries a drain from the node to the chain's service, and the answer back, in one file.

The service deletes the file when the node is uncordoned, and when it starts: the validator then returns.
"""

from pathlib import Path
from typing import Literal

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.cluster.members_chain.files import ChainFiles

ANSWER_DEADLINE_S = 30.0


class Withdrawal(msgspec.Struct, frozen=True):
    """Says how far the withdrawal of this machine's validator has got. A machine without a validator is Withdrawn."""

    state: Literal["Withdrawing", "Withdrawn", "Stays"]
    reason: str = ""


WITHDRAWING = Withdrawal("Withdrawing")
WITHDRAWN = Withdrawal("Withdrawn")


def ask_to_withdraw(directory: Path, now_s: float) -> Withdrawal:
    """Asks the chain's service to withdraw the validator, and returns its answer so far."""
    files = ChainFiles(directory)
    if not presence.exists(files.genesis):
        return WITHDRAWN
    try:
        if not presence.exists(files.drain):
            replace_file(files.drain, msgspec.json.encode(WITHDRAWING))
        answer = msgspec.json.decode(files.drain.read_bytes(), type=Withdrawal)
        answered_s = files.drain.stat().st_mtime
    except (OSError, msgspec.DecodeError) as error:
        return Withdrawal("Stays", str(error))
    if answer == WITHDRAWING and now_s - answered_s > ANSWER_DEADLINE_S:
        return Withdrawal("Stays", "the service veil-chain has not withdrawn it in time")
    return answer


def may_validate(directory: Path) -> bool:
    """True if this machine runs the members' chain, and no drain has withdrawn its validator."""
    files = ChainFiles(directory)
    try:
        return presence.exists(files.genesis) and files.drain.read_bytes() != msgspec.json.encode(WITHDRAWN)
    except OSError:
        return True


def answer_drain(files: ChainFiles, answer: Withdrawal) -> None:
    """Writes the service's answer for the node. Does nothing without a drain. Raises OSError."""
    content = msgspec.json.encode(answer)
    if presence.exists(files.drain) and files.drain.read_bytes() != content:
        replace_file(files.drain, content)
