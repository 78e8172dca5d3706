"""One party lies, cheats or stops. It gets no other keys, no second chance, and a bounded number of ceremonies."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.node.renewal.cluster import RenewingCluster, peers
from tests.unit.secrecy.ceremony.joint.toy import wrong_in
from veil.base.types import Epoch
from veil.model.wire.codec import encode
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.node.renewal.ledger import REST_S, UNUSUAL_MAX
from veil.secrecy.ceremony.committee import sign_report
from veil.secrecy.ceremony.sealing_keys import SealingKeys

pytestmark = [pytest.mark.looptime, pytest.mark.long]


@pytest.mark.parametrize("lie", [{"lost_share": True}, {"usage": "most"}], ids=str)
async def test_one_members_word_causes_few_ceremonies_however_long_it_waits(cluster: RenewingCluster, lie: Any) -> None:
    a, b, c = await cluster.found()
    c.lies = lambda asker, status: replace(status, **lie)
    for _ in range(UNUSUAL_MAX):
        await cluster.renewed()
        cluster.clock.start_s += 100 * REST_S
        c.consents.give_standing()
    await a.stop()
    await a.start()
    await cluster.run(150)
    assert a.shows("RenewalStopped", "node-c reports", "unusual ceremonies")
    assert a.ceremonies == UNUSUAL_MAX
    for node in (a, b):
        node.consents.give_standing()
    await cluster.renewed()


async def test_keys_that_are_spent_at_once_cause_few_ceremonies_a_day(cluster: RenewingCluster) -> None:
    a, *_ = await cluster.found()
    for node in cluster.dealers:
        node.used = dict.fromkeys(range(100), 1.0)
    await cluster.until(lambda: a.shows("RenewalStopped", "unusual ceremonies"))
    assert a.ceremonies == 1 + UNUSUAL_MAX


async def test_a_policy_that_allows_few_decisions_causes_few_ceremonies(cluster: RenewingCluster) -> None:
    a, *_ = await cluster.found()
    cluster.world.write(lambda writer: writer.put_policy(write_policy(replace(NEW_CLUSTER, decisions_per_candidate=1))))
    for _ in range(UNUSUAL_MAX):
        cluster.spend()
        await cluster.renewed()
        cluster.clock.start_s += REST_S
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalStopped", "unusual ceremonies"))
    assert a.ceremonies == UNUSUAL_MAX


async def test_an_administrator_that_retires_every_new_epoch_causes_few_ceremonies(cluster: RenewingCluster) -> None:
    a, *_ = await cluster.found()
    cluster.spend()
    for number in range(2, 3 + UNUSUAL_MAX):
        await cluster.until(cluster.projection.next_epoch)
        cluster.retire(number)
        cluster.clock.start_s += REST_S
    await cluster.until(lambda: a.shows("RenewalStopped", "unusual ceremonies"))
    assert a.ceremonies == 1 + UNUSUAL_MAX


@pytest.mark.parametrize("what", ["plan", "garbage", "signer", "epoch"])
async def test_no_dealer_starts_on_another_plan_or_a_false_report(cluster: RenewingCluster, what: str) -> None:
    a, b, c = await cluster.found()
    sealing = (Epoch(9 if what == "epoch" else 2), SealingKeys(c.directory).make(Epoch(9)))
    report = sign_report((b if what == "signer" else c).identity, cluster.projection.cluster, "plain", sealing)
    lie: Any = {"plan": bytes(32)} if what == "plan" else {"report": "é" if what == "garbage" else report}
    c.lies = lambda asker, status: replace(status, **lie)
    c.patience_s = 0.1
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalWaits", "node-c"), step_s=20)
    assert (a.starts, b.starts) == (0, 0)


@pytest.mark.parametrize("liars", ["a", "abc"])
async def test_a_member_consents_only_to_the_planned_epoch_that_all_dealers_name(cluster: RenewingCluster, liars: str) -> None:
    a, _, _, d = await cluster.found("abcd", 3)
    weak = await a.mesh.put(encode(replace(cluster.epochs[1], epoch=2, threshold=1)))
    for name in liars:
        cluster.nodes[name].lies = lambda asker, status: replace(status, made=weak) if asker == d.peer else status
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalWaits", "node-d: consent"))
    assert (d.consents.consents(), list(cluster.epochs)) == ({}, [1])


async def test_a_cheat_is_named_and_its_organisation_deals_no_more(cluster: RenewingCluster) -> None:
    a, b, c = await cluster.found()
    c.twist, c.confesses = wrong_in(None, "part"), False
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalStopped", "node-c cheated") and b.shows("RenewalStopped"))
    await cluster.join("d", "c")
    await cluster.remove("c")
    await cluster.run(60)
    assert a.shows("RenewalStopped", "node-c cheated")
    for node in (a, b):
        node.consents.give_standing()
    await cluster.until(lambda: a.shows("RenewalStopped", "another node of its organisation"))
    assert (a.starts, list(cluster.epochs)) == (1, [1])


@pytest.mark.parametrize("then", ["resumes", "forgets", "leaves"])
async def test_a_stop_after_the_pick_never_brings_a_new_pick(cluster: RenewingCluster, then: str) -> None:
    a, _, c, *_ = await cluster.found("abcde", 3)
    c.stops_at = lambda step: step.kind == "open"
    cluster.spend()
    await cluster.until(lambda: c.shows("RenewalUnderWay", "killed"))
    c.behave()
    if then == "resumes":
        assert (await cluster.renewed()).committee == peers("abcde")
    else:
        c.files.discard()
        c.files.save_stops(next(iter(c.signed))[0], ())
        c.posts.clear()
        if then == "leaves":
            await cluster.remove("c")
        await cluster.until(lambda: a.shows("RenewalStopped", "chance"))
        await cluster.run(60)
        assert a.starts == 1
    assert a.ceremonies == 1


@pytest.mark.parametrize("trick", ["none", "hides its report", "another plan between"])
async def test_removing_the_dealers_that_have_the_evidence_gives_a_cheat_no_chance(cluster: RenewingCluster, trick: str) -> None:
    a, b, c, d, e = await cluster.found("abcde", 3)
    a.twist, a.confesses = wrong_in(None, "part"), False
    if trick == "hides its report":
        a.lies = lambda asker, status: replace(status, report="") if asker in peers("de") else status
    cluster.spend()
    await cluster.until(lambda: b.shows("RenewalStopped", "node-a cheated") and c.shows("RenewalStopped"))
    if trick == "another plan between":
        await cluster.publish(replace(cluster.epochs[1], epoch=2))
        cluster.retire(2)
        await cluster.run(30)
    await cluster.join("f", "b")
    for name in "bc":
        await cluster.remove(name)
    await d.stop()
    await d.start()
    await cluster.run(40)
    assert all(node.shows("RenewalStopped", "node-b, node-c", "chance") and not node.starts for node in (d, e))
    d.consents.give_standing()
    await cluster.until(lambda: not d.shows("RenewalStopped"))
