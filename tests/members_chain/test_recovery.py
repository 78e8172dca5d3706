"""Validators are lost one after the other, and the organisations go on without them."""

import asyncio
from pathlib import Path

import pytest

from bench.chain.member_machines import level
from tests.members_chain.hosts import back_up, four_hosts, log, restore
from veil.cluster.chain.organisations.founding_check import FoundingCheck, FoundingVerdict, check_founding


@pytest.mark.timeout(360)
async def test_the_others_remove_lost_validators(tmp_path: Path, veil_chain) -> None:
    async with four_hosts(tmp_path) as hosts:
        alpha, beta, gamma, witness = hosts.machines

        log.info("the witness is lost, and the chain runs")
        witness.kill()
        await hosts.write(beta, 5)
        words = ("recover", tmp_path / "first.json", "--without", "witness")
        for _ in range(2):
            assert "1 of 2 signatures (alpha)" in await veil_chain(alpha, *words)
        assert "if you agree, say --without witness" in await veil_chain(beta, *words[:2], exit_code=1)
        assert "the next block removes" in await veil_chain(beta, *words)
        await beta.until(lambda status: len(status.validators) == 3)

        log.info("one of three is restored from a backup, and the chain waits for it")
        back_up(gamma)
        await hosts.write(beta, 5)
        await restore(gamma)
        gamma.start()
        await gamma.until(lambda _: gamma.log.read_text().count("ready to sign") > 1)
        await hosts.write(beta)
        await hosts.check(beta, alpha, gamma)

        log.info("the founder is lost, and the chain stops")
        alpha.kill()
        await asyncio.gather(*(one.until(lambda status: status.is_stopped) for one in (beta, gamma)))
        assert "no blocks arrive" in await veil_chain(beta, "status")
        words = ("recover", tmp_path / "second.json", "--without", "alpha")
        assert "1 of 2 signatures (beta)" in await veil_chain(beta, *words)
        assert "this machine restarts" in await veil_chain(gamma, *words)
        assert "this machine restarts" in await veil_chain(beta, *words[:2])
        assert "already" in await veil_chain(beta, *words[:2])
        delta = await hosts.cluster.add("delta", hosts.network.add())
        delta.begin(beta.files.read_genesis(), beta)
        await hosts.write(beta)

        log.info("a new member gets the whole chain, and the witness returns with a new key once a majority lets it")
        old_key = witness.files.validator().peer_id
        witness.start()
        await hosts.cluster.admit(delta, beta, gamma)
        await witness.until(lambda status: status.height)
        assert "this machine restarts" in await veil_chain(witness, *words[:2])
        await level(beta, witness)
        await hosts.write(beta, 5)
        await beta.until(lambda status: [one.name for one in status.validators] == ["beta", "delta", "gamma"])
        for machine in (beta, gamma, delta):
            await veil_chain(machine, "recover", tmp_path / "third.json", "--with", "witness")
        await beta.until(lambda status: [one.name for one in status.validators] == ["beta", "delta", "gamma", "witness"])
        assert witness.files.validator().peer_id != old_key
        await level(beta, witness)
        await hosts.check(beta, gamma, delta, witness)
        assert await check_founding(delta.chain) == FoundingCheck(FoundingVerdict.RELEASED)
