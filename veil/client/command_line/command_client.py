"""Defines the client that commands use. It reports a missing object in the words of `veil`, where the API uses kubectl's."""

import re
from contextlib import suppress
from dataclasses import replace

from veil.base.types import Obj
from veil.client.blocking import BlockingClient
from veil.client.command_line.hints import in_namespace
from veil.client.command_line.missing import ObjectMissing
from veil.client.kinds import CLUSTERPOLICIES, NAMESPACES, RESOURCES
from veil.client.requests import PERMITTED, Call
from veil.errors import Forbidden, NotFound, VeilError
from veil.model.released import sentences

_NAMESPACE = re.compile(r"/namespaces/([^/]+)/")


class CommandClient(BlockingClient):
    """Raises "there is no workload x in namespace y", with a hint, for 'workloads.veil.dev "x" not found'."""

    def send(self, call: Call) -> Obj:
        if call.method == "GET" and call.path == NAMESPACES.path():  # hints send every user to `veil get namespaces`
            call = replace(call, query={**call.query, PERMITTED: "true"})
        try:
            return super().send(call)
        except VeilError as error:
            namespace = match[1] if (match := _NAMESPACE.search(call.path)) else ""
            if namespace != self._config.namespace:  # a manifest can name it too
                error.hint = in_namespace(error.hint, namespace)
            if not isinstance(error, NotFound):
                raise
            plural, name = error.missing or sentences.missing_object_in(error.message) or ("", "")
            resource = next((resource for resource in RESOURCES if resource.plural == plural), None)
            if resource is None:
                raise
            raise ObjectMissing(self, name, namespace if resource.namespaced else "", resource, hint=error.hint) from error


def policy_spec(client: BlockingClient) -> Obj:
    """Returns the spec of the ClusterPolicy; empty if the node has none, or the caller may not read it."""
    with suppress(Forbidden, NotFound):
        for policy in client.list(CLUSTERPOLICIES)["items"]:
            return dict(policy["spec"])
    return {}
