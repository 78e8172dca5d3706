"""In-memory doubles of what placement reads and writes in place: chain view, journal, capacity, reports, identities."""

import hashlib
import os
from collections import Counter
from contextlib import nullcontext
from copy import copy
from dataclasses import dataclass, field, replace

import msgspec

import veil.model.wire.signed
from tests.doubles.fhe import FakeCombiner, FakeDecryptor, FakeEncryptor, FakeEvaluator
from veil.base.identity import Identity, seal
from veil.base.types import Figures, Secret
from veil.errors import SignatureInvalid
from veil.model.manifest.machine_needs import needs_of
from veil.model.store.journal.rounds import is_one_more
from veil.model.store.rows import LogRow, NodeRow, NodeRows, ObjectRow
from veil.model.store.terms import term_of
from veil.model.wire.codec import decode, digest, encode, sha256
from veil.model.wire.needs import ContainerResources
from veil.model.wire.nodes import CircuitInfo, KeyEpoch, NodeInfo
from veil.model.wire.objects import (
    KINDS,
    Body,
    Demand,
    DemandEnvelope,
    Envelope,
    Resources,
    SealedPart,
    demand_id,
    encode_envelope,
    object_id,
)
from veil.model.wire.placement.rounds import DrawnOpen, round_name
from veil.model.wire.policy import ClusterPolicy
from veil.model.wire.sealed import make_part, name_of, new_content_key
from veil.model.wire.steering import Steering
from veil.secrecy.fhe.circuits.spec import CircuitSpec, epoch_circuits
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.sharing import split_secret
from veil.secrecy.objects.sealing import EpochKeys, demand_of, share_key
from veil.secrecy.placement import messages
from veil.secrecy.placement.coordinator import openings
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.ports import Asker, EpochParts

GIB = 1 << 30
CLUSTER = hashlib.sha256(b"a test cluster").digest()
SPECS = [CircuitSpec("default", *one) for one in (("choose", 4), ("pairs", 4), ("choose", 8), ("rank", 8))]
"""Both forms of an order."""
EXACT_SPECS = epoch_circuits(("default",), (4, 8), sealed=True)
"""Of an epoch that seals its marks, as a ceremony makes them."""
SEALED_SPECS = [msgspec.structs.replace(spec, exact=False) for spec in EXACT_SPECS]
"""Of one that marks all nodes that tie, and so leaves a coordinator most to see and to choose."""
CIRCUITS = {spec.name: spec for spec in (*SPECS, *SEALED_SPECS, *EXACT_SPECS)}
PADDED = msgspec.structs.replace(default_encoding(), telemetry="pads", demands="repeated")
"""Of an epoch in which candidates send differences under pads."""
ALL_PADDED = msgspec.structs.replace(PADDED, demands="pads")
"""And home nodes, too."""
FIRST_BLOCK = 250
"""So that the term changes early in a history."""


class CheapIdentity(Identity):
    """Signatures by hash: anybody could make them, but the simulator forges nothing that it does not mean to."""

    def sign(self, data):
        return hashlib.sha512(b"cheap" + self.peer_id + data).digest()


def cheap_verify(peer, data, signature):
    if signature != hashlib.sha512(b"cheap" + peer + data).digest():
        raise SignatureInvalid("not a signature")


def use_cheap_signatures(monkeypatch):
    """For simulated histories; they are repeatable, so rounds are not named after demands, which are encrypted anew each time."""
    monkeypatch.setattr(veil.model.wire.signed, "verify", cheap_verify)
    for module in (messages, openings):
        monkeypatch.setattr(module, "round_name", repeatable_name)


def repeatable_name(opened, coordinator):
    return round_name(msgspec.structs.replace(opened, demand=bytes(32)), coordinator)


def renamed(opened, coordinator):
    """A changed opening, under the name that it has to have; in the older form any name will do."""
    return (
        msgspec.structs.replace(opened, round=messages.round_name(opened, coordinator))
        if isinstance(opened, DrawnOpen)
        else opened
    )


def identity_of(number, kind=CheapIdentity):
    return kind(Secret(hashlib.sha256(b"node %d" % number).digest()))


class DiceRandom:
    def __init__(self, dice):
        self.dice = dice

    def bytes(self, count):
        return self.dice.randbytes(count)


class MemoryBindings:
    def __init__(self):
        self.rows = {}
        self.fail = False

    def put(self, binding):
        self.rows[binding.object_id, binding.generation, binding.replica] = binding

    def together(self):
        return nullcontext()

    def get(self, *key):
        return self.rows.get(key)

    def all(self):
        return list(self.rows.values())

    def remove(self, *key):
        self.rows.pop(key, None)


