"""What administrators see and change of the policy: how long a shard keeps its coordinators, and which nodes take part."""

import pytest

from tests.integration.cli.registry_place import Place
from veil.base.settings.loading import load_settings
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.model.wire.policy import ClusterPolicy, write_policy

pytestmark = pytest.mark.chain


async def test_a_new_registry_counts_in_hours_and_an_older_one_is_changed(place: Place) -> None:
    assert (await place.node("policy", "get"))["terms"] == "hours"
    settings = load_settings(place.home, {})
    chain = RegistryChain(
        settings.rpc_urls, Address(settings.contract), place.admin_signer(), deploy_block=settings.contract_block
    )
    await chain.start()
    await chain.set_policy(write_policy(ClusterPolicy(finality="safe")))
    await chain.close()
    before = await place.node("policy", "get")
    assert (before["terms"], before["finality"]) == ("blocks", "safe")
    await place.refused(1, "is not 'hours'", "policy", "set", "--terms", "blocks")
    hours = await place.as_admin("policy", "set", "--terms", "hours")
    assert hours == await place.node("policy", "get") == {**before, "terms": "hours"}
    assert await place.as_admin("policy", "set", "--profile", "precise") == {**hours, "profile": "precise"}


async def test_a_least_version_waits_for_members_unless_it_is_forced(place: Place) -> None:
    new = await place.node("policy", "get")
    before = await place.as_admin("policy", "set", "--least-version", "none")
    assert new == {**before, "leastVersion": "0.10.0", "ownNodesFirst": True, "sealedByDefault": True}
    least = ("policy", "set", "--least-version", "0.3.0")
    await place.refused(2, "versions are unknown", *least)
    bound = await place.as_admin(*least, "--force")
    assert bound == await place.node("policy", "get") == {**before, "leastVersion": "0.3.0"}
    assert await place.as_admin("policy", "set", "--least-version", "none") == before
