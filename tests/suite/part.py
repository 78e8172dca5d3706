"""A part is some tests, or a program, that the suite runs in a process of its own."""

import sys
from dataclasses import dataclass, replace
from pathlib import Path


@dataclass(frozen=True, slots=True, kw_only=True)
class Part:
    """Tests in a process of their own: the native libraries of one part (Concrete's threads) do not meet another's."""

    name: str
    tests: tuple[str, ...] = ()
    """The arguments that select them."""
    workers: tuple[str, ...] = ()
    """Options of xdist."""
    program: tuple[str, ...] = ()
    """What runs instead of pytest. It gets no second try."""
    environment: tuple[tuple[str, str], ...] = ()
    tools: tuple[Part, ...] = ()
    """The programs that install what these tests need beyond `make setup`."""
    has_cluster: bool = False
    """Such a part runs alone: leases and rounds have deadlines, which a node misses when other tests take its processors."""
    own_network: bool = False
    """The part gets a network with loopback alone, where no other part takes a port or changes a route. It needs root."""
    slow: tuple[str, ...] = ()
    """Files and tests among ``tests`` that the part leaves to :meth:`slow_part`."""

    def slow_part(self) -> Part:
        return replace(self, name=f"slow-{self.name}", tests=self.slow, slow=())

    def command(self, notes: Path, *, after: Path | None = None) -> tuple[str, ...]:
        """Writes ``notes``. With those of an earlier run, ``after``, it runs what has not passed there, one test at a time."""
        if self.program:
            return self.program
        options = self.workers if after is None else ("--not-passed-in", str(after))
        noting = ("-p", "no:cacheprovider", "-p", "tests.suite.plugin", "--notes", str(notes))
        tests = (*self.tests, *(f"--deselect={name}" for name in self.slow))
        return (sys.executable, "-m", "pytest", "-q", "-rN", "-o", "console_output_style=classic", *noting, *options, *tests)
