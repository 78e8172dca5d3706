"""Settles a simulated cluster, and makes the accidents that befall all of it."""

from dataclasses import replace

from tests.unit.secrecy.placement.simulator.fencing import LOOK_S, FencedWorld
from tests.unit.secrecy.placement.simulator.nodes import NODE, SETTINGS
from veil.secrecy.placement.winner.fencing import FENCE_LEASES

LEASE_S = SETTINGS.lease_s
PROMISE_S = FENCE_LEASES * LEASE_S + SETTINGS.renew_s + 2 * LOOK_S
"""With the moment until its holder looks, and until the observer does."""
BIG = replace(NODE, cpu_milli=20_000, memory_bytes=NODE.memory_bytes * 8, disk_bytes=NODE.disk_bytes * 8)


def settled(seed=3, **more):
    """A cluster whose replicas have run for a while, and the node that runs most of them."""
    world = FencedWorld(seed, **({"replicas": (4, 3), "policy": "Spread", "capacity": BIG} | more))
    world.until(world.all_run_once, 60)
    world.pass_s(LEASE_S + 2)
    return world, max(world.runs, key=lambda number: len(world.runs[number]))


def nothing_is_reached(world):
    world.split([0], [1], [2], [3])


def the_chain_is_away(world):
    world.chain_cut |= {0, 1, 2, 3}


def the_committee_is_away(world):
    """Two of its three members, so that nobody can decide anything."""
    for number in (0, 1):
        world.stop(number)


def all_processes_restart(world):
    for number in range(4):
        world.stop(number)
    world.pass_s(2)
    for number in range(4):
        world.start(number)
