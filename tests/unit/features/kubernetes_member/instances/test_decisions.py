"""Whether an Instance's controller may run, and what it waits for."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.features.kubernetes_member.instances.seen import (
    NOW_S,
    condition,
    controller,
    ended,
    failed_job,
    plan,
    pod,
    running,
    view,
)
from tests.unit.features.kubernetes_member.objects.instances import container, instance_of, workload
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.features.kubernetes_member.instances.decisions import ControllerStep as Step
from veil.features.kubernetes_member.instances.decisions import (
    holds_claims,
    image_refusal,
    next_step,
    signature_refusal,
    template_digest,
    to_hurry,
    was_never_tried,
)
from veil.host.agent.machine.image_pulls import EveryImage, ImageRequest, Refusal
from veil.host.agent.volumes.directories import ClaimDirectory
from veil.model.wire.claims import home_name

WEB = instance_of(workload({}))
RUNS, STOPPED, NOTHING = view(pod(running())), view(of=controller(spec={"replicas": 0})), view(of=None)
SUSPENDED = view(of=controller("Job", {"suspend": True}))
BANNED, UNKNOWN = Refusal("ImageNotAllowed", "no"), Refusal("ImageListMissing", "not yet")
DIGEST = "sha256:" + "1" * 64


@pytest.mark.parametrize(
    ("permit", "steps"),
    [
        ({}, (Step.CREATE, Step.START, Step.START, Step.KEEP)),
        ({"starts": False}, (Step.WAIT, Step.WAIT, Step.WAIT, Step.KEEP)),
        ({"has_claims": False}, (Step.WAIT, Step.WAIT, Step.WAIT, Step.KEEP)),
        ({"starts": False, "runs": False}, (Step.WAIT, Step.WAIT, Step.WAIT, Step.STOP)),
    ],
)
def test_only_permission_starts_and_only_its_end_stops(permit: dict[str, Any], steps: tuple[Step, ...]) -> None:
    assert tuple(next_step(replace(WEB, **permit), seen, "") for seen in (NOTHING, STOPPED, SUSPENDED, RUNS)) == steps


def test_another_template_replaces_the_controller_once_it_may_start() -> None:
    assert next_step(WEB, RUNS, "other") is Step.REPLACE
    assert next_step(replace(WEB, starts=False), RUNS, "other") is Step.KEEP
    assert template_digest(WEB) == template_digest(replace(WEB, uid="", own=True, starts=False))
    assert template_digest(WEB) != template_digest(instance_of(workload({"containers": [container("other")]})))


def test_another_directory_for_a_replicas_claim_replaces_the_controller() -> None:
    stored = replace(WEB, spec={**WEB.spec, "volumes": [{"name": "data", "claim": {"size": "1Gi"}}]})
    paths = (f"{home_name(stored.key.object_id, stored.uid, '')}/data-0", "one/data", "other/data")
    adopted, *others = (template_digest(replace(stored, claims={"data": ClaimDirectory(path)})) for path in paths)
    assert adopted == template_digest(stored), "the pods of a release before 0.8.0 go on"
    assert len({adopted, *others}) == len(paths)


def test_an_image_that_is_no_longer_allowed_runs_on_and_is_not_restarted() -> None:
    down = view(pod(ended(1)))
    assert next_step(WEB, NOTHING, "", refusal=UNKNOWN) is Step.WAIT
    assert next_step(WEB, STOPPED, "", refusal=BANNED) is Step.WAIT
    assert next_step(WEB, RUNS, "", refusal=BANNED) is Step.KEEP
    assert next_step(WEB, RUNS, "", refusal=BANNED, has_restarted=True) is Step.STOP
    assert next_step(WEB, down, "", refusal=BANNED) is Step.STOP
    assert next_step(WEB, down, "", refusal=UNKNOWN) is Step.KEEP


class _OneManifest(EveryImage):
    restricts = True

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        return None if manifest == DIGEST else BANNED


def test_a_restricted_image_needs_its_digest_and_another_node_may_do_without() -> None:
    def judged(image: str) -> tuple[Refusal | None, bool]:
        allowed = [container(image=f"ghcr.io/a/b@{DIGEST}")]
        return image_refusal(plan(containers=allowed, initContainers=[container("first", image=image)]), _OneManifest())

    assert judged(f"ghcr.io/a/c:1@{DIGEST}") == (None, False)
    assert judged("ghcr.io/a/c@sha256:" + "2" * 64) == (BANNED, False)
    refusal, is_local = judged("ghcr.io/a/c:1")
    assert refusal is not None
    assert (refusal.reason, "with its digest" in refusal.message, is_local) == ("ImageNotAllowed", True, True)


def test_a_pod_that_its_kubelet_refused_is_no_try() -> None:
    job = failed_job("BackoffLimitExceeded")
    assert was_never_tried(view(pod(phase="Failed", reason="OutOfcpu"), of=job))
    assert not was_never_tried(view(pod(ended(1), phase="Failed"), of=job))
    assert not was_never_tried(view(pod(ended(137), phase="Failed", reason="Evicted"), of=job))
    assert not was_never_tried(view(pod(phase="Failed", reason="Evicted", conditions=[condition("DisruptionTarget")]), of=job))


def test_a_deleted_pod_holds_its_claims_however_long_ago_that_was() -> None:
    spec = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "mine"}}]}
    stuck = pod(running(), spec=spec, deleted_by_s=NOW_S - 86400)
    assert holds_claims([stuck], {"mine"})
    assert not holds_claims([stuck], {"other"})
    assert not holds_claims([replace(stuck, phase="Failed"), pod(running(), spec=spec)], {"mine"})


def test_no_pod_is_ever_deleted_by_force() -> None:
    assert to_hurry(RUNS, 0.0) == (list(RUNS.pods), 1)
    assert to_hurry(RUNS, 30.0)[0] == []


class _OneSigned(EveryImage):
    restricts = True

    def signature_refusal(self, request: ImageRequest, manifest: str, *_: object) -> Refusal | None:
        return None if manifest == DIGEST else Refusal("ImageNotSigned", "no")


def test_a_signature_counts_only_for_a_name_with_its_digest() -> None:
    def judged(image: str) -> tuple[str, bool]:
        signed = [container(image=f"ghcr.io/a/b@{DIGEST}")]
        planned = plan(containers=signed, initContainers=[container("first", image=image)])
        refusal, is_local = signature_refusal(planned, _OneSigned(), ReplicaKey(ObjectId(bytes(32)), Generation(1), 0))
        return refusal.reason if refusal else "", is_local

    assert judged(f"ghcr.io/a/c:1@{DIGEST}") == ("", False)
    assert judged("ghcr.io/a/c@sha256:" + "2" * 64) == ("ImageNotSigned", False)
    assert judged("ghcr.io/a/c:1") == ("ImageRefusedByNode", True)