class MemoryRounds:
    def __init__(self):
        self.spent = {}
        self.decided = Counter()
        self.users = {}

    def spend(self, spent):
        quorum = tuple(spent.quorum)
        purpose = (spent.epoch, spent.owner, spent.object_id, tuple(spent.replicas), spent.circuit, spent.evaluation)
        if spent.round not in self.spent:
            self.decided.update((spent.epoch, candidate) for candidate in spent.telemetry)
            for named in (spent.telemetry, spent.pads):
                for candidate, used in named.items():
                    self.users.setdefault(used, (candidate, spent.round))
        known, quorums = self.spent.setdefault(spent.round, (purpose, [quorum]))
        if known != purpose:
            return False
        if quorum != quorums[-1]:
            if len(quorums) > 1 or not is_one_more(quorums[-1], quorum):
                return False
            quorums.append(quorum)
        return True

    def is_spent(self, round):
        return round in self.spent

    def decisions(self, epoch, candidate):
        return self.decided[epoch, candidate]

    def of_namespace(self, epoch, namespace):
        return sum(1 for (at, _, of, *_), _ in self.spent.values() if (at, of[:16]) == (epoch, namespace))

    def decided_since(self, object_id, at_s):
        return sum(1 for purpose, _ in self.spent.values() if purpose[2] == object_id)

    def used_by(self, telemetry):
        return self.users.get(telemetry)

    def count(self, epoch):
        return sum(1 for purpose, _ in self.spent.values() if purpose[0] == epoch)


class MemoryAsked:
    """Counts what is taken, for the worlds that have no limit."""

    def __init__(self):
        self.taken = []

    def allows(self, payer, replicas, per_hour, now_s, marks=None):
        return len(self.taken) < per_hour

    def take(self, payer, replicas, per_hour, now_s, marks=None):
        self.taken += replicas


class MemoryPads:
    """Two batches of each maker."""

    def __init__(self):
        self.kept = {}

    def has(self, maker, batch):
        return (maker, batch) in self.kept

    def put(self, epoch, maker, batch, pads):
        self.kept[maker, batch] = pads
        over = [key for key in self.kept if key[0] == maker][:-2]
        return [self.kept.pop(key) and key[1] for key in over]

    def get(self, maker, batch, place):
        pads = self.kept.get((maker, batch), ())
        return pads[place] if place < len(pads) else None

    def digests(self, maker, batch):
        return [sha256(pad) for pad in self.kept.get((maker, batch), ())]


class MemorySigned:
    def __init__(self):
        self.leaves = {}

    def sign(self, term, leaves, instead_of=(), vacant=()):
        if any(
            self.leaves.get((term, key), leaf) not in (leaf, *instead_of) for key, leaf in leaves.items() if key not in vacant
        ):
            return False
        self.leaves |= {(term, key): leaf for key, leaf in leaves.items()}
        return True


class MemorySingleRuns(dict):
    def put(self, leaf, proof, *, succeeded):
        self[leaf] = proof, succeeded

    def all(self):
        return list(self.values())

    def remove(self, leaves):
        for leaf in leaves:
            self.pop(leaf, None)


class MemoryCounters:
    def __init__(self):
        self.values = {}

    def value(self, name):
        return self.values.get(name, 0)

    def raise_to(self, name, value):
        self.values[name] = max(value, self.value(name))


class MemoryJournal:
    def __init__(self):
        self.counters = MemoryCounters()
        self.bindings = MemoryBindings()
        self.signed = MemorySigned()
        self.single_runs = MemorySingleRuns()
        self.rounds = MemoryRounds()
        self.question_counts = MemoryAsked()


