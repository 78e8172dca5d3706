"""Where a peer is, by its key and not by its word."""

import pytest
import trio

from tests.integration.mesh import sites
from veil.cluster.mesh.addresses import parse_place
from veil.cluster.mesh.meshd.dialling import first_to_answer, resolve
from veil.cluster.mesh.meshd.whereabouts import Whereabouts
from veil.errors import MeshUnavailable

pytestmark = pytest.mark.mesh


def test_addresses_count_where_the_peer_answers_with_its_key(tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 3) as (a, b, c):
            (of_b,), (of_c,) = b.host.addresses(), c.host.addresses()
            said = {b.peer: (of_b, of_c, "/ip4/127.0.0.2/tcp/1"), c.peer: (of_b,), a.peer: ()}
            where = Whereabouts(a.host, said.__getitem__)
            assert await where.of(b.peer) == ("127.0.0.1",)
            assert await where.of(c.peer) == ("127.0.0.1",), "its connection is proof, too"
            await a.host.cut_off(c.peer)
            assert await Whereabouts(a.host, said.__getitem__).of(c.peer) == ()

    sites.play(scenario)


def test_names_lead_no_other_machine_back_to_itself():
    async def scenario():
        place = parse_place("/dns4/localhost/tcp/4001")
        assert [one.host for one in await resolve(place)] == ["127.0.0.1"]
        with pytest.raises(MeshUnavailable, match="leads to this machine itself"):
            await resolve(place, away=True)

    trio.run(scenario)


@pytest.mark.parametrize("host", ["dns/a..b", f"dns/{'a' * 64}", "ip6/::1%é", "ip6/::1%a..b"])
def test_a_members_malformed_address_only_fails_its_dial(host):
    with pytest.raises(MeshUnavailable):
        trio.run(first_to_answer, [parse_place(f"/{host}/tcp/1")])
