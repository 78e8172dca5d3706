"""A joiner that cannot reach its inviter says what happened, in network namespaces with no way out."""

from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from tests.integration.agent.company import SERVER, company, run
from tests.unit.node.founding.lines import LINE, request_for
from veil.errors import NodeUnavailable
from veil.node.founding import reception

pytestmark = pytest.mark.runtime


@pytest.fixture(autouse=True)
def lan(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for name in ("https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    with company():
        yield


async def failure() -> str:
    line = replace(LINE, host=SERVER)
    with pytest.raises(NodeUnavailable) as raised:
        await reception.ask_inviter(line, await request_for(line))
    return raised.value.message


async def test_a_closed_port_is_told_from_a_silent_one(monkeypatch: pytest.MonkeyPatch) -> None:
    assert f"port 4004 of {SERVER} cannot be reached" in await failure()

    monkeypatch.setattr(reception, "CONNECT_S", 0.1)
    run("ip", "neighbour", "replace", SERVER, "lladdr", "02:00:00:00:00:01", "dev", "eth0")
    assert f"port 4004 of {SERVER} is silent" in await failure()


async def test_a_site_with_only_a_proxy_does_not_blame_the_inviter(monkeypatch: pytest.MonkeyPatch) -> None:
    run("ip", "route", "flush", "all")
    assert await failure() == f"there is no route from this machine to {SERVER}"

    monkeypatch.setenv("HTTPS_PROXY", "http://ann:s3cret@proxy.example:3128")
    message = await failure()
    assert "use no proxy" in message
    assert "s3cret" not in message
