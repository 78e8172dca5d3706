"""A second machine gets no block until it is admitted, validates, outlives a crash of both, and is cut off once expelled."""

import base64
import json
import os
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from bench.chain.member_machines import MemberMachine, level, member_machines
from tests.members_chain.misbehaviour import sign_twice, transaction
from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.identity import Identity
from veil.cli.founding.invite import _with_checkpoint
from veil.cli.founding.machine import NewMachine
from veil.cluster.chain.organisations.requests import JoinKind, sign_request
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.members_chain.checkpoint import has_reached
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.geth import to_hex
from veil.cluster.members_chain.programs.user import programs_user
from veil.cluster.members_chain.rules.blocks import TIP_WEI
from veil.errors import Untrusted
from veil.node.founding.answers import OperatorAnswers
from veil.node.founding.approval import approve_heard, cluster_at, requests_of
from veil.node.founding.services import DetachedServices
from veil.node.founding.words import six_words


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
        _check_the_programs_user(alpha)

        await witness.eventually(witness.sees_all_keys)  # else its service has a transaction with the same nonce
        stuck = await transaction(witness, price_wei=TIP_WEI)
        await witness.geth.call("eth_sendRawTransaction", to_hex(stuck))
        assert not await witness.geth.has_work()
        assert not await CometClient(alpha.files.comet_socket).broadcast(stuck)
        await sign_twice(witness, alpha)
        await alpha.write("with-the-proof")
        assert (await alpha.geth.call("txpool_contentFrom", witness.signer.address))["pending"] == {}
        await _check_the_words(alpha, witness)
        await alpha.until(lambda status: status.signed_twice)
        assert "`veil organisation expel witness`" in await veil_chain(alpha, "status")

        for machine in (alpha, witness):
            machine.kill()
            machine.start()
        for machine in (alpha, witness):
            await machine.until(lambda _, log=machine.log: log.read_text().count("ready to sign") > 1)
        await alpha.write("after-a-crash")
        for machine in (alpha, witness):
            assert not await machine.shares_its_key()
            assert "holds this node's key" not in machine.log.read_text()
        await level(alpha, witness)

        await alpha.council.expel(witness.signer.address)
        await alpha.until(lambda status: (len(status.validators), status.peers) == (1, 0))
        await alpha.write("alone")
        assert (await witness.geth.block()).number < (await alpha.geth.block()).number
        await alpha.stop()


def _check_the_programs_user(machine: MemberMachine) -> None:
    user, (service, *programs) = programs_user(), machine.processes()
    assert [set(program.uids()) for program in programs] == [{user.uid}] * 2
    assert user.uid != 0
    assert not list(machine.files.root.rglob("node_key.json"))
    if os.geteuid() != 0:
        return

    def may(script: str) -> bool:
        return not subprocess.run(user.command("sh", "-c", script), cwd=machine.files.root, capture_output=True).returncode

    assert may("cat data/geth/config.toml")
    for script in ("cat ../operator.key", "cat ../peer.key", f"ls /proc/{service.pid}/root/", "touch genesis", "touch new"):
        assert not may(script), script
    seed = machine.identity.seed.reveal()
    secrets = (seed, seed.hex().encode(), base64.b64encode(seed)[:40], (machine.directory / "operator.key").read_bytes().strip())
    for path in filter(Path.is_file, machine.files.root.rglob("*")):
        with suppress(FileNotFoundError):
            content = path.read_bytes()
            assert not any(secret in content for secret in secrets), path
    for program in programs:
        assert "CapPrm:\t0000000000000000" in Path(f"/proc/{program.pid}/status").read_text()


async def _check_the_words(inviter: MemberMachine, other: MemberMachine) -> None:
    """Only words for the true block get a vote, and `veil join` goes on only with a chain that has the line's block."""
    answers, chain = OperatorAnswers(CHARTER, inviter.name, inviter.host, 100, ""), inviter.chain
    cluster = await cluster_at(inviter.directory, answers, chain)
    line = replace(LINE, kind=JoinKind.NODE, chain_id=chain.chain_id, registry=chain.registry, genesis=cluster.genesis)
    before = (await inviter.geth.block()).number
    await inviter.council.invite(line.name, line.kind, line.ticket.address, int(time.time()) + 3600)
    line = await _with_checkpoint(line, cluster)
    assert line.checkpoint.height > before
    keys = {"ticket": line.ticket, "identity": Identity.generate(), "account": LocalSigner.generate()}
    await inviter.council.relay(request := await sign_request(line.terms, host="192.0.2.1", **keys))
    forged = replace(line.checkpoint, block_hash=bytes(32))

    async def approve(checkpoint) -> str:
        words = six_words(CHARTER, cluster.genesis, chain.deploy_block, request.digest(line.terms), checkpoint)
        return (await approve_heard(cluster, await requests_of(inviter.council, line.name), " ".join(words)))["state"]

    async def join(checkpoint) -> None:
        joiner = NewMachine(other.directory, replace(answers, line=replace(line, checkpoint=checkpoint)), no_systemd=True)
        with patch.object(DetachedServices, "start"):
            await joiner.start_chain()

    for checkpoint, reason in ((forged, "not the words"), (None, "names no block")):
        with pytest.raises(Untrusted, match=reason):
            await approve(checkpoint)
    assert await approve(line.checkpoint) == "Admitted"
    await join(line.checkpoint)
    with pytest.raises(Untrusted, match="another chain"):
        await join(forged)
    assert not await has_reached(other.directory, replace(line.checkpoint, height=10**6))
