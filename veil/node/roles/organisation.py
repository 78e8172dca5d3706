"""Reads from the registry which nodes share this node's roles, and what their organisation may do in a namespace."""

from collections.abc import Callable

from veil.api.kinds import KINDS as SERVED
from veil.api.ports import KnownOrganisations
from veil.base.types import Address, PeerId, namespace_of
from veil.cluster.chain.records import Right
from veil.model.manifest.values.organisations import as_texts
from veil.model.store.envelopes import envelope_of
from veil.model.store.organisations import organisations_of_namespace
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.secrecy.access.access import Access
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.access.table import SUBRESOURCES, Content, reads

_WRITES = ("create", "update", "patch", "delete", "deletecollection")
_ANCHORED = {(kind.resource.group, kind.resource.plural) for kind in SERVED if kind.anchored} | {("", "pods")}


class OwnOrganisation:
    """Answers for the node ``peer``, which writes as ``operator``. ``hosts`` is true for a namespace with guests here."""

    def __init__(
        self,
        projection: Projection,
        access: Access,
        peer: PeerId,
        operator: Address,
        hosts: Callable[[str], bool] = lambda namespace: False,
    ) -> None:
        self._hosts = hosts
        self._projection = projection
        self._access = access
        self._peer = peer
        self._operator = operator

    def id(self) -> Address:
        return self._access.common_account(self._operator)

    def name(self) -> str:
        node = self._projection.node(self._peer)
        return (node.organisation_name if node else "") or self.id()

    def other_nodes(self) -> set[PeerId]:
        """Returns the organisation's other nodes."""
        own = self.id()
        members = self._projection.members().values()
        peers = {node.peer for node in members if node.confirmed_operator and self._access.common_account(node.operator) == own}
        return peers - {self._peer}

    def known_organisations(self) -> KnownOrganisations:
        accounts = {row.name: row.id for row in self._projection.organisations() if row.name and not row.witness}
        first = self._first_namespace()
        trusted = organisations_of_namespace(self._projection, namespace_id(first)) if first else ()
        return KnownOrganisations(accounts=accounts, first_namespace=first, trusted=tuple(as_texts(trusted)))

    def _first_namespace(self) -> str:
        """Returns the own namespace that has the organisation's name, or else the oldest own one: a name can change.

        An organisation without a name has none, because no founding command has asked it whom it trusts.
        """
        node = self._projection.node(self._peer)
        if node is None or not node.organisation_name:
            return ""
        created_s = {}
        for row in self._projection.objects(KINDS["Namespace"]):
            if self._operator in self._access.confirmed_owners(namespace_of(row.object_id)) and (envelope := envelope_of(row)):
                created_s[envelope.name] = self._projection.begun_s(row.kind, row.object_id)
        if node.organisation_name in created_s:
            return node.organisation_name
        return min(sorted(created_s), key=created_s.__getitem__, default="")

    def life_of(self, namespace: str) -> bytes | None:
        """Returns what tells the namespace apart from others that had its name; None if there is none."""
        row = self._namespace(namespace)
        envelope = envelope_of(row) if row is not None else None
        return None if envelope is None else envelope.uid + self._projection.life(envelope.object_id).name

    def refusal(self, action: ApiAction) -> str:
        """Returns why the registry forbids ``action``; empty if it allows it.

        Reading objects needs no such check, because a node can open only those that it may read.
        """
        is_write = action.verb in _WRITES and (action.group, action.resource) in _ANCHORED
        content = SUBRESOURCES.get(action.subresource)
        if not action.namespace or (content is Content.LOGS and self._hosts(action.namespace)):
            return ""
        if content is Content.LOGS or content is Content.COMMANDS:
            return self._read_refusal(action.namespace, content)
        if not is_write or action.subresource not in ("", "scale", "restore", "undelete"):
            return ""
        if action.resource == "pods" and action.verb.startswith("delete"):  # a restart, unless the pod has no owner
            return self._read_refusal(action.namespace, Content.COMMANDS) and self._write_refusal(action)
        return self._write_refusal(action)

    def _read_refusal(self, namespace: str, content: Content) -> str:
        space_id = namespace_id(namespace)
        if self._operator in self._access.owners(space_id) or reads(self._access.parties(self._peer, space_id), content):
            return ""
        return f'the registry gives this node no right to {content} in the namespace "{namespace}"'

    def _write_refusal(self, action: ApiAction) -> str:
        space_id = namespace_id(action.namespace)
        row = self._namespace(action.namespace)
        is_itself = action.resource == "namespaces"
        if row is None:
            return "" if is_itself else f'there is no namespace "{action.namespace}"'
        needed = Right.EDIT if action.resource == "gitsources" else Right.WRITE
        is_given = not is_itself and needed in Right(self._projection.rights(space_id, row.owner, self._operator))
        if is_given or self._operator in self._access.owners(space_id):
            return ""
        return f"the registry does not let this node's account, {self._operator}, {action}"

    def _namespace(self, name: str) -> ObjectRow | None:
        return self._projection.object(KINDS["Namespace"], object_id(name, ""))
