"""Organisations install the package and found a cluster by the manual alone, with production keys (`make test-founding`)."""

import asyncio
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pytest

from tests.organisations.founders import Founders
from tests.package.machines import LOAD_IMAGE, DebianMachine, founders_with
from veil.base.types import Obj

pytestmark = pytest.mark.timeout(3600)

DEFAULTS = "\n\n\n\n"
"""Accepts three founders, the standard sizes and the whole machine."""

SPEC = "veil get namespaces.veil.dev city -o 'jsonpath={.spec}'"


@contextmanager
def _with_the_package(count: int) -> Iterator[tuple[Founders, list[DebianMachine]]]:
    with founders_with(["13"] * count) as (founders, servers):
        for server in servers:
            asyncio.run(server.install())
            server.operator.environment = {**server.operator.environment, "VEIL_DIR": "/var/lib/veil"}
        yield founders, servers


def test_three_found_a_cluster_add_a_witness_and_a_fourth_and_expel_one() -> None:
    async def story(founders: Founders, servers: Sequence[DebianMachine]) -> None:
        result = await _found(founders, servers)
        await _lose_a_machine(founders, servers[2])
        await _change_members(founders, servers)
        print(result)

    with _with_the_package(5) as (founders, servers):
        asyncio.run(story(founders, servers))


async def _found(founders: Founders, servers: Sequence[DebianMachine]) -> str:
    a, b, c, *_ = founders.organisations.operators
    founders.organisations.begin()
    await founders.found()
    await _work_alone(founders, servers[0])
    await founders.add_two_founders()
    await asyncio.gather(*(server.run(LOAD_IMAGE) for server in servers[1:3]))
    commands = len(founders.terminals)
    assert commands == 8
    await founders.types(c, "5. Use it").ends()
    print(result := f"{commands} commands; the first workload on three machines ran after {founders.organisations.took_s:.0f} s")
    await asyncio.gather(*(founders.types(one, "5. Use it").ends() for one in (a, b)))
    status = await founders.status(a, lambda status: _signing(status) == ["city", "clinic", "lab"], "all three validate")
    assert status["keys"] == {"epoch": 1, "threshold": 2, "members": 3, "parameters": "flooded"}
    assert (status["spareMachines"], "--witness" in status["next"][-1]) == (0, True)
    return result


async def _work_alone(founders: Founders, server: DebianMachine) -> None:
    """The first founder runs a workload before any partner has joined, and so without keys."""
    founder = founders.organisations.operators[0]
    container = {"name": "main", "image": "docker.io/library/busybox:1.36", "command": ["sleep", "1000"]}
    spec = {"template": {"terminationGracePeriodSeconds": 0, "containers": [container]}}
    workload = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "alone"}, "spec": spec}
    await server.run(LOAD_IMAGE)
    for command in (
        f"echo '{json.dumps(workload)}' | veil apply -f -",
        "veil wait workload/alone --for=condition=Available --timeout 2m",
    ):
        typed = await founder.types(command)
        assert typed.code == 0, typed.err
    founders.organisations.say("the first founder's workload runs")
    assert json.loads((await founder.types("veil status -o json")).out)["keys"] is None
    deleted = await founder.types("veil delete workload/alone")
    assert deleted.code == 0, deleted.err


async def _lose_a_machine(founders: Founders, third: DebianMachine) -> None:
    a, _, c, *_ = founders.organisations.operators
    members = json.loads((await c.types("veil status -o json")).out)["organisations"]
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "city"}}
    trusted = namespace | {"spec": {"organisations": [member["id"] for member in members]}}
    limited = await c.types(f"echo '{json.dumps(trusted)}' | veil apply -f -; {SPEC}")
    assert limited.code == 0, limited.err
    await third.run("rm $VEIL_DIR/kubeconfig")  # as after a restore
    await third.run("systemctl kill --signal STOP veil-chain veil-node")  # its containers go on
    await founders.status(a, lambda status: status["chain"]["stopped"], "the chain has stopped without the third")
    typed = await a.types("veil exec workload/hello -- wget -qO- http://hello:8080/")
    assert typed.out == "hello\n", typed.err
    await third.run("systemctl kill --signal KILL veil-chain veil-node")
    await founders.types(c, "3. Join", LINE="").ends()
    kept = await c.types(SPEC)
    assert "organisations" in kept.out, kept.err
    assert limited.out.endswith(kept.out)


