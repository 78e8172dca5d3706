"""Names, Services and NetworkPolicies of pods, in a cluster that enforces none at first, and then does."""

import asyncio
import json
import time
from collections.abc import AsyncIterator, Iterator
from ipaddress import IPv4Network
from pathlib import Path

import pytest
from msgspec import structs

from bench.kubernetes import daemons
from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.enforcement import enforce, is_enforcing, unenforceable
from bench.kubernetes.image import build_veil, load_veil
from tests.kubernetes import networked
from tests.kubernetes.given import GivenNamespace, eventually
from tests.kubernetes.networked import CLUSTER, PEERS_PORT, PORT, SERVER, NetworkedMember, service, wanted
from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.values import Destination
from veil.base.types import Obj, SystemRandom
from veil.features.kubernetes_member.kinds import NETWORK_POLICIES, PODS, SERVICES
from veil.features.kubernetes_member.marks import PodRole
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.network import networks, trial
from veil.features.kubernetes_member.network.routing import NO_PORTS
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.services.meeting import make_token
from veil.host.services.state import Meeting, ServedInstance, ServiceAddress
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import NamespacePolicies, OutsideNetwork, PolicyRule, ReadPolicy, RuledWorkload

PUBLIC, OTHER_PUBLIC = "203.0.113.1", "203.0.113.2"
"""The control plane's machine has these addresses too. They are kept for documentation, and count as the internet."""

WEB, DB = wanted("team-a", "web"), wanted("team-a", "db")
STRANGER, OWN = wanted("team-b", "web"), wanted("ours", "web", own=True)


@pytest.fixture(scope="module")
def image(cluster: Kubernetes) -> str:
    return load_veil(cluster, build_veil())


@pytest.fixture(scope="module")
def unenforced(cluster: Kubernetes) -> None:
    if is_enforcing(cluster):
        pytest.skip("an earlier test has made this cluster enforce NetworkPolicies")


@pytest.fixture(scope="module")
def enforced(cluster: Kubernetes) -> None:
    if why := unenforceable():
        pytest.skip(why)
    enforce(cluster)


@pytest.fixture
def outside(given: GivenNamespace) -> Iterator[str]:
    """Yields the private address of a server beside the cluster, which also answers at the public ones."""
    for address in (PUBLIC, OTHER_PUBLIC):
        given.cluster.control.run("ip", "address", "replace", f"{address}/32", "dev", "lo")
    with networked.program("-c", SERVER, "outside"):
        yield given.cluster.control.wire.address


@pytest.fixture
async def member(image: str, given: GivenNamespace, namespace: KubernetesNamespace) -> AsyncIterator[NetworkedMember]:
    allowed = Destination(IPv4Network(given.cluster.control.wire.address), "tcp", range(PORT, PORT + 1))
    made = NetworkedMember(given, namespace, image, [allowed])
    networked.apply_the_charts_policies(given)
    async with networked.following(made.networks):
        yield made


async def tried(given: GivenNamespace, namespace: KubernetesNamespace, image: str, gate_image: str = "") -> trial.TrialVerdict:
    networked.apply_the_charts_policies(given)
    given.kubectl("label", "--overwrite", "namespace", namespace.name, "pod-security.kubernetes.io/enforce=restricted")
    settings = KubernetesSettings(image=image, gate_image=gate_image)
    found = await trial.PolicyTrial(namespace, SystemRandom(), settings=settings).try_once()
    for resource in (PODS, NETWORK_POLICIES):
        left = (await namespace.list(resource, labels=PodRole.TRIAL.selector))["items"]
        assert [one for one in left if "deletionTimestamp" not in one["metadata"]] == []
    return found


