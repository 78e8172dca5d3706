"""Organisations found a cluster by the manual's page alone, with production keys (`make test-founding`)."""

import asyncio
import json

import pytest

from tests.organisations.founders import Founders, kill_services
from veil.types import Obj

pytestmark = pytest.mark.timeout(3600)

DEFAULTS = "\n\n\n\n"
"""Accepts three founders, the standard sizes and the whole machine."""

SPEC = "kubectl --kubeconfig $VEIL_DIR/kubeconfig get namespaces.veil.dev city -o 'jsonpath={.spec}'"


def test_three_found_a_cluster_add_a_witness_and_a_fourth_and_expel_one(founders: Founders) -> None:
    async def story() -> None:
        await founders.have_machines(*founders.organisations.operators[:4])
        result = await _found(founders)
        await _lose_a_machine(founders)
        await _change_members(founders)
        print(result)

    asyncio.run(story())


async def _found(founders: Founders) -> str:
    a, b, c, *_ = founders.organisations.operators
    founders.organisations.begin()
    await founders.types(a, "1. Found", DEFAULTS).ends()
    second = founders.types(b, "3. Join", "\n\n", LINE=await founders.invites(a, "lab"))
    third = founders.types(c, "3. Join", "\n\n", LINE=await founders.invites(a, "city"))
    await founders.admit(second, "lab", a)
    await second.ends()
    await founders.admit(third, "city", a, b)
    await third.ends()
    commands = len(founders.terminals)
    assert commands == 8
    await founders.types(c, "5. Use it").ends()
    print(result := f"{commands} commands; the first workload ran after {founders.organisations.took_s:.0f} s")
    await asyncio.gather(*(founders.types(one, "5. Use it").ends() for one in (a, b)))
    status = await founders.status(a, lambda status: _signing(status) == ["city", "clinic", "lab"], "all three validate")
    assert status["keys"] == {"epoch": 1, "threshold": 2, "members": 3, "parameters": "flooded"}
    assert (status["spareMachines"], "--witness" in status["next"][-1]) == (0, True)
    return result


async def _lose_a_machine(founders: Founders) -> None:
    a, _, c, *_ = founders.organisations.operators
    members = json.loads((await c.types("veil status -o json")).out)["organisations"]
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "city"}}
    trusted = namespace | {"spec": {"organisations": [member["id"] for member in members]}}
    limited = await c.types(f"echo '{json.dumps(trusted)}' | veil apply -f -; {SPEC}")
    assert limited.code == 0, limited.err
    kill_services(c)
    (c.machine.node_directory / "kubeconfig").unlink()  # as after a restore
    await founders.status(a, lambda status: status["chain"]["stopped"], "the chain has stopped without the third")
    typed = await a.types("veil exec workload/hello -- wget -qO- http://hello:8080/")
    assert typed.out == "hello\n", typed.err
    await founders.types(c, "3. Join", LINE="").ends()
    kept = await c.types(SPEC)
    assert "organisations" in kept.out, kept.err
    assert limited.out.endswith(kept.out)


async def _change_members(founders: Founders) -> None:
    a, b, c, d, w, _ = founders.organisations.operators
    witness = founders.types(w, "3. Join", LINE=await founders.invites(b, "notary", "What it survives"))
    await founders.admit(witness, "notary", b, c)
    await witness.ends()
    await founders.status(a, lambda status: status["spareMachines"] == 1, "the cluster survives a fault")
    fourth = founders.types(d, "3. Join", "\n\n", LINE=await founders.invites(a, "port"))
    await founders.admit(fourth, "port", a, b)
    await fourth.ends()
    containers = len(a.machine.shims())
    for one in (a, b, d):
        await founders.types(one, "Expel", NAME="city").ends()
    kill_services(c)
    status = await founders.status(d, lambda status: (status["keys"] or {}).get("epoch", 0) > 1, "the keys have followed")
    assert [one["name"] for one in status["organisations"]] == ["clinic", "lab", "port"]
    assert [one["name"] for one in status["chain"]["validators"]] == ["clinic", "lab", "notary", "port"]
    assert 3 * len(a.machine.shims()) == 2 * containers > 0, "of three workloads, the expelled one's has ended"
    await founders.types(d, "5. Use it").ends()


def _signing(status: Obj) -> list[str]:
    return [one["name"] for one in status["chain"]["validators"] if one["signs"]]


def test_on_an_outside_chain_killed_commands_resume_and_a_further_machine_joins(founders: Founders) -> None:
    asyncio.run(_outside(founders))


async def _outside(founders: Founders) -> None:
    (a, b, *_), chain = founders.organisations.operators, founders.organisations.cluster.chain
    chain.start()
    await founders.have_machines(a, b)
    await chain.until_it_answers()
    killed = founders.types(a, "On an outside", DEFAULTS, RPC=chain.url)
    await chain.fund(await killed.shows(r"or more to (0x\w{40})"))
    await killed.shows("has ether")
    killed.kill()
    founding = founders.types(a, "On an outside", RPC=chain.url)
    await chain.fund(await founding.shows(r"or more to (0x\w{40})"))
    await founding.ends()

    line = await founders.invites(a, "gpu-1", "Add a machine")
    assert await founders.invites(a, "gpu-1", "Add a machine") == line
    killed = founders.types(b, "3. Join", f"{chain.url}\n\nwhatever-is-free\n", LINE=line, VEIL_SECRET_RESERVE_PERCENT="10")
    await killed.shows("words: ")
    killed.kill()
    joining = founders.types(b, "3. Join", LINE=line)
    assert "nothing was approved" in await founders.types(a, "4. Approve", "zoo " * 6 + "\n", NAME="gpu-1").ends(3)
    await founders.admit(joining, "gpu-1", a)
    await chain.fund(await joining.shows(r"or more to (0x\w{40})"))
    await joining.ends()
    assert (b.machine.node_directory / "reserve.json").exists(), "the killed command's setting holds"
    status = await founders.status(b, lambda status: "gpu-1" in status["organisations"][0]["nodes"], "it has joined")
    assert [(one["name"], one["nodes"]) for one in status["organisations"]] == [("clinic", ["clinic", "gpu-1"])]
