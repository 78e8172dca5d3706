"""What a simulated cluster is made of: how bad its world is, its chain with a fence, and machines that crash."""

import os
from collections import Counter
from dataclasses import replace
from random import Random as Dice

from tests.doubles.fhe import bits_of
from tests.unit.secrecy.placement.simulator.doubles import (
    CLUSTER,
    FIRST_BLOCK,
    GIB,
    DiceRandom,
    MemoryJournal,
    MemoryPads,
    Reports,
    SimpleCapacity,
    StaticView,
    identity_of,
    parts_of,
)
from veil.base.types import SHARDS, Figures
from veil.cluster.chain.administration import TURN_S
from veil.model.store.rows import LogRow
from veil.model.store.terms import term_of
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import DEV

SETTINGS = replace(
    DEV,
    lease_s=8.0,
    reserve_s=6.0,
    tick_s=0.4,
    finality="safe",
    cover_tick_s=0.0,
    backoff_max_s=8.0,
    waiting_max_s=8.0,
    offer_s=3.0,
    release_s=5.0,
)
FINAL_LAG = 1
DRAIN_AT_S = 12.0
SMALL = Figures(cpu_milli=500, memory_bytes=GIB, disk_bytes=GIB, gpu_count=0)
NODE = Figures(cpu_milli=2000, memory_bytes=8 * GIB, disk_bytes=64 * GIB, gpu_count=0)


class Broken(AssertionError):
    """An invariant does not hold."""


HISTORIES = int(os.environ.get("VEIL_SIM_HISTORIES", "12"))
FIRST_SEED = int(os.environ.get("VEIL_SIM_SEED", "0"))
TALLY = Counter()
"""What all worlds of this process did, so that a long run can say what it looked at."""


def seeds(count=HISTORIES):
    """As many histories, in a row from the first seed."""
    return range(FIRST_SEED, FIRST_SEED + max(1, count))


class Faults:
    """How bad the world is. All are probabilities per message, append or second."""

    def __init__(self, dice, scale=1.0):
        self.lose = dice.choice([0, 0.05, 0.2]) * scale
        self.repeat = dice.choice([0, 0.1, 0.3]) * scale
        self.late = dice.choice([0, 0.1, 0.2]) * scale
        self.forge = dice.choice([0, 0.05]) * scale
        self.crash = dice.choice([0, 0.02, 0.05]) * scale
        self.die = dice.choice([0, 0.0005]) * scale
        """Per effect: of what a machine asked for at one moment, only the first part is begun."""
        self.answer_lost = dice.choice([0, 0.3]) * scale
        self.tx_lost = dice.choice([0, 0.1]) * scale
        self.reorg = dice.choice([0, 0.1]) * scale
        self.false_death = dice.choice([0, 0.03]) * scale
        self.lag_s = dice.choice([0.1, 1.0, 2.5])


class NoFaults(Faults):
    def __init__(self, **some):
        for name in ("lose", "repeat", "late", "forge", "crash", "die", "answer_lost", "tx_lost", "reorg", "false_death"):
            setattr(self, name, some.get(name, 0))
        self.lag_s = some.get("lag_s", 0.1)


class Chain:
    """Blocks of appends, with the fence of the registry and its turns.

    ``faster``: an operator that appends first in each block, to all shards, and takes each turn that it can get.
    ``hourly``: how terms are counted.
    """

    def __init__(self, clock, faster="", *, hourly=False):
        self.clock, self.faster, self.hourly = clock, faster, hourly
        self.blocks, self.times = [[]], [clock.time_s]
        self.pending = []
        self.turns = {}
        """By shard: the begin of each turn, and whose it is."""

    def turn(self, shard):
        """Whose it is now, and when it ends."""
        begin = self.clock.time_s // TURN_S * TURN_S
        return self.turns.get(shard, {}).get(begin), begin + TURN_S

    def take_turn(self, shard, operator):
        """When it begins; that of the one that it has, if it has one."""
        turns, now = self.turns.setdefault(shard, {}), self.clock.time_s // TURN_S * TURN_S
        own = [begin for begin, who in turns.items() if who == operator and begin >= now]
        begin = own[0] if own else max(now, *turns, 0) + TURN_S
        turns[begin] = operator
        return begin

    @property
    def number(self):
        return FIRST_BLOCK + len(self.blocks) - 1

    def term(self, number):
        """Of a block that was there when somebody read it, and may be gone."""
        at_s = self.times[min(number - FIRST_BLOCK, len(self.times) - 1)]
        return term_of(number, int(at_s), hourly=self.hourly)

    def rows(self, height):
        return [row for block in self.blocks[: max(0, height - FIRST_BLOCK + 1)] for row in block]

    def last(self, shard):
        return max((row.sequence for block in self.blocks for row in block if row.shard == shard), default=0)

    def submit(self, row, answer):
        self.pending.append((row, answer))

    def mine(self):
        self.blocks.append([])
        self.times.append(self.clock.now_s())
        pending, self.pending = self.pending, []
        if self.faster:
            self.hinder()
        for row, answer in pending:
            holder, ends = self.turn(row.shard)
            if holder not in (None, row.sender):
                answer(ends)
                continue
            if row.sequence != self.last(row.shard) + 1:
                answer("conflict")
                continue
            TALLY["appends"] += 1
            self.blocks[-1].append(replace(row, block=self.number, term=self.term(self.number)))
            answer("appended")

    def hinder(self):
        for shard in range(SHARDS):
            self.take_turn(shard, self.faster)
            if self.turn(shard)[0] in (None, self.faster):
                row = LogRow(
                    shard=shard,
                    sequence=self.last(shard) + 1,
                    root=bytes([shard]) * 32,
                    count=1,
                    data=bytes(32),
                    sender=self.faster,
                    block=self.number,
                    term=self.term(self.number),
                )
                self.blocks[-1].append(row)

    def reorg(self):
        """The last block is another one: its appends come again later, or never."""
        if len(self.blocks) <= 3:
            return []
        self.times.pop()
        return self.blocks.pop()