class SimpleCapacity:
    """Exact: reservations end by themselves unless confirmed."""

    closed = full = False

    def __init__(self, clock, total):
        self.clock, self._total, self.taken = clock, total, {}

    def _live(self, without=None):
        now = self.clock.monotonic_s()
        return [figures for key, (figures, until) in self.taken.items() if until > now and key != without]

    def free(self, without=None):
        used = self._live(without)
        return Figures(**{name: getattr(self._total, name) - sum(getattr(f, name) for f in used) for name in Figures.__slots__})

    def free_beside(self, withheld):
        return self.free().without(withheld)

    def promised(self):
        return {key: figures for key, (figures, until) in self.taken.items() if until > self.clock.monotonic_s()}

    def total(self):
        return self._total

    def reserve(self, key, figures, ttl_s, withheld=None):
        free = self.free(without=key).without(withheld)
        if any(getattr(free, name) < getattr(figures, name) for name in Figures.__slots__):
            return False
        self.taken[key] = (figures, self.clock.monotonic_s() + ttl_s)
        return True

    def confirm(self, key):
        self.taken[key] = (self.taken[key][0], float("inf"))

    def restore(self, key, figures, ttl_s=None):
        self.taken[key] = (figures, float("inf") if ttl_s is None else self.clock.monotonic_s() + ttl_s)

    def release(self, key):
        self.taken.pop(key, None)


class EndedClaims(set):
    has, note_stop = set.__contains__, set.add


class Reports:
    def __init__(self):
        self.ended_claims = EndedClaims()
        self.shown, self.ended, self.history = {}, [], []
        self.holders, self.details, self.restarts = {}, {}, []
        self.is_record_old = False
        """True for a record that was made before its replica's stop, and that the stop has overtaken."""

    def report(self, object_id, generation, replica, status, bound=None):
        self.shown[object_id, generation, replica] = (status, bound)
        self.history.append(status.reason)
        self.restarts.append(status.restarts)

    def report_held(self, holder, status, details):
        if self.ended_claims.has(holder.bound.leaf):
            assert self.is_record_old, "a node runs a replica again that it has reported as stopped"
            return  # as on a node, an ended claim gets nothing
        self.holders[holder.key], self.details[holder.key] = holder.peer, details
        self.report(*holder.key, status, holder.bound)

    def unheld(self, key, *, is_revoked):
        self.holders.pop(key, None)

    def shown_leaves(self):
        return {key: hash_of(bound.leaf) for key, (_, bound) in self.shown.items() if bound is not None}

    def on_gone(self, object_id, generation, replica):
        self.ended.append((object_id, generation, replica))
        self.shown.pop((object_id, generation, replica), None)


@dataclass
class Workload:
    """One workload with everything that admission makes of it."""

    name: str
    replicas: int
    figures: Figures
    committee: list
    threshold: int
    epoch: int = 1
    confidential: bool = False
    homes: tuple = ()
    selector: dict = field(default_factory=dict)
    tolerations: dict = field(default_factory=dict)
    policy: str = "BinPack"
    apart: bool = False
    vouched: bool = False
    namespace: str = "team"
    ports: tuple = ()
    """Of its node, that it publishes."""
    together: bool = False
    trial: bool = False
    places: tuple = ()
    """Where the data of its replicas is."""

    def __post_init__(self):
        self.id = object_id(self.namespace, self.name)
        self.blobs = {}
        self.scaled = 0
        """How often its count has changed."""
        resources = Resources(containers={"main": ContainerResources(**{n: getattr(self.figures, n) for n in Figures.__slots__})})
        key = new_content_key()
        published = [{"containerPort": port, "hostPort": port} for port in self.ports]
        needs = needs_of({"containers": [{"name": "main", "image": "busybox", "ports": published}]})
        resources = Resources(containers=resources.containers, needs=needs)
        self.asked, self.key = resources, key
        self.resources = self._seal("resources", encode(resources), key)
        body = Body(spec={"template": {"containers": [{"name": "main", "image": "busybox"}]}})
        self.template_key = new_content_key()
        self.template = self._seal("template", encode(body), self.template_key) if self.confidential else b""
        self.body = b"" if self.confidential else self._keep(body)
        self.ask(demand_of(resources, self.id, FakeEncryptor(self.epoch), self.resources, key))

    def ask(self, content):
        """Its demand, encoded: as an epoch's encoding has it."""
        self.demand = self._keep(decode(content, Demand))

    def demand_in(self, key_epoch):
        """The row that its home node writes for a later epoch: a new demand, and its keys shared to that committee."""
        epoch, encryptor = key_epoch.epoch, FakeEncryptor(key_epoch.epoch)
        keys = EpochKeys(
            epoch=epoch,
            committee=key_epoch.committee,
            threshold=key_epoch.threshold,
            encryptor=encryptor,
            names_shares=key_epoch.seals_marks,
        )

        def shared(part, key):
            return part and self._keep(share_key(decode(self.blobs[part], SealedPart), key, keys))

        demand = DemandEnvelope(
            object_id=self.id,
            epoch=epoch,
            resources=self.resources,
            demand=self._keep(decode(demand_of(self.asked, self.id, encryptor, self.resources, self.key), Demand)),
            shared_resources=shared(self.resources, self.key),
            shared_template=shared(self.template, self.template_key),
        )
        return replace(self.rows()[1], object_id=demand_id(self.id, epoch), envelope=encode_envelope(demand))

    def _keep(self, message):
        self.blobs[digest(message)] = encode(message)
        return digest(message)

    def _seal(self, piece, plain, key):
        shares = split_secret(key.reveal(), len(self.committee), self.threshold)
        sealed = [seal(peer, name_of(self.id, piece) + share) for peer, share in zip(self.committee, shares, strict=True)]
        part = make_part(
            plain,
            key,
            piece=piece,
            object_id=self.id,
            epoch=self.epoch,
            threshold=self.threshold,
            shares=sealed,
            homes=self.homes,
        )
        return self._keep(part)

    def rows(self, generation=1, block=FIRST_BLOCK, owner="0xowner", template=None):
        """``template``: generation and block in which the template last changed; None: in these."""
        since, at = template or (generation, block)
        envelope = Envelope(
            kind="Workload",
            namespace=self.namespace,
            name=self.name,
            uid=bytes(16),
            replicas=self.replicas,
            policy=self.policy,
            anti_affinity=self.apart,
            vouched_labels=self.vouched,
            together=self.together,
            trial=self.trial,
            steering=Steering(places=self.places),
            node_selector=self.selector,
            tolerations=self.tolerations,
            body=self.body,
            resources=self.resources,
            template=self.template,
        )
        demand = DemandEnvelope(object_id=self.id, epoch=self.epoch, resources=self.resources, demand=self.demand)
        seed = hashlib.sha256(b"block %d" % block).digest()
        common = {"owner": owner, "block": block, "block_hash": seed, "template_block": at}
        common["template_block_hash"] = hashlib.sha256(b"block %d" % at).digest()
        return [
            ObjectRow(
                kind=2,
                object_id=self.id,
                generation=generation + self.scaled,
                envelope=encode_envelope(envelope),
                template_generation=since,
                **common,
            ),
            ObjectRow(
                kind=6,
                object_id=demand_id(self.id, self.epoch),
                generation=1,
                envelope=encode_envelope(demand),
                template_generation=1,
                **common,
            ),
        ]


