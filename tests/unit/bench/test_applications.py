"""Ordinary manifests that are taken stay taken."""

import asyncio
import contextlib
import socket
import tarfile
from pathlib import Path

import pytest

from bench.applications.checked import check, objects, sets
from bench.applications.stand_ins import StandIns
from veil.host.agent.probing.grpc_health import serves
from veil.host.runtime.images.busybox import busybox_layer, write_image
from veil.model.manifest.parse import documents


def test_there_are_30() -> None:
    assert len(sets()) == 30


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("name", sets())
def test_each_is_taken_as_it_is(name: str) -> None:
    assert check(name, sets()[name]).causes == ()
    assert objects(sets()[name])


def test_no_set_makes_a_node_ask_a_registry() -> None:
    """They are applied where nobody should be asked for images."""
    for name, path in sets().items():
        assert "imagePullPolicy: Always" not in path.read_text(), name
        assert documents(path.read_bytes(), path.name)


@pytest.mark.long(in_ci=True)
def test_a_stand_in_opens_the_ports_and_has_the_commands_that_manifests_name(tmp_path: Path) -> None:
    probe = {"httpGet": {"path": "/api/health", "port": 3000}}
    server = {"image": "a", "ports": [{"containerPort": 80}, {"containerPort": 53, "protocol": "UDP"}], "readinessProbe": probe}
    asked = {"image": "b", "command": ["/opt/run.sh"], "livenessProbe": {"exec": {"command": ["sh", "-c", "pg_isready -U shop"]}}}
    asked["readinessProbe"] = {"exec": {"command": ["/bin/bash", "-c", "/ready.sh"]}}
    found = StandIns([{"containers": [server, asked]}, {"restartPolicy": "Never", "containers": [{"image": "c"}]}])
    programs = found.programs()
    assert {"/pages/api/health", "/opt/run.sh", "/ready.sh", "/usr/local/bin/pg_isready"} <= programs.keys()
    assert said(found, "a") == {"PORTS": "80 3000", "GRPC": "", "ENDS": ""}
    assert {"pg_isready", "stand-in"} <= set(said(found, "b")["ENDS"].split())
    assert said(found, "c") == {"PORTS": "", "GRPC": "", "ENDS": "stand-in"}
    write_image(tmp_path / "image.tar", busybox_layer(programs), found.images["b"].config())
    with tarfile.open(tmp_path / "image.tar") as layout:
        packed = max(layout.getmembers(), key=lambda member: member.size)
        with tarfile.open(fileobj=layout.extractfile(packed)) as layer:
            assert layer.getmember("opt/run.sh").mode == 0o755


async def test_a_stand_in_says_that_it_is_healthy_as_a_grpc_server_does() -> None:
    container = {"image": "a", "ports": [{"containerPort": 8080}], "readinessProbe": {"grpc": {"port": 8080}}}
    found = StandIns([{"containers": [container]}])
    assert said(found, "a")["GRPC"] == "8080"

    closed = asyncio.Event()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(found.programs()["/healthy"])
        with contextlib.closing(writer), contextlib.suppress(ConnectionResetError):
            await reader.read()
        closed.set()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        made = socket.create_connection(("127.0.0.1", port))
        made.setblocking(False)
        assert await serves(made, port, "")
        await closed.wait()


def said(found: StandIns, image: str) -> dict[str, str]:
    """What its programs read of their environment."""
    pairs = [setting.partition("=") for setting in found.images[image].config()["Env"]]
    return {name.removeprefix("STAND_IN_"): value for name, _, value in pairs if name != "PATH"}
