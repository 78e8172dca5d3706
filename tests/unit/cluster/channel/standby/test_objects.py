"""The writer of objects, with its sealed parts, copies and demands, needs neither a block nor a third machine."""

import itertools

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.fhe import FakeEncryptor
from tests.unit.cluster.channel.standby.founders import founded
from tests.unit.secrecy.objects.world import EPOCH, HELLO, namespace, valid
from veil.errors import ChainStands
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes.jobs import workload_of
from veil.model.rollout.instance import desired_of
from veil.model.store.objects import RV_BLOCK, ObjectStore
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.names.keys import NameKeys
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.sealing import EpochKeys
from veil.secrecy.objects.writer import ChainWriter, WriterLookups

pytestmark = pytest.mark.looptime
NAMED = {"name": "hello", "namespace": "default"}


class HomeNode:
    def __init__(self, founders):
        self.founders, node, counter = founders, founders.alpha.node, itertools.count(1, RV_BLOCK)
        committee = tuple(machine.node.peer for machine in founders.machines[:3])
        keys = EpochKeys(epoch=EPOCH, committee=committee, threshold=2, encryptor=FakeEncryptor(EPOCH))
        self.store = ObjectStore(None, reserve_rv=lambda count: next(counter))
        acting, contents = (
            ActingHome(node.mesh, node.projection, LoopClock()),
            Contents(node.mesh, node.identity, node.projection),
        )
        name_keys = NameKeys(None, node.identity, node.mesh, node.projection)
        lookups = WriterLookups(
            acting=acting, name_keys=name_keys, keys=lambda: keys, next_generation=founders.alpha.switch.next_generation
        )
        shared = {"mesh": node.mesh, "projection": node.projection, "store": self.store}
        self.writer = ChainWriter(
            identity=node.identity, chain=node.chain, objects=founders.alpha.switch, lookups=lookups, **shared
        )
        self.claims = ClaimWriter(self.writer, contents=contents, **shared)
        self.reader = ChainReader(self.store, node.projection, contents, node.mesh)

    async def read(self, kind):
        await self.reader.sync()
        return self.store.find(kind, "default", "hello")

    async def apply(self, obj, **status):
        live = await self.read(obj["kind"])
        status = (live or {}).get("status", {}) | status
        await self.writer.apply(Admitted.of({**obj, "spec": valid(obj).spec, "status": status}), live)
        return await self.read(obj["kind"])


@pytest.fixture
async def founders(tmp_path):
    async with founded(tmp_path) as running:
        yield running


@pytest.fixture
async def home(founders):
    yield (node := HomeNode(founders))
    node.store.close()


def job(**spec):
    pods = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "busybox"}]}
    return workload_of({"metadata": dict(NAMED), "spec": {"template": {"spec": pods}, **spec}})


def holding(kind, value):
    return {"apiVersion": "veil.dev/v1alpha1", "kind": kind, "metadata": dict(NAMED), "spec": {"data": {"key": value}}}


async def test_secrets_and_jobs_change_and_a_finished_job_stays_finished(home):
    await home.apply(job())
    await home.apply(job(), ended=WorkOutcome(1, 1, "AllSucceeded", 1_700_000_000).to_status())
    home.founders.cut_off(home.founders.gamma)
    home.founders.world.network.partition(
        [machine.node.peer for machine in home.founders.machines[:2]],
        [home.founders.second.node.peer, home.founders.gamma.node.peer],
    )
    assert desired_of(await home.apply(job(backoffLimit=9))).is_over
    demand = home.writer.demands.find(HELLO, EPOCH)
    for kind, value in itertools.product(("Secret", "ConfigMap"), ("b2xk", "bmV3")):
        assert (await home.apply(holding(kind, value)))["spec"]["data"] == {"key": value}
    assert await home.writer.delete(await home.read("ConfigMap"))
    await home.founders.go_on()
    assert home.founders.alpha.channel.unrecorded() == []
    assert home.writer.demands.find(HELLO, EPOCH) == demand
    assert desired_of(await home.read("Workload")).is_over
    assert ((await home.read("Secret"))["spec"]["data"], await home.read("ConfigMap")) == ({"key": "bmV3"}, None)


async def test_a_refused_deletion_of_a_namespace_leaves_the_records_of_its_backups(home, monkeypatch):
    monkeypatch.setattr("veil.secrecy.objects.claims.writer.is_record", lambda obj: True)
    await home.apply(holding("ConfigMap", "record"))
    home.founders.cut_off(home.founders.gamma)
    with pytest.raises(ChainStands):
        await home.claims.delete(namespace())
    assert await home.read("ConfigMap") is not None