def key_epoch_of(committee, threshold, *, max_decryptions=10_000, epoch=1, sealed=False):
    circuits = tuple(
        CircuitInfo(
            name=spec.name,
            profile=spec.profile,
            shape=spec.shape,
            candidates=spec.candidates,
            server=bytes(32),
            client=bytes(32),
        )
        for spec in (SEALED_SPECS if sealed else SPECS)
    )
    return KeyEpoch(
        epoch=epoch,
        mode="threshold",
        parameters="plain",
        threshold=threshold,
        committee=tuple(committee),
        public_key=bytes(32),
        evaluation_keys=bytes(32),
        circuits=circuits,
        encoding=bytes(32),
        classes=(),
        known_input=bytes(32),
        max_decryptions=max_decryptions,
        flooding_bits=9,
        shares=(),
    )


def parts_of(key_epoch, peer, encoding=None, *, random=os.urandom):
    """The epoch's working parts as ``peer`` has them."""
    epoch, committee = key_epoch.epoch, list(key_epoch.committee)
    member = committee.index(peer) + 1 if peer in committee else 0
    evaluator = FakeEvaluator(epoch, CIRCUITS)
    evaluator.started = True
    return EpochParts(
        key_epoch=key_epoch,
        encryptor=FakeEncryptor(epoch, encoding, random=random),
        combiner=FakeCombiner(epoch, threshold=key_epoch.threshold),
        evaluator=evaluator if member else None,
        decryptor=FakeDecryptor(epoch, member, threshold=key_epoch.threshold) if member else None,
    )


def evaluate_now(evaluator, circuit, demand, telemetry):
    """The fake evaluator never waits, so that no loop is needed."""
    coroutine = evaluator.evaluate(circuit, demand, telemetry)
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("the fake evaluator waits")


