"""What becomes of an organisation's namespace when `veil join` is repeated, and when the organisation is expelled."""

from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.integration.chain.organisations.founded import Machine, founded_on
from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.identity import Identity
from veil.base.settings.loading import write_settings
from veil.base.types import Generation
from veil.cli.founding.machine import NewMachine
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.governance.upgrades import call_by_timelock
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.chain.organisations.voting import vote_instead
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.store.journal import Binding
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, Body, Envelope, Resources, namespace_id, object_id
from veil.node.founding.answers import OperatorAnswers
from veil.node.instances.claims import kept_data
from veil.node.instances.replicas import desired_instances
from veil.node.view import NodeView
from veil.secrecy.placement.rules.eligibility import find_workload

pytestmark = pytest.mark.chain


async def make_namespace(machine: Machine, name: str) -> None:
    await machine.chain.apply_object(KINDS["Namespace"], object_id(name, ""), Generation(0), b"as its operator wants it")


async def test_a_restored_machine_changes_nothing_of_its_namespace(dev_chain: DevChain, tmp_path: Path) -> None:
    async with founded_on(dev_chain) as founded:
        alpha, beta = founded["alpha"], await founded.join("beta", "alpha")
        alpha.identity.save(tmp_path / "peer.key")
        alpha.signer.save(tmp_path / "operator.key")
        write_settings(
            tmp_path,
            {"VEIL_NODE_NAME": "alpha", "VEIL_CHAIN_RPC": dev_chain.rpc_url, "VEIL_CONTRACT_ADDRESS": alpha.chain.registry},
        )

        async def is_own(name: str) -> bool:
            answers = OperatorAnswers(CHARTER, name, "192.0.2.1", 100, dev_chain.rpc_url, organisation=name)
            return await NewMachine(tmp_path, answers, no_systemd=True)._complete_namespace()

        await make_namespace(alpha, "alpha")
        assert await is_own("alpha")
        assert any(await alpha.chain.home_peers_digest(namespace_id("alpha"))), "an interrupted one gets its home node"
        await alpha.chain.set_home_peers(namespace_id("alpha"), [beta.identity.peer_id, alpha.identity.peer_id])
        await make_namespace(beta, "taken")
        head = await alpha.chain.read("head")
        assert [await is_own("alpha"), await is_own("taken")] == [True, False]
        assert await alpha.chain.read("head") == head


async def test_a_further_machine_learns_whose_a_namespace_is(dev_chain: DevChain, tmp_path: Path) -> None:
    async with founded_on(dev_chain) as founded:
        second = await founded.join("second", "alpha", kind=JoinKind.NODE)
        second.identity.save(tmp_path / "peer.key")
        second.signer.save(tmp_path / "operator.key")
        write_settings(
            tmp_path,
            {"VEIL_NODE_NAME": "second", "VEIL_CHAIN_RPC": dev_chain.rpc_url, "VEIL_CONTRACT_ADDRESS": second.chain.registry},
        )
        await make_namespace(founded["alpha"], "alpha")
        await make_namespace(await founded.join("beta", "alpha"), "taken")
        head = await second.chain.read("head")
        line = replace(LINE, kind=JoinKind.NODE)
        for name, is_own in (("alpha", True), ("taken", False), ("missing", None)):
            answers = OperatorAnswers(CHARTER, "second", "192.0.2.1", 100, dev_chain.rpc_url, line, organisation=name)
            assert await NewMachine(tmp_path, answers, no_systemd=True)._complete_namespace() is is_own
        assert await second.chain.read("head") == head


async def bound_workload(machine: Machine, namespace: str) -> Binding:
    await make_namespace(machine, namespace)
    envelope = Envelope(kind="Workload", namespace=namespace, name="web", uid=bytes(16), replicas=1)
    await machine.chain.apply_object(KINDS["Workload"], envelope.object_id, Generation(0), encode(envelope))
    return Binding(
        object_id=envelope.object_id,
        generation=Generation(1),
        replica=0,
        state="bound",
        template=encode(Body(spec={"template": {"containers": []}})),
        resources=encode(Resources(containers={})),
        expires_s=0,
        workload="web",
        namespace=namespace,
    )


async def test_nothing_of_an_expelled_organisation_runs_until_its_namespace_has_a_new_owner(dev_chain: DevChain) -> None:
    async with founded_on(dev_chain) as founded:
        alpha, beta = founded["alpha"], await founded.join("beta", "alpha")
        await founded.add("guest", Identity.generate(), LocalSigner.generate())
        makers = {"alpha": alpha, "guest": alpha, "beta": beta, "of-its-account": beta}
        bindings = [await bound_workload(machine, name) for name, machine in makers.items()]
        await beta.chain.set_namespace_owner(namespace_id("of-its-account"), beta.signer.address)
        for machine in (alpha, founded["guest"]):
            await machine.chain.set_namespace_owner(namespace_id("guest"), founded["guest"].signer.address)

        async def running() -> list[str]:
            with closing(await read_registry(alpha.chain)) as projection:
                names = [instance.namespace for instance in desired_instances(bindings, projection, caught_up=True).values()]
                view = NodeView(projection, lambda: None)
                assert [binding.namespace for binding in bindings if find_workload(view, binding.object_id)] == names
                assert len(kept_data(projection).homes) == len(bindings)
                return names

        assert await running() == list(makers)
        for machine in (alpha, beta):
            await machine.council.expel(beta.signer.address)
        assert await running() == ["alpha", "guest"]

        offer = alpha.chain.encode("setNamespaceOwner", namespace_id("beta"), alpha.signer.address)
        alpha.chain.on_forbidden = partial(vote_instead, alpha.chain)
        await call_by_timelock(alpha.chain, offer, "transfer", execute=False)
        await call_by_timelock(alpha.chain, offer, "transfer", execute=True)
        await alpha.chain.set_namespace_owner(namespace_id("beta"), alpha.signer.address)
        assert await running() == ["alpha", "guest", "beta"]