@pytest.mark.usefixtures("unenforced")
async def test_the_trial_fails_without_an_enforcer(image: str, given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    assert await tried(given, namespace, image) == trial.NOT_ENFORCED


@pytest.mark.usefixtures("unenforced")
async def test_without_an_enforcer_own_pods_have_names_and_a_strangers_stays_at_its_gate(member: NetworkedMember) -> None:
    await member.start_gateway()
    member.learn([service("ours", "web", member.identity)])
    await member.create(STRANGER)
    await member.start(OWN, 1)
    await member.hears(OWN, {"tcp:web:80": "web", "udp:web:80": "web"})

    def waits_for_the_closed_port() -> bool:
        return "waiting for closed=" in member.given.kubectl("logs", STRANGER.key.text, "--container=veil-gate")

    await asyncio.to_thread(member.given.cluster.wait, "the gate", waits_for_the_closed_port)
    assert member.given.kubectl("get", "pod", STRANGER.key.text, "--output=jsonpath={.status.phase}") == "Pending"


@pytest.mark.usefixtures("enforced")
async def test_the_trial_passes_with_an_enforcer(image: str, given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    assert await tried(given, namespace, image) == trial.ENFORCED


@pytest.mark.usefixtures("enforced")
async def test_the_trial_runs_the_gates_image(image: str, given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    assert await tried(given, namespace, image, gate_image=image) == trial.ENFORCED
    assert await tried(given, namespace, image, gate_image=BUSYBOX_IMAGE) == trial.NO_GATE


@pytest.mark.usefixtures("enforced")
@pytest.mark.parametrize(
    "opening",
    [
        {"policyTypes": ["Ingress"], "ingress": [{}]},
        {"policyTypes": ["Egress"], "egress": [{"ports": [{"port": trial.KUBELET_PORT}]}]},
    ],
    ids=["ingress", "machine"],
)
async def test_the_trial_sees_one_way_that_is_open(
    image: str, given: GivenNamespace, namespace: KubernetesNamespace, opening: Obj
) -> None:
    await namespace.create(NETWORK_POLICIES, {"metadata": {"name": "the-administrators"}, "spec": {"podSelector": {}} | opening})
    assert await tried(given, namespace, image) == trial.NOT_ENFORCED


@pytest.mark.usefixtures("enforced")
async def test_pods_reach_their_namespace_and_the_internet_and_nothing_else(member: NetworkedMember, outside: str) -> None:
    node = await member.start_gateway()
    services = [service(one.namespace, one.workload, member.identity) for one in (WEB, DB, STRANGER, OWN)]
    member.learn([*services, service("team-a", "portless", member.identity, port=0)])
    alone = wanted("team-a", "job", ports=False)
    db, *_ = await asyncio.gather(
        member.start(DB),
        member.start(WEB, 1, first=[f"tcp:{outside}:{PORT}", f"tcp:{PUBLIC}:{PORT}"]),
        member.start(STRANGER, says="team-b"),
        member.start(OWN, 1, first=["syn:web:80"]),
        member.start(alone),
    )
    assert json.loads(member.given.kubectl("logs", WEB.key.text, "--container=first")) == ["nothing", "outside"]
    assert json.loads(member.given.kubectl("logs", OWN.key.text, "--container=first")) == ["open"]

    names = ("db", "db.team-a", "db.team-a.svc.cluster.local", "db-0.db.team-a")
    await member.hears(WEB, {f"{kind}:{name}:80": "db" for name in names for kind in ("tcp", "udp")})
    await member.hears(STRANGER, {"tcp:web:80": "team-b", f"tcp:{PUBLIC}:{PORT}": "outside"})
    await member.hears(OWN, {f"tcp:{outside}:{PORT}": "outside", f"syn:{outside}:6443": "nothing"})
    assert await member.ask(alone, f"tcp:{PUBLIC}:{PORT}", "tcp:db:80") == ["nothing", "no name"]

    routes = {one.called: one for one in member.gateway.gateway.routes}
    closed = [f"syn:{host}:{PORT}" for host in (db, node, outside)] + [f"syn:{daemons.SERVICES[1]}:443"]
    others = [f"syn:{routes['team-a/db'].address}:80", f"syn:{routes['team-a'].address}:53"]
    assert await member.ask(WEB, *closed, *others) == ["nothing"] * len(closed) + ["open", "open"]
    assert set(await member.ask(STRANGER, *closed, *others)) == {"nothing"}
    unknown = ["tcp:db:80", "tcp:db.team-a:80", "tcp:kubernetes.default.svc.cluster.local:443"]
    assert set(await member.ask(STRANGER, *unknown)) == {"no name"}
    assert await asyncio.to_thread(networked.answer_at, db, PORT) == ""

    assert await member.ask(WEB, "tcp:portless:80") == ["no name"]
    assert (
        await eventually("the notice", lambda: member.networks.notice(WEB.key)) == f"the name portless leads nowhere: {NO_PORTS}"
    )

    rule = PolicyRule(
        selected=None,
        anybody=False,
        workloads=(),
        networks=(OutsideNetwork(network=IPv4Network("0.0.0.0/0"), without=(IPv4Network(PUBLIC),)),),
        ports=(),
        resolves=True,
    )
    policy = ReadPolicy(selected=("web",), ingress=None, egress=(rule,))
    known = tuple(RuledWorkload(name=name, peers=(member.identity.peer_id,)) for name in ("web", "db"))
    member.learn(services, policies={"team-a": encode(NamespacePolicies(workloads=known, policies=(policy,)))})
    narrowed = {f"tcp:{host}:{PORT}": "nothing" for host in (PUBLIC, outside)} | {"tcp:db:80": "nothing"}
    await member.hears(WEB, narrowed | {f"tcp:{OTHER_PUBLIC}:{PORT}": "outside"})


@pytest.mark.usefixtures("enforced")
async def test_connections_go_both_ways_while_pods_move(
    member: NetworkedMember, outside: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(networks, "REFRESH_S", 2.0)
    await member.start_gateway()
    with networked.plain_node(tmp_path / "plain") as plain:
        me, other = member.identity.peer_id, plain.identity.peer_id
        there = ServedInstance(address="127.0.0.1", namespace="team-a", names=("db-1-0", "db"), own=False, instance=DB.key.text)
        plain.supervisor.tell([there])
        web, db = service("team-a", "web", member.identity, port=8081), service("team-a", "db", plain.identity)
        token = make_token(plain.identity, CLUSTER, (other, me), time.time())
        plain.learn([structs.replace(web, entrance=True), db], [ServiceAddress(peer=me, hosts=(), port=PEERS_PORT, token=token)])
        member.learn([web, db], [ServiceAddress(peer=other, hosts=(outside,), port=PEERS_PORT)])
        member.gateway.meet([Meeting(peer=other, hosts=(outside,), port=PEERS_PORT, token=token)])

        async def both_ways(says: str) -> None:
            async def is_reached() -> bool:
                return await asyncio.to_thread(networked.answer_at, "127.0.0.1", 8081) == says

            await member.hears(WEB, {"tcp:db:80": "outside", "udp:db:80": "outside", "udp:web:8081": says})
            await eventually("a connection from the plain node", is_reached)

        await member.start(WEB, says="before")
        await both_ways("before")

        await member.delete(WEB.key.text)
        await member.start(WEB, 1, says="moved")
        await both_ways("moved")

        addresses = {one.address for one in member.gateway.gateway.routes}
        await member.delete("node")
        await asyncio.to_thread(member.given.kubectl, "delete", "services", "--all")
        await member.start_gateway()
        await both_ways("moved")
        assert {one.address for one in member.gateway.gateway.routes} == addresses

    await member.delete(WEB.key.text)
    await member.networks.remove(WEB.key)

    async def is_tidy() -> bool:
        policies = await member.namespace.list(NETWORK_POLICIES, labels=PodRole.INSTANCE.selector)
        return not policies["items"] and not (await member.namespace.list(SERVICES))["items"]

    await eventually("the removal", is_tidy)
