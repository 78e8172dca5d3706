"""What the node concludes from a trial, and how long a verdict holds."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from tests.unit.features.kubernetes_member.network.doubles import StoredObjects
from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.values import networks
from veil.base.types import Obj, SystemRandom
from veil.client.kinds import Resource
from veil.errors import Forbidden
from veil.features.kubernetes_member.kinds import PODS
from veil.features.kubernetes_member.network import trial
from veil.features.kubernetes_member.network.policies import OutsideRules
from veil.features.kubernetes_member.network.trial import (
    DEADLINE_S,
    FAILED_S,
    NO_EGRESS,
    NO_INGRESS,
    PASSED_S,
    PolicyTrial,
    TrialVerdict,
    judge,
)

WELL = {"exitCode": 0}


def failed(message: str) -> Obj:
    return {"exitCode": 1, "message": message}


@pytest.mark.parametrize(
    ("free", "confined", "verdict"),
    [
        (WELL, WELL, trial.ENFORCED),
        (WELL, failed(f"closed=10.0.0.2:{NO_INGRESS}"), trial.NOT_ENFORCED),
        (WELL, failed(f"closed=10.0.0.2:{NO_EGRESS} closed=10.96.0.1:443"), trial.NOT_ENFORCED),
        (WELL, failed("closed=10.96.0.1:443"), trial.PUBLIC_ADDRESSES),
        (WELL, failed("closed=10.1.0.2:10250"), trial.NOT_ENFORCED),
        (WELL, failed("open=10.0.0.2:7002"), trial.NOT_FINISHED),
        (WELL, {"exitCode": 137}, trial.NOT_FINISHED),
        (failed(f"open=10.0.0.2:{NO_EGRESS}"), WELL, trial.NOT_FINISHED),
    ],
)
def test_it_passes_only_if_both_pods_saw_what_they_should(free: Obj, confined: Obj, verdict: TrialVerdict) -> None:
    assert judge(free, confined, addresses=["10.0.0.2"], outside=OutsideRules()) == verdict


def test_public_addresses_of_the_cluster_have_to_be_closed() -> None:
    addresses = ["10.0.0.2", "203.0.113.9"]
    assert judge(WELL, WELL, addresses=addresses, outside=OutsideRules()) == trial.PUBLIC_ADDRESSES
    assert judge(WELL, WELL, addresses=addresses, outside=OutsideRules(closed=networks("203.0.113.0/24"))) == trial.ENFORCED


class TriedCluster(StoredObjects):
    """Its confined pod ends as ``ending`` says; with None no pod starts."""

    def __init__(self) -> None:
        super().__init__()
        self.ending: Obj | None = WELL
        self.admit = self._run
        self.trial = PolicyTrial(self, SystemRandom(), settings=KubernetesSettings(image="veil"))

    async def start(self) -> None:
        """A test calls it, since its virtual time begins after its fixtures."""
        assert not self.trial.is_isolating
        self.running = asyncio.create_task(self.trial.run())
        await asyncio.sleep(1)

    def _run(self, resource: Resource, obj: Obj) -> None:
        if resource == PODS:
            assert len(self.objects) >= 3, "the policies come first"
            state = {"terminated": self.ending if obj["metadata"]["name"].endswith("confined") else WELL}
            ran = {"phase": "Running", "podIP": "10.0.0.2", "containerStatuses": [{"state": state}]}
            obj["status"] = ran if self.ending else {"phase": "Pending", "conditions": [{"reason": "Unschedulable"}]}


@pytest.fixture
async def tried() -> AsyncIterator[TriedCluster]:
    cluster = TriedCluster()
    yield cluster
    cluster.running.cancel()
    await asyncio.wait([cluster.running])


@pytest.mark.looptime
async def test_a_cluster_that_stops_enforcing_is_noticed_and_so_is_its_repair(tried: TriedCluster) -> None:
    await tried.start()
    assert (tried.trial.is_isolating, tried.objects) == (True, {})
    tried.ending = failed(f"closed=10.0.0.2:{NO_EGRESS}")
    await asyncio.sleep(PASSED_S + 1)
    assert tried.trial.verdict == trial.NOT_ENFORCED
    tried.ending = WELL
    await asyncio.sleep(2 * FAILED_S[0])
    assert tried.trial.is_isolating


@pytest.mark.looptime
async def test_a_trial_that_does_not_finish_changes_no_verdict(tried: TriedCluster, caplog: pytest.LogCaptureFixture) -> None:
    await tried.start()
    tried.ending = None
    await asyncio.sleep(PASSED_S + DEADLINE_S + 1)
    assert "Unschedulable" in caplog.text
    assert (tried.trial.is_isolating, tried.objects) == (True, {})


async def test_kubernetes_words_stay_in_the_log() -> None:
    def refuse(resource: Resource, obj: Obj) -> None:
        raise Forbidden("0/2 nodes")

    cluster = TriedCluster()
    cluster.admit = refuse
    assert await cluster.trial.try_once() == trial.NOT_FINISHED


@pytest.mark.parametrize(("gate_image", "verdict"), [("", trial.NO_GATE), ("python", trial.ENFORCED), ("busybox", trial.NO_GATE)])
async def test_strangers_are_accepted_only_if_their_gate_runs_without_a_login(gate_image: str, verdict: TrialVerdict) -> None:
    states = {
        "veil": {"waiting": {"reason": "ErrImagePull"}},
        "python": {"terminated": WELL},
        "busybox": {"terminated": {"exitCode": 128}},
    }

    def kubelet(resource: Resource, obj: Obj) -> None:
        run(resource, obj)
        if resource == PODS and not obj["spec"]["imagePullSecrets"]:
            obj["status"]["containerStatuses"] = [{"state": states[obj["spec"]["containers"][0]["image"]]}]

    cluster = TriedCluster()
    run, cluster.admit = cluster.admit, kubelet
    settings = KubernetesSettings(image="veil", image_pull_secrets=("login",), gate_image=gate_image)
    assert (await PolicyTrial(cluster, SystemRandom(), settings=settings).try_once(), cluster.objects) == (verdict, {})
