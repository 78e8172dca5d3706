"""Reports that an object or a namespace does not exist, and finds the name that the user may have meant."""

from contextlib import suppress

from veil.client.blocking import BlockingClient
from veil.client.kinds import INSTANCES, NAMESPACES, PODS, Resource
from veil.errors import Forbidden, NotFound, VeilError, did_you_mean

NAMED_MAX = 3
"""How many other namespaces a hint names."""


class ObjectMissing(NotFound):
    """No object of ``kinds`` has the name. ``namespace`` is empty for kinds that have none."""

    def __init__(self, client: BlockingClient, name: str, namespace: str, *kinds: Resource, hint: str = "") -> None:
        shown = [PODS if kind == INSTANCES and len(kinds) > 1 else kind for kind in kinds]  # alone, the user has typed it
        if namespace:
            where = f" in namespace {namespace}"
            option = f" -n {namespace}"
        else:
            where = ""
            option = ""
        super().__init__(
            f"there is no {' or '.join(kind.kind.lower() for kind in shown)} {name}{where}",
            hint=hint or f"`veil get {','.join(kind.plural for kind in shown)}{option}` lists them",
        )
        self._config = client.config
        self._name = name
        self._namespace = namespace
        self._kinds = kinds

    @property
    def reason(self) -> str:
        """Returns the reason of a plain NotFound, because programs read it in `-o json`."""
        return NotFound.__name__

    def better_hint(self) -> str:
        """Returns the hint with the nearest name. Only this method asks the node: commands expect most of these errors."""
        with suppress(VeilError), BlockingClient(self._config) as client:  # the first client may belong to another thread
            names = [name for kind in self._kinds for name in _names(client, kind, self._namespace)]
            if not names and (missing := missing_namespace(client, self._namespace)):
                return missing
            others = ", ".join(self._other_namespaces(client)[:NAMED_MAX])
            return did_you_mean(self._name, names) + (f"that name exists in namespace {others}; " if others else "") + self.hint
        return self.hint

    def _other_namespaces(self, client: BlockingClient) -> list[str]:
        """Returns the namespaces that have the name; none if the user may not list all of them."""
        with suppress(Forbidden):
            kinds = self._kinds if self._namespace else ()
            name_selector = f"metadata.name={self._name}"
            namesakes = [obj for kind in kinds for obj in client.list(kind, "", fields=name_selector)["items"]]
            return sorted({obj["metadata"]["namespace"] for obj in namesakes} - {self._namespace})
        return []


def missing_namespace(client: BlockingClient, namespace: str) -> str:
    """Returns a sentence if the node knows no such namespace. It is empty otherwise, and if the node does not answer."""
    with suppress(VeilError):
        if namespace not in ("", "default") and namespace not in (names := _names(client, NAMESPACES, "")):
            return f"there is no namespace {namespace}: {did_you_mean(namespace, names)}`veil get namespaces` lists them"
    return ""


def _names(client: BlockingClient, kind: Resource, namespace: str) -> list[str]:
    return [row["object"]["metadata"]["name"] for row in client.list(kind, namespace, table=True)["rows"]]
