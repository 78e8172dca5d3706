"""What passes between a tab and the node: objects, watches, logs, commands, and the news that the node is away."""

import json
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.api.console.tab import Tab
from veil.api.access.authentication import ensure_token
from veil.api.access.tls import ensure_certificates, server_context
from veil.api.console import live
from veil.api.console.relay import EXEC_PROTOCOL
from veil.api.console.server import Console
from veil.base.types import SystemClock
from veil.client.blocking import token_config, unix_config
from veil.client.kinds import INSTANCES, PODS, WORKLOADS
from veil.client.kubeconfig import write
from veil.errors import ConfigInvalid


async def test_objects_are_read_and_written_as_the_api_has_them(tab: Tab, served: FakeNode) -> None:
    made = await tab.ask(WORKLOADS.path("default"), "POST", body=a_workload())
    assert (made.status, served.writer.applied[0]["metadata"]["name"]) == (201, "hello")
    refused = await tab.ask(WORKLOADS.path("default"), "POST", body=a_workload("other", replicas=-1))
    assert (refused.status, (await refused.json())["reason"]) == (422, "Invalid")
    listed = await (await tab.ask(f"{WORKLOADS.path('default')}?labelSelector=app%3Dhello")).json()
    assert [item["metadata"]["name"] for item in listed["items"]] == ["hello"]


async def test_the_token_stays_with_the_console(served: FakeNode, tmp_path: Path) -> None:
    certificates = ensure_certificates(tmp_path / "tls", ["127.0.0.1"], SystemClock())
    token = ensure_token(tmp_path / "token")
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(certificates), token)
    word = token.reveal().decode()
    console = Console({})
    async with Tab(await console.listen()) as tab:
        await tab.sign_in(console.ticket(token_config(f"https://127.0.0.1:{port}", certificates.ca_pem, word)))
        for path in ("/about", WORKLOADS.path("default")):
            answer = await tab.ask(path)
            assert answer.status == 200
            assert word not in await answer.text() + str(answer.headers)
    await console.close()


async def heard(socket: Any) -> tuple[str, list[tuple[str, str]]]:
    """One message: which watch, and the type and name of each line."""
    name, *lines = (await socket.receive_str(timeout=20)).split("\n")
    read = [json.loads(line) for line in lines]
    return name, [(one["type"], (one.get("object") or {}).get("metadata", {}).get("name", "")) for one in read]


async def test_all_watches_of_a_tab_share_one_connection(tab: Tab, served: FakeNode) -> None:
    served.store.put(an_instance("web-1-0"))
    async with tab.connect("/live", live.PROTOCOL) as socket:
        await socket.send_json({"i": INSTANCES.path(), "nothing": "/metrics"})
        assert await heard(socket) == ("i", [("BEGIN", "")])
        assert await heard(socket) == ("i", [("ADDED", "web-1-0"), ("BOOKMARK", "")])
        await socket.send_json({"w": WORKLOADS.path("default")})
        assert [await heard(socket), await heard(socket)] == [("w", [("BEGIN", "")]), ("w", [("BOOKMARK", "")])]
        served.store.put(an_instance("web-1-1"))
        assert await heard(socket) == ("i", [("ADDED", "web-1-1")])
        await socket.send_json({"i": ""})
        await socket.send_str("no question")
        served.store.put(a_workload())
        assert await heard(socket) == ("w", [("ADDED", "hello")])


