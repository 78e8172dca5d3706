"""A node treats a namespace by who owns it, and not by the account that wrote an object there."""

from unittest.mock import AsyncMock

import pytest

from tests.unit.node.world import HELLO, OPERATOR
from tests.unit.secrecy.access.whole_node import whole_node
from veil.features.gitops.sync.cluster import owned_by

STRANGER, ORGANISATION = "0x" + "7" * 40, "0x" + "8" * 40
ROLE = b"r" * 32


def give_role(world, *, held):
    world.write(lambda writer: writer.put_owner_role(ORGANISATION, ROLE))
    world.write(lambda writer: writer.put_role(ROLE, OPERATOR, held=held))


@pytest.mark.parametrize(("owner", "is_accepted"), [(OPERATOR, True), (ORGANISATION, True), (STRANGER, False)])
async def test_allowed_owners_are_those_of_the_namespace(tmp_path, owner, is_accepted):
    async with whole_node(tmp_path, owners=(OPERATOR,)) as whole:
        whole.node.replicas.hosting.accepts = lambda workload: True
        give_role(whole.world, held=True)
        whole.world.transfer(owner)
        assert whole.node.replicas.placement.local.traits.accepts(HELLO) == is_accepted


async def test_an_organisations_namespace_reaches_its_private_git_server(tmp_path):
    async with whole_node(tmp_path) as whole:
        api = AsyncMock()
        api.find.side_effect = lambda resource, name: whole.world.store.find("Namespace", "", name)
        whole.world.transfer(ORGANISATION)
        for held in (True, False):
            give_role(whole.world, held=held)
            await whole.node.state.reader.sync()
            assert await owned_by(OPERATOR, api)("default") == held
            assert not await owned_by(STRANGER, api)("default")
