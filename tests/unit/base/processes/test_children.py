"""What processes that a node starts know of its environment: no settings, no passwords, no addresses with keys in them."""

import ast
import signal
from collections.abc import Iterator
from pathlib import Path
from subprocess import PIPE

import pytest

import veil
from tests.syntax import nodes_of
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment

SOURCES = Path(veil.__file__).parent
PEOPLES = ("cli", "cluster/chain/devchain.py", "secrecy/fhe/keys/ceremony.py", "host/runtime/daemon.py")
"""Started by people at their own command line, and with what is theirs alone."""

MESHD = "cluster/mesh/child.py"
"""It has the node's environment."""


def starts() -> Iterator[tuple[str, ast.Call]]:
    """Every call by which a node starts a program, with its file."""
    for path in sorted(SOURCES.rglob("*.py")):
        name = str(path.relative_to(SOURCES))
        if name.startswith((*PEOPLES, MESHD)):
            continue
        for call in (node for node in nodes_of(path.read_text()) if isinstance(node, ast.Call)):
            called = ast.unparse(call.func)
            if called in ("subprocesses.run", "subprocesses.start", "subprocesses.start_blocking", "spawn"):
                yield f"{name}:{call.lineno}", call


def test_no_program_gets_the_environment_of_the_node() -> None:
    found = dict(starts())
    assert len(found) > 10
    whole = [
        where for where, call in found.items() for one in call.keywords if one.arg == "env" and "os.environ" in ast.unparse(one)
    ]
    assert not whole


def test_passwords_and_keys_stay_here(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VEIL_CHAIN_RPC", "https://rpc.example/v3/API-KEY")
    monkeypatch.setenv("HTTPS_PROXY", "http://me:password@proxy.example")
    monkeypatch.setenv("LANG", "C.UTF-8")
    monkeypatch.delenv("LC_ALL", raising=False)
    assert environment()["LANG"] == "C.UTF-8"
    assert not {"VEIL_CHAIN_RPC", "HTTPS_PROXY", "LC_ALL"} & environment().keys()
    assert environment(*OUTSIDE)["HTTPS_PROXY"] == "http://me:password@proxy.example"


@pytest.mark.parametrize("env", [None, {}, {"ONLY": "this"}])
async def test_a_child_gets_the_common_variables_or_those_named(
    env: dict[str, str] | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("VEIL_CHAIN_RPC", "https://rpc.example/v3/API-KEY")
    wanted = "".join(f"{name}={value}\n" for name, value in (environment() if env is None else env).items()).encode()
    assert subprocesses.run(["env"], env=env, stdout=PIPE).stdout == wanted
    assert subprocesses.start_blocking(["env"], env=env, stdout=PIPE).communicate()[0] == wanted
    assert (await (await subprocesses.start("env", env=env, stdout=PIPE)).communicate())[0] == wanted


async def test_a_child_ends_with_its_deadline() -> None:
    process = await subprocesses.start("sleep", "60")
    with pytest.raises(TimeoutError):
        await subprocesses.finish(process, deadline_s=0)
    assert process.returncode == -signal.SIGKILL
