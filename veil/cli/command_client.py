"""Defines the client that commands use. It reports a missing object in the words of `veil`, where the API uses kubectl's."""

import re

from veil.client.blocking import BlockingClient
from veil.client.kinds import RESOURCES
from veil.client.requests import Call
from veil.errors import NotFound
from veil.types import Obj

_NOT_FOUND = re.compile(r'(?P<plural>[a-z]+)[a-z0-9.]* "(?P<name>.+)" not found')
_NAMESPACE = re.compile(r"/namespaces/([^/]+)/")


class CommandClient(BlockingClient):
    """Raises "there is no workload x in namespace y", with a hint, for 'workloads.veil.dev "x" not found'."""

    def send(self, call: Call) -> Obj:
        try:
            return super().send(call)
        except NotFound as error:
            said = _NOT_FOUND.fullmatch(error.message)
            resource = next((one for one in RESOURCES if said and one.plural == said["plural"]), None)
            if said is None or resource is None:
                raise
            namespace = _NAMESPACE.search(call.path) if resource.namespaced else None
            where, option = (f" in namespace {namespace[1]}", f" -n {namespace[1]}") if namespace else ("", "")
            hint = error.hint or f"`veil get {resource.plural}{option}` lists them"
            raise NotFound(f"there is no {resource.kind.lower()} {said['name']}{where}", hint=hint) from error
