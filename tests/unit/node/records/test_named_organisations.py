"""A list of organisations goes from a manifest to the chain and back, and its author hears where Secrets can go."""

import pytest

from tests.unit.node.records.home import YOU, Home, a_home, claim, deployment
from tests.unit.secrecy.objects.world import namespace
from veil.api.targets import Options, parse_target
from veil.base.types import Obj
from veil.client.requests import MERGE
from veil.errors import ManifestInvalid
from veil.model.store.organisations import organisations_for
from veil.model.wire import compatibility
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import KINDS, object_id, read_envelope
from veil.model.wire.signed import sign
from veil.model.wire.steering import ORGANISATIONS_MAX

pytestmark = pytest.mark.looptime

OWN, PARTNER = "0x" + "11" * 20, "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
NOTE = "veil.dev/organisations"


def web(*accounts: str, claims: tuple[str, ...] = ()) -> Obj:
    made = deployment("web", *claims)
    made["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "login", "optional": True}}]
    made["metadata"]["annotations"] = {NOTE: ", ".join(accounts)} if accounts else {}
    return made


def show_nodes(home: Home, *operators: str) -> None:
    for number, operator in enumerate(operators):
        status = {"phase": "Active", "operator": operator, "version": "0.8.0"}
        home.store.put({"apiVersion": "v", "kind": "Node", "metadata": {"name": f"n{number}"}, "spec": {}, "status": status})


async def set_default(home: Home, accounts: list[str] | None) -> Obj:
    where, change = parse_target(f"/apis/{namespace()['apiVersion']}/namespaces/default"), {"spec": {"organisations": accounts}}
    await home.verbs.patch(YOU, where, MERGE, change, Options(manager="test"))
    await home.read()
    return home.verbs.read(YOU, where)


def on_chain(home: Home) -> list[str]:
    projection = home.world.nodes[2].projection
    row = projection.object(KINDS["Workload"], object_id("default", "web"))
    assert row is not None
    return [f"0x{one.hex()}" for one in organisations_for(projection, read_envelope(row.envelope))]


async def test_an_annotation_reaches_every_node_and_is_shown_again() -> None:
    async with a_home(compatibility.NAMED_ORGANISATIONS.since) as home:
        await home.apply(web(OWN, PARTNER.lower()))
        assert on_chain(home) == [OWN, PARTNER.lower()]
        assert home.get("web", "Deployment")["metadata"]["annotations"][NOTE] == f"{OWN},{PARTNER}"
        blocks = len(home.world.ledger.blocks)
        await home.apply(web(OWN, PARTNER.lower()))
        assert len(home.world.ledger.blocks) == blocks


async def test_the_list_of_a_namespace_counts_for_a_workload_that_is_there_already() -> None:
    async with a_home(compatibility.NAMED_ORGANISATIONS.since) as home:
        await home.apply(web())
        assert (await set_default(home, [PARTNER]))["spec"]["organisations"] == [PARTNER]
        assert on_chain(home) == [PARTNER.lower()]
        assert "organisations" not in (await set_default(home, None))["spec"]
        assert on_chain(home) == []


async def test_a_list_waits_for_the_least_version() -> None:
    async with a_home(compatibility.PLACEMENT_RULES.since) as home:
        for write in (home.apply(web(OWN)), set_default(home, [OWN])):
            with pytest.raises(ManifestInvalid, match=r"before 0\.8\.0, which do not know organisations"):
                await write


async def test_a_list_has_accounts_and_at_most_organisations_max() -> None:
    accounts = ["0x" + f"{number:02}" * 20 for number in range(ORGANISATIONS_MAX + 1)]
    async with a_home(compatibility.NAMED_ORGANISATIONS.since) as home:
        await home.apply(web(*accounts[1:]))
        for wrong, why in ((accounts, "8"), (["acme"], "must be an Ethereum address")):
            with pytest.raises(ManifestInvalid, match=why):
                await home.apply(web(*wrong))


@pytest.mark.parametrize(
    ("operators", "own", "default", "warning"),
    [
        ((OWN, PARTNER), (), None, "the Secrets of web can go to a node of any organisation"),
        ((OWN, OWN), (), None, ""),
        ((OWN, PARTNER), (OWN,), None, ""),
        ((OWN, PARTNER), (), [OWN], ""),
        ((OWN,), (OWN, PARTNER), None, f"the organisation {PARTNER} has no Active node"),
    ],
)
async def test_the_author_is_warned(
    operators: tuple[str, ...], own: tuple[str, ...], default: list[str] | None, warning: str
) -> None:
    async with a_home(compatibility.NAMED_ORGANISATIONS.since) as home:
        await set_default(home, default)
        show_nodes(home, *operators)
        assert [text.partition(":")[0] for text in await home.apply(web(*own))] == ([warning] if warning else [])


@pytest.mark.parametrize(("named", "starts"), [(OWN, True), (PARTNER, False)])
async def test_a_claim_gets_no_node_outside_the_list_whatever_a_coordinator_reports(named: str, starts: bool) -> None:
    async with a_home(compatibility.NAMED_ORGANISATIONS.since) as home:
        there = home.world.nodes[1]
        info = NodeInfo(peer=there.identity.peer_id, sequence=1, name="n1", addresses=())
        await there.chain.publish_node_info(there.identity.peer_id, encode(sign(there.identity, there.chain.cluster, info)))
        await home.apply(claim("files"), web(named, claims=("files",)))
        assert (await home.start("web") is not None) is starts
