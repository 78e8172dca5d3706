"""Honest nodes renew their keys, through crashes, and say whom they wait for."""

import pytest
from msgspec.structs import replace

from tests.unit.node.renewal.cluster import RenewingCluster, peers
from tests.unit.node.world import HELLO
from veil.base.types import Epoch, ObjectId
from veil.model.wire.codec import encode
from veil.model.wire.dealers import TwinKeyEpoch, dealers_of
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import DemandEnvelope, Envelope, demand_id, object_id
from veil.model.wire.peers.consents import OperatorConsent
from veil.model.wire.presence import Presence
from veil.node.renewal.dealer import PAUSE_MAX_S, STARTS_MAX
from veil.node.renewal.handover import DEMANDS_PATIENCE_S, SETTLE_S, WRITE_AGAIN_S
from veil.node.renewal.ledger import REST_S, UNUSUAL_MAX
from veil.node.renewal.renewer import PATIENCE_S
from veil.secrecy.ceremony.epoch_files import load_epoch

pytestmark = pytest.mark.looptime


@pytest.mark.long(in_ci=True)
async def test_three_epochs_follow_without_an_operator_though_a_dealer_is_killed(cluster: RenewingCluster) -> None:
    a, b, c = await cluster.found()
    follower = await cluster.join("f", "f")
    cluster.spend(0.79)
    await cluster.run(60)
    assert all(node.shows("RenewalNotDue") for node in cluster.dealers)
    assert not list(cluster.directory.glob("*/sealing-keys"))
    cluster.spend()
    assert isinstance(await cluster.renewed(), TwinKeyEpoch)

    c.lost.add(2)
    b.stops_at = lambda step: step.kind == "answer"
    await cluster.until(lambda: b.shows("RenewalUnderWay", "node-c reports a lost share", "killed"))
    await b.stop()
    await cluster.until(lambda: a.shows("RenewalWaits", "node-b does not answer"))
    b.behave()
    await b.start()
    await cluster.renewed()

    await cluster.join("d", "c")
    await cluster.remove("c")
    assert (await cluster.renewed()).committee == peers("abd")
    await cluster.run(60)
    assert (cluster.active, a.ceremonies, b.ceremonies, follower.starts) == (4, 3, 3, 0)
    assert a.shows("RenewalNotDue")
    assert not (a.directory / "renewal" / "epoch").exists()


@pytest.mark.long(in_ci=True)
async def test_members_that_do_not_deal_consent_and_a_node_without_a_seat_writes(cluster: RenewingCluster) -> None:
    await cluster.found("abcde", 3)
    await cluster.join("f", "f")
    cluster.administrators = "f"
    await cluster.remove("b")
    epoch = await cluster.renewed()
    assert (epoch.threshold, epoch.committee, dealers_of(epoch)) == (3, peers("acde"), peers("acd"))


@pytest.mark.long(in_ci=True)
async def test_nothing_begins_until_every_member_has_a_standing_consent(cluster: RenewingCluster) -> None:
    a, _, c = await cluster.found()
    c.consents.withdraw_standing()
    await cluster.until(lambda: a.shows("RenewalNotDue", "node-c has no standing consent"))
    cluster.spend()
    await cluster.run(PATIENCE_S)
    assert a.renewer.verdict.is_ok
    await cluster.until(lambda: a.shows("RenewalWaits", "node-c has no standing consent", "veil key renewal on"))
    assert c.shows("RenewalOff")
    assert [path.name for path in c.directory.iterdir()] == ["consents"]
    c.consents.give_standing()
    await cluster.renewed()


@pytest.mark.long(in_ci=True)
async def test_a_renewal_that_one_member_has_begun_outlasts_its_cause(cluster: RenewingCluster) -> None:
    a, *_ = await cluster.found()
    await cluster.run(40)
    cluster.spend()
    await a.renewer.sync()
    cluster.spend(0)
    assert (await cluster.renewed()).epoch == 2


@pytest.mark.long(in_ci=True)
async def test_a_withdrawal_ends_the_dealer_and_a_new_consent_resumes(cluster: RenewingCluster) -> None:
    a, b, _ = await cluster.found()
    cluster.spend()
    b.stops_at = lambda step: step.kind == "answer"
    await cluster.until(lambda: a.ceremonies)
    assert a.dealing
    a.consents.withdraw_standing()
    await a.renewer.sync()
    assert not a.dealing
    b.behave()
    a.consents.give_standing()
    await cluster.renewed()
    assert a.ceremonies == 1


@pytest.mark.long(in_ci=True)
async def test_without_the_role_the_condition_names_both_commands(cluster: RenewingCluster) -> None:
    a, b, _ = await cluster.found()
    cluster.administrators = ""
    cluster.spend()
    await cluster.until(lambda: b.shows("KeyAdminNeeded", "veil key publish $VEIL_DIR/renewal/epoch", "on node-a"))
    await cluster.publish(load_epoch(a.directory / "renewal" / "epoch")[0])
    await cluster.until(lambda: b.shows("KeyAdminNeeded", "`veil key activate 2 --keystore"))
    assert cluster.active == 1


