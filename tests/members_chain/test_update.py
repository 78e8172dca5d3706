"""A chain that an earlier release began goes on while its machines are updated one by one."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from bench.chain.member_machines import MemberMachine, level, member_machines
from tests.pythons import python_of
from tests.upgrade.released import check_out
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.user import runs_as_root
from veil.cluster.members_chain.status import OLD_SERVICE, UPDATE_HINT
from veil.model.wire.policy import NEW_CLUSTER, write_policy


async def update(machine: MemberMachine) -> None:
    assert runs_as_root(machine.files)
    await machine.until(lambda status: (OLD_SERVICE, UPDATE_HINT) in status.warnings)
    head = await machine.geth.block()
    await machine.stop()
    machine.source = None
    machine.log.unlink()
    machine.start()
    await machine.until(lambda _: "ready to sign" in machine.log.read_text())
    assert int(machine.log.read_text().partition("at block ")[2].partition(",")[0]) >= head.number, "it has kept its blocks"
    assert not runs_as_root(machine.files)
    await machine.until(lambda status: not status.warnings)


@pytest.mark.timeout(360)
async def test_both_releases_validate_and_remove_alike(tmp_path: Path, veil_chain) -> None:
    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        alpha.source = beta.source = gamma.source = check_out("0.8.0", tmp_path)
        await cluster.found(*machines, policy=replace(NEW_CLUSTER, least_version=(0, 8, 0)))
        await cluster.admit(beta, alpha)
        await cluster.admit(gamma, alpha, beta)
        await alpha.until(lambda status: len(status.validators) == 3)

        await update(alpha)
        await alpha.make_namespace()
        await alpha.stop()
        await beta.make_namespace()  # validators of 0.8.0 go on without one that has withdrawn
        shutil.rmtree(alpha.files.root / "data")  # it replays their blocks
        alpha.start()
        await beta.until(lambda status: len(status.validators) == 3)
        await level(beta, alpha)
        removal = ("recover", tmp_path / "key.json", "--without", "gamma")
        assert "--least-version 0.9.0" in await veil_chain(alpha, *removal, exit_code=1)
        await alpha.until(lambda status: status.age_s > 5)  # 0.8.0 removes no validator that has voted for the next block
        gamma.kill()
        await beta.until(lambda status: status.is_stopped)
        released = [python_of(beta.source), "-m", "veil", "chain", *removal, "--dir", beta.directory]
        await asyncio.to_thread(subprocess.run, released, cwd=beta.source, check=True)
        assert "removes only keys" in await veil_chain(alpha, *removal)
        await asyncio.to_thread(subprocess.run, released, cwd=beta.source, check=True)
        await alpha.write("side-by-side")
        await level(alpha, beta)

        await update(beta)
        for machine in (alpha, beta):
            await machine.council.vote(
                machine.council.registry_call("setClusterPolicy", write_policy(replace(NEW_CLUSTER, least_version=(0, 9, 0))))
            )
        for machine in (beta, alpha):
            await veil_chain(machine, "recover", tmp_path / "member.json", "--without", "gamma")
        await beta.until(lambda status: status.barred == ("gamma",))


@pytest.mark.timeout(600)
async def test_the_programs_of_two_releases_share_blocks_and_databases(tmp_path: Path) -> None:
    async def programs_of(machine: MemberMachine) -> tuple[str, str]:
        status = await CometClient(machine.files.comet_socket).call("status")
        return status["node_info"]["version"], await machine.geth.call("web3_clientVersion")

    async def restart(machine: MemberMachine, source: Path | None, *, is_empty: bool = False) -> None:
        await machine.stop()
        if is_empty:
            shutil.rmtree(machine.files.root / "data")
        machine.source = source
        machine.start()
        await alpha.until(lambda status: [validator.signs for validator in status.validators] == [True] * 3)
        for number in range(3):  # each proposes one
            await alpha.write(f"{(await alpha.geth.block()).number}-{number}")
        await level(*machines)

    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        alpha.source = beta.source = gamma.source = released = check_out("0.9.0", tmp_path)
        await cluster.three(machines, replace(NEW_CLUSTER, least_version=(0, 9, 0)))
        await restart(beta, None)
        assert await programs_of(beta) != await programs_of(gamma)
        await restart(alpha, None)
        await restart(gamma, released, is_empty=True)
        await restart(beta, released)


@pytest.mark.timeout(600)
async def test_cometbft_loses_the_peer_key_with_the_vote(tmp_path: Path) -> None:
    async def restart(machine: MemberMachine) -> None:
        await machine.stop()
        if machine is alpha:  # as after a restore, it needs the blocks of machines of 0.9.0
            shutil.rmtree(machine.files.root / "data")
        machine.source = None
        machine.log.unlink()
        machine.start()
        await machine.until(lambda status: "ready to sign" in machine.log.read_text() and len(status.validators) == 3)

    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        alpha.source = beta.source = gamma.source = check_out("0.9.0", tmp_path)
        await cluster.three(machines, replace(NEW_CLUSTER, least_version=(0, 9, 0)))
        for machine in machines:
            await restart(machine)
            await alpha.write(f"with-{machine.name}")
            await level(*machines)
            assert await machine.shares_its_key()

        await gamma.stop()  # it misses the vote
        for machine in (alpha, beta):
            await machine.council.vote(machine.council.registry_call("setClusterPolicy", write_policy(NEW_CLUSTER)))
        for machine in (alpha, beta):
            await machine.until(lambda _, files=machine.files: files.own_keys.exists())
        gamma.start()
        await gamma.until(lambda status: gamma.files.own_keys.exists() and len(status.validators) == 3)
        await alpha.write("with-own-keys")

        witness = await cluster.add("witness")
        witness.begin(alpha.files.read_genesis(), alpha)
        await cluster.admit(witness, alpha, beta, kind=JoinKind.WITNESS)
        await witness.until(lambda status: (len(status.validators), status.peers) == (4, 3))
        assert "holds this node's key" not in witness.log.read_text()
        for machine in (*machines, witness):
            assert not await machine.shares_its_key()
