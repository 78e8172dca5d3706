"""A whole honest node among sixteen machines of one lying organisation, and a ledger of all that it gives them.

The node is the namespace's home, a committee member, and the holder of a replica. The liars have coordinators' ranks and one
of the committee's three seats. The ledger knows nothing of the gate: the owner uses each Instance, and it reads what goes where.
"""

import asyncio
import base64
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from unittest.mock import AsyncMock, Mock, patch

from msgspec.structs import replace

from tests.doubles.api import FakeWriter, verbs_of
from tests.doubles.mesh.serving import unchecked
from tests.unit.features.task_pools.pool_world import USER, pod_spec, target
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import OWNER, SPACE, Whole, bound
from tests.unit.secrecy.placement.simulator.doubles import identity_of, key_epoch_of, parts_of
from veil.api.kinds import BARE_POD, KINDS, SECRET, TASKPOOL, WORKLOAD
from veil.api.kubernetes.endpoints import endpoints
from veil.api.targets import Options
from veil.base.identity import Identity
from veil.errors import VeilError
from veil.features.task_pools.capability import TasksCapability
from veil.host.services.state import ServiceAddress
from veil.model.manifest.claims import place_of_claim
from veil.model.store.rows import LogRow, NodeRow
from veil.model.wire import objects
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import Body, Envelope, object_id, read_envelope
from veil.model.wire.peers.services import ServicesQuestion
from veil.model.wire.peers.status import STATUS, StatusBatch, StatusRecord
from veil.model.wire.peers.tasks import TASKS, TasksAnswer, TasksQuestion
from veil.model.wire.placement.endorsements import EndorsedLeaves, Endorsements
from veil.model.wire.placement.holders import Holding, digest_of, name_of
from veil.model.wire.placement.rounds import InstanceStatus, MessageBundle, Renew
from veil.model.wire.policy import ClusterPolicy, write_policy
from veil.model.wire.sealed import make_part, new_content_key, pad_to_class
from veil.model.wire.signed import sign
from veil.model.wire.steering import is_at
from veil.node.peers import uplinks
from veil.secrecy.access.table import Content
from veil.secrecy.placement.gate.claims import ReplicaClaim, endorsement_of
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.rules.ranking import shard_of

HOME = identity_of(0, Identity)
HOST, MEMBER, LIAR = ("0x" + digit * 40 for digit in "123")
POOL, DATABASE = object_id("default", "pool"), object_id("default", "db")
WORKLOADS = (HELLO, POOL, DATABASE)
RUNNING = InstanceStatus(phase="Running", ready=True)
TASK_SECRET = b"okapi-of-a-task"
OPENINGS = {"exec-open/1": "a shell", "port-open/1": "a port"}
HOLDERS_GET = {"a task's Secret", "NAMES", "connections", "Endpoints", "a shell", "a port", "an uplink", "a claim"}


@dataclass
class Machine:
    identity: Identity
    account: str
    mesh: object

    @property
    def peer(self):
        return self.identity.peer_id


