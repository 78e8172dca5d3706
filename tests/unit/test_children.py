"""What processes that a node starts know of its environment: no settings, no passwords, no addresses with keys in them."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

import veil
from tests.syntax import parsed
from veil.child import OUTSIDE, environment

SOURCES = Path(veil.__file__).parent
PEOPLES = ("cli", "dev", "chain/devchain.py", "fhe/keys/ceremony.py", "runtime/daemon.py")
"""Started by people at their own command line, and with what is theirs alone."""

MESHD = "mesh/child.py"
"""It has the node's environment."""


def starts() -> Iterator[tuple[str, ast.Call]]:
    """Every call by which a node starts a program, with its file."""
    for path in sorted(SOURCES.rglob("*.py")):
        name = str(path.relative_to(SOURCES))
        if name.startswith((*PEOPLES, MESHD)):
            continue
        for call in (node for node in ast.walk(parsed(path.read_text())) if isinstance(node, ast.Call)):
            called = ast.unparse(call.func)
            if called in ("subprocess.run", "subprocess.Popen", "asyncio.create_subprocess_exec", "spawn"):
                yield f"{name}:{call.lineno}", call


def test_no_program_gets_the_environment_of_the_node() -> None:
    found = dict(starts())
    assert len(found) > 10
    without = [where for where, call in found.items() if not any(one.arg == "env" for one in call.keywords)]
    assert not without, "give them veil.child.environment()"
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
