"""JupyterHub runs on the real node. Its KubeSpawner starts a user's server on another organisation's machine."""

import json
from contextlib import closing
from http.client import HTTPConnection

from bench.virtual_node.clusters import ClusterPair, a_pod
from bench.virtual_node.machines import HOSTS
from tests.kubernetes.stories.waiting import until
from tests.virtual_node.programs import load_program
from veil.base.types import Obj
from veil.client.kinds import PODS

TOKEN = "a-token-of-this-test"
PROXY_PORT, HUB_PORT = 8000, 8081
MODULES = "jupyterhub.app, jupyterhub.singleuser, jupyter_server.serverapp, kubespawner, configurable_http_proxy.cli"


def start_hub(clusters: ClusterPair, namespace: str, image: str) -> str:
    """Returns its address. Only the runtime class and the storage class are there for Veil."""
    settings = {
        "JupyterHub": {
            "authenticator_class": "null",
            "spawner_class": "kubespawner.KubeSpawner",
            "hub_bind_url": f"http://0.0.0.0:{HUB_PORT}",
            "hub_connect_url": f"http://hub:{HUB_PORT}",
            "data_files_path": "/packages/share/jupyterhub",
            "services": [{"name": "test", "api_token": TOKEN}],
            "load_roles": [{"name": "test", "services": ["test"], "scopes": ["admin:users", "admin:servers", "access:servers"]}],
        },
        "KubeSpawner": {
            "image": image,
            "cmd": ["jupyterhub-singleuser"],
            "uid": 1000,
            "fs_gid": 100,
            "notebook_dir": "/home/user",
            "start_timeout": 240,
            "http_timeout": 240,
            "extra_pod_config": {"runtimeClassName": "veil"},
            "storage_class": "veil",
            "storage_pvc_ensure": True,
            "storage_capacity": "100Mi",
            "volumes": [{"name": "home", "persistentVolumeClaim": {"claimName": "{pvc_name}"}}],
            "volume_mounts": [{"name": "home", "mountPath": "/home/user"}],
        },
    }
    lines = [f"c.{section}.{name} = {value!r}" for section, values in settings.items() for name, value in values.items()]
    container = {
        "name": "hub",
        "image": image,
        "workingDir": "/tmp",
        "command": ["sh", "-c", 'echo "$0" >jupyterhub_config.py && exec jupyterhub', "\n".join(lines)],
        "readinessProbe": {"httpGet": {"port": PROXY_PORT, "path": "/hub/health"}, "periodSeconds": 2, "timeoutSeconds": 10},
    }
    there = f"--namespace={namespace}"
    clusters.kubectl("create", "serviceaccount", "hub", there)
    clusters.kubectl("create", "rolebinding", "hub", "--clusterrole=edit", f"--serviceaccount={namespace}:hub", there)
    spec = {"selector": {"app": "hub"}, "ports": [{"port": HUB_PORT}], "publishNotReadyAddresses": True}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "hub"}, "spec": spec}
    clusters.apply(namespace, service, a_pod("hub", on_veil=False, containers=[container], serviceAccountName="hub"))
    return str(clusters.wait_pod(namespace, "hub")["status"]["podIP"])


def test_a_user_works_on_a_machine_of_another_organisation(clusters: ClusterPair, namespace: str) -> None:
    hub = start_hub(clusters, namespace, load_program(clusters, "jupyterhub", MODULES))

    def ask(method: str, path: str, body: Obj | None = None) -> Obj:
        with clusters.inside(), closing(HTTPConnection(hub, PROXY_PORT, timeout=120)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, {"Authorization": f"token {TOKEN}"})
            answer = connection.getresponse()
            text = answer.read()
        assert answer.status < 300, (answer.status, text)
        return dict(json.loads(text or "{}"))

    def start_server() -> Obj:
        ask("POST", "/hub/api/users/ada/server")
        until("the hub reaches the server", lambda: ask("GET", "/hub/api/users/ada")["server"])
        return clusters.wait_pod(namespace, "jupyter-ada")

    ask("POST", "/hub/api/users/ada")
    pod = start_server()
    assert clusters.host_of(pod) in HOSTS
    # The server asks the hub about the token, by the name of its Service.
    ask("PUT", "/user/ada/api/contents/notes.txt", {"type": "file", "format": "text", "content": "kept"})

    ask("DELETE", "/hub/api/users/ada/server")
    until("the hub has stopped the server", lambda: not ask("GET", "/hub/api/users/ada")["servers"])
    until("it is gone on both sides", lambda: not clusters.find(PODS, "jupyter-ada", namespace) and not clusters.host_of(pod))
    start_server()
    assert ask("GET", "/user/ada/api/contents/notes.txt")["content"] == "kept"
