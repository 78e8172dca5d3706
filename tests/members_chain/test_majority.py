"""Two of three organisations decide who validates, whatever the third has signed or sent."""

import asyncio
from pathlib import Path

import pytest

from bench.chain.member_machines import level, member_machines
from tests.members_chain.misbehaviour import transaction
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.status import chain_status


@pytest.mark.timeout(480)
async def test_a_validator_that_is_lost_after_voting_is_removed_and_stays_out_until_a_vote(tmp_path: Path, veil_chain) -> None:
    async with member_machines(tmp_path) as cluster:
        alpha, beta, gamma = machines = [await cluster.add(name) for name in ("alpha", "beta", "gamma")]
        await cluster.three(machines)
        await level(*machines)
        comet = CometClient(alpha.files.comet_socket)

        async def has_voted() -> bool:
            is_stopped = (await chain_status(alpha.directory)).is_stopped
            return is_stopped and gamma.files.validator().peer_id in (await comet.voting()).votes

        beta.kill()
        assert await comet.broadcast(await transaction(gamma))
        await alpha.eventually(has_voted)
        gamma.kill()
        beta.start()
        await asyncio.gather(*(machine.until(lambda status: status.silent == ["gamma"]) for machine in (alpha, beta)))
        await level(alpha, beta)
        removal = ("recover", tmp_path / "lost.json", "--without", "gamma")
        for machine in (alpha, beta, alpha):
            await veil_chain(machine, *removal)
        for number in range(5):
            await alpha.write(f"w{number}")
        assert (await alpha.council.organisations())[2].validator == b"k" * 32, "the registry has taken its new key"
        status = await chain_status(alpha.directory)
        assert ([validator.name for validator in status.validators], status.barred) == (["alpha", "beta"], ("gamma",))

        back = ("recover", tmp_path / "back.json", "--with", "gamma")
        assert "1 of 2 signatures" in await veil_chain(alpha, *back)
        assert "if you agree, say --with gamma" in await veil_chain(beta, *back[:2], exit_code=1)
        assert "lets gamma validate again" in await veil_chain(beta, *back)
        for number in range(3):
            await alpha.write(f"while-it-is-off-{number}")
        gamma.start()
        await gamma.until(lambda status: status.height)
        await veil_chain(gamma, *removal)
        await alpha.until(lambda status: sum(validator.signs for validator in status.validators) == 3)
        assert "name a new file" in await veil_chain(alpha, *removal, exit_code=1)

        for machine in (alpha, beta):
            assert "gamma has signed" in await veil_chain(machine, "recover", tmp_path / "again.json", "--without", "gamma")
        await alpha.until(lambda status: len(status.validators) == 2)
        assert "have decided" in await veil_chain(gamma, *back, exit_code=1)
