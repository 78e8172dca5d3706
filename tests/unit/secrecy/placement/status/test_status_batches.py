"""What a node renews goes out in one message for each receiver."""

import asyncio

import pytest

from tests.doubles.mesh.serving import unchecked
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.status import STATUS, StatusAck, StatusAcks
from veil.model.wire.placement.renewals import RENEWALS_MAX, Renewals, RenewReplies
from veil.model.wire.placement.rounds import InstanceStatus, RenewReply
from veil.model.wire.sealed import pad_to_class, unpad
from veil.secrecy.placement.settings import for_small_member
from veil.secrecy.placement.status.batches import ACKS_MIN_BYTES
from veil.secrecy.placement.status.signed_renewals import PADDED, RENEW, UNPADDED

pytestmark = pytest.mark.looptime
REST_S = 10


async def count(cluster, during_s=REST_S):
    """Messages by protocol that others got in that time."""
    found = {STATUS: 0, PADDED: 0}
    handlers = []
    for member in cluster.members:
        for protocol in found:
            serve = member.mesh._handlers.get(protocol)

            async def counted(peer, payload, serve=serve, protocol=protocol):
                found[protocol] += 1
                return await serve(peer, payload)

            if serve is not None:
                handlers.append((member.mesh, protocol, serve))
                member.mesh.serve(protocol, unchecked(counted))
    await asyncio.sleep(during_s)
    for mesh, protocol, serve in handlers:
        mesh.serve(protocol, unchecked(serve))
    return found


async def at_rest(cluster, replicas=8):
    await cluster.all_bound(await cluster.apply("web", replicas))
    await asyncio.sleep(2)


@pytest.mark.long(in_ci=True)
async def test_many_renewals_are_one_message(tmp_path):
    async with Cluster(tmp_path) as cluster:
        await at_rest(cluster)
        holders = sum(bool(member.held()) for member in cluster.members)
        found = await count(cluster)
        renew_s, others = cluster.settings.renew_s, len(cluster.members) - 1
        assert found[PADDED] == 0 < found[STATUS] <= holders * others * (REST_S / renew_s + 1)


@pytest.mark.long(in_ci=True)
async def test_the_size_of_a_batch_does_not_count_replicas(tmp_path):
    sizes = []
    async with Cluster(tmp_path) as cluster:
        await cluster.all_bound(await cluster.apply("one", 1))
        for member in cluster.members:
            serve = member.mesh._handlers[STATUS]

            async def seen(peer, payload, serve=serve):
                answer = await serve(peer, payload)
                sizes.append((len(payload), len(answer)))
                return answer

            member.mesh.serve(STATUS, unchecked(seen))
        await asyncio.sleep(REST_S)
        with_one = set(sizes)
        await cluster.all_bound(await cluster.apply("more", 2))
        await asyncio.sleep(REST_S)
    assert set(sizes) == with_one == {(4096, ACKS_MIN_BYTES)}


def test_the_usual_answers_to_the_largest_batch_have_the_size_of_one():
    acks = [StatusAck(is_kept=True, reply=RenewReply(keep=True, informed=place % 3 == 0)) for place in range(RENEWALS_MAX)]
    assert len(answer := encode(StatusAcks.of(acks))) < ACKS_MIN_BYTES
    assert decode(answer, StatusAcks).acks == acks


async def test_a_small_member_at_rest_renews_half_as_often_and_keeps_its_replica(tmp_path):
    async with Cluster(tmp_path) as cluster:
        await at_rest(cluster, replicas=1)
        (holder,) = (member for member in cluster.members if member.held())
        holder.service.status_changed(*holder.held(), InstanceStatus(phase="Running", ready=True))
        held, usual = holder.held(), await count(cluster)
        holder.service.local.settings = for_small_member(cluster.settings)
        assert (await count(cluster))[STATUS] == pytest.approx(usual[STATUS] / 2, abs=3)
        await asyncio.sleep(2 * cluster.settings.lease_s)
        assert [member.held() for member in cluster.members if member.held()] == [held]


async def test_the_signed_renewals_of_the_last_release_are_answered(tmp_path):
    async with Cluster(tmp_path) as cluster:
        await at_rest(cluster, replicas=1)
        (holder,) = (member for member in cluster.members if member.held())
        (key,) = holder.held()
        (record,) = holder.service.records_of(key.namespace_id)
        other = next(peer for peer in cluster.peers if peer != holder.mesh.peer_id)
        renewal = holder.service.local.sign(record.report)
        batch = encode(Renewals(renewals=(renewal,)))
        answer = await holder.mesh.request(other, PADDED, pad_to_class(batch))
        assert (len(answer), [reply.keep for reply in decode(unpad(answer), RenewReplies).replies]) == (4096, [True])
        assert await holder.mesh.request(other, UNPADDED, batch) == unpad(answer)
        assert decode(await holder.mesh.request(other, RENEW, encode(renewal)), RenewReply).keep
