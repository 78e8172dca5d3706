"""The audit of a placement: an honest one agrees, each forged transcript has its liar, what is missing is named."""

import random
from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.audit_scene import Scene, changed, lies
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER
from veil.base.types import SHARDS, Digest
from veil.errors import WireInvalid
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.placement.rounds import Bound, Commit, Inputs, Partial, Transcript, transcript_root
from veil.model.wire.signed import open_signed
from veil.secrecy.placement.audit import CheckState, audit
from veil.secrecy.placement.rules.ranking import Ranking, shard_of


def states(report):
    return {result.check: result.state for result in report.results}


# honest


@pytest.mark.parametrize("quorum", [2, 3])
def test_an_honest_placement_agrees_in_every_check(quorum):
    report = Scene(quorum).audit()
    assert (report.state, report.liars) == (CheckState.OK, ())
    assert set(states(report).values()) == {CheckState.OK}
    assert len(report.results) == 13


def test_a_node_outside_the_committee_checks_all_but_the_evaluation():
    scene = Scene()
    report = scene.audit(member=None, in_committee=False, evaluation=None)
    assert report.state is CheckState.OK
    skipped = [result.check for result in report.results if result.state is CheckState.SKIPPED]
    assert skipped == ["telemetry", "evaluation"]


def test_a_decision_that_nobody_checked_is_said_and_no_lie():
    report = Scene(2).audit()
    (decision,) = [result for result in report.results if result.check == "decision"]
    assert "a wrong partial would not show" in decision.message


# the leaf and the log


def test_an_append_by_somebody_who_does_not_coordinate_is_a_lie_of_its_operator():
    scene = Scene()
    row = replace(scene.row, sender=f"operator-{scene.table.last_rank}")
    assert lies(scene.audit(row=row)) == {"log": (scene.peer(scene.table.last_rank),)}


def test_leaves_that_are_not_those_of_the_root_are_a_lie_of_the_appender():
    scene = Scene()
    batch = changed(scene.batch, leaves=(*scene.batch.leaves[:2], bytes(32)))
    assert lies(scene.audit(batch=batch))["leaves"] == (scene.coordinator,)


@pytest.mark.parametrize("forge", ["leaf", "proof", "root"])
def test_a_leaf_that_is_not_the_one_on_chain_is_a_lie_of_who_gave_it(forge):
    scene = Scene()
    bound = {
        "leaf": changed(scene.bound, leaf=changed(scene.bound.leaf, replica=1)),
        "proof": changed(scene.bound, proof=(bytes(32),)),
        "root": changed(scene.bound, root=bytes(32)),
    }[forge]
    assert lies(scene.audit(bound=bound, bound_from=scene.peer(3))) == {"leaf": (scene.peer(3),)}, "and nobody else is blamed"


def test_a_leaf_whose_hash_was_appended_again_makes_no_liar_of_the_node_that_knows_it():
    scene = Scene()
    report = scene.audit(row=replace(scene.row, sequence=2), batch=changed(scene.batch, sequence=2))
    assert (states(report)["leaf"], report.liars) == (CheckState.MISSING, ())


def test_a_leaf_in_another_shard_than_its_workloads_is_a_lie_of_its_appender():
    scene = Scene()
    shard = (scene.table.shard + 1) % SHARDS
    row = replace(scene.row, shard=shard, sender=f"operator-{scene.table.last_rank}")
    report = scene.audit(row=row, batch=changed(scene.batch, shard=shard), bound=changed(scene.bound, shard=shard))
    assert lies(report)["leaf"] == report.liars == (scene.peer(scene.table.last_rank),)


# records of another round


def transcript_by(scene, number, **changes):
    """Returns a transcript that node ``number`` has signed by itself, under the ID of the scene's round."""
    inputs = open_signed(scene.kept.inputs, CLUSTER, Inputs)
    return changed(scene.kept, open=scene.sign(number, changed(scene.opened, **changes)), inputs=scene.sign(number, inputs))


