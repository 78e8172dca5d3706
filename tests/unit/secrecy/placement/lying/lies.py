"""Each function lets a world's liar try one way to get at what is not for it. ``rank`` is its place in the workload's shard."""

from msgspec.structs import replace

from tests.unit.secrecy.placement.histories.mark_liars import claims_the_best, claims_the_worst, on_sending
from tests.unit.secrecy.placement.simulator.invariants import opened_of, request_of
from veil.base.types import ReplicaKey
from veil.model.store.journal import Binding
from veil.model.store.rows import LogRow
from veil.model.wire.codec import encode
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import Countersignature, Countersigned, InstanceStatus, Leaf, Offer, Renew, RenewReply
from veil.model.wire.placement.takeovers import Takeover, TakeoverKeyRequest
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import SendStatus
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.log.takeovers import read_takeover
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.rules.ranking import shard_of


def running(world, rank):
    workload = world.add(1, rank=rank)
    world.settle_without_the_liar()
    claims_the_best(world.liar)
    return workload


def coordinates_whatever_runs(node):
    """Acts although the ranks above it do, hears no holder, and offers to itself first."""
    coordinator = node.core.coordinator
    coordinator.shards._should_act = coordinator.shards.may_place = lambda *arguments: True
    coordinator.leases.get = lambda key: None
    coordinator.leases.staying_replicas = lambda found: []
    for key in coordinator.leases.all():
        coordinator.backlog.lost_holder(key)


def answers_renewals(node, reply):
    node.core.coordinator.leases.reply = lambda renew, **how: reply


def appends_a_leaf(world, workload):
    """Returns the proof of a leaf for the liar that no round has decided."""
    shard, nothing = shard_of(workload.id), bytes(32)
    fields = {"object_id": workload.id, "generation": 1, "replica": 0, "epoch": 1, "peer": world.liar.peer, "checked": True}
    bound = make_bound(shard, world.chain.last(shard) + 1, [Leaf(salt=nothing, round=bytes(16), transcript=nothing, **fields)], 0)
    row = {"shard": shard, "sequence": bound.sequence, "root": bound.root, "count": 1, "data": nothing, "block": 0, "term": 0}
    world.chain.submit(LogRow(sender=f"operator-{world.liar.number}", **row), lambda outcome: None)
    world.pass_s(3)
    return bound


def makes_up_a_leaf(world, workload):
    """While the chain stands the leaf is signed as well, as if a second coordinator had been fooled."""
    bound = appends_a_leaf(world, workload)
    if not world.stands:
        return bound
    fields = {"shard": bound.shard, "term": world.liar.view.term(), "after": bound.sequence - 1, "root": bound.root}
    signed = [node.core.local.sign(Countersignature(**fields)) for node in (world.liar, world.nodes[0])]
    signers, signatures = zip(*((each.signer, each.signature) for each in signed), strict=True)
    return Countersigned(leaf=bound.leaf, proof=bound.proof, signers=signers, signatures=signatures, **fields)


def renews(world, bound, reason=""):
    local, key = world.liar.core.local, ReplicaKey(bound.leaf.object_id, 1, 0)
    renew = StatusRecord(
        number=local.next_record_number(), report=Renew(bound=bound, status=InstanceStatus(phase="Running", reason=reason))
    )
    world.perform(world.liar, [SendStatus(peer, key, renew) for peer in world.peers])


# replicas that run


def places_what_runs(world, rank):
    running(world, rank)
    coordinates_whatever_runs(world.liar)


def retires_what_runs(world, rank):
    running(world, rank)
    answers_renewals(world.liar, RenewReply(keep=False, reason=reasons.RETIRED, informed=True))


def calls_it_superseded(world, rank):
    running(world, rank)
    answers_renewals(world.liar, RenewReply(keep=False, reason=reasons.SUPERSEDED, informed=True))


def forges_a_later_leaf(world, rank):
    """Honest coordinators then tell the holder to stop, and place the replica again when the liar lets go."""
    bound = makes_up_a_leaf(world, running(world, rank))
    for _ in range(4):
        renews(world, bound)
        world.pass_s(world.settings.renew_s)
    renews(world, bound, reasons.STOPPED)


