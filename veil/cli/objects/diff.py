"""Implements `veil diff`, which shows what manifests would change, by a dry run of the node's API. Nothing goes to the chain."""

from typing import TYPE_CHECKING, Any, NamedTuple

import click

from veil.base.types import metadata_of
from veil.cli.objects.batches import BatchAction, run_batch
from veil.cli.objects.manifests import at_its_line, given_objects, in_namespace, manifest_options, to_apply, with_effect
from veil.client.command_line.comparing import DIFFERENT, Comparing, show
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.output import dump

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj
    from veil.model.manifest.validation.validate import GivenObject


class _Change(NamedTuple):
    obj: Obj
    is_new: bool
    lines: list[str]


@click.command(cls=Comparing)
@manifest_options
@click.option("--force-conflicts", is_flag=True, help="compare as `veil apply --force-conflicts` would apply")
@click.option("-o", "--output", type=click.Choice(["json"]), help="print one entry for each object, unchanged ones included")
@namespace_option
@click.pass_obj
def diff(
    connection: NodeConnection,
    files: tuple[str, ...],
    recursive: bool,
    kustomize: str | None,
    force_conflicts: bool,
    output: str | None,
    namespace: str,
) -> None:
    """Show what `veil apply` of the same manifests would change.

    The exit code is 0 without a difference, 1 with one, and 2 or more after an error. Annotations and status are left out.
    Secrets are masked, and so are the variables and files of a confidential workload. A masked value that would change is marked
    on both sides.
    """
    from veil.cli.objects.apply import CONFLICT_HINT, MANAGER
    from veil.client.command_line.command_client import policy_spec
    from veil.client.command_line.differences import difference
    from veil.client.kinds import ROLES, of_object
    from veil.errors import Conflict, NotFound
    from veil.model.manifest.validation.credentials import masked
    from veil.model.manifest.validation.validate import default
    from veil.model.manifest.values.confidential import with_confidential

    manifests = with_effect(given_objects(files, kustomize, connection, namespace, recursive=recursive), connection, namespace)
    manifests = to_apply(manifests, connection, namespace)
    objects = [manifest._replace(obj=in_namespace(manifest.obj, connection, namespace)) for manifest in manifests]
    new_namespaces = {manifest.obj["metadata"]["name"] for manifest in objects if manifest.obj["kind"] == "Namespace"}
    changes: list[_Change] = []

    def compare(client: BlockingClient, manifest: GivenObject) -> _Change:
        obj = manifest.obj
        resource = of_object(manifest.obj)
        metadata = metadata_of(manifest.obj)
        before = client.find(resource, metadata["name"], metadata.get("namespace", ""))
        _require_whole(before)
        try:
            with at_its_line(manifest):
                after = client.apply(
                    resource, obj, manager=MANAGER, force=force_conflicts, dry_run=True, written_as=manifest.written_as
                )
        except Conflict as error:
            raise Conflict(error.message, hint=error.hint or CONFLICT_HINT) from error
        except NotFound:
            if metadata.get("namespace") not in new_namespaces:
                raise
            obj = with_confidential(obj, None, by_default=bool(policy_spec(client).get("sealedByDefault")))
            after = obj if resource in ROLES else masked(default(obj))  # its namespace is made by the same manifests
        name = "/".join(part for part in (metadata.get("namespace", ""), resource.singular, metadata["name"]) if part)
        return _Change(obj, before is None, difference(before, after, name))

    def record_change(change: _Change) -> None:
        changes.append(change)
        if output is None:
            show(change.lines)

    run_batch(
        connection,
        [objects],
        compare,
        record_change,
        BatchAction("comparing", "compared", lambda manifest: f"{manifest.obj['kind']} {manifest.obj['metadata']['name']}"),
    )
    if output is not None:
        click.echo(dump({"items": [_entry(change) for change in changes]}, output))
    if any(change.lines for change in changes):
        raise click.exceptions.Exit(DIFFERENT)


def _require_whole(live: Obj | None) -> None:
    """Raises Forbidden if the node can read only a part of the object."""
    from veil.errors import Forbidden
    from veil.model.manifest.withheld import withheld_from

    if withheld := withheld_from(live):
        assert live is not None
        raise Forbidden(
            f"this node cannot read the {' and '.join(sorted(withheld))} of {live['kind']} {live['metadata']['name']}",
            hint="ask one of the namespace's home nodes",
        )


def _entry(change: _Change) -> dict[str, Any]:
    metadata = metadata_of(change.obj)
    return {
        "kind": change.obj["kind"],
        "namespace": metadata.get("namespace", ""),
        "name": metadata["name"],
        "change": "created" if change.is_new else "configured" if change.lines else "unchanged",
        "diff": "\n".join(change.lines),
    }