@pytest.mark.parametrize("has_digest", [True, False])
def test_a_leaf_with_the_id_of_another_shards_round_makes_no_liar_of_that_rounds_coordinator(has_digest):
    scene = Scene()
    table = scene.table
    object_id = next(other for other in (bytes([byte]) * 32 for byte in range(256)) if shard_of(other) != table.shard)
    shard = shard_of(object_id)
    scene.place(scene.order[0], object_id=object_id, **({} if has_digest else {"transcript": bytes(32)}))
    row = replace(scene.row, shard=shard, sender=f"operator-{table.last_rank}")
    report = scene.audit(row=row, batch=changed(scene.batch, shard=shard), bound=changed(scene.bound, shard=shard))
    assert set(report.liars) <= {scene.peer(table.last_rank)}
    assert ("named" in lies(report)) is has_digest
    assert "left out" not in states(report), "the report shows nothing of the other round"


@pytest.mark.parametrize("change", [{"generation": 2}, {"replicas": (7,)}, {"expires_s": 1}])
def test_a_transcript_that_another_coordinator_makes_up_names_no_node_of_the_true_round(change):
    scene = Scene()
    liar = scene.table.ranks[1]
    report = scene.audit(coordinator=transcript_by(scene, liar, **change), coordinator_from=scene.peer(liar))
    assert report.state is not CheckState.OK
    assert set(report.liars) <= {scene.peer(liar)}


def test_a_members_transcript_of_another_workload_is_not_used():
    scene = Scene()
    other = transcript_by(scene, scene.table.ranks[1], generation=2)
    report = scene.audit(coordinator=None, coordinator_from=None, member=other)
    assert (report.state, report.liars) == (CheckState.MISSING, ())


def test_with_a_channel_a_node_that_may_have_appended_for_others_is_not_named():
    scene = Scene()
    scene.table.view.standby = True
    scene.place(scene.order[0], replica=2)
    assert lies(scene.audit()) == {"named": (scene.coordinator,)}, "it shows the round as its own, without signatures"
    assert lies(scene.audit(row=replace(scene.row, sender=f"operator-{scene.table.ranks[1]}"))) == {"named": ()}
    assert lies(scene.audit(coordinator=None, coordinator_from=None)) == {"named": ()}


# the round


def test_a_forged_opening_is_a_lie_of_who_kept_it_and_never_of_who_is_named():
    scene = Scene()
    victim = next(number for number in range(4) if number != scene.table.coordinator)
    for forged in (
        changed(scene.kept.open, signer=scene.peer(victim)),
        changed(scene.kept.open, body=encode(changed(scene.opened, replicas=(0, 1)))),
    ):
        report = scene.audit(coordinator=changed(scene.kept, open=forged), member=None, in_committee=False, evaluation=None)
        assert lies(report) == {"opening": (scene.coordinator,)}


def test_a_transcript_of_somebody_elses_round_proves_nothing():
    scene = Scene()
    report = scene.audit(coordinator_from=scene.peer(scene.table.last_rank))
    assert states(report)["opening"] is CheckState.MISSING
    assert report.liars == ()


@pytest.mark.parametrize(("terms_ahead", "state"), [(0, CheckState.MISSING), (1, CheckState.LIE)])
def test_an_opener_outside_the_first_ranks_may_have_been_a_reserve_once_its_term_has_begun(terms_ahead, state, monkeypatch):
    scene = Scene()
    monkeypatch.setattr(Ranking, "coordinators", lambda *_: (scene.coordinator,))
    opener = scene.table.last_rank
    kept = transcript_by(scene, opener, term=scene.opened.term + terms_ahead)
    report = scene.audit(coordinator=kept, coordinator_from=scene.peer(opener), member=None, in_committee=False)
    assert (states(report)["opening"], report.liars) == (state, (scene.peer(opener),) * terms_ahead)


def test_a_round_in_another_shard_than_its_workloads_is_a_lie_of_its_opener():
    scene = Scene()
    kept = transcript_by(scene, scene.table.coordinator, shard=(scene.table.shard + 1) % SHARDS)
    assert lies(scene.audit(coordinator=kept)) == {"opening": (scene.coordinator,)}


def test_inputs_with_a_forged_commitment_are_a_lie_of_the_coordinator():
    scene = Scene()
    inputs = open_signed(scene.kept.inputs, CLUSTER, Inputs)
    commit = changed(inputs.commits[0], body=encode(Commit(round=scene.table.round, telemetry=bytes(32))))
    forged = scene.sign(scene.table.coordinator, changed(inputs, commits=(commit, *inputs.commits[1:])))
    report = scene.audit(coordinator=changed(scene.kept, inputs=forged), member=None, in_committee=False)
    assert lies(report)["inputs"] == (scene.coordinator,)


