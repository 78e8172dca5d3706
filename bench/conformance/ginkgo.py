"""Runs groups of Kubernetes' conformance tests by Ginkgo, and reads how they ended."""

import argparse
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

from bench.conformance.images import BUILT, CURL
from bench.conformance.verdict import outcomes_in

GROUP_DEADLINE_S = 1500


def unbuilt() -> str | None:
    """Returns what the suite lacks here, in words for a person; None if it has everything."""
    if not BUILT.exists():
        return "the suite is not built: `make .setup/conformance` builds it"
    return None if CURL.exists() else "curl is not installed"


def asked_focus(program: str, description: str | None, unrunnable: Callable[[], str | None]) -> str:
    """Returns the command line's ``--focus``. Exits if it is wrong, or if the tests cannot run."""
    parser = argparse.ArgumentParser(prog=f"python -m {program}", description=description)
    parser.add_argument("--focus", default="", help="a regular expression: run only the tests whose names match")
    focus: str = parser.parse_args().focus
    try:
        re.compile(focus)
    except re.error as error:
        parser.error(f"--focus: {error}")
    if why := unrunnable():
        parser.error(why)
    return focus


@dataclass(frozen=True, kw_only=True)
class Ginkgo:
    """Runs the tests against one cluster. Each group has its output and its report in ``logs``."""

    logs: Path
    flags: Sequence[str]
    """Those of e2e.test, which name the cluster."""
    environment: Mapping[str, str]
    inside: Callable[[], AbstractContextManager[object]] = nullcontext
    """A process that starts within it reaches the cluster."""

    def begin(self, labels: str, focus: str) -> list[str]:
        """Empties ``logs``, and returns the names that match ``focus`` among the tests with these labels."""
        shutil.rmtree(self.logs, ignore_errors=True)
        self.logs.mkdir(parents=True)
        with self._running("list", "--dry-run", f"--label-filter={labels}"):
            pass
        return [name for name in self._outcomes("list") if re.search(focus, name)]

    def side_by_side(self, **groups: tuple[Sequence[str], int]) -> dict[str, str]:
        """Returns why each test failed; empty for one that passed.

        Each group has the names of its tests, and how many of them run at a time.
        """
        with ExitStack() as stack:
            for group, (names, at_once) in groups.items():
                if names:
                    print(f"==> {len(names)} tests, whose output goes to {self.logs / group}.log", flush=True)
                    focus = (f"--focus=\\Q{name}\\E" for name in names)
                    stack.enter_context(self._running(group, f"--procs={min(at_once, len(names))}", *focus))
        return {name: why for group in groups for name, why in self._outcomes(group).items()}

    @contextmanager
    def _running(self, group: str, *options: str) -> Iterator[None]:
        """It runs during the block, whose end waits for it."""
        command = [str(BUILT / "ginkgo"), "-v", "--no-color", "--silence-skips", "--seed=1", f"--timeout={GROUP_DEADLINE_S}s"]
        command += [f"--output-dir={self.logs}", f"--json-report={group}.json", *options]
        command += [str(BUILT / "e2e.test"), "--", "--provider=skeleton", *self.flags]
        with (self.logs / f"{group}.log").open("wb") as log, self.inside():
            process = subprocess.Popen(command, env=self.environment, stdout=log, stderr=log, process_group=0)
        try:
            yield
            process.wait()
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()

    def _outcomes(self, group: str) -> dict[str, str]:
        report = self.logs / f"{group}.json"
        return outcomes_in(report.read_text()) if report.exists() else {}
