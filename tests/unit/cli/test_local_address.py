"""A command that hands out the API's address says when other machines cannot reach it."""

from pathlib import Path

import pytest
import yaml

from tests.unit.cli.invocation import Veil
from veil.client.blocking import BlockingClient, token_config
from veil.client.kubeconfig import write

COMMANDS = ["kubeconfig", "kubeconfig --write written", "token create --role view -o kubeconfig", "login --share"]


@pytest.fixture(autouse=True)
def answers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """No request is sent, so the addresses below are only text."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(BlockingClient, "send", lambda *_: {"name": "ada", "token": "secret", "authority": ""})


def naming(server: str) -> tuple[str, str]:
    write(Path("given"), {"given": token_config(server, "", "secret")}, "given")
    return "--kubeconfig", "given"


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("address", ["127.0.0.1:33731", "[::1]:6443", "localhost:6443"])
async def test_a_loopback_address_comes_with_both_ways_in(veil: Veil, command: str, address: str) -> None:
    code, out, err = await veil(*naming(f"https://{address}"), *command.split())
    assert (code, "works only on this machine" in err, "note" in out) == (0, True, False)
    assert f"ssh -N -L {address}:{address} " in err
    assert "VEIL_API_LISTEN=0.0.0.0:6443" in err


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("address", ["192.0.2.1:6443", "127.example.org"])
async def test_another_address_gets_no_note(veil: Veil, command: str, address: str) -> None:
    code, _, err = await veil(*naming(f"https://{address}"), *command.split())
    assert (code, err) == (0, "")


async def test_a_socket_gets_no_ssh_line(veil: Veil) -> None:
    _, out, err = await veil("kubeconfig")
    assert yaml.safe_load(out)["clusters"][0]["cluster"]["server"].startswith("unix://")
    assert ("works only on this machine" in err, "ssh" in err) == (True, False)