class AmongLiars(Whole):
    """``host`` is the honest node that can hold replicas."""

    async def join(self):
        accounts = [OWNER, HOST, MEMBER, *[LIAR] * 16]
        self.machines = [self._register(number, account) for number, account in enumerate(accounts)]
        _, self.host, self.member, *self.liars = self.machines
        self.peers["winner"] = self.host
        self.local, self.numbers = self.node.replicas.placement.local, count(1)
        self.noted = []
        self.local.epoch = parts_of(key_epoch_of([HOME.peer_id, self.member.peer, self.liars[0].peer], 2), HOME.peer_id)
        self.tasks = self.capability(TasksCapability)
        self.node.state.follower.caught_up = True
        await self.node.writers.membership.sync()
        for machine in self.machines[1:]:
            machine.mesh.allow({HOME.peer_id: ()})
            machine.mesh.serve(TASKS, unchecked(_accept_tasks))
            machine.mesh.serve("round/1", unchecked(AsyncMock(return_value=b"")))
            await machine.mesh.start()

    def _register(self, number, account):
        identity = identity_of(number, Identity)
        info = NodeInfo(peer=identity.peer_id, sequence=1, name=f"node-{number}", addresses=())
        row = NodeRow(peer=identity.peer_id, operator=account, status="Active", proven=True, info=info)
        self.world.write(lambda writer: writer.put_node(row))
        return Machine(identity, account, self.world.network.mesh(identity.peer_id))

    # what the owner writes

    async def fill(self):
        await self.world.namespace(HOME.peer_id)
        self.world.transfer(OWNER)
        await self.node.state.reader.sync()
        self.node.forward.loops = {"tasks": Mock(), "bookmarks": Mock()}
        kinds = {kind.stored: kind for kind in reversed(KINDS)}
        main = pod_spec("okapi-sealed")["containers"][0] | {"ports": [{"containerPort": 80}]}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        await self.apply(SECRET, "login", {"data": {"word": base64.b64encode(TASK_SECRET).decode()}})
        await self.apply(kinds["PersistentVolumeClaim"], "data", claim)
        await self.apply(WORKLOAD, "hello", {"replicas": 3, "confidential": True, "template": {"containers": [main]}})
        await self.apply(WORKLOAD, "db", {"confidential": True, "template": {"containers": [main], "volumes": volumes}})
        await self.apply(kinds["Service"], "web", {"selector": {"veil.dev/workload": "hello"}, "ports": [{"port": 80}]})
        await self.apply(TASKPOOL, "pool", {"slot": {"cpu": "2", "memory": "8Gi"}})

    async def apply(self, kind, name, spec, generation=1):
        """Admits the object as the API does, and writes it to the chain."""
        writer, base = Mock(wraps=FakeWriter()), self.node.local
        self.world.store.delete(kind.stored, "default", name)
        verbs = verbs_of(self.world.store, writer, base.clock, base.random)
        await verbs.create(USER, target(kind), {"metadata": {"name": name}, "spec": spec}, Options())
        parts = writer.apply.call_args.args[0].parts
        fields = {
            field: getattr(parts, field) for field in ("kind", "namespace", "name", "labels", "replicas", "policy", "steering")
        }
        for piece, content in (("template", Body(spec={"template": parts.template})), ("resources", parts.resources)):
            if content is not None:
                to = {"object_id": parts.object_id, "epoch": 1, "threshold": 1, "shares": (), "homes": (HOME.peer_id,)}
                self.signs[Content.SEALED] += ((key := new_content_key()).reveal(),)
                fields[piece] = await self.world.mesh.put(encode(make_part(encode(content), key, piece=piece, **to)))
        self.world.anchor(
            parts.kind, parts.object_id, encode(Envelope(uid=parts.object_id[16:], **fields)), generation=generation
        )
        await self.node.state.reader.sync()

    def set_policy(self, least_version, *, has_channel):
        policy = write_policy(ClusterPolicy(least_version=least_version, channel=b"c" * 20 if has_channel else b""))
        self.world.write(lambda writer: writer.put_policy(policy))

    def set_list(self, *accounts):
        row = self.world.projection.object(objects.KINDS["Namespace"], object_id("default", ""))
        listed = replace(read_envelope(row.envelope), organisations=tuple(bytes.fromhex(account[2:]) for account in accounts))
        self.world.anchor("Namespace", row.object_id, encode(listed), generation=row.generation + 1)
        self.world.transfer(OWNER)

    # what other nodes do

    def leaf(self, machine, workload, **fields):
        salt = next(self.numbers).to_bytes(32)
        return replace(bound(machine.peer, 0).leaf, object_id=workload, salt=salt, **fields)

    def append(self, leaf):
        shard = shard_of(leaf.object_id)
        proof = make_bound(shard, len(self.world.projection.log(shard)) + 1, [leaf], 0)
        where = {"shard": shard, "sequence": proof.sequence, "block": self.world.block + 1, "term": self.local.view.term()}
        self.world.write(
            lambda writer: writer.append_log(LogRow(root=proof.root, count=1, data=proof.root, sender=LIAR, **where))
        )
        return proof

    def signatures(self, leaf, machines):
        statement = endorsement_of(self.local.view, leaf)
        return tuple((machine.peer, sign(machine.identity, self.local.cluster, statement).signature) for machine in machines)

    def win(self, machine):
        """Returns a true claim of ``machine`` to the first replica of each workload."""
        return [self.true_claim(machine, workload) for workload in WORKLOADS]

    def true_claim(self, machine, workload, **fields):
        leaf = self.leaf(machine, workload, **fields)
        return ReplicaClaim(self.append(leaf), Endorsements(signatures=self.signatures(leaf, (self.machines[0], self.member))))

    def capability(self, kind):
        return next(part for part in self.node.capabilities if isinstance(part, kind))

    def batch(self, claim, status=RUNNING, *, moving=False):
        record = StatusRecord(
            number=next(self.numbers), report=Renew(claim.bound, status, moving), endorsements=claim.endorsements
        )
        return pad_to_class(encode(StatusBatch(entries=(record,))))

    async def send(self, machine, protocol, message):
        with suppress(VeilError):
            await machine.mesh.request(HOME.peer_id, protocol, message if isinstance(message, bytes) else encode(message))

    async def hold(self, machine, claims):
        """Renews and announces the claims as an honest holder does."""
        for claim in claims:
            await self.send(machine, STATUS, self.batch(claim))
        bounds = tuple(claim.bound for claim in claims)
        names = [name_of(encode(proof), Endorsements()) for proof in bounds]
        await self.send(machine, "holders/1", Holding(whole=True, added=bounds, dropped=(), digest=digest_of(names)))

    async def turn(self, seconds=0.0):
        await asyncio.sleep(seconds)
        self.node.replicas.placement._look_again(view_changed=True)
        await asyncio.sleep(0.1)

    def endorsements_sent(self, leaf):
        """Returns the signatures under ``leaf`` that the honest node has sent to its claimant."""
        found = {}
        for passage in self.world.network.passed:
            if passage.receiver == leaf.peer and b"veil/endorsed-leaves" in passage.payload:
                is_bundle = passage.protocol == "round/2"
                for payload in map(encode, decode(passage.payload, MessageBundle).messages) if is_bundle else [passage.payload]:
                    if isinstance(message := open_any(HOME.peer_id, payload, self.local.cluster)[0], EndorsedLeaves):
                        found |= dict(message.leaves)
        return ((HOME.peer_id, found[leaf]),) if leaf in found else ()

    # the ledger

    async def use_everything(self):
        """Does all that an owner and the node's loops do with replicas, and has each node ask for the namespace's names."""
        spec = pod_spec(volumes=[{"name": "login", "secret": {"secretName": "login"}}])
        task = {"metadata": {"name": f"task-{next(self.numbers)}"}, "spec": spec}
        await self.node.listeners.api._backend(USER).verbs.create(USER, target(BARE_POD), task, Options())
        for _ in range(2):
            await self.tasks._tasks.sync()
            await asyncio.sleep(0.1)
        self._note_names()
        await self._note_claims()
        await self._open_instances()
        for machine in self.machines[1:]:
            await self.send(machine, "services/3", ServicesQuestion(namespace=SPACE))

    def _note_names(self):
        store, names = self.world.store, self.node.routing.service_directory._names
        self.noted += [(replica.peer, "connections") for replica in names.ready(HELLO, unready=True)]
        for subset in endpoints(store.get("Service", "default", "web"), store)["subsets"]:
            for address in subset.get("addresses", ()):
                number = int(address.get("nodeName", "node-3").removeprefix("node-"))  # without a node, a liar has made it up
                self.noted.append((self.machines[number].peer, "Endpoints"))

    async def _note_claims(self):
        places = self.node.writers.claim_places
        with patch.object(places._writer, "write") as write, patch.multiple(places, _acts=bool, _is_down=lambda place: False):
            await places.sync()
        for call in write.call_args_list:
            self.noted += [
                (machine.peer, "a claim") for machine in self.machines if is_at(place_of_claim(call.args[0]), machine.peer)
            ]

    async def _open_instances(self):
        execs, home, uses = self.node.protocols.execs, self.node.routing.uplinks, []
        for instance in self.world.store.list("Instance"):
            uses += [execs.open_exec(instance, container="main", command=["sh"], tty=False), execs.open_port(instance, 80)]
            uses.append(home.attach(instance))
        dialled = AsyncMock(side_effect=lambda peer: ServiceAddress(peer=peer, hosts=("192.0.2.1",), port=1))
        with patch.object(uplinks, "request_uplink") as attach, patch.object(home._reachability, "address_of", dialled):
            for result in await asyncio.gather(*uses, return_exceptions=True):
                assert isinstance(result, VeilError) or not isinstance(result, Exception), result
        self.noted += [(call.args[2].peer, "an uplink") for call in attach.call_args_list]

    def given_to(self, machines):
        """Returns all that reached these machines since :meth:`forget`, beyond what every member and coordinator reads."""
        peers = {machine.peer for machine in machines}
        given = {gift for peer, gift in self.noted if peer in peers}
        for passage in self.world.network.passed:
            if passage.receiver in peers:
                given |= {content.name for content in self.found(passage.payload) - {Content.PLACES}}
                if TASK_SECRET in passage.payload:
                    given.add("a task's Secret")
                if b"veil/key-share" in passage.payload:
                    given.add("a key share")
                if passage.leg == "request" and passage.protocol in OPENINGS:
                    given.add(OPENINGS[passage.protocol])
        return given

    def forget(self):
        self.noted.clear()
        self.world.network.passed.clear()


async def _accept_tasks(home, payload):
    tickets = tuple(order.ticket for order in decode(payload, TasksQuestion).start)
    return encode(TasksAnswer(turn=bytes(16), is_obeyed=True, accepted=tickets))