async def _change_members(founders: Founders, servers: Sequence[DebianMachine]) -> None:
    a, b, c, d, w, _ = founders.organisations.operators
    line = await founders.invites(b, "notary", "What it survives")
    witness = founders.types(w, "3. Join", f"{w.variables['ADDRESS']}\n", LINE=line)
    await founders.admit(witness, "notary", b, c)
    await witness.ends()
    await founders.status(a, lambda status: status["spareMachines"] == 1, "the cluster survives a fault")
    fourth = founders.joins_dialling_out(d, await founders.invites(a, "port"))
    await founders.admit(fourth, "port", a, b)
    await fourth.ends()
    await servers[3].run(LOAD_IMAGE)
    containers = len(servers[0].containers())
    for one in (a, b, d):
        await founders.types(one, "Expel", NAME="city").ends()
    servers[2].cut_power()
    status = await founders.status(d, lambda status: (status["keys"] or {}).get("epoch", 0) > 1, "the keys have followed")
    assert [one["name"] for one in status["organisations"]] == ["clinic", "lab", "port"]
    assert [one["name"] for one in status["chain"]["validators"]] == ["clinic", "lab", "notary", "port"]
    assert 3 * len(servers[0].containers()) == 2 * containers > 0, "of three workloads, the expelled one's has ended"
    await founders.types(d, "5. Use it").ends()


def _signing(status: Obj) -> list[str]:
    return [one["name"] for one in status["chain"]["validators"] if one["signs"]]


def test_on_an_outside_chain_killed_commands_resume_and_a_further_machine_joins() -> None:
    with _with_the_package(2) as (founders, _):
        asyncio.run(_outside(founders))


async def _outside(founders: Founders) -> None:
    (a, b, *_), chain = founders.organisations.operators, founders.organisations.cluster.chain
    chain.start()
    await chain.until_it_answers()
    killed = founders.types(a, "On an outside", DEFAULTS, RPC=chain.url)
    await chain.fund(await killed.shows(r"or more to (0x\w{40})"))
    await killed.shows("has ether")
    killed.kill()
    founding = founders.types(a, "On an outside", "clinic\n", RPC=chain.url)
    await chain.fund(await founding.shows(r"or more to (0x\w{40})"))
    await founding.ends()

    line = await founders.invites(a, "gpu-1", "Add a machine")
    assert await founders.invites(a, "gpu-1", "Add a machine") == line
    answers = f"{chain.url}\n\n{b.variables['ADDRESS']}\nwhatever-is-free\n"
    killed = founders.types(b, "3. Join", answers, LINE=line, VEIL_SECRET_RESERVE_PERCENT="10")
    await killed.shows("words: ")
    killed.kill()
    joining = founders.types(b, "3. Join", LINE=line)
    assert "nothing was approved" in await founders.types(a, "4. Approve", "zoo " * 6 + "\n", NAME="gpu-1").ends(3)
    await founders.admit(joining, "gpu-1", a)
    await chain.fund(await joining.shows(r"or more to (0x\w{40})"))
    await joining.ends()
    assert (await b.types("test -e $VEIL_DIR/reserve.json")).code == 0, "the killed command's setting holds"
    status = await founders.status(b, lambda status: "gpu-1" in status["organisations"][0]["nodes"], "it has joined")
    assert [(one["name"], one["nodes"]) for one in status["organisations"]] == [("clinic", ["clinic", "gpu-1"])]
    project = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "project"}}
    inherited = await b.types(f"echo '{json.dumps(project)}' | veil apply -f -; {SPEC.replace('city', 'project')}")
    assert status["organisations"][0]["id"] in inherited.out, inherited.err
