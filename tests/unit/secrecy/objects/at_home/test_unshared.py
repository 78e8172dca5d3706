"""A workload that lists only its owner is sealed without shares, and its demand is blank or missing."""

import pytest

from tests.unit.secrecy.objects.at_home.clinic import CLINIC, LAB, OLDER, SPACE, both_pieces, clinic, listing, slots_in
from tests.unit.secrecy.objects.world import namespace, valid
from veil.api.fits.trials import trial_of, workload_of
from veil.cluster.chain.records import role_id
from veil.errors import ConfigInvalid, FheUnavailable
from veil.model.manifest.validation.validate import validate_object
from veil.model.store.projection import Projection
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Envelope, Resources, object_id
from veil.model.wire.peers.restrictions import Restriction
from veil.secrecy.access.access import Access
from veil.secrecy.ceremony.epoch_admin import activate, left_behind

ORGANISATION = "0x" + "4" * 40
own_and_open = pytest.mark.parametrize(("listed", "is_shared"), [((CLINIC,), False), ((CLINIC, LAB), True)], ids=["own", "open"])


@pytest.mark.parametrize(
    ("of_namespace", "of_workload", "is_shared"),
    [
        ((), (CLINIC,), False),
        ((CLINIC,), (), False),
        ((CLINIC, LAB), (CLINIC,), False),
        ((), (), True),
        ((), (LAB,), True),
        ((CLINIC, LAB), (), True),
        ((CLINIC,), (CLINIC, LAB), True),
    ],
)
async def test_only_a_list_with_nothing_but_the_owner_withholds_shares_and_demand(of_namespace, of_workload, is_shared):
    async with clinic() as world:
        await world.set_namespace(*of_namespace)
        await world.apply(listing(*of_workload))
        assert world.envelope().unshared != is_shared
        assert (world.shared_pieces(), len(world.demands())) == ((both_pieces(1), 1) if is_shared else (set(), 0))


@pytest.mark.parametrize("is_founded", [True, False])
async def test_a_founded_cluster_knows_the_owner_s_role_by_the_id_of_its_organisation(monkeypatch, is_founded):
    async with clinic() as world:
        await world.first.chain.grant_role("TEAM", CLINIC)
        await world.first.chain.set_namespace_owner_role(SPACE, role_id("TEAM"))
        await world.first.chain.set_home_peers(SPACE, [world.first.identity.peer_id])
        monkeypatch.setattr(Projection, "council", lambda projection: "0x" + "c" * 40 if is_founded else None)
        monkeypatch.setattr(Projection, "organisation_of", lambda _, account: ORGANISATION if account == CLINIC else account)
        await world.apply(listing(ORGANISATION))
        assert (world.shared_pieces(), len(world.demands())) == ((set(), 0) if is_founded else (both_pieces(1), 1))


async def test_the_account_of_a_machine_that_its_owner_has_removed_widens_no_list(monkeypatch):
    machine = "0x" + "5" * 40
    role = b"r" * 32
    monkeypatch.setattr(Projection, "council", lambda projection: "0x" + "c" * 40)
    async with clinic() as world:
        with world.first.projection.batch() as writer:
            writer.put_owner_role(CLINIC, role)
            writer.put_role(role, machine, held=True)
            writer.put_organisation(machine, CLINIC)
        await world.apply(listing(CLINIC, machine))
        with world.first.projection.batch() as writer:
            writer.put_role(role, machine, held=False)
        await world.complete()
        assert (world.envelope().unshared, world.parts_with_shares()) == (True, [])


async def test_a_restriction_that_leaves_nobody_on_the_list_adds_no_shares():
    async with clinic() as world:
        await world.set_namespace(CLINIC)
        await world.apply(listing())
        live = await world.read("Namespace", "", "default")
        await world.first.writer.apply(valid(namespace() | {"spec": live["spec"] | {"organisations": [LAB]}}), live)
        await world.settle()
        narrowed = Restriction(namespace=SPACE, uid=bytes(16), number=1, organisations=(bytes.fromhex(CLINIC[2:]),))
        world.first.projection.restrict({SPACE: narrowed})
        await world.first.writer.demands.complete([world.keys])
        assert world.parts_with_shares() == []


async def test_two_own_nodes_get_a_demand_that_is_the_same_for_any_figures():
    async def slots(*listed, cpu):
        workload = listing(*listed)
        workload["spec"]["template"]["containers"][0]["resources"]["requests"]["cpu"] = cpu
        await world.apply(workload)
        (demand,) = world.demands()
        assert demand.resources == world.envelope().resources
        return slots_in(world.blob(demand.demand))

    async with clinic(machines=2) as world:
        assert await slots(CLINIC, cpu="1") == await slots(CLINIC, cpu="8")
        assert world.shared_pieces() == set()
        assert await slots(cpu="1") != await slots(cpu="8")


@pytest.mark.parametrize("machines", [1, 2])
async def test_a_key_renewal_adds_no_shares(machines):
    async with clinic(machines=machines) as world:
        await world.apply(listing(CLINIC))
        await world.publish_epoch()
        await world.complete()
        assert world.shared_pieces() == set()
        demands = [slots_in(world.blob(demand.demand)) for demand in world.demands()]
        assert demands == demands[:1] * 2 * (machines - 1)
        assert (len(demands), await world.complete()) == (2 * (machines - 1), 0)


async def test_without_its_guard_a_key_renewal_would_add_shares(monkeypatch):
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        await world.publish_epoch()
        monkeypatch.setattr(Access, "withholds_shares", lambda access, workload: False)
        await world.complete()
        assert world.shared_pieces() == both_pieces(1, 2)


