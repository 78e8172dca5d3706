"""A home node shows its agent a reserved replica's sealed template, and still starts nothing without the keys."""

import pytest

from tests.unit.secrecy.placement.home.home_world import HomeWorld

OPEN = {"listed": (), "unshared": False}


@pytest.mark.parametrize(("homes", "is_shown"), [((0,), True), ((1,), False)], ids=["a home node", "another node"])
def test_only_a_home_node_has_the_template_before_the_keys(homes, is_shown):
    world = HomeWorld(homes=homes)
    holdings = world.nodes[0].core.holdings
    holdings.on_key_share = lambda sender, share: []
    web = world.apply("web", 1, **OPEN)
    world.until(lambda: any(binding.bound for binding in holdings.bindings()), 10)
    world.pass_s(world.settings.lease_s / 2)
    (binding,) = holdings.bindings()
    (for_agent,) = holdings.with_previews()
    assert (binding.state, binding.template, world.nodes_of(web)) == ("reserved", b"", [])
    assert (for_agent.state, bool(for_agent.template)) == ("reserved", is_shown)
