"""People who found a cluster by its page. Each types in a terminal, and answers the questions there."""

import json
import os
import pty
import re
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import psutil

from tests.organisations.operator import Operator
from tests.organisations.organisations import Organisations
from tests.organisations.pages import blocks
from tests.organisations.reader import Reader
from tests.waiting import until
from veil.base.types import Obj
from veil.host.runtime.machine.detached import ProcessId, identify, read_record
from veil.host.runtime.machine.leftovers import kill_all

PAGE = "how-to/found-a-cluster.md"
PATIENCE_S = 1200.0
MACHINE_ANSWERS = "\n\n"


@dataclass
class Terminal:
    """Holds a command that runs, its keyboard, and the file with its screen."""

    process: subprocess.Popen[bytes]
    keyboard: int
    screen: Path

    async def shows(self, pattern: str) -> str:
        await self._until(lambda: re.search(pattern, self.screen.read_text()) or self.process.poll() is not None)
        found = re.search(pattern, self.screen.read_text())
        assert found, self.screen.read_text()
        return found[found.re.groups]

    async def ends(self, code: int = 0) -> str:
        await self._until(lambda: self.process.poll() is not None)
        print(said := self.screen.read_text(), flush=True)
        assert self.process.returncode == code, said
        return said

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    async def _until(self, holds: Callable[[], object]) -> None:
        await until(holds, PATIENCE_S, every_s=0.2, state=self.screen.read_text)


class Founders:
    """Counts every command that they type in ``terminals``."""

    def __init__(self, organisations: Organisations) -> None:
        self.organisations = organisations
        self.terminals: list[Terminal] = []

    async def have_machines(self, *with_containerd: Operator) -> None:
        for one in with_containerd:
            await self.organisations.give_containerd(one)
            await one.machine.import_image("docker.io/library/busybox:1.36", self.organisations.cluster.archive)
        for one in self.organisations.operators:
            own = {"VEIL_DIR": str(one.machine.node_directory), "ADDRESS": one.machine.cable.wire.address}
            own["VEIL_CAPACITY_SHARE"] = "1"  # each has room for the workloads of all
            own["VEIL_CAPACITY_DISK_GIB"] = "4"  # or a machine with a containerd of its own sets half of the host's disk aside
            one.environment = {**one.environment, **own, "VEIL_CHAIN_PROGRAMS": os.environ.get("VEIL_CHAIN_PROGRAMS", "")}

    def types(self, one: Reader, heading: str, answers: str = "", *, page: str = PAGE, **known: str) -> Terminal:
        return self._opens_terminal(one, _commands(heading, page), answers, known)

    def founds(self, one: Operator, answers: str, *, has_tunnel: bool = True, **known: str) -> Terminal:
        """Without a tunnel, the machine opens its four ports. Older releases and the runtime `process` know no other way."""
        commands = _commands("1. Found")
        return self._opens_terminal(one, commands if has_tunnel else commands.replace(":443", ""), answers, known)

    def joins(self, one: Operator, line: str) -> Terminal:
        """The machine gives its address, and opens its four ports."""
        return self.types(one, "3. Join", f"\n{one.variables['ADDRESS']}\n\n", LINE=line)

    def joins_dialling_out(self, one: Operator, line: str, *, proxy: str = "") -> Terminal:
        commands = (_commands("Behind a proxy") if proxy else "") + _commands("3. Join")
        return self._opens_terminal(one, commands, "\n\n\n", {"LINE": line, "PROXY": proxy})

    def _opens_terminal(self, one: Reader, commands: str, answers: str, known: dict[str, str]) -> Terminal:
        (keyboard, line), screen = pty.openpty(), one.home / f"screen-{len(self.terminals)}"
        screen.write_text(f"{one.name}$ {commands.splitlines()[-1]}\n")
        with screen.open("ab") as out:
            command, variables = [*one.at, "bash", "-euc", commands], one.variables | known
            process = subprocess.Popen(command, stdin=line, stdout=out, stderr=out, env=variables, cwd=one.home, process_group=0)
        os.close(line)
        os.write(keyboard, answers.encode())
        self.terminals.append(Terminal(process, keyboard, screen))
        return self.terminals[-1]

    async def invites(self, one: Operator, name: str, heading: str = "2. Invite", page: str = PAGE) -> str:
        return re.findall(r"^veil join (\w+)$", await self.types(one, heading, page=page, NAME=name).ends(), re.M)[0]

    async def admit(self, joining: Terminal, name: str, *approvers: Operator) -> None:
        """The telephone call. The joiner then confirms the words, and a new organisation trusts all."""
        words = await joining.shows(r"words: (.+)\n")
        for one in approvers:
            assert "the words match" in await self.types(one, "4. Approve", f"{words}\n", NAME=name).ends()
        os.write(joining.keyboard, b"y\n\n")

    async def found_three(self, *, has_tunnel: bool = True, others_dial_out: bool = False) -> None:
        """The first three operators found a cluster, and accept every default."""
        await self.found(has_tunnel=has_tunnel)
        await self.add_two_founders(dial_out=others_dial_out)

    async def found(self, *, has_tunnel: bool = True, **known: str) -> None:
        answers = "\n\n" + MACHINE_ANSWERS + "all\n"
        await self.founds(self.organisations.operators[0], answers, has_tunnel=has_tunnel, **known).ends()

    async def add_two_founders(self, *, dial_out: bool = False) -> None:
        clinic, lab, city, *_ = self.organisations.operators
        joins = self.joins_dialling_out if dial_out else self.joins
        second = joins(lab, await self.invites(clinic, "lab"))
        third = joins(city, await self.invites(clinic, "city"))
        await self.admit(second, "lab", clinic)
        await second.ends()
        await self.admit(third, "city", clinic, lab)
        await third.ends()

    async def status(self, one: Operator, holds: Callable[[Obj], object], what: str, *, within_s: float = PATIENCE_S) -> Obj:
        async def wanted_status() -> object:
            typed = await one.types("veil status -o json")
            assert typed.code == 0, typed.err
            status = json.loads(typed.out)
            return status if holds(status) else None

        status: Obj = await until(wanted_status, within_s, what=what, every_s=20)
        self.organisations.say(what)
        return status

    def close(self) -> None:
        for terminal in self.terminals:
            terminal.kill()
            os.close(terminal.keyboard)
        for one in self.organisations.operators:
            kill_services(one)
            for log in one.machine.node_directory.glob("[cn]*.log"):
                print(f"--- {log}", *[line for line in log.read_text().splitlines() if "INFO" not in line][-10:], sep="\n")


def _commands(heading: str, page: str = PAGE) -> str:
    (block,) = (block for block in blocks(page) if block.typed and block.heading.startswith(heading))
    return block.text


def kill_services(one: Operator) -> None:
    """Ends the node and the chain, as a power cut does."""
    kill_all(service_processes(one))


def service_processes(operator: Operator, name: str = "*") -> list[ProcessId]:
    """Returns the processes of the node, the chain, or both, with all their children."""
    processes = []
    for service in map(read_record, operator.machine.node_directory.glob(f"{name}.process")):
        if service is not None and service.alive():
            children = (identify(child.pid) for child in psutil.Process(service.pid).children(recursive=True))
            processes += [service, *filter(None, children)]
    return processes
