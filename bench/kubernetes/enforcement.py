"""Makes a running cluster enforce NetworkPolicies, by kube-router's firewall on each machine. The bridge enforces none."""

import shutil
from pathlib import Path

from bench.kubernetes import daemons
from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.machine import SEARCH_PATH

KUBE_ROUTER = Path(__file__).parents[2] / ".setup/kube-router/bin/kube-router"
_CHAIN = "KUBE-ROUTER-FORWARD"


def unenforceable() -> str | None:
    """Returns why policies cannot be enforced here, in words for a person; None if they can."""
    if not KUBE_ROUTER.exists() or not shutil.which("ipset", path=SEARCH_PATH):
        return "kube-router or ipset is missing: `make .setup/enforcer` installs them"
    return None


def is_enforcing(cluster: Kubernetes) -> bool:
    """True if every machine has kube-router's rules."""
    return all(_CHAIN in node.run("iptables", "--wait", "--list-rules", "FORWARD") for node in cluster.nodes)


def enforce(cluster: Kubernetes) -> None:
    """Returns once policies are enforced, which they are until the cluster ends. See :func:`unenforceable` first."""
    if is_enforcing(cluster):
        return
    for node in cluster.nodes:
        # Pods of one machine share a bridge, whose frames pass the firewall only with this.
        node.run("sysctl", "--write", "net.bridge.bridge-nf-call-iptables=1")
        node.start(
            "env",  # a daemon's log is named after its program, which must not be a path
            str(KUBE_ROUTER),
            "--kubeconfig=admin.conf",
            f"--hostname-override={node.name}",
            f"--service-cluster-ip-range={daemons.SERVICES}",
            "--run-firewall=true",
            "--run-router=false",
            "--run-service-proxy=false",
            "--enable-cni=false",
        )
    cluster.wait("kube-router's rules", lambda: is_enforcing(cluster))
