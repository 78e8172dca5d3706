"""A second machine gets no block until it is admitted, validates, outlives a crash of both, and is cut off once expelled."""

import json
from pathlib import Path

import pytest

from bench.chain.member_machines import level, member_machines
from veil.chain.organisations.requests import JoinKind


@pytest.mark.short
async def test_the_chain_follows_the_registry(tmp_path: Path, veil_chain) -> None:
    async with member_machines(tmp_path) as cluster:
        alpha, witness = await cluster.add("alpha"), await cluster.add("witness")
        await cluster.found(alpha, witness)
        await witness.until(lambda status: status.catching_up)
        await alpha.make_namespace()
        assert (await witness.geth.block()).number == 0

        await cluster.admit(witness, alpha, kind=JoinKind.WITNESS)
        await alpha.until(lambda status: len(status.validators) == 2)
        await alpha.write("both")
        shown = json.loads(await veil_chain(alpha, "status", "-o", "json"))
        assert [(one["name"], one["signs"]) for one in shown["validators"]] == [("alpha", True), ("witness", True)]
        assert "needs 2 of 2; the chain stops if one more fails" in await veil_chain(witness, "status")
        assert "has signed" in await veil_chain(alpha, "recover", tmp_path / "file", "--without", "witness", exit_code=1)

        for machine in (alpha, witness):
            machine.kill()
            machine.start()
        for machine in (alpha, witness):
            await machine.until(lambda _, log=machine.log: log.read_text().count("ready to sign") > 1)
        await alpha.write("after-a-crash")
        await level(alpha, witness)

        await alpha.council.expel(witness.signer.address)
        await alpha.until(lambda status: (len(status.validators), status.peers) == (1, 0))
        await alpha.write("alone")
        assert (await witness.geth.block()).number < (await alpha.geth.block()).number
        await alpha.stop()
