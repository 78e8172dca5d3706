"""A wider list adds shares and restarts nothing. Only new parts take a workload back from the committee."""

import pytest

from tests.unit.secrecy.objects.at_home.clinic import CITY, CLINIC, LAB, OLDER, both_pieces, clinic, listing
from veil.api.kubernetes.revisions import hash_labels
from veil.client.rollouts import REPLICASETS, revisions_in, rolled_back
from veil.model.manifest.kubernetes.deployments import replica_set
from veil.model.wire.compatibility import WORK_AT_HOME


def parts_of(world):
    return world.row().template_generation, world.envelope().resources, world.envelope().template


async def listed(world):
    return (await world.read())["spec"]["placement"].get("organisations")


@pytest.mark.parametrize("machines", [1, 2])
@pytest.mark.parametrize("wider", [(CLINIC, LAB), ()], ids=["a partner", "all"])
async def test_a_wider_list_of_the_namespace_adds_shares_and_leaves_the_workload_alone(machines, wider):
    async with clinic(machines=machines) as world:
        await world.set_namespace(CLINIC)
        await world.apply(listing())
        row = world.row()
        await world.set_namespace(*wider)
        assert (world.row(), world.shared_pieces(), await world.complete()) == (row, both_pieces(1), 0)
        before = parts_of(world)
        await world.apply(listing(replicas=5))
        assert (parts_of(world), world.shared_pieces(), await listed(world)) == (before, both_pieces(1), None)


@pytest.mark.parametrize("machines", [1, 2])
@pytest.mark.parametrize("first_list", [(CLINIC,), ()], ids=["its own", "the namespace's"])
async def test_a_wider_list_of_the_workload_adds_shares_and_keeps_its_template(machines, first_list):
    async with clinic(machines=machines) as world:
        await world.set_namespace(CLINIC)
        await world.apply(listing(*first_list))
        before = parts_of(world)
        for wider, replicas in (([CLINIC, LAB], 2), ([CLINIC, LAB], 2), ([CLINIC, LAB], 5), ([CITY, CLINIC, LAB], 5)):
            await world.apply(listing(*wider, replicas=replicas))
            assert (parts_of(world), world.shared_pieces(), await listed(world)) == (before, both_pieces(1), wider)
            assert world.envelope().replicas == replicas


async def test_what_is_read_back_after_widening_gives_the_same_envelope():
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        await world.apply(listing(CLINIC, LAB))
        before = world.envelope()
        await world.apply(listing() | {"spec": (await world.read())["spec"]})
        assert world.envelope() == before


@pytest.mark.parametrize(
    "history", [[()], [(CLINIC, LAB)], [(CLINIC,), (CLINIC, LAB)]], ids=["no list", "a partner", "widened before"]
)
async def test_a_list_that_is_narrowed_to_the_owner_seals_anew(history):
    async with clinic() as world:
        for organisations in history:
            await world.apply(listing(*organisations))
        before = parts_of(world)
        await world.apply(listing(CLINIC))
        assert all(new != old for new, old in zip(parts_of(world), before, strict=True))
        assert (world.envelope().unshared, world.shared_pieces(), await listed(world)) == (True, set(), [CLINIC])


async def test_a_widened_list_that_loses_a_partner_begins_a_new_template():
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        await world.apply(listing(CLINIC, LAB, CITY))
        generation = world.row().template_generation
        await world.apply(listing(CLINIC, LAB))
        assert (world.row().template_generation > generation, await listed(world)) == (True, [CLINIC, LAB])


async def test_a_stored_workload_keeps_its_parts_until_its_next_template():
    async with clinic(least_version=OLDER) as world:
        await world.apply(listing(CLINIC))
        before = parts_of(world)
        await world.set_least_version(WORK_AT_HOME.since)
        await world.apply(listing(CLINIC, replicas=5))
        assert (parts_of(world), world.envelope().unshared) == (before, False)
        await world.apply(listing(CLINIC, image="alpine"))
        assert (world.envelope().unshared, world.shared_pieces()) == (True, set())


async def test_below_the_least_version_a_wider_list_stays_out_of_the_steering():
    async with clinic(least_version=OLDER) as world:
        await world.apply(listing(CLINIC))
        await world.apply(listing(CLINIC, LAB))
        assert (world.envelope().steering.organisations, world.row().template_generation) == ((), 2)
        assert await listed(world) == [CLINIC, LAB]


async def test_a_workload_that_drops_its_list_for_all_organisations_keeps_its_template():
    async with clinic() as world:
        await world.apply(listing(CLINIC))
        before = parts_of(world)
        await world.apply(listing())
        assert (world.shared_pieces(), await listed(world)) == (both_pieces(1), None)
        assert parts_of(world) == before


async def test_an_undo_keeps_the_list():
    async with clinic() as world:
        await world.apply(listing(image="first"))
        await world.apply(listing(CLINIC, image="second"))
        live, store = await world.read(), world.first.store
        listed = [replica_set(revision, hash_labels(revision, store), 0, {}) for revision in store.list("Revision")]
        _, undone = rolled_back(live, revisions_in(live, {REPLICASETS: listed}), 0)
        await world.apply(undone)
        assert undone["spec"]["template"]["containers"][0]["image"] == "first"
        assert ((await world.read())["spec"]["placement"]["organisations"], world.shared_pieces()) == ([CLINIC], set())


async def test_a_shared_workload_that_gets_its_owner_as_its_own_list_is_sealed_anew():
    async with clinic() as world:
        await world.apply(listing())
        await world.set_namespace(CLINIC)
        await world.apply(listing(CLINIC))
        assert (world.envelope().unshared, world.shared_pieces()) == (True, set())
