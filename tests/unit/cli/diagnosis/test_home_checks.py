"""`veil doctor` names the workloads that list only their owner, and that partners could still open."""

from unittest.mock import Mock, patch

import pytest

from tests.unit.secrecy.objects.at_home.clinic import CLINIC, LAB, OLDER, clinic, listing
from veil.cli.diagnosis import home_checks
from veil.errors import Forbidden, NotFound
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.secrecy.access.exposed_workloads import exposed_workloads

RESEAL = "run `kubectl rollout restart` for each, and change their Secrets, because partners keep the old parts"
OF_THE_COMMITTEE = "these workloads list only their owner, but members of the committee could together open them: default/hello"


async def warnings(world, least_version=WORK_AT_HOME.version, *, peer=None):
    await world.read()
    items = exposed_workloads(world.first.projection, world.first.store, peer or world.first.identity.peer_id)
    with patch.object(home_checks, "policy_spec", return_value={"leastVersion": least_version}):
        return [(result.message, result.todo) for result in home_checks.findings(Mock(send=lambda call: {"items": items}))]


@pytest.mark.parametrize("listed", [(CLINIC,), (CLINIC, LAB), ()])
async def test_a_new_workload_is_not_named(listed):
    async with clinic(machines=2) as world:
        await world.apply(listing(*listed))
        assert await warnings(world) == []


async def test_a_stored_workload_is_named_to_its_owner_until_it_is_restarted():
    async with clinic(least_version=OLDER) as world:
        await world.apply(listing(CLINIC))
        raising = "update all nodes, and have the administrators run `veil policy set --least-version 0.10.0`"
        assert await warnings(world, "0.9.0") == [(OF_THE_COMMITTEE, f"{raising}; then {RESEAL}")]
        await world.set_least_version(WORK_AT_HOME.since)
        assert await warnings(world) == [(OF_THE_COMMITTEE, RESEAL)]
        assert await warnings(world, peer=world.nodes[1].identity.peer_id) == []
        restarted = listing(CLINIC)
        restarted["spec"]["template"]["metadata"] = {"annotations": {"kubectl.kubernetes.io/restartedAt": "2027-01-04T12:00:00Z"}}
        await world.apply(restarted)
        assert await warnings(world) == []


async def test_shares_count_after_the_list_is_narrowed_and_their_epoch_is_retired():
    async with clinic() as world:
        await world.set_namespace(CLINIC)
        await world.apply(listing())
        await world.set_namespace(CLINIC, LAB)
        await world.set_namespace(CLINIC)
        await world.publish_epoch()
        await world.first.chain.retire_epoch(1)
        assert world.envelope().unshared
        assert await warnings(world) == [(OF_THE_COMMITTEE, RESEAL)]
        await world.apply(listing(image="alpine"))
        assert await warnings(world) == []


async def test_a_home_node_of_another_organisation_is_named():
    async with clinic(machines=2) as world:
        await world.set_namespace(homes=(0, 1, 3))
        await world.apply(listing(CLINIC))
        ((message, todo),) = await warnings(world)
        assert message.endswith("but home nodes of other organisations (node-1) can open them: default/hello")
        assert todo == f"name only your own nodes in the namespace's homePeers; then {RESEAL}"


@pytest.mark.parametrize("error", [Forbidden, NotFound])
def test_an_older_node_or_a_user_without_the_right_gets_no_result(error):
    assert list(home_checks.findings(Mock(send=Mock(side_effect=error("no"))))) == []