@pytest.mark.long(in_ci=True)
async def test_a_write_without_effect_is_repeated_slowly(cluster: RenewingCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    votes = []

    async def vote(epoch: KeyEpoch) -> None:
        votes.append(cluster.clock.monotonic_s())

    await cluster.found()
    monkeypatch.setattr(cluster, "publish", vote)
    cluster.spend()
    await cluster.until(lambda: len(votes) == 2)
    assert votes[1] - votes[0] >= WRITE_AGAIN_S


@pytest.mark.long(in_ci=True)
async def test_activation_waits_for_every_member_and_then_for_pads(cluster: RenewingCluster) -> None:
    a, _, c = await cluster.found()
    c.prepares = False
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalWaits", "node-c: NextKeysReady"))
    c.prepares = True
    await cluster.until(lambda: a.shows("RenewalUnderWay", "pads"))
    await cluster.run(SETTLE_S)
    assert cluster.active == 1
    await cluster.renewed()


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("then", ["it comes", "no home is a member", "nothing"])
async def test_activation_waits_for_demands_but_not_for_ever(cluster: RenewingCluster, then: str) -> None:
    def encrypt(epoch: int, of: ObjectId = HELLO) -> None:
        demand = DemandEnvelope(object_id=of, epoch=epoch, resources=b"r" * 32, demand=b"d" * 32)
        cluster.world.anchor("Demand", demand_id(of, Epoch(epoch)), encode(demand))

    a, *_ = await cluster.found()
    workload = Envelope(kind="Workload", namespace="default", name="hello", uid=b"u" * 16, resources=b"r" * 32)
    cluster.world.anchor("Workload", HELLO, encode(workload))
    cluster.world.homes(a.mesh.peer_id)
    encrypt(1)
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalWaits", "1 workloads have no demand"))
    if then == "no home is a member":
        cluster.world.homes()
    elif then == "it comes":
        encrypt(2)
        cluster.world.anchor("Workload", newer := object_id("default", "newer"), encode(replace(workload, name="newer")))
        encrypt(1, newer)
    else:
        await cluster.run(DEMANDS_PATIENCE_S - 300, step_s=300)
        assert cluster.active == 1
    await cluster.renewed()


@pytest.mark.long(in_ci=True)
async def test_an_older_node_is_not_left_behind(cluster: RenewingCluster) -> None:
    a, *_ = await cluster.found()
    old = await cluster.join("f", "f")
    cluster.world.write(lambda writer: writer.put_policy(b""))
    for node in cluster.dealers:
        node.mesh.set_metadata(encode(Presence(version="0.7.0" if node is old else "0.8.0", dialled="ByPeers")))
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalWaits", "update and start node-f,"))
    assert not a.starts
    old.mesh.set_metadata(encode(Presence(version="0.8.0", dialled="ByPeers")))
    await cluster.renewed()


@pytest.mark.long(in_ci=True)
async def test_a_rotation_by_hand_is_left_alone(cluster: RenewingCluster) -> None:
    a, b, _ = await cluster.found()
    a.consents.put_consent(Epoch(2), OperatorConsent(digest=bytes(32), alone=False))
    cluster.spend()
    await cluster.until(lambda: a.shows("RenewalStopped", "2.consent") and b.shows("RenewalWaits", "node-a needs its operator"))
    await cluster.publish(replace(cluster.epochs[1], epoch=2))
    await cluster.until(lambda: a.shows("KeyAdminNeeded", "veil key retire 2"))
    await cluster.run(100)
    assert (cluster.active, a.starts, b.consents.consents()) == (1, 0, {})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("is_made", [False, True])
async def test_a_dealer_that_is_replaced_midway_causes_a_new_ceremony(cluster: RenewingCluster, is_made: bool) -> None:
    a, _, c = await cluster.found()
    cluster.administrators = ""
    c.stops_at = lambda step: step.kind == "answer" and not is_made
    cluster.spend()
    await cluster.until(lambda: a.consents.consents() if is_made else a.ceremonies)
    await cluster.remove("c")
    await cluster.until(lambda: a.shows("RenewalStopped", "nodes for 2 seats"))
    await cluster.join("d", "c")
    cluster.administrators = "a"
    assert (await cluster.renewed()).committee == peers("abd")


@pytest.mark.long
async def test_keys_that_wear_out_are_renewed_without_a_limit(cluster: RenewingCluster) -> None:
    a, b, _ = await cluster.found()
    for _ in range(UNUSUAL_MAX + 1):
        a.used[cluster.active], b.used[cluster.active] = 0.8, 0.5  # the third member was away, and believes these two
        await cluster.renewed()
        cluster.clock.start_s += REST_S
    assert a.ceremonies == UNUSUAL_MAX + 1


@pytest.mark.long(in_ci=True)
async def test_a_dealer_that_keeps_crashing_is_left_to_its_operator(cluster: RenewingCluster) -> None:
    a, b, c = await cluster.found()
    b.patience_s = c.patience_s = 0.1
    a.killed_at_write = 0
    cluster.spend()
    # Each step outlasts the longest pause with its jitter. Otherwise another dealer can be the first to give up.
    await cluster.until(lambda: a.shows("RenewalStopped", f"interrupted {STARTS_MAX} times"), step_s=2 * PAUSE_MAX_S)
    assert a.starts == STARTS_MAX


async def test_a_damaged_record_is_named_and_a_damaged_consent_is_none(cluster: RenewingCluster) -> None:
    a, b, _ = await cluster.found()
    await cluster.run(10)
    (a.directory / "renewal" / "record").write_bytes(b"x")
    (b.directory / "consents" / "standing").write_bytes(b"")
    await cluster.until(lambda: a.shows("RenewalWaits", "record is damaged"))
    assert b.shows("RenewalOff")