class LaggingView(StaticView):
    """What one node has read of the chain."""

    def __init__(self, chain, peers, key_epoch):
        super().__init__(peers, key_epoch=key_epoch)
        self.chain = chain
        self.final_lag = FINAL_LAG

    def term(self):
        return self.chain.term(self.block)

    def terms_since(self, term):
        """As in the projection, an hour without a block is no term."""
        if not self.chain.hourly:
            return super().terms_since(term)
        return len({later for number in range(FIRST_BLOCK, self.block + 1) if (later := self.chain.term(number)) > term})

    def read(self):
        """Catch up; true when something is new."""
        self.block = self.chain.number
        logs = {}
        for row in self.chain.rows(self.block):
            logs.setdefault(row.shard, {})[row.sequence] = row
        changed, self.logs = logs != self.logs, logs
        return changed


class Node:
    """One machine: its journal and runtime survive crashes, its core does not."""

    def __init__(self, world, number):
        self.world, self.number = world, number
        self.identity = identity_of(number)
        self.peer = self.identity.peer_id
        self.journal = MemoryJournal()
        self.pads = MemoryPads()
        self.core = None
        self.confirmed = {}
        self.fetching = {}
        self.reports = Reports()
        self.life = 0
        self.sees_standstill = False
        self.seen_dead = set()
        """Whom this node holds to be gone: views of that differ for a while."""

    def start(self):
        world = self.world
        self.life += 1
        dice = Dice(f"{world.seed} {self.number} {self.life}")
        self.capacity = SimpleCapacity(world.clock, world.capacity)
        self.view = LaggingView(world.chain, world.peers, world.key_epoch)
        self.view.home_peers = {w.id: (world.nodes[0].peer,) for w in world.workloads} if world.nodes else {}
        for workload in world.workloads:
            self.view.add(*workload.rows())
        self.view.decisions_max = world.decisions_max
        self.view.least, self.view.standby = world.least, world.standby
        self.view.namespace_limit = world.namespace_limit
        self.view.read()
        local = Local(
            identity=self.identity,
            cluster=CLUSTER,
            view=self.view,
            clock=world.clock,
            random=DiceRandom(world.dice),
            liveness=self,
            chain_stands=lambda: self.sees_standstill,
            settings=world.settings,
            epoch=parts_of(world.key_epoch, self.peer, world.encoding, random=dice.randbytes),
        )
        bound_before = [b for b in self.journal.bindings.all() if b.state == "bound"]
        self.confirmed = {binding.key: float("-inf") for binding in bound_before}
        self.fetching = {}
        self.core = Core(local, self.journal, self.capacity, self.reports, self.pads, self.changed)
        world.customise(self)
        self.watch_decryptor(local)
        self.after_start = self.core.look_again(view_changed=True)
        self.changed()  # the agent also stops what was superseded before the restart

    def adopt(self, key_epoch):
        """New rounds are of that epoch; those that were begun end in the last one."""
        local = self.core.local
        dice = Dice(f"{self.world.seed} {self.number} {self.life} {key_epoch.epoch}")
        local.last_epoch, local.epoch = local.epoch, parts_of(key_epoch, self.peer, self.world.encoding, random=dice.randbytes)
        self.view.epoch = key_epoch
        self.watch_decryptor(local)

    def watch_decryptor(self, local):
        decryptor = local.epoch.decryptor
        if decryptor is None:
            return
        partial, partials, watch = decryptor.partial, decryptor.partials, self.world.watch

        def watched_whole(result, members):
            watch.partial(self, result, members)
            made = partial(result, members)
            watch.made(self, result, [range(len(bits_of(result)))], [made], lied=decryptor.lie_at is not None)
            return made

        def watched_rows(result, members, groups):
            watch.partial(self, result, members)
            made = partials(result, members, groups)
            watch.made(self, result, groups, made, lied=decryptor.lie_at is not None)
            return made

        decryptor.partial, decryptor.partials = watched_whole, watched_rows

    def crash(self):
        self.core = None
        self.life += 1

    def is_gone(self, peer):
        return peer in self.seen_dead

    def stands_aside(self, peer):
        return False

    def abstains(self, peer):
        return 0

    def changed(self):
        self.world.moved = True
        for binding in self.journal.bindings.all():
            if binding.state == "bound":
                self.confirmed.setdefault(binding.key, self.world.now)
            if binding.state == "superseded":
                self.world.after(0.2, self.stop, binding.key, self.life)

    def stop(self, key, life):
        if self.core is not None and life == self.life:
            self.world.perform(self, self.core.release(key))

    def live(self):
        """Replicas that run here and whose holder is in touch, as seen from outside."""
        if self.core is None:
            return []
        lease = self.world.settings.lease_s
        return [
            binding.key
            for binding in self.journal.bindings.all()
            if binding.state == "bound" and self.world.now - self.confirmed.get(binding.key, -1e9) < lease
        ]