async def test_a_node_that_is_away_is_told_and_asked_again(tab: Tab, served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(live, "RETRY_FIRST_S", 0.01)
    await served.server.close()
    assert (await tab.ask(INSTANCES.path())).status == 503
    async with tab.connect("/live", live.PROTOCOL) as socket:
        await socket.send_json({"i": INSTANCES.path()})
        name, *lines = (await socket.receive_str(timeout=20)).split("\n")
        assert (name, json.loads(lines[0])["type"]) == ("i", "AWAY")
        assert "does not answer" in lines[0]
        await served.server.listen_unix(served.socket)
        while (said := await heard(socket)) == ("i", [("AWAY", "")]):
            pass
        assert said == ("i", [("BEGIN", "")])


async def test_logs_are_followed_beside_watches(tab: Tab, served: FakeNode) -> None:
    served.store.put(an_instance("web-1-0"))
    served.logs.lines["web-1-0"] = ["grün\n".encode()]
    served.logs.finished = True
    async with tab.connect("/live", live.PROTOCOL) as socket:
        for name, said in (("web-1-0", ""), ("none", 'instances.veil.dev "none" not found')):
            await socket.send_json({name: f"{INSTANCES.path('default', name, 'log')}?follow=true"})
            lines = []
            while not lines or lines[-1]["type"] != "END":
                got, *rest = (await socket.receive_str(timeout=20)).split("\n")
                assert got == name
                lines += map(json.loads, rest)
            texts = [] if said else [{"type": "LOG", "text": "grün\n"}]
            assert lines == [{"type": "BEGIN"}, *texts, {"type": "END", "message": said}]


async def test_a_tab_that_follows_too_much_is_told(tab: Tab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(live, "FOLLOWED_MAX", 1)
    async with tab.connect("/live", live.PROTOCOL) as socket:
        await socket.send_json({"a": INSTANCES.path(), "b": INSTANCES.path()})
        heard = [await socket.receive_str(timeout=20) for _ in range(3)]
        assert [one for one in heard if one.startswith("b") and "FOLLOWED_MAX=1" in one]


async def test_a_log_is_read(tab: Tab, served: FakeNode) -> None:
    served.store.put(an_instance("web-1-0"))
    served.logs.lines["web-1-0"] = [b"one\n", b"two\n"]
    answer = await tab.ask(f"{INSTANCES.path('default', 'web-1-0', 'log')}?tailLines=1")
    assert (answer.status, answer.content_type, await answer.text()) == (200, "text/plain", "two\n")


async def test_a_command_is_spoken_with(tab: Tab, served: FakeNode) -> None:
    """The fake one gives its input back in upper case and ends with 7."""
    served.store.put(an_instance("web-1-0"))
    path = f"{PODS.path('default', 'web-1-0', 'exec')}?command=sh&stdin=true&stdout=true"
    async with tab.connect(path, EXEC_PROTOCOL) as socket:
        assert socket.protocol == EXEC_PROTOCOL
        await socket.send_bytes(b"\x00hello")
        assert await socket.receive_bytes(timeout=20) == b"\x01HELLO"
        await socket.send_bytes(b"\xff\x00")
        ended = await socket.receive_bytes(timeout=20)
        assert (ended[0], json.loads(ended[1:])["reason"]) == (3, "NonZeroExitCode")
    assert served.execs.opened[0][2] == ("sh",)


async def test_signing_out_ends_what_is_followed_and_the_shell(tab: Tab, served: FakeNode) -> None:
    served.store.put(an_instance("web-1-0"))
    path = f"{PODS.path('default', 'web-1-0', 'exec')}?command=sh&stdin=true&stdout=true"
    async with tab.connect("/live", live.PROTOCOL) as watching, tab.connect(path, EXEC_PROTOCOL) as shell:
        await watching.send_json({"i": INSTANCES.path()})
        assert await heard(watching) == ("i", [("BEGIN", "")])
        assert (await tab.ask("/session", "DELETE")).status == 200
        while not (await watching.receive(timeout=20)).type.name.startswith("CLOS"):
            pass
        assert (await shell.receive(timeout=20)).type.name.startswith("CLOS")
    assert (await tab.ask("/about")).status == 401


async def test_a_port_that_is_taken_is_said(console: Console, served: FakeNode) -> None:
    port = int((await console.listen()).rstrip("/").rpartition(":")[2])
    other = Console({})
    with pytest.raises(ConfigInvalid, match=f"127.0.0.1:{port}"):
        await other.listen(port)


@pytest.mark.long(in_ci=True)
def test_the_command_prints_an_address_and_ends_with_ctrl_c(tmp_path: Path) -> None:
    """Without a node: the page says so."""
    config = tmp_path / "config"
    write(config, {"test": unix_config(tmp_path / "nobody.sock")}, "test")
    code = (
        "import sys; from pathlib import Path\n"
        "from veil.client.command_line.connection import NodeConnection; from veil.cli.ui import ui\n"
        "ui.main(['--no-browser'], obj=NodeConnection(Path(sys.argv[1]), ''), standalone_mode=False)"
    )
    process = subprocess.Popen([sys.executable, "-u", "-c", code, str(config)], stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None
    try:
        line = process.stdout.readline()
        assert line.startswith(f"the console of unix://{tmp_path}/nobody.sock: http://127.0.0.1:")
        assert len(line.rpartition("#ticket=")[2]) > 40
        process.send_signal(signal.SIGINT)
        assert process.wait(timeout=30) == 0
    finally:
        process.kill()
        process.stdout.close()
        process.wait()
