"""A simulated cluster whose workloads change: the real plan makes and removes their replicas, and agents report on them."""

from dataclasses import replace

import msgspec

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, Workload
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL
from veil.base.types import ReplicaKey
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import Desired, Observed
from veil.model.rollout.strategy import Strategy
from veil.model.wire import compatibility
from veil.model.wire.codec import encode
from veil.model.wire.objects import encode_envelope, read_envelope
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement.effects import KeepTakeover, Send
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.winner.renewals import bound_of

ROOMY = replace(NODE, cpu_milli=50 * SMALL.cpu_milli, memory_bytes=50 * SMALL.memory_bytes)
ONE_BY_ONE = Strategy()
HOME = 0


class SuccessionWorld(FencedWorld):
    """``phases`` has what agents last said of each wanted replica. Those of a Job succeed when they have run for a second."""

    def __init__(self, seed=1, *, capacity=ROOMY, least=compatibility.ENDORSEMENTS.since, **more):
        self.desired, self.phases, self.since_s, self.ready = {}, {}, {}, True
        self.rows = {}
        self.said, self.takeovers = [], {}
        """Every message of a round with its sender and receiver; the takeovers that were kept for audits."""
        some = {"sealed": True, "hourly": True, "evaluation_s": (0.05, 0.1), "replicas": ()}
        super().__init__(seed, capacity=capacity, least=least, **(some | more))
        self.pass_s(2)

    def anchor(self, name, replicas, figures=SMALL, *, strategy=ONE_BY_ONE, parallelism=None, fields=None, **more):
        """Anchors a workload, or its next template. ``fields`` go into its envelope."""
        workload = Workload(name, replicas, figures, self.peers[:3], 2, **({"confidential": True} | more))
        generation = self.desired[workload.id].generation + 1 if workload.id in self.desired else 1
        row, demand = workload.rows(generation, block=self.chain.number)
        envelope = msgspec.structs.replace(read_envelope(row.envelope), **(fields or {}))
        steering = msgspec.structs.replace(envelope.steering, parallelism=parallelism)
        row = replace(row, envelope=encode_envelope(msgspec.structs.replace(envelope, steering=steering)))
        self.blobs |= workload.blobs
        self.rows[workload.id] = row, demand
        for node in self.nodes:
            self.let_read(node)
        if not envelope.pool:
            ends = parallelism is not None
            self.desired[workload.id] = Desired(
                generation=generation, replicas=replicas, strategy=strategy, ends=ends, parallelism=parallelism
            )
        return workload

    def record_end(self, workload, **more):
        """Puts on the chain that all replicas of the present template have succeeded. ``more`` goes into the steering."""
        row, demand = self.rows[workload.id]
        envelope = read_envelope(row.envelope)
        steering = msgspec.structs.replace(
            envelope.steering, ended=(row.template_generation, envelope.replicas, "AllSucceeded", 9), **more
        )
        self.rows[workload.id] = (
            replace(row, envelope=encode_envelope(msgspec.structs.replace(envelope, steering=steering))),
            demand,
        )
        for node in self.nodes:
            self.let_read(node)

    def prepare(self, node):
        self.let_read(node)
        super().prepare(node)

    def let_read(self, node):
        for of, rows in self.rows.items():
            node.view.add(*rows)
            node.view.home_peers[of] = (self.peers[HOME],)

    def settle(self, workload, within_s=60):
        """Returns the seconds until exactly the present template's replicas run, or have succeeded."""
        desired = self.desired[workload.id]
        goal = {
            ReplicaKey(workload.id, desired.generation, one): "Succeeded" if desired.ends else "Running"
            for one in range(desired.replicas)
        }
        took_s = self.until(lambda: {key: phase for key, phase in self.phases.items() if key[0] == workload.id} == goal, within_s)
        self.pass_s(2 * self.settings.renew_s)
        return took_s

    @property
    def decisions(self):
        return self.nodes[0].journal.rounds.count(1)

    def places(self, workload):
        """Returns the node number and the proof of each of the workload's bindings."""
        held = ((node.number, one) for node in self.nodes for one in node.journal.bindings.all() if one.bound)
        return {one.key: (number, bound_of(one.bound)) for number, one in held if one.object_id == workload.id}

    def free(self):
        return [node.capacity.free() for node in self.nodes]

    def coordinator_of(self, workload):
        return next(node for node in self.nodes if node.core.coordinator.shards.is_acting(shard_of(workload.id)))

    # controllers and agents

    def wanted(self, node):
        keys = [key for key in self.phases if node.core.coordinator.shards.is_acting(shard_of(key.object_id))]
        return [WantedReplica(*key, "team", "") for key in keys]

    def look(self):
        super().look()
        for number, keys in self.runs.items():
            for key in keys & self.phases.keys() if self.nodes[number].core else ():
                has_run = self.desired[key.object_id].ends and self.now >= self.since_s.setdefault(key, self.now) + 1
                self.phases[key] = "Succeeded" if has_run else "Running"
                status = InstanceStatus(phase=self.phases[key], ready=self.ready and not has_run)
                self.nodes[number].core.status_changed(key, status)
        for of, desired in self.desired.items():
            self.control(of, desired)

    def control(self, of, desired):
        """Goes by what the coordinator has heard, as the controller does. A renewal brings a forgotten Instance back."""
        coordinators = [node for node in self.nodes if node.core and node.core.coordinator.shards.is_acting(shard_of(of))]
        for node in coordinators[:1]:
            unknown = (key for key in node.core.leases.all() if key.object_id == of and key not in node.core.coordinator.backlog)
            if back := {key: "" for key in unknown if not node.core.leases.is_retired(key)}:
                self.phases = back | self.phases
                return
            keys = {f"{key.generation}-{key.replica}": key for key in self.phases if key.object_id == of}
            observed = [_observed(name, key, node.core.leases.get(key)) for name, key in keys.items()]
            step = next_step(desired, observed)
            for name in step.remove:
                del self.phases[keys[name]]
            self.phases |= {ReplicaKey(of, *one): "" for one in step.create}

    def perform(self, node, effects):
        for effect in effects:
            if isinstance(effect, Send) and effect.protocol == "round/1":
                self.said.append((node.peer, effect.peer, open_any(node.peer, encode(effect.message), CLUSTER)[0]))
            elif isinstance(effect, KeepTakeover):
                self.takeovers[effect.round] = effect.takeover
        super().perform(node, effects)

    def heard(self, kind, since=0):
        """Returns the receivers and the messages of one kind."""
        return [(receiver, message) for _, receiver, message in self.said[since:] if isinstance(message, kind)]


def _observed(name, key, lease):
    status = lease.status if lease else InstanceStatus(phase="Pending")
    return Observed(name=name, generation=key.generation, replica=key.replica, phase=status.phase, ready=status.ready)