class ViewChanges:
    """Finds what has changed in a StaticView by comparing copies. It leaves out what a node's view does."""

    def __init__(self, view):
        self.view, self.shared, self.workloads, self.appends = view, None, {}, {}

    def take(self):
        view = self.view
        apart = ("block", "final_lag", "epoch", "logs", "objects", "callbacks", "chain")
        shared = {name: copy(value) for name, value in vars(view).items() if name not in apart}
        shared |= {"term": view.term(), "namespaces": self.rows_of("Namespace")}
        appends = {(shard, sequence): row for shard, rows in view.logs.items() for sequence, row in rows.items()}
        workloads = {each: (row, view.asker(each)) for each, row in self.rows_of("Workload").items()}  # worlds compute askers
        changed = [each for each in self.workloads | workloads if self.workloads.get(each) != workloads.get(each)]
        is_same = shared == self.shared and self.appends.items() <= appends.items()
        self.shared, self.workloads, self.appends = shared, workloads, appends
        return changed if is_same else None

    def rows_of(self, kind):
        return {each: row for (of_kind, each), row in self.view.objects.items() if of_kind == KINDS[kind]}


class StaticView:
    """A ClusterView that a test writes."""

    def __init__(self, peers, *, key_epoch=None, block=FIRST_BLOCK):
        self.block, self.epoch = block, key_epoch
        self.objects = {}
        self.logs = {}
        self.node_rows = [node_row(number, peer) for number, peer in enumerate(peers)]
        self.callbacks = []
        self.home_peers = {}
        self.members = tuple(sorted(peers))
        self.final_lag = 0
        self.profile_name = "default"
        self.agreed = ""
        self.least = (0, 0, 0)
        self.channel = self.standby = False
        self.decisions_max = 10_000
        self.namespace_limit = 0
        self.fewest = 1
        self.hourly = 0
        self.own_first = False
        self.of = Asker()

    def add(self, *rows):
        for row in rows:
            self.objects[row.kind, row.object_id] = row

    def append(self, shard, sequence, root, data=bytes(32), sender="operator-0", block=None):
        block = block or self.block
        term = term_of(block, 0, hourly=False)
        row = LogRow(shard=shard, sequence=sequence, root=root, count=1, data=data, sender=sender, block=block, term=term)
        self.logs.setdefault(shard, {})[sequence] = row
        return row

    def object(self, kind, object_id):
        return self.objects.get((kind, object_id))

    def nodes(self):
        return NodeRows(self.node_rows)

    def log(self, shard):
        return [row for _, row in sorted(self.logs.get(shard, {}).items())]

    def newest_appends(self, shard, count):
        return self.log(shard)[-count:]

    def log_at(self, shard, sequence):
        return self.logs.get(shard, {}).get(sequence)

    def finality(self, level):
        return self.block - (0 if level == "latest" else self.final_lag)

    def term(self):
        return term_of(self.block, 0, hourly=False)

    def terms_since(self, term):
        return max(0, self.term() - term)

    def term_members(self, term):
        return self.members

    def term_seed(self, term):
        return b"seed of %d" % term

    def subscribe(self, callback):
        self.callbacks.append(callback)
        return lambda: self.callbacks.remove(callback)

    def follow_changes(self):
        return ViewChanges(self).take

    def active_epoch(self):
        return self.epoch

    def key_epoch(self):
        return self.epoch

    def policy(self):
        return ClusterPolicy(
            profile=self.profile_name or "default",
            least_version=self.least,
            finality=self.agreed,
            channel=bytes(20) if self.channel or self.standby else b"",
            channel_standby=self.standby,
            decisions_per_candidate=self.decisions_max,
            min_candidates=self.fewest,
            replicas_per_hour=self.hourly,
            own_nodes_first=self.own_first,
        )

    def reads_policy(self):
        return self.profile_name is not None

    def with_annex(self, envelope):
        return envelope

    def decision_limit(self, object_id):
        return self.namespace_limit

    def asker(self, object_id):
        return self.of

    def restriction(self, namespace):
        return None

    def life(self, object_id):
        return b""

    def shows_replicas(self, peer, object_id):
        return peer in self.homes(object_id)

    def homes(self, object_id):
        return self.home_peers.get(object_id, ())


def node_row(number, peer, **changes):
    name = f"node-{number}"
    info = NodeInfo(peer=peer, sequence=1, name=name, addresses=())
    values = {"peer": peer, "operator": f"operator-{number}", "status": "Active", "proven": True, "info": info, "name": name}
    return NodeRow(**(values | changes))


class Liveness:
    def __init__(self, dead=None):
        self.dead = set() if dead is None else dead
        self.abstaining = {}

    def is_gone(self, peer):
        return peer in self.dead

    def stands_aside(self, peer):
        return False

    def abstains(self, peer):
        return self.abstaining.get(peer, 0)
