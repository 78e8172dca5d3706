"""Somebody who types what the pages say, all in one shell."""

import asyncio
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.organisations.pages import Block, blocks

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

_SESSION = """
set -eu -o pipefail
[ ! -e .session ] || . ./.session
set -a
{text}
set +a
export -p >.session
"""
"""What a block sets is there for the next one."""


@dataclass(frozen=True, slots=True)
class Typed:
    """How a block ended."""

    code: int
    out: str
    err: str


class Reader:
    """``programs``: the folder with the installed `veil`. ``at``: the command by which a shell is on the reader's machine."""

    def __init__(self, home: Path, programs: Path, *, at: Sequence[str] = ()) -> None:
        self.home = home
        self.name = home.name
        self.followed: list[Block] = []
        self.environment: Mapping[str, str] = {}
        """Beside what the blocks set."""
        self._programs = programs
        self.at = at

    def knows(self, **values: str) -> None:
        """What the pages call by a name, and a reader fills in."""
        with (self.home / ".session").open("a") as session:
            session.writelines(f"export {name}={shlex.quote(value)}\n" for name, value in values.items())

    async def follow(self, page: str, heading: str, *, only: int | None = None, line: str = "", timeout_s: float = 300.0) -> str:
        """Type the blocks below the heading that begins so, or ``only`` one of them; what they print.

        With ``line``, only the lines that contain it. A block that fails ends the test.
        """
        found = [block for block in blocks(page) if block.typed and block.heading.startswith(heading)]
        if line:
            found = [block.lines_with(line) for block in found if line in block.text]
        assert found, f"{page} has nothing to type under {heading!r}"
        said = ""
        for block in found if only is None else [found[only]]:
            self.followed.append(block)
            typed = await self.type_in(block, timeout_s)
            assert typed.code == _expected(block), f"{self.home.name}, {block}: ended with {typed.code}\n{typed.out}\n{typed.err}"
            said += typed.out
        return said

    async def type_in(self, block: Block, timeout_s: float) -> Typed:
        return await self.types(block.text, timeout_s=timeout_s)

    @property
    def variables(self) -> dict[str, str]:
        """The whole environment of a new shell."""
        own = {"HOME": str(self.home), "PATH": f"{self._programs}:{PATH}", "LANG": "C.UTF-8", "NO_COLOR": "1"}
        return own | dict(self.environment)

    async def types(self, text: str, *, timeout_s: float = 180.0) -> Typed:
        process = await asyncio.create_subprocess_exec(
            *(*self.at, "bash", "-c", _SESSION.format(text=text)),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=self.variables,
            cwd=self.home,
        )
        try:
            out, err = await asyncio.wait_for(process.communicate(), timeout_s)
        except TimeoutError:
            return Typed(-1, "", f"not within {timeout_s:.0f} s")
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        return Typed(process.returncode or 0, out.decode(errors="replace"), err.decode(errors="replace"))


def _expected(block: Block) -> int:
    """How the pages say that a block ends: `veil diff` with 1, where it has something to show."""
    return int([words[0] for words in block.commands()][-1:] == ["diff"])
