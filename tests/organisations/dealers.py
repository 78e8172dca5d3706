"""Operators who hold a joint ceremony, each with the command in a terminal of its own."""

import asyncio
import math
import os
import shutil
import signal
from collections.abc import Sequence

from tests.organisations.operator import Operator
from tests.organisations.organisations import CEREMONY
from tests.organisations.pages import blocks
from tests.waiting import until

CEREMONY_S = 3600.0


class Terminal:
    """Runs one command of an operator, whose progress can be read meanwhile."""

    def __init__(self, operator: Operator, command: str) -> None:
        self.operator = operator
        self._log, self._pid = operator.home / "terminal.log", operator.home / "terminal.pid"
        self._log.write_text("")
        typed = f"echo $$ >{self._pid.name}\nexec 2>{self._log.name}\nexec env --default-signal=INT {command}"
        self._typing = asyncio.create_task(operator.types(typed, timeout_s=CEREMONY_S))

    @classmethod
    def following(cls, operator: Operator, heading: str, *more: str) -> Terminal:
        """Types the first block below ``heading``, with ``more`` options at its end."""
        block = next(block for block in blocks(CEREMONY) if block.typed and block.heading.startswith(heading))
        operator.followed.append(block)
        return cls(operator, " ".join((block.text.rstrip(), *more)))

    @property
    def shown(self) -> str:
        return self._log.read_text()

    async def until_it_shows(self, text: str) -> None:
        await until(lambda: self._typing.done() or text in self.shown, math.inf, every_s=0.1)  # the command has a deadline
        assert text in self.shown, f"{self.operator.name} has ended without {text!r}:\n{self.shown}"

    def send(self, number: signal.Signals) -> None:
        os.kill(int(self._pid.read_text()), number)

    async def ends_with(self, code: int) -> str:
        """Returns the command's standard output."""
        typed = await self._typing
        assert typed.code == code, f"{self.operator.name} has ended with {typed.code}:\n{self.shown}\n{typed.err}"
        return typed.out


async def all_succeed(terminals: Sequence[Terminal]) -> list[str]:
    """Returns what each has printed. The first that fails ends the test."""
    return await asyncio.gather(*(one.ends_with(0) for one in terminals))


async def put_together(dealers: Sequence[Operator]) -> None:
    """The first dealer gets every member's class file, and sends the committee file to the other dealers."""
    first, *others = dealers
    for one in others:
        (entry,) = one.home.glob("*.class")
        shutil.copy(entry, first.home)
    await first.follow(CEREMONY, "Put the entries together")
    for one in others:
        shutil.copy(first.home / "committee.yaml", one.home)
    for one in dealers:
        one.knows(**{f"DEALER_{number}": dealer.name for number, dealer in enumerate(dealers, 1)})