def test_a_commitment_to_anothers_ciphertext_is_a_lie_that_names_neither_candidate():
    scene = Scene()
    inputs = open_signed(scene.kept.inputs, CLUSTER, Inputs)
    first, second, *rest = inputs.commits
    copier = scene.table.peers.index(second.signer)
    copied = open_signed(first, CLUSTER, Commit).telemetry
    copy = scene.sign(copier, Commit(round=scene.table.round, telemetry=copied))
    forged = scene.sign(scene.table.coordinator, changed(inputs, commits=(first, copy, *rest)))
    report = scene.audit(coordinator=changed(scene.kept, inputs=forged), member=None, in_committee=False)
    assert lies(report)["inputs"] == ()


def test_a_coordinator_that_shows_other_inputs_than_it_sent_is_caught_by_its_own_signature():
    scene = Scene()
    inputs = open_signed(scene.kept.inputs, CLUSTER, Inputs)
    others = scene.sign(scene.table.coordinator, changed(inputs, commits=inputs.commits[1:]))
    report = scene.audit(coordinator=changed(scene.kept, inputs=others))
    assert lies(report)["one story"] == (scene.coordinator,)
    assert set(report.liars) == {scene.coordinator}, "no member is blamed for inputs that it never saw"


@pytest.mark.parametrize("change", [{"round": b"another round 00"}, {"replica": 2}, {"generation": 2}, {"peer": bytes(32)}])
def test_a_leaf_of_something_else_than_the_round_is_a_lie_of_the_coordinator(change):
    scene = Scene()
    scene.place(scene.order[0], **change)
    assert lies(scene.audit())["named"] == (scene.coordinator,)


def test_a_leaf_that_names_another_transcript_is_a_lie_of_the_coordinator():
    scene = Scene()
    scene.place(scene.order[0], transcript=bytes(32))
    assert lies(scene.audit()) == {"named": (scene.coordinator,)}
    own_only = scene.audit(coordinator=None, coordinator_from=None)
    assert lies(own_only) == {"named": (scene.coordinator,)}, "the member's own evaluation is enough to say so"


def test_a_round_about_another_demand_is_a_lie_of_the_coordinator():
    scene = Scene()
    forged = scene.sign(scene.table.coordinator, changed(scene.opened, demand=bytes(32)))
    report = scene.audit(coordinator=changed(scene.kept, open=forged), member=None, in_committee=False)
    assert lies(report)["demand"] == (scene.coordinator,)


@pytest.mark.parametrize("raised", ["generation", "block"])
def test_a_demand_that_an_editor_may_have_replaced_accuses_no_coordinator(raised):
    scene = Scene()
    evidence = scene.evidence()
    scene.table.workload.demand = bytes(32)
    _, demand = scene.table.workload.rows()
    scene.table.view.add(replace(demand, **{raised: getattr(demand, raised) + 1}))
    report = audit(scene.table.local(scene.auditor), evidence)
    assert (states(report)["demand"], report.liars) == (CheckState.MISSING, ())


def test_the_demand_of_a_workload_that_has_moved_on_is_not_judged():
    scene = Scene()
    scene.table.view.add(*scene.table.workload.rows(generation=2))
    assert states(scene.audit())["demand"] is CheckState.SKIPPED
    scene.table.view.objects.clear()
    report = scene.audit()
    assert (states(report)["demand"], report.state) == (CheckState.SKIPPED, CheckState.OK)


@pytest.mark.parametrize("change", [{"replica": 2}, {"peer": bytes(32)}])
def test_a_leaf_that_another_coordinator_appended_for_a_round_is_that_ones_lie(change):
    scene = Scene()
    scene.place(scene.order[0], **change)
    stand_in = scene.table.ranks[1]
    report = scene.audit(row=replace(scene.row, sender=f"operator-{stand_in}"))
    assert set(lies(report)["named"]) == {scene.peer(stand_in)}
    assert scene.coordinator not in report.liars


