"""A Kubernetes cluster joins by the how-to."""

import asyncio
import json
import shlex
import tarfile

import pytest

from bench.kubernetes.enforcement import is_enforcing
from tests.doubles.keystores import save_keystore
from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, NAMESPACE, PAGE_DEADLINE_S, ClusterOperator
from tests.kubernetes.stories.tenant import Tenant, copies, on, workload
from tests.kubernetes.stories.waiting import until
from veil.client.kinds import NODES
from veil.cluster.chain.transactions.signer import LocalSigner


def test_others_see_one_node_without_an_address(joined: ClusterOperator, tenant: Tenant) -> None:
    assert sorted(one["metadata"]["name"] for one in tenant.list(NODES)) == sorted([*PLAIN, NAME])
    assert tenant.node(PLAIN[0])["addresses"]
    assert not tenant.node(NAME).get("addresses")
    until("the node sees the others", lambda: {*PLAIN, NAME} <= set(joined.follow("5. Check", line="get nodes").split()))


def test_the_node_has_no_right_outside_of_its_namespace(joined: ClusterOperator) -> None:
    def rights(namespace: str, account: str) -> str:
        user = f"--as=system:serviceaccount:{NAMESPACE}:{account}"
        return joined.kubernetes.kubectl("auth", "can-i", "--list", f"--namespace={namespace}", user)

    assert rights("default", "veil") == rights("default", "veil-guard") == rights("default", "default")
    assert rights(NAMESPACE, "veil") != rights(NAMESPACE, "default")


def test_a_stranger_is_refused_until_policies_are_enforced(joined: ClusterOperator, tenant: Tenant) -> None:
    if is_enforcing(joined.kubernetes):
        pytest.skip("these grounds enforce policies already")
    until("the node has tried the policies", lambda: "NotEnforced" in joined.veil(f"describe node {NAME}").out)
    until("placeholders hold room", joined.held_milli)
    tenant.apply(workload("stranger", on(NAME)))
    until("a round has found no node", lambda: tenant.status("stranger").get("reason") == "NoNodeFits")
    assert not joined.pods_of("stranger")

    own = workload("own", on(NAME)) | {"metadata": {"name": "own", "namespace": NAME}}
    namespace = {"apiVersion": own["apiVersion"], "kind": "Namespace", "metadata": {"name": NAME}}
    for one in (namespace | {"spec": {"homePeers": [joined.grounds.peer]}}, own):
        applied = joined.veil(f"apply -f - <<<{shlex.quote(json.dumps(one))}")
        assert applied.code == 0, applied
    until("the operator's own workload runs", lambda: copies("own") == [NAME])
    assert not joined.pods_of("stranger")
    assert joined.veil(f"delete -n {NAME} workload/own").code == 0

    joined.enforce_policies()
    tenant.until_ready("stranger", NAME)


def test_doctor_finds_nothing_wrong(member: ClusterOperator) -> None:
    assert "0 failed" in member.follow("5. Check", line="doctor")


def test_the_backup_has_the_keys(joined: ClusterOperator) -> None:
    joined.follow("Back up")
    with tarfile.open(joined.grounds.operator.home / "node-backup.tar.gz") as backup:
        modes = {one.name: one.mode for one in backup}
    assert modes.items() >= dict.fromkeys(("peer.key", "operator.key", "node.env", "lending.json"), 0o600).items()


def test_a_node_signs_with_an_account_from_a_secret(joined: ClusterOperator) -> None:
    """A second node, in a namespace of its own, which never registers."""
    home, signer = joined.grounds.operator.home, LocalSigner.generate()
    (home / "keystore").unlink(missing_ok=True)
    save_keystore(signer, home / "keystore", "open sesame")
    script = """
        kubectl create namespace second
        trap 'helm uninstall veil -n second; kubectl delete namespace second --wait=false' EXIT
        kubectl label namespace second pod-security.kubernetes.io/enforce=restricted
        kubectl -n second create secret generic operator --from-file=key=keystore --from-literal=passphrase='open sesame'
        helm install veil $CHART -n second -f member.yaml --set-file registry=node.env --wait --timeout 5m \\
            --set name=second,operator.secret=operator,quota.cpu=0
        kubectl -n second exec deploy/veil -- sh -c 'veil node init && ls $VEIL_DIR'
    """
    typed = asyncio.run(joined.grounds.operator.types(script, timeout_s=PAGE_DEADLINE_S))
    assert typed.code == 0, typed
    assert signer.address in typed.out
    assert "peer.key" in typed.out
    assert "operator.key" not in typed.out
