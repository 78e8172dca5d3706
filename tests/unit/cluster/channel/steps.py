"""Steps that tests of a hand-over, of an update and of a lying owner share."""

import sqlite3
from contextlib import closing, suppress

from tests.doubles.mesh.faults import Drop
from tests.unit.cluster.channel.world import CONTRACT, HALF, WEB, WORKLOAD, envelope
from veil.cluster.channel.drafting import ObjectChange, draft
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.channel.spreading import CERTIFIED
from veil.errors import VeilError
from veil.model.wire.channel import Attested, Row
from veil.model.wire.codec import encode

ROW = Row(WORKLOAD, WEB, generation=2, envelope=envelope(), template_generation=2, template_block=1, template_seed=bytes(32))


def isolate(founders, one, *others):
    """Keeps from ``one`` all that ``others`` know, until the network heals."""
    for other in others:
        founders.world.network.afflict(Drop(sender=other.node.peer, receiver=one.node.peer))


async def write_as_released(founders, *holders):
    """Gives ``holders`` a change by alpha's second machine, as 0.9.0 has certified it. Returns its row."""
    machine = founders.second
    block = machine.projection.tip().number
    change = ObjectChange(WORKLOAD, WEB, machine.row().generation, envelope(replicas=7))
    ledger = machine.channel.ledgers.of(HALF)
    update = draft(ledger, [change], machine.projection, generation=block, block=block, standby=True).update
    seats = [ChannelSignatures(31337, CONTRACT, seat.node.signer) for seat in (founders.beta, founders.gamma)]
    signature = await ChannelSignatures(31337, CONTRACT, machine.node.signer).write(update)
    attested = Attested(update=update, signature=signature, receipts=tuple([await seat.receive(update) for seat in seats]))
    for holder in holders:
        holder.channel.ledgers.take(attested)
    return holders[0].row()


async def accepts(node, attested):
    with suppress(VeilError):
        await node.mesh.request(node.peer, CERTIFIED, encode(attested))
    return node.replicas() is not None


def as_released(path):
    """Turns a closed journal into one of version 1."""
    with closing(sqlite3.connect(path)) as database:
        database.executescript("DROP TABLE unchecked; DROP TABLE joined; DROP TABLE beginning; PRAGMA user_version = 1")


async def update_to_this_release(world, node):
    await node.end()
    as_released(node.directory / "channel.db")
    node.open()
    await world.settle()
    await node.channel.sync()