# whatever is forged


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(150))
def test_a_forged_transcript_frames_nobody_but_who_gave_it(seed):
    """Random changes of what the coordinator kept, and of the leaf that another node gave: audits end, and blame no third."""
    dice, scene = random.Random(seed), SCENES.setdefault("forged", Scene())
    content = bytearray(encode(scene.kept if seed % 3 else scene.bound))
    for _ in range(dice.randint(1, 3)):
        content[dice.randrange(len(content))] ^= 1 << dice.randrange(8)
    try:
        forged = decode(bytes(content), Transcript if seed % 3 else Bound)
    except WireInvalid:
        return
    if seed % 3:
        report, giver = scene.audit(coordinator=forged), scene.coordinator
    else:
        report, giver = scene.audit(bound=forged, bound_from=scene.peer(3)), scene.peer(3)
    assert set(report.liars) <= {giver}, f"seed {seed}"
    assert report.state is not CheckState.OK or forged in (scene.kept, scene.bound), f"seed {seed}"


SCENES = {}


# the decision


def test_a_partial_that_its_member_did_not_sign_is_a_lie_of_the_coordinator():
    scene = Scene()
    forged = scene.sign(scene.table.coordinator, open_signed(scene.kept.partials[1], CLUSTER, Partial))
    forged = changed(scene.kept.partials[1], signature=forged.signature)
    if forged == scene.kept.partials[1]:
        forged = changed(forged, signature=bytes(64))
    report = scene.audit(coordinator=changed(scene.kept, partials=(scene.kept.partials[0], forged)))
    assert lies(report) == {"partials": (scene.coordinator,)}


@pytest.mark.parametrize("change", [{"round": b"another round 00"}, {"transcript": bytes(32)}, {"evaluation": bytes(32)}])
def test_a_partial_of_another_decision_is_a_lie_of_the_coordinator_and_frames_no_member(change):
    scene = Scene()
    other = scene.member_partial(2, **change)
    report = scene.audit(coordinator=changed(scene.kept, partials=(scene.kept.partials[0], other, scene.kept.partials[2])))
    assert lies(report) == {"partials": (scene.coordinator,)}


def test_too_few_partials_are_a_lie_of_the_coordinator():
    scene = Scene()
    report = scene.audit(coordinator=changed(scene.kept, partials=scene.kept.partials[:1]))
    assert lies(report) == {"partials": (scene.coordinator,)}


def test_a_winner_that_the_decision_does_not_name_is_a_lie_of_the_coordinator():
    scene = Scene(favourite=3)
    assert scene.order == [scene.peer(3)]
    assert lies(scene.audit()) == {}
    scene.place(scene.peer(1))
    assert lies(scene.audit()) == {"decision": (scene.coordinator,)}


def test_another_result_than_the_members_signed_is_a_lie_of_the_coordinator():
    scene = Scene()
    report = scene.audit(coordinator=changed(scene.kept, result=scene.result[:-1] + b"\1"))
    assert lies(report) == {"decision": (scene.coordinator,)}


def test_partials_that_contradict_each_other_are_a_lie_without_a_name():
    scene = Scene(3, lies={2: 0})
    report = scene.audit()
    assert lies(report) == {"decision": ()}
    assert report.state is CheckState.LIE


def test_a_wrong_partial_in_a_quorum_of_two_more_is_a_lie_of_its_member():
    scene = Scene(4, lies={3: 0}, committee=4)
    assert lies(scene.audit()) == {"decision": (scene.peer(2),)}
    assert lies(Scene(4, committee=4).audit()) == {}


def test_a_partial_that_its_member_signed_and_that_is_none_is_that_members_lie():
    scene = Scene()
    partials = (scene.kept.partials[0], scene.member_partial(2, partial=b"rubbish"), scene.kept.partials[2])
    assert lies(scene.audit(coordinator=changed(scene.kept, partials=partials))) == {"decision": (scene.peer(1),)}


def test_a_result_that_is_none_is_a_lie_of_the_members_that_signed_it():
    scene = Scene(2)
    rubbish = b"no result at all"
    root = transcript_root(scene.kept.open, scene.kept.inputs, sha256(rubbish))
    partials = tuple(scene.member_partial(member, evaluation=sha256(rubbish), transcript=root) for member in (1, 2))
    kept = changed(scene.kept, result=rubbish, evaluation=sha256(rubbish), partials=partials)
    scene.place(scene.order[0], transcript=root)
    report = scene.audit(coordinator=kept, member=None, in_committee=False)
    assert set(lies(report)["decision"]) == {scene.peer(0), scene.peer(1)}


