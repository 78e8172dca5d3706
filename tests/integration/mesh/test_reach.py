"""A member tries where it reaches another one, and nothing else."""

import random
import socket

import pytest
import trio

from tests.integration.mesh import sites
from veil.cluster.mesh.meshd import reach
from veil.cluster.mesh.meshd.reach import Announcer
from veil.cluster.mesh.messages import REACH_PROTOCOL, Reached, TryMe

pytestmark = pytest.mark.mesh


async def nobody(_: object) -> None:
    """There is no parent to tell."""


def reach_of(site: sites.Site) -> Announcer:
    return Announcer(site.host, (), nobody, local=True, registered=site.links.registered, rng=random.Random(1))


async def ask(site: sites.Site, other: sites.Site, *addresses: str) -> Reached:
    wire = await site.host.open(other.peer, REACH_PROTOCOL)
    await wire.write(TryMe(addresses=addresses))
    return await wire.read_head(Reached)


def test_only_addresses_of_the_registry_are_tried_and_only_now_and_then(tmp_path):
    async def scenario():
        with socket.create_server(("127.0.0.1", 0)) as bystander:
            bystander.settimeout(0)
            elsewhere = f"/ip4/127.0.0.1/tcp/{bystander.getsockname()[1]}"
            async with sites.connected_sites(tmp_path, 2) as (a, b):
                for site in (a, b):
                    reach_of(site)
                (here,) = a.host.addresses()
                answer = await ask(a, b, here, elsewhere)
                assert (answer.tried, answer.reached) == ((here,), (here,))
                answer = await ask(a, b, elsewhere)
                assert answer.tried == ()
                with pytest.raises(BlockingIOError):
                    bystander.accept()
                answers = [await ask(a, b, here) for _ in range(6)]
                assert [bool(answer.tried) for answer in answers] == [True] * 3 + [False] * 3

    sites.play(scenario)


def test_an_address_where_somebody_else_answers_is_not_reached(tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 3) as (a, b, c):
            reach_of(b)
            (wrong,) = c.host.addresses()
            b.links.set_peers({a.peer: [wrong], c.peer: [wrong]}, b.nursery)
            answer = await ask(a, b, wrong)
            assert (answer.tried, answer.reached) == ((wrong,), ())

    sites.play(scenario)


def test_nothing_is_dialled_for_one_peer_while_another_ones_addresses_are(tmp_path, monkeypatch):
    async def scenario():
        async with sites.connected_sites(tmp_path, 3) as (a, b, c):
            reach_of(c)
            dialled, go_on = [], trio.Event()

            async def answers(peer, address):
                dialled.append(peer)
                await go_on.wait()
                return True

            monkeypatch.setattr(c.host, "probe_address", answers)
            (here,), (there,) = a.host.addresses(), b.host.addresses()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(ask, a, c, here)
                await sites.until(lambda: dialled == [a.peer])
                with trio.move_on_after(0.5):
                    await ask(b, c, there)
                assert dialled == [a.peer]
                go_on.set()
                assert (await ask(b, c, there)).reached == (there,)

    sites.play(scenario)


def test_the_node_is_told_who_reached_it_and_who_did_not(tmp_path, monkeypatch):
    monkeypatch.setattr(reach, "LOOK_S", 0.05)
    said = []

    async def tell(published):
        said.append({trial.peer: trial.reached for trial in published.trials})

    async def scenario():
        async with sites.connected_sites(tmp_path, 3) as (a, b, c):
            for site in (b, c):
                reach_of(site)

            async def answers(peer, address):
                return False

            monkeypatch.setattr(c.host, "probe_address", answers)
            own = Announcer(a.host, (), tell, local=True, registered=a.links.registered, rng=random.Random(1))
            a.nursery.start_soon(own.run)
            await sites.until(lambda: len(said) == 2)
            assert said == [{}, {b.peer: tuple(a.host.addresses()), c.peer: ()}]

    sites.play(scenario)
