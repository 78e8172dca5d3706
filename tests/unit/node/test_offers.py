"""What a node offers is shown as labels."""

from pathlib import Path

from veil.base.settings.loading import load_settings
from veil.host.agent.machine.consent import Consent
from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.runtime.classes import PLAIN, RuntimeClass
from veil.node.offers import offers_of

LEAST = {"VEIL_NODE_NAME": "a", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}


def test_a_node_that_gives_nothing_has_no_labels_for_it(tmp_path: Path) -> None:
    assert offers_of(load_settings(tmp_path, LEAST), Consent(), RuntimeClasses()).labels == {}


def test_what_is_given_is_a_label(tmp_path: Path) -> None:
    settings = load_settings(tmp_path, LEAST | {"VEIL_PRESET": "dev", "VEIL_NFS_MOUNTS": "nas:/films=/mnt/films"})
    consent = Consent(network=True, pid=True, ipc=True, ports=(range(8080, 8081), range(30000, 30010)))
    labels = offers_of(settings, consent, RuntimeClasses((PLAIN, RuntimeClass(name="gvisor")))).labels
    machine = ("host-network", "host-pid", "host-ipc", "host-port.8080", "host-port.30000-30009")
    assert labels == {f"veil.dev/{name}": "yes" for name in (*machine, "nfs", "ask-freely", "runtime.runc", "runtime.gvisor")}
