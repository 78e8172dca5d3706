"""Finds an object on the chain by the name that its owner wrote."""

from pathlib import Path

from veil.base.identity import Identity
from veil.base.types import ObjectId
from veil.model.wire.objects import namespace_id, object_id
from veil.secrecy.objects.names.key_files import KeyFiles


def name_on_chain(node: Path, kind: str, namespace: str, name: str) -> str:
    """``node`` is the directory of a node that has the namespace's key, if its names are hidden."""
    kept = KeyFiles(node, Identity.load(node / "peer.key")).kept.values()
    return next((file.key.alias(kind, name) for file in kept if file.namespace == namespace_id(namespace)), name)


def id_on_chain(node: Path, kind: str, namespace: str, name: str) -> ObjectId:
    return object_id(namespace, name_on_chain(node, kind, namespace, name))
