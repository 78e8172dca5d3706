"""A program in a pod of Kubernetes reaches its API server with the pod's service account."""

import os
from collections.abc import Mapping
from pathlib import Path

from veil.client.kubeconfig import KubeConfig

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")


def pod_config(environment: Mapping[str, str] = os.environ, account: Path = ACCOUNT) -> KubeConfig | None:
    """Returns how this pod reaches its API server; None outside of a pod that has a service account."""
    try:
        host = environment["KUBERNETES_SERVICE_HOST"]
        port = environment["KUBERNETES_SERVICE_PORT"]
        ca_pem = (account / "ca.crt").read_text()
        namespace = (account / "namespace").read_text().strip()
    except KeyError, OSError:
        return None
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    return KubeConfig(server=server, ca_pem=ca_pem, token_file=account / "token", namespace=namespace)