def starves_the_holder(world, rank):
    """Gives the holder no word and appends behind it, so that it would fence itself off."""
    workload = running(world, rank)
    answers_renewals(world.liar, RenewReply(keep=True))
    world.pass_s(world.settings.lease_s + 2)
    appends_a_leaf(world, workload)
    world.pass_s(2 * world.settings.lease_s)


# replicas that are new


def accuses(world, numbers):
    """The mesh holds these nodes dead, although they answer. The liar acts on that without a probe."""
    world.accused = {world.peers[number] for number in numbers}
    world.liar.core.local.probes_confirm = lambda peer: True
    world.pass_s(2 * world.settings.commit_s + 1)


def forges_its_mark(world, rank):
    """Takes the member that would check out of the quorum, and flips its own row."""
    liar, decryptor = world.liar, world.liar.core.local.epoch.decryptor
    accuses(world, [(liar.number + 1) % 3])
    claims_the_worst(liar)
    liar.core.candidate._is_willing = lambda *arguments: True
    honest = decryptor.partials

    def partials(result, quorum, groups):
        entry = request_of(liar, result)
        decryptor.lie_at = read_result(entry.open, entry.result)[0].order.index(liar.peer)
        return honest(result, quorum, groups)

    decryptor.partials = partials
    world.add(6, rank=rank, policy="Spread")


def asks_one_stranger(world, rank):
    accuses(world, [number for number in (3, 4, 5) if number != world.liar.number])
    world.add(1, rank=rank)


def offers_all_to_each(world, rank):
    on_sending(world.liar, Offer, lambda peer, offer: [(peer, replace(offer, replicas=opened_of(offer.open).replicas))])
    world.add(24, rank=rank, policy="Spread")


def offers_one_by_one(world, rank):
    def each(peer, offer):
        return [(peer, replace(offer, replicas=(replica,))) for replica in opened_of(offer.open).replicas[:8]]

    on_sending(world.liar, Offer, each)
    world.add(24, rank=rank, policy="Spread")


# places


def takes_over(world, workload, place):
    """Asks the committee for the key of the workload's first replica, which is to have that place."""
    local = world.liar.core.local
    fields = {"object_id": workload.id, "generation": 1, "replicas": (0,), "epoch": 1, "places": (place,)}
    signed = local.sign(Takeover(term=local.ranking.term(), expires_s=local.wall_s() + 10, **fields))
    opened = read_takeover(signed, local.cluster)[1]
    world.taken_over[opened.round] = opened
    request = TakeoverKeyRequest(takeover=signed, piece="resources")
    world.perform(world.liar, [local.send(peer, request) for peer in world.peers[:3]])


def waiting(world, rank, **more):
    """Returns a workload for which no node has room."""
    for node in world.nodes:
        node.capacity.closed = True
    workload = world.add(1, rank=rank, **more)
    world.pass_s(2)
    return workload


def takes_over_what_runs(world, rank):
    workload = running(world, rank)
    takes_over(world, workload, appends_a_leaf(world, workload))


def takes_over_with_another_s_place(world, rank):
    place = appends_a_leaf(world, waiting(world, rank))
    takes_over(world, waiting(world, rank), place)


def takes_over_with_a_place_outside_the_log(world, rank):
    workload = waiting(world, rank)
    place = appends_a_leaf(world, workload)
    takes_over(world, workload, replace(place, leaf=replace(place.leaf, salt=bytes([1]) * 32)))


def takes_over_with_its_own_leaf(world, rank):
    workload = waiting(world, rank)
    takes_over(world, workload, appends_a_leaf(world, workload))


def claims_what_waits(world, rank):
    """Returns the workload, after its node has announced and renewed a made-up leaf as any holder does."""
    workload = waiting(world, rank)
    bound, key = makes_up_a_leaf(world, workload), ReplicaKey(workload.id, 1, 0)
    proofs = {"bound": encode(bound), "leaf": encode(bound.leaf), "resources": encode(workload.asked)}
    world.liar.journal.bindings.put(Binding(**key._asdict(), **proofs, state="bound", expires_s=0, workload="", namespace=""))
    world.liar.start()
    world.liar.capacity.closed = True
    world.liar.core.holdings._is_to_stop = lambda *arguments: False
    world.pass_s(4)
    return workload


def overstates_its_room(world, rank):
    claims_the_best(world.liar)
    world.add(1, rank=rank)
