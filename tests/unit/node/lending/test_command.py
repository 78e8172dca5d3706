"""An operator types `veil lend` and `veil node drain --force` at a whole node, which runs one replica of lab."""

import asyncio
import json
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest
from msgspec import structs

from tests.doubles.roles import a_binding, asking
from tests.unit.node.world import FIGURES, HELLO, OPERATOR
from tests.unit.secrecy.access.whole_node import OWNER, whole_node
from veil.cli.diagnosis import lending_checks, view_checks
from veil.cli.main import run
from veil.client.blocking import BlockingClient, unix_config
from veil.client.requests import LENDING_PATH
from veil.host.agent.machine.use import Used
from veil.host.lending.guest_book import GuestBook
from veil.host.lending.stored import read_terms
from veil.host.lending.terms import WHATEVER_IS_FREE
from veil.model.store.rows import OrganisationRow
from veil.model.wire.codec import encode
from veil.model.wire.steering import Steering
from veil.node.lending.capability import LendingCapability
from veil.node.lending.machine import lendable_machine
from veil.node.roles.capability import RolesCapability
from veil.secrecy.placement.rules.eligibility import find_workload

pytestmark = pytest.mark.long(in_ci=True)


class Operated:
    def __init__(self, whole, capsys):
        self.node, self.world, self._capsys = whole.node, whole.world, capsys
        self.directory = whole.node.local.settings.directory

    @property
    def binding(self):
        return self.node.replicas.placement.bindings()[0]

    async def veil(self, line, code=0):
        self._capsys.readouterr()
        ended = await asyncio.to_thread(run, [*line.split(), "--dir", str(self.directory)])
        out, err = self._capsys.readouterr()
        assert ended == code, out + err
        return out if "-o json" in line else out + err

    async def notices(self, options=""):
        report = json.loads(await self.veil(f"lend {options} -o json"))
        return [(notice["name"], notice["organisation"], notice["reason"]) for notice in report["notices"]]

    async def loop(self, kind=LendingCapability, number=0):
        await next(part for part in self.node.capabilities if isinstance(part, kind)).loops()[number].work()

    async def become(self, status):
        self.world.register(self.node.local.identity, name="here", status=status)
        await self.node.state.reader.sync()


@pytest.fixture
async def here(tmp_path, capsys):
    async with whole_node(tmp_path, secret_reserve_percent=10) as whole:
        operated, lab = Operated(whole, capsys), OrganisationRow(id=OWNER, name="lab", key=OWNER, seat=bytes(32), joined=1)
        whole.world.write(lambda writer: writer.put_organisation_record(lab))
        whole.node.replicas.placement._core.holdings._put(
            operated.binding.key, replace(operated.binding, resources=encode(FIGURES))
        )
        whole.node.state.follower.caught_up = True
        await whole.node.listeners.api.listen_unix(tmp_path / "api.sock")
        yield operated


async def test_terms_hold_when_the_command_returns(here):
    shown = " ".join((await here.veil("lend")).split())
    for words in ("whatever is free", "lab run, keep data 1 cpu=250m,memory=64Mi unlimited", "withholds up to 10 %"):
        assert words in shown
    assert "did you mean lab" in await here.veil("lend 10% --to lap", 1)
    assert "lend at most cpu=" in await here.veil("lend cpu=9999", 1)
    assert here.node.local.lending.terms == WHATEVER_IS_FREE
    assert await here.notices("cpu=200m") == [("hello-1-2", "lab", "ShareExceeded")]
    assert read_terms(here.directory).share.cpu_milli == here.node.local.lending.share.cpu_milli == 200
    assert await here.notices("cpu=250m --quota lab:memory=32Mi") == [("hello-1-2", "lab", "QuotaExceeded")]
    assert here.node.replicas.hosting.slots.node.is_closed(here.binding.key)
    assert await here.notices("--quota lab:unlimited --to lab") == []
    assert "does not lend" in await here.veil("lend --to none")
    assert (here.binding.state, here.node.state.guests.admits(HELLO)) == ("bound", False)
    assert "is stopping" in await here.veil("lend --notice 0")
    assert (here.binding.state, here.node.replicas.placement.at_once) == ("superseded", set())


