"""Decides a round and asks a key holder for its share of a sealed key."""

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, MemorySingleRuns
from tests.unit.secrecy.placement.simulator.table import Asked, body_of
from veil.model.wire.placement.holders import Holding, digest_of
from veil.secrecy.placement.committee.content_keys import KeyKeeper
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.coordinator.proofs import DecisionProof
from veil.secrecy.placement.messages import read_opening
from veil.secrecy.placement.rules.decision import candidates_in_order
from veil.secrecy.placement.rules.draws import read_result


def decided(table, *, members=(1, 2, 3), **request):
    """A whole round's decision: opening, inputs and the partials of ``members``."""
    built = table.request(members=members, **request)
    asked = {member: Asked(table, member - 1) for member in members}
    for one in asked.values():
        one.give_telemetry()
    releases = {member: one.ask(built) for member, one in asked.items()}
    result = releases[members[0]].result
    parts = {member: one.partial(releases[member]).partial for member, one in asked.items()}
    opening = read_opening(built.open, CLUSTER)
    places, ciphertexts = read_result(opening, result)
    opened = table.local(0).epoch.combiner.open(ciphertexts, members, parts)
    chosen = candidates_in_order(table.key_epoch, opening, places, opened.bits)
    return DecisionProof(built.open, built.inputs, members, tuple(one.partial for one in releases.values()), result, 0), chosen


def told_of_nothing(holders):
    """Every node tells a member that it holds nothing."""
    holders.tick()
    for row in holders.local.view.nodes():
        holders.on_holding(row.peer, Holding(whole=True, added=(), dropped=(), digest=digest_of(())))
    return holders


def keeper_of(local):
    return KeyKeeper(local, told_of_nothing(KnownHolders(local, MemorySingleRuns())))


def key_share(table, request, *, number=2, sender=None):
    """What key holder ``number`` answers, if anything."""
    keeper = keeper_of(table.local(number))
    found = []
    for effect in keeper.on_key_request(table.peers[table.coordinator] if sender is None else sender, request):
        found += keeper.on_content(effect.digest, table.workload.blobs[effect.digest])
    return [(effect.peer, body_of(effect)) for effect in found]
