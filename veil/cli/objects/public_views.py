"""Implements `veil apply --show-public`: asks the node what other organisations could read of each object, and prints it."""

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

import click

from veil.cli.objects.batches import BatchAction, run_batch
from veil.cli.objects.manifests import at_its_line, in_namespace
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.output import dump
from veil.errors import Refused

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj
    from veil.model.manifest.validation.validate import GivenObject

_HEADINGS = {"chain": "on the chain, for ever", "members": "for all members"}


def print_public(
    connection: NodeConnection, given: list[GivenObject], namespace: str, *, manager: str, force: bool, output: str | None
) -> None:
    """Prints what other organisations could read of each object, and changes nothing.

    Namespaces go first, because their objects' names depend on them.
    """
    from veil.client import requests
    from veil.client.kinds import of_object

    items: list[Obj] = []
    names: dict[str, str] = {}

    def ask(client: BlockingClient, manifest: GivenObject) -> list[Obj]:
        obj = manifest.obj
        metadata = manifest.obj["metadata"]
        call = requests.apply(of_object(obj), obj, manager=manager, force=force, dry_run=True, written_as=manifest.written_as)
        query = call.query | {"showPublic": "true", "assumedNames": names.get(metadata.get("namespace", ""), "")}
        with at_its_line(manifest):
            answer = client.send(replace(call, query=query))
        if answer["kind"] != "PublicView":
            raise Refused("this node cannot show what is public", hint="update it to 0.9.0 or later")
        own_view, *derived_views = answer["items"]
        if obj["kind"] == "Namespace":
            names[metadata["name"]] = own_view["members"].get("names", "Public")
        return [own_view | {"kind": manifest.written_as or own_view["kind"]}, *derived_views]

    manifests = [manifest._replace(obj=in_namespace(manifest.obj, connection, namespace)) for manifest in given]
    groups = [[*filter(_is_namespace, manifests)], [manifest for manifest in manifests if not _is_namespace(manifest)]]
    action: BatchAction[GivenObject] = BatchAction(
        "checking", "checked", lambda manifest: f"{manifest.obj['kind']} {manifest.obj['metadata']['name']}"
    )
    run_batch(connection, groups, ask, items.extend, action, needed=_is_namespace)
    if output:
        click.echo(dump({"kind": "PublicView", "items": items}, output))
    else:
        click.echo("\n\n".join("\n".join(_lines(item)) for item in items))


def _is_namespace(manifest: GivenObject) -> bool:
    return bool(manifest.obj["kind"] == "Namespace")


def _lines(item: Obj) -> Iterator[str]:
    yield f"{item['kind'].lower()}/{item['name']}" + (f" ({item['note']})" if "note" in item else "")
    for part, heading in _HEADINGS.items():
        if item[part]:
            yield f"  {heading}:"
            yield from (f"    {line}" for line in dump(item[part], "yaml").splitlines())
    if item["sealed"]:
        yield f"  sealed: {', '.join(item['sealed'])}"
    if not item["chain"]:
        yield "  nothing is public"