@pytest.mark.parametrize("machines", [1, 2])
async def test_a_rotation_waits_only_for_workloads_that_may_leave(machines):
    async with clinic(machines=machines) as world:
        await world.apply(listing(CLINIC))
        await world.publish_epoch()
        assert not left_behind(world.first.projection, 2)
        assert await activate(world.first.chain, world.first.projection, 2) == [1]
    async with clinic(machines=machines) as world:
        await world.apply(listing(CLINIC, LAB))
        await world.publish_epoch()
        with pytest.raises(ConfigInvalid, match="1 of 1 workloads have no demand"):
            await activate(world.first.chain, world.first.projection, 2)


@own_and_open
async def test_a_cronjob_and_its_run_follow_the_list(listed, is_shared):
    job = listing(*listed, parallelism=1)
    job["spec"]["template"]["restartPolicy"] = "Never"
    cronjob = job | {"kind": "CronJob", "spec": {"schedule": "* * * * *", "workload": {"spec": job["spec"]}}}
    async with clinic() as world:
        await world.apply(cronjob)
        await world.apply(workload_of(await world.read("CronJob")))
        assert (world.shared_pieces(), len(world.demands())) == ((both_pieces(1), 1) if is_shared else (set(), 0))


@own_and_open
async def test_a_trial_follows_the_list(listed, is_shared):
    async with clinic() as world:
        await world.first.writer.apply(trial_of(workload_of(validate_object(listing(*listed))), "hello", 2), None)
        await world.complete()
        assert world.envelope().trial
        assert bool(world.shared_pieces()) == bool(world.demands()) == is_shared


@own_and_open
@pytest.mark.parametrize("is_own_list", [True, False])
async def test_a_pool_follows_the_list(listed, is_shared, is_own_list):
    accounts = tuple(bytes.fromhex(account[2:]) for account in listed if is_own_list)
    pool = Envelope(kind="Workload", namespace="default", name="pool", uid=bytes(16), pool=True, organisations=accounts)
    async with clinic() as world:
        await world.set_namespace(*(() if is_own_list else listed))
        await world.first.writer.create_without_template(pool, Resources(containers={"": ContainerResources(cpu_milli=500)}))
        await world.complete()
        pool_id = object_id("default", "pool")
        assert bool(world.shared_pieces(pool_id)) == bool(world.demands(pool_id)) == is_shared


@pytest.mark.parametrize(("listed", "is_shared"), [((CLINIC,), False), ((CLINIC, LAB), True), ((), True)])
async def test_without_keys_a_workload_is_accepted_and_the_first_epoch_adds_shares_if_it_may_leave(listed, is_shared):
    async with clinic(has_keys=False) as world:
        await world.apply(listing(*listed))
        row = world.row()
        assert (world.envelope().unshared, world.shared_pieces()) == (True, set())
        await world.publish_epoch()
        await world.complete()
        assert (world.shared_pieces(), len(world.demands())) == ((both_pieces(1), 1) if is_shared else (set(), 0))
        assert world.row() == row


async def test_a_namespace_that_awaits_its_owner_gets_no_shares():
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        lab = world.nodes[1]
        world.ledger.asks_consent = False
        await world.first.chain.set_namespace_owner(SPACE, LAB)
        await world.complete()
        access = Access(world.first.projection)
        assert world.first.projection.namespace(SPACE).awaits_owner
        assert (access.withholds_shares(world.envelope()), world.parts_with_shares()) == (True, [])
        await lab.chain.set_home_peers(SPACE, [world.first.identity.peer_id])
        await world.settle()
        assert not access.withholds_shares(world.envelope()), "the list names another organisation than the new owner"


async def test_below_the_least_version_the_committee_gets_its_shares():
    async with clinic(least_version=OLDER) as world:
        await world.apply(listing(CLINIC))
        assert (world.envelope().unshared, world.shared_pieces(), len(world.demands())) == (False, both_pieces(1), 1)


async def test_below_the_least_version_a_workload_needs_keys():
    async with clinic(least_version=OLDER, has_keys=False) as world:
        with pytest.raises(FheUnavailable, match="nothing was sent"):
            await world.first.writer.apply(valid(listing(CLINIC)), None)
        assert world.row() is None


async def test_the_former_owner_s_node_gives_out_no_shares_after_an_accepted_hand_over():
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        await world.first.chain.set_namespace_owner(SPACE, LAB)
        await world.nodes[1].chain.set_namespace_owner(SPACE, LAB)
        await world.complete()
        assert (world.first.projection.namespace(SPACE).homes, world.demands()) == ((), [])
        assert world.parts_with_shares() == []


def single_run():
    job = listing(parallelism=1)
    job["spec"]["template"]["restartPolicy"] = "Never"
    return job


@pytest.mark.parametrize("has_run", [False, True])
async def test_work_that_runs_at_most_once_gets_no_shares_after_a_run_that_no_committee_heard_of(has_run):
    async with clinic(has_keys=False) as world:
        world.first.writer.demands._has_run = lambda *template: has_run
        await world.apply(single_run())
        assert world.envelope().steering.once
        await world.publish_epoch()
        await world.complete()
        assert world.parts_with_shares() == ([] if has_run else ["resources", "template"])


async def test_work_that_has_shares_gets_those_of_the_next_epoch_after_a_run():
    async with clinic(has_keys=False) as world:
        await world.apply(single_run())
        await world.publish_epoch()
        await world.complete()
        world.first.writer.demands._has_run = lambda *template: True
        await world.publish_epoch()
        await world.complete()
        assert world.shared_pieces() == both_pieces(1, 2)
