"""These tests need both programs. `make test-members-chain` runs all, and `make test-all` those marked short."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from bench.chain.member_machines import PROGRAMS, MemberMachine
from veil.cli.main import run
from veil.cluster.members_chain.programs.install import FOLDERS, missing_programs


@pytest.fixture(autouse=True, scope="module")
def programs():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(FOLDERS, PROGRAMS)
        if missing_programs():
            pytest.skip("no geth or no CometBFT in .setup: `make test-members-chain` builds them with Go")
        yield


@pytest.fixture
def veil_chain(capsys: pytest.CaptureFixture[str]) -> Callable[..., Awaitable[str]]:
    """Runs a command of `veil chain` for a machine, and returns all that it prints."""

    async def command(machine: MemberMachine, *words: object, exit_code: int = 0) -> str:
        capsys.readouterr()
        ended = await asyncio.to_thread(run, ["chain", *map(str, words), "--dir", str(machine.directory)])
        said = "".join(capsys.readouterr())
        assert ended == exit_code, said
        return said

    return command