async def test_a_machine_that_cannot_answer_guests_says_what_they_read(here, monkeypatch):
    desk = next(part for part in here.node.capabilities if isinstance(part, LendingCapability))._desk
    desk._settings = replace(desk._settings, runtime="containerd", containerd_socket=here.directory / "socket")
    monkeypatch.setattr("veil.host.runtime.containerd.isolation.answers.KERNEL_HOLDING", (99, 0))
    for line in ("lend", "lend --to lab"):
        assert "memory and load by sysinfo(2): Linux is older than 5.19; install a newer kernel" in await here.veil(line)


@pytest.mark.parametrize(
    ("runtime", "program", "words"),
    [
        ("docker", "", "runtime docker, guests read"),
        ("containerd", "/bin/crun", "only under runc"),
        ("containerd", "/bin/runsc", "gVisor can"),
    ],
)
async def test_lend_and_doctor_warn_of_another_program_than_runc(here, monkeypatch, runtime, program, words):
    desk = next(part for part in here.node.capabilities if isinstance(part, LendingCapability))._desk
    machine = lendable_machine(desk._settings)
    monkeypatch.setattr("veil.node.lending.desk.lendable_machine", lambda _: machine)
    desk._settings = replace(
        desk._settings, runtime=runtime, runtimes=(("other", program),), containerd_socket=here.directory / "socket"
    )
    assert (await here.veil("lend")).count(words) == 1
    results = list(view_checks.findings(desk._settings))
    assert sum(words in result.message for result in results) == 1


async def test_memory_in_use_counts_against_a_smaller_share(here):
    assert await here.notices("memory=64Mi") == []
    here.node.replicas.hosting.meter.used = AsyncMock(return_value=[Used(here.binding.key, "main", 0, 65 << 20, 0)])
    await here.loop(number=1)
    await here.loop()
    assert await here.notices() == [("hello-1-2", "lab", "ShareExceeded")]


async def test_the_owners_work_keeps_its_room_and_gets_no_notice(here):
    here.world.transfer(OPERATOR)
    assert "your own workloads hold 250m" in await here.veil("lend cpu=100%", 1)
    assert await here.notices("nothing --notice 0 --longest-stay 1s") == []
    assert (here.binding.state, here.node.state.guests.admits(HELLO)) == ("bound", True)


async def test_a_forced_drain_ends_a_daemon_set_unless_the_node_is_uncordoned(here):
    envelope = structs.replace(find_workload(here.node.state.view, HELLO).envelope, steering=Steering(every_node=True))
    here.world.anchor("Workload", HELLO, encode(envelope))
    await here.become("Cordoned")
    assert "and stay: default/hello-1-2" in await here.veil("node drain here")
    await here.veil("node drain here --force --timeout 0", 2)
    await here.loop()
    assert "ends by 20" in await here.veil("node drain here --timeout 0", 2)
    assert GuestBook(here.directory).is_drained
    await here.become("Active")
    assert await here.notices("--notice 0") == []
    await here.become("Cordoned")
    await here.veil("node drain here --force --timeout 0", 2)
    await here.loop()
    assert here.binding.state == "superseded"


async def test_only_the_nodes_operators_see_and_change_the_terms(here):
    await here.loop(RolesCapability)
    async with asking(here.directory / "api.sock") as api:
        for role, code in (("admin", 403), ("node-operator", 200)):
            await api.create(a_binding(role, role, namespace=""))
            assert await api.code("GET", LENDING_PATH, user=role) == code
            assert await api.code("PATCH", LENDING_PATH, {"notice": "1m"}, user=role) == code
        for path, change in (("", {"notise": "0"}), ("", {"notice": 0}), ("?dryRun=All", {"notice": "0"})):
            assert await api.code("PATCH", LENDING_PATH + path, change) in (400, 422)
    assert here.node.local.lending.terms.notice_s == 60


async def test_the_doctor_names_the_command_that_hides_the_load(here):
    with BlockingClient(unix_config(here.directory / "api.sock")) as client:
        before, _ = await asyncio.to_thread(list, lending_checks.findings(client))
        await here.veil(before.todo.split("`")[1].removeprefix("veil"))
        after, _ = await asyncio.to_thread(list, lending_checks.findings(client))
    assert (before.level, "your own load" in before.message, after.level) == ("warn", True, "ok")