def test_a_leaf_that_says_checked_when_nobody_checked_is_a_lie_of_the_coordinator():
    assert lies(Scene(2, checked=True).audit())["decision"]
    assert lies(Scene(2, checked=False).audit()) == {}


# what a committee member adds


def test_telemetry_that_is_not_what_was_committed_is_a_lie_of_the_candidate():
    scene = Scene()
    inputs = open_signed(scene.own.inputs, CLUSTER, Inputs)
    own = changed(scene.own, telemetry=(scene.own.telemetry[0], b"another", *scene.own.telemetry[2:]))
    report = scene.audit(member=own, evaluation=Digest(b"w" * 32))
    assert lies(report) == {"telemetry": (inputs.commits[1].signer,)}, "and no member is blamed for what was never committed"


def test_a_member_that_signed_another_evaluation_is_named():
    scene = Scene(2)
    fresh = scene.evaluate(scene.own)
    wrong = Digest(b"w" * 32)
    root = transcript_root(scene.kept.open, scene.kept.inputs, wrong)
    liars = [scene.member_partial(member, evaluation=wrong, transcript=root) for member in (1, 2)]
    kept = changed(scene.kept, evaluation=wrong, partials=tuple(liars))
    scene.place(scene.order[0], transcript=root)
    own = changed(scene.own, partials=(scene.own.partials[0],))
    report = scene.audit(coordinator=kept, member=changed(own, partials=(liars[1],)), evaluation=fresh)
    assert set(lies(report)["evaluation"]) == {scene.peer(0), scene.peer(1)}


def test_one_lying_member_among_honest_ones_is_named_alone():
    scene = Scene(3)
    wrong = Digest(b"w" * 32)
    root = transcript_root(scene.own.open, scene.own.inputs, wrong)
    kept = changed(scene.kept, partials=(*scene.kept.partials[:2], scene.member_partial(3, evaluation=wrong, transcript=root)))
    report = scene.audit(coordinator=kept)
    assert lies(report)["evaluation"] == (scene.peer(2),)


def test_an_evaluation_that_no_member_signed_is_a_lie_of_the_coordinator():
    scene = Scene()
    report = scene.audit(coordinator=changed(scene.kept, evaluation=bytes(32)))
    assert lies(report)["evaluation"] == (scene.coordinator,)
    assert set(report.liars) == {scene.coordinator}


def test_an_evaluator_of_another_class_is_said_to_be_this_nodes_own_matter():
    scene = Scene()
    report = scene.audit(evaluation=scene.evaluate(scene.own, other_class=True))
    (evaluation,) = [result for result in report.results if result.check == "evaluation"]
    assert scene.peer(0) in evaluation.liars
    assert "its evaluator now gives a different result" in evaluation.message


# not enough


@pytest.mark.parametrize(
    ("gone", "check"),
    [
        ({"batch": None}, "leaves"),
        ({"bound": None}, "leaf"),
        ({"coordinator": None, "member": None}, "transcript"),
        ({"coordinator": None}, "partials"),
        ({"member": None}, "telemetry"),
        ({"evaluation": None}, "evaluation"),
    ],
)
def test_what_is_missing_is_named_with_its_reason_and_is_no_lie(gone, check):
    scene = Scene()
    gaps = dict.fromkeys(gone, "because of that")
    report = scene.audit(**gone, gaps=gaps | ({"coordinator": "because of that"} if "member" in gone else {}))
    assert (report.state, report.liars) == (CheckState.MISSING, ())
    (missing,) = [result for result in report.results if result.check == check]
    assert (missing.state, "because of that" in missing.message) == (CheckState.MISSING, True)


def test_keys_of_another_epoch_are_missing_and_no_lie():
    scene = Scene()
    local = scene.table.local(0)
    local.epoch = replace(local.epoch, key_epoch=changed(local.epoch.key_epoch, epoch=2))
    report = audit(local, scene.evidence())
    assert states(report)["partials"] is CheckState.MISSING
    assert report.liars == ()
