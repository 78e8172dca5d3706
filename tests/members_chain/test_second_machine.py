"""An organisation's machines share its power: either of two can be off, and both together cannot."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from bench.chain.member_machines import MemberMachine, level, member_machines
from tests.upgrade.released import check_out
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.members_chain.status import chain_status
from veil.errors import Forbidden
from veil.model.wire.objects import namespace_id
from veil.model.wire.policy import NEW_CLUSTER, write_policy

pytestmark = pytest.mark.timeout(1200)

DIVIDED = {"alpha/1": 30, "alpha/2": 30, "beta": 60, "gamma": 60}


async def all_sign_with(powers: dict[str, int], *machines: MemberMachine) -> None:
    for machine in machines:
        await machine.until(
            lambda status: (
                not status.is_stopped
                and {validator.machine: validator.power for validator in status.validators} == powers
                and not status.silent
            )
        )


async def test_either_machine_can_be_off_and_the_whole_organisation_cannot(tmp_path: Path, veil_chain) -> None:
    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = founders = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        await cluster.three(founders)
        second = await cluster.add("second")
        second.begin(alpha.files.read_genesis(), alpha)
        await cluster.admit(second, alpha, kind=JoinKind.NODE)
        await all_sign_with(DIVIDED, beta, second)
        await second.until(lambda status: status.peers == 3)
        assert "a power of 121 of 180; one of alpha/1, alpha/2 may fail" in await veil_chain(beta, "status")

        logged = len(beta.log.read_text())
        alpha.kill()  # it has the seat, and the organisation's key
        await second.make_namespace()
        await second.chain.sender.send(
            second.chain.registry, second.chain.encode("setAccess", namespace_id("alpha"), beta.signer.address, 1)
        )
        policy = beta.council.registry_call("setClusterPolicy", write_policy(replace(NEW_CLUSTER, own_nodes_first=False)))
        with pytest.raises(Forbidden):
            await second.council.vote(policy)
        for machine in (beta, gamma):
            await machine.council.vote(policy)
        assert await gamma.chain.read("getClusterPolicy") == write_policy(replace(NEW_CLUSTER, own_nodes_first=False))
        await beta.until(lambda status: status.silent == ["alpha/1"] and not status.is_stopped)
        assert "no block follows" not in beta.log.read_text()[logged:]

        second.kill()
        await beta.until(lambda status: status.is_stopped and status.silent == ["alpha"])
        alpha.start()
        await beta.until(lambda status: status.silent == ["alpha/2"] and not status.is_stopped)
        await alpha.until(lambda status: not status.is_stopped and not status.catching_up)
        await alpha.write("without-the-second")

        for machine in (beta, gamma):
            await veil_chain(machine, "recover", tmp_path / "one.json", "--without", "alpha/2")
        await all_sign_with({"alpha/1": 60, "beta": 60, "gamma": 60}, beta)
        second.start()
        await all_sign_with(DIVIDED, alpha, beta, second)

        await alpha.stop()
        await all_sign_with({"alpha/2": 60, "beta": 60, "gamma": 60}, beta)
        assert not (await beta.council.organisations())[0].validator
        alpha.start()
        await all_sign_with(DIVIDED, alpha, beta, second)

        gamma.kill()
        for machine in (alpha, beta, second):
            await machine.until(lambda status: status.is_stopped and status.silent == ["gamma"])
        await level(alpha, beta, second)
        for machine in (alpha, beta, second, alpha):
            await veil_chain(machine, "recover", tmp_path / "restart.json", "--without", "gamma")
        await all_sign_with({"alpha/1": 30, "alpha/2": 30, "beta": 60}, alpha, beta, second)
        alpha.kill()
        await second.write("after-the-restart")
        await level(second, beta)


async def test_a_chain_of_release_0_9_0_changes_over_with_the_vote(tmp_path: Path) -> None:
    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = founders = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        alpha.source = beta.source = gamma.source = check_out("0.9.0", tmp_path)
        await cluster.three(founders, replace(NEW_CLUSTER, least_version=(0, 9, 0)))
        second = await cluster.add("second")
        second.begin(alpha.files.read_genesis(), alpha)
        await cluster.admit(second, alpha, kind=JoinKind.NODE)
        await second.make_namespace()
        for machine in founders:
            await machine.stop()
            machine.source = None
            machine.start()
            await all_sign_with({"alpha": 10, "beta": 10, "gamma": 10}, machine, second)
            await second.write(f"with-{machine.name}")
        assert not (await chain_status(second.directory)).is_divided

        for machine in (alpha, beta):
            await machine.council.vote(machine.council.registry_call("setClusterPolicy", write_policy(NEW_CLUSTER)))
        await all_sign_with(DIVIDED, *founders, second)

        third = await cluster.add("third")  # it replays the blocks of both rules
        third.begin(alpha.files.read_genesis(), alpha)
        await cluster.admit(third, alpha, kind=JoinKind.NODE)
        await all_sign_with({"alpha/1": 20, "alpha/2": 20, "alpha/3": 20, "beta": 60, "gamma": 60}, beta, third)
        await third.until(lambda status: status.peers == 4)
        alpha.kill()
        second.kill()
        await third.make_namespace()
        await level(third, beta, gamma)
