"""What a node in a Kubernetes cluster accepts and gives up, with its real parts and no cluster."""

import subprocess
import sys
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock, Mock, patch

import pytest

from tests.doubles.clocks import HandClock
from tests.unit.secrecy.access.whole_node import whole_node
from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.node import NodeSettings
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.client.kubeconfig import KubeConfig
from veil.errors import ConfigInvalid
from veil.features.kubernetes_member.hosting import PodHosting
from veil.features.kubernetes_member.network import trial
from veil.host.agent.machine.image_pulls import EveryImage
from veil.model.wire.needs import MachineNeeds
from veil.node.parts.feature_ports import ports_for
from veil.node.parts.placement_and_hosting import _hosting
from veil.node.ports.granted import ClaimData
from veil.node.ports.hosting import ForeignRuntime
from veil.node.runtimes import make_classes, make_image_store

OWN, STRANGERS = ObjectId(b"o" * 32), ObjectId(b"s" * 32)


def settings_in(directory: Path) -> NodeSettings:
    cluster = KubernetesSettings(runtime_classes=(("runc", ""), ("confidential", "kata-qemu-snp")))
    return NodeSettings(
        directory=directory,
        name="cluster",
        rpc_urls=(),
        contract="",
        runtime="kubernetes",
        kubernetes=cluster,
        host_network="yes",
    )


@pytest.fixture
def state() -> Mock:
    return Mock(viewpoint=Mock(owns=OWN.__eq__), follower=Mock(caught_up=True))


@pytest.fixture
def namespace() -> AsyncMock:
    return AsyncMock()


@pytest.fixture
def hosting(tmp_path: Path, namespace: AsyncMock, state: Mock) -> PodHosting:
    settings = settings_in(tmp_path)
    runtime = Mock(ForeignRuntime, hosting=lambda ports: PodHosting(ports, namespace))
    local = MagicMock(settings=settings, clock=HandClock(), classes=make_classes(settings), runtime=runtime)
    local.lending.share = None
    return _hosting(local, state, EveryImage(), Mock())


@pytest.mark.parametrize(
    ("verdict", "accepts", "keeps"),
    [
        (trial.ENFORCED, True, True),
        (trial.UNTRIED, False, True),
        (trial.NOT_FINISHED, False, True),
        (trial.NO_GATE, False, True),
        (trial.NOT_ENFORCED, False, False),
        (trial.PUBLIC_ADDRESSES, False, False),
    ],
)
def test_strangers_come_after_a_passed_trial_and_go_after_a_failed_one(
    hosting: PodHosting, monkeypatch: pytest.MonkeyPatch, verdict: trial.TrialVerdict, accepts: bool, keeps: bool
) -> None:
    own, strangers = (ReplicaKey(of, Generation(1), 0) for of in (OWN, STRANGERS))
    monkeypatch.setattr(hosting.agent, "statuses", lambda: dict.fromkeys((own, strangers)))
    hosting._trial.verdict = verdict
    assert (hosting.accepts(OWN), hosting.accepts(STRANGERS)) == (True, accepts)
    assert hosting.given_up() == (set() if keeps else {strangers})


def test_it_offers_the_clusters_classes_and_nothing_of_a_machine(hosting: PodHosting) -> None:
    assert set(hosting.offers.labels) == {"veil.dev/runtime.confidential", "veil.dev/runtime.runc"}
    assert hosting.gives(OWN, MachineNeeds())
    assert not hosting.gives(OWN, MachineNeeds(shared=("hostNetwork",)))


@pytest.mark.parametrize("caught_up", [False, True])
async def test_a_node_that_has_not_read_the_chain_is_silent(
    hosting: PodHosting, namespace: AsyncMock, state: Mock, caught_up: bool
) -> None:
    state.follower.caught_up = caught_up
    await next(loop for loop in hosting.loops() if loop.name == "heartbeat").work()
    assert namespace.apply.await_count == caught_up


def test_images_cannot_be_loaded_into_a_cluster(tmp_path: Path) -> None:
    with pytest.raises(ConfigInvalid, match="runs pods"):
        make_image_store(settings_in(tmp_path))


async def test_a_node_whose_runtime_is_kubernetes_is_handed_this_hosting(tmp_path: Path) -> None:
    settings = settings_in(tmp_path)
    config = KubeConfig(server="https://kubernetes.invalid", namespace="veil")
    with patch("veil.features.kubernetes_member.hosting.account_config", lambda: config):
        async with whole_node(tmp_path, runtime="kubernetes", kubernetes=settings.kubernetes) as whole:
            assert isinstance(whole.node.replicas.hosting, PodHosting)
            assert whole.node.local.runtime.name == "veil"
            assert not ports_for("backups", whole.node).granted(ClaimData).has_directories


def test_a_machines_node_imports_nothing_of_it() -> None:
    script = """if True:
        import sys, types
        import veil.node.node
        from veil.cli.nodes.features import features_for
        assert features_for(types.SimpleNamespace(runtime="containerd")).open_runtime is None
        print([name for name in sys.modules if name.startswith("veil.features.kubernetes_member.")])
    """
    assert subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout == "[]\n"
