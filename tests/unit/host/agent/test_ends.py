"""The agent remembers how each container has ended."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.host.agent.host import Host
from veil.base.types import LogOptions
from veil.host.agent.status import OUT_OF_MEMORY
from veil.model.wire.peers.containers import LAST_WORDS_MAX_BYTES

pytestmark = pytest.mark.looptime


def ends(host: Host) -> list[tuple[int, str | None]]:
    return [(one.restarts, one.last_end.reason if one.last_end else None) for one in host.agent.containers(host.key())]


async def test_each_container_has_its_own_count_and_end_over_a_restart_of_the_node(host: Host) -> None:
    wanted = host.instance(containers=[{"name": name, "image": "app:1"} for name in ("main", "side")])
    host.want(wanted)
    await host.until(lambda: len(host.running()) == 2, 30)
    host.machine.oom(host.id())
    await host.until(lambda: host.status().restarts == 1, 30)
    await host.restart_agent()
    host.want(wanted)
    await host.until(lambda: ends(host) == [(1, "OOMKilled"), (0, None)], 30)
    host.machine.finish(host.id(), 137)
    await host.until(lambda: ends(host) == [(2, "Error"), (0, None)], 60)


async def test_only_readers_of_logs_learn_of_the_lack_of_memory(host: Host) -> None:
    host.want(host.instance(restartPolicy="Never"))
    await host.until(lambda: bool(host.running()), 30)
    host.machine.oom(host.id())
    await host.until(lambda: host.status().phase == "Failed", 30)
    assert host.agent.words()[host.key()][1].endswith(OUT_OF_MEMORY)
    assert "OOM" not in repr(host.heard)


@pytest.mark.parametrize(("policy", "code", "reason"), [("OnFailure", 0, "Completed"), ("Never", 3, "Error")])
async def test_what_has_ended_for_good_stays_so_over_a_power_cut(host: Host, policy: str, code: int, reason: str) -> None:
    host.want(wanted := host.instance(restartPolicy=policy))
    await host.until(lambda: bool(host.running()), 30)
    host.machine.finish(host.id(), code)
    await host.until(lambda: host.status().reason == reason, 30)
    host.machine.reboot()
    await host.restart_agent()
    host.want(wanted)
    await host.until(lambda: host.status().reason == reason, 30)
    assert (host.status().exit_code, host.count("start")) == (code, 1)


async def test_the_end_of_a_termination_message_stays_with_its_run(host: Host, tmp_path: Path) -> None:
    def words() -> list[bytes]:
        return [one.last_end.last_words for one in host.agent.containers(host.key()) if one.last_end]

    host.want(host.instance())
    await host.until(lambda: bool(host.running()), 30)
    (file,) = tmp_path.rglob("termination.log")
    file.write_bytes(b"cut off" + b"x" * LAST_WORDS_MAX_BYTES)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: ends(host) == [(1, "Error")], 60)
    assert (words(), file.read_bytes()) == ([b"x" * LAST_WORDS_MAX_BYTES], b"")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: ends(host) == [(2, "Error")], 60)
    assert words() == [b""]


async def test_following_a_log_ends_with_its_container_while_another_runs(host: Host) -> None:
    host.want(host.instance(containers=[{"name": name, "image": "app:1"} for name in ("main", "side")], restartPolicy="Never"))
    await host.until(lambda: len(host.running()) == 2, 30)
    host.machine.finish(host.id(), 0)
    async with asyncio.timeout(3600):
        assert not [piece async for piece in host.agent.sessions.logs(host.key(), LogOptions(container="main", follow=True))]
    assert len(host.running()) == 1
