"""Asks a real API server, and returns its refusals as answers."""

import http.client
import json
from typing import NamedTuple
from urllib.parse import urlencode

from bench.kubernetes.cluster import Kubernetes
from veil.base.outbound.trust import trusting
from veil.base.types import Obj

CORE = "/api/v1/namespaces/default"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


class Answer(NamedTuple):
    is_accepted: bool
    body: Obj


class RealApi:
    """Acts as the administrator. The calling thread has to be on the cluster's network."""

    def __init__(self, cluster: Kubernetes) -> None:
        context = trusting(cafile=cluster.directory / "ca.crt")
        context.load_cert_chain(cluster.directory / "admin.crt", cluster.directory / "admin.key")
        self._connection = http.client.HTTPSConnection(cluster.control.wire.address, 6443, context=context, timeout=120)

    def ask(
        self, method: str, path: str, body: object = None, *, form: str = "application/json", accept: str = "*/*", **query: str
    ) -> Answer:
        text = None if body is None else json.dumps(body)
        self._connection.request(method, f"{path}?{urlencode(query)}", text, {"Content-Type": form, "Accept": accept})
        response = self._connection.getresponse()
        is_json = "json" in response.getheader("Content-Type", "")
        answer = Answer(response.status < 300, json.load(response) if is_json else {"message": response.read().decode()})
        assert answer.is_accepted or response.status in (400, 404, 409, 422), answer.body
        return answer

    def create(self, path: str, obj: Obj) -> None:
        answer = self.ask("POST", path, obj)
        assert answer.is_accepted, answer.body

    def close(self) -> None:
        self._connection.close()
