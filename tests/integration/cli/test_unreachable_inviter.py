"""A joiner that cannot reach its inviter says what happened, in network namespaces with no way out."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.integration.agent.company import ROUTER, SERVER, company, run
from tests.unit.node.founding.lines import LINE
from veil.cli import main
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import MemberService
from veil.node.founding.invitation import line_host
from veil.node.founding.ways import try_ways, usual_ports

pytestmark = pytest.mark.runtime


@pytest.fixture(autouse=True)
def lan(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for name in ("https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    with company():
        yield


async def failure(host: str = SERVER) -> str:
    (trial,) = await try_ways(MachineAddress.parse(host), usual_ports([MemberService.JOINING]))
    assert not trial.is_open
    return trial.text


async def test_a_closed_port_is_told_from_a_silent_one() -> None:
    assert f"port 4004 of {SERVER} is refused" in await failure()
    assert f"port 443 of {SERVER} is refused" in await failure(f"{SERVER}:443")

    run("ip", "neighbour", "replace", SERVER, "lladdr", "02:00:00:00:00:01", "dev", "eth0")
    assert f"port 4004 of {SERVER} is silent" in await failure()


async def test_a_site_with_only_a_proxy_does_not_blame_the_inviter(monkeypatch: pytest.MonkeyPatch) -> None:
    run("ip", "route", "flush", "all")
    assert await failure() == f"there is no route from this machine to {SERVER}"

    monkeypatch.setenv("HTTPS_PROXY", f"http://ann:s3cret@{ROUTER}:3128")
    assert f"The proxy leads only to a tunnel, and {SERVER} has none" in await failure()
    reason = f"the proxy {ROUTER}:3128 cannot be reached: there is no route from this machine to {ROUTER}"
    assert await failure(f"{SERVER}:443") == reason


def test_join_ends_at_once_and_stores_nothing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.cli.founding.machine.NewMachine._lacks", lambda self: ())
    monkeypatch.setattr("veil.cli.founding.machine.INVITER_OPENS_S", 0.0)
    line = replace(LINE, host=line_host(MachineAddress(SERVER, 443)))
    assert main.run(["join", line.text, "--yes", "--no-systemd", f"--dir={tmp_path}"]) == 2
    assert f"joining, the chain, the mesh, workloads: port 443 of {SERVER} is refused" in capsys.readouterr().err
    assert not any(tmp_path.iterdir())
