"""Defines the client that commands use. It reports a missing object in the words of `veil`, where the API uses kubectl's."""

import re
from dataclasses import replace

from veil.cli.hints import in_namespace
from veil.cli.missing import ObjectMissing
from veil.client.blocking import BlockingClient
from veil.client.kinds import NAMESPACES, RESOURCES
from veil.client.requests import PERMITTED, Call
from veil.errors import NotFound, VeilError
from veil.types import Obj

_NOT_FOUND = re.compile(r'(?P<plural>[a-z]+)[a-z0-9.]* "(?P<name>.+)" not found')
_NAMESPACE = re.compile(r"/namespaces/([^/]+)/")


class CommandClient(BlockingClient):
    """Raises "there is no workload x in namespace y", with a hint, for 'workloads.veil.dev "x" not found'."""

    def send(self, call: Call) -> Obj:
        if call.method == "GET" and call.path == NAMESPACES.path():  # hints send every user to `veil get namespaces`
            call = replace(call, query={**call.query, PERMITTED: "true"})
        try:
            return super().send(call)
        except VeilError as error:
            namespace = found[1] if (found := _NAMESPACE.search(call.path)) else ""
            if namespace != self._config.namespace:  # a manifest can name it too
                error.hint = in_namespace(error.hint, namespace)
            said = _NOT_FOUND.fullmatch(error.message) if isinstance(error, NotFound) else None
            resource = next((one for one in RESOURCES if said and one.plural == said["plural"]), None)
            if said is None or resource is None:
                raise
            raise ObjectMissing(
                self, said["name"], namespace if resource.namespaced else "", resource, hint=error.hint
            ) from error
