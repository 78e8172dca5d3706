"""The real kubectl on NetworkPolicies."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from tests.doubles.api import FakeNode

Run = Callable[..., Awaitable[Any]]

MANIFEST = Path(__file__).parents[3] / "manifests" / "networkpolicy.yaml"
FOREIGN = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: monitoring}
spec:
  podSelector: {}
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
"""


async def test_network_policies(served: FakeNode, kubectl: Run) -> None:
    applied = await kubectl("apply", "-f", str(MANIFEST))
    assert applied.out == "networkpolicy.networking.k8s.io/store created\n", applied
    assert (await kubectl("apply", "-f", str(MANIFEST))).out == "networkpolicy.networking.k8s.io/store unchanged\n"
    assert served.store.get("NetworkPolicy", "default", "store")["apiVersion"] == "veil.dev/v1alpha1"
    assert (await kubectl("get", "netpol")).out.split()[3:5] == ["store", "app=store"]
    described = (await kubectl("describe", "netpol", "store")).out
    assert "PodSelector: app=front" in described
    assert "To Port: http/TCP" in described
    refused = await kubectl("apply", "-f", "-", stdin=FOREIGN)
    assert refused.code != 0
    assert "whose Pods never reach this one: remove it" in refused.err
    assert (await kubectl("delete", "netpol", "--all")).code == 0
    assert not served.store.list("NetworkPolicy")
