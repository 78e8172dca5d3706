"""`veil apply`: checks every manifest here, then has the node apply each object (server-side apply)."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import click

from veil.cli.connection import NodeConnection, namespace_option, selector_option
from veil.cli.examples import examples
from veil.cli.objects.batches import BatchAction, independent_groups, run_batch
from veil.cli.objects.manifests import at_its_line, given_objects, in_namespace, manifest_options, to_apply, with_effect
from veil.cli.objects.public_views import print_public
from veil.cli.older_nodes import as_known_to
from veil.cli.output import dump, print_warning, without_notes
from veil.types import metadata_of

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj
    from veil.manifest.validation.validate import GivenObject

CONFLICT_HINT = "leave these fields out of the manifest, or take them over with --force-conflicts"
MANAGER = "veil"

TRIES = 2
"""How often each of several objects is applied while other members, or the chain, are slow or away."""


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "apply a manifest": "veil apply -f hello.yaml",
            "build a kustomization and apply it": "veil apply -k overlays/production",
            "check the manifests in a directory, and change nothing": "veil apply -f manifests/ --dry-run",
            "see what other organisations could read": "veil apply -f hello.yaml --dry-run=server --show-public",
        }
    )
)
@manifest_options
@click.option("--force-conflicts", is_flag=True, help="take over fields that another tool applied")
@click.option(
    "--dry-run",
    type=click.Choice(["none", "client", "server"]),
    is_flag=False,
    flag_value="server",
    default="none",
    help="only check the manifests: on this machine (client), or on the node too (server, or no value)",
)
@click.option("--show-public", is_flag=True, help="with --dry-run=server: print what other organisations could read")
@click.option("-o", "--output", type=click.Choice(["name", "json", "yaml"]), help="print the objects in this format")
@click.option("--prune", is_flag=True, help="delete applied objects that are missing from the manifests; needs -l or --all")
@click.option("--all", "everything", is_flag=True, help="with --prune: delete such objects whatever their labels")
@selector_option
@namespace_option
@click.pass_obj
def apply(
    connection: NodeConnection,
    files: tuple[str, ...],
    recursive: bool,
    kustomize: str | None,
    force_conflicts: bool,
    dry_run: str,
    show_public: bool,
    output: str | None,
    prune: bool,
    everything: bool,
    selector: str,
    namespace: str,
) -> None:
    """Create or change objects from manifests."""
    from veil.client.kinds import of_object
    from veil.errors import Conflict, NotSeenYet
    from veil.kube_rules.selectors import selector as matching
    from veil.manifest.kubernetes.shared_names import printed_kind

    if prune and (bool(selector) == everything or dry_run == "client"):
        raise click.UsageError("--prune needs -l or --all, to say what it may delete. It does not work with --dry-run=client.")
    if show_public and (dry_run != "server" or prune or output == "name"):
        raise click.UsageError("--show-public needs --dry-run=server. It does not work with --prune or -o name.")
    is_selected = matching(labels=selector)
    node = None if dry_run == "client" else connection
    described = with_effect(given_objects(files, kustomize, node, namespace, recursive=recursive), node, namespace)
    described = [one for one in described if is_selected(one.obj)]
    given = to_apply(described, node, namespace)
    if show_public:
        print_public(connection, given, namespace, manager=MANAGER, force=force_conflicts, output=output)
        return

    def name_of(obj: "Obj", written_as: str) -> str:
        """Programs read `-o name`, which keeps the stored kind."""
        kind = "" if output else printed_kind(written_as)
        return f"{kind or of_object(obj).singular}/{obj['metadata']['name']}"

    if dry_run == "client":
        _refuse_crowded(given)
        for manifest in given:
            obj, name = manifest.obj, name_of(manifest.obj, manifest.written_as)
            if output in ("json", "yaml"):
                click.echo(dump(obj, output))
            else:
                click.echo(name if output else f"{name} valid (dry run)")
        return
    note = " (dry run)" if dry_run == "server" else ""
    found: dict[int, Obj | None] = {}

    def apply_one(client: "BlockingClient", one: "GivenObject") -> "tuple[Obj | None, Obj]":
        """Returns the object as it was before this command, and as it is now."""
        obj, resource, metadata = one.obj, of_object(one.obj), metadata_of(one.obj)
        if id(obj) not in found and not output:  # only the words "created" and "unchanged" need it
            found[id(obj)] = client.find(resource, metadata["name"], metadata.get("namespace", ""))
        before = found.get(id(obj))
        try:
            known = as_known_to(client, obj)
            with at_its_line(one):
                return before, client.apply(
                    resource,
                    known,
                    manager=MANAGER,
                    force=force_conflicts,
                    dry_run=dry_run == "server",
                    written_as=one.written_as,
                )
        except Conflict as error:
            raise Conflict(error.message, hint=error.hint or CONFLICT_HINT) from error
        except NotSeenYet as error:
            print_warning(error.message)
            return before, obj

    def tell(result: "tuple[str, Obj | None, Obj]") -> None:
        written_as, before, after = result
        name = name_of(after, written_as)
        if output in ("json", "yaml"):
            click.echo(dump(without_notes(after), output))
        else:
            click.echo(name if output else f"{name} {_what_happened(before, after)}{note}")

    placed = [one._replace(obj=in_namespace(one.obj, connection, namespace)) for one in given]
    spared = [in_namespace(one.obj, connection, namespace) for one in described]
    run_batch(
        connection,
        independent_groups(placed, lambda one: _turn_of(one.obj)),
        lambda client, manifest: (manifest.written_as, *apply_one(client, manifest)),
        tell,
        BatchAction(
            "applying",
            "applied",
            _namer(placed),
            again="repeat the command: objects that were applied stay unchanged",
            tries=TRIES,
        ),
        needed=lambda one: one.obj["kind"] == "Namespace",
    )
    if prune:
        _prune(connection, spared, selector, note)


def _refuse_crowded(given: "Sequence[GivenObject]") -> None:
    """Raises ManifestInvalid for workloads that a node would refuse as new ones, because their replicas cannot all start."""
    from veil.errors import FieldError, ManifestInvalid
    from veil.manifest.kubernetes.shared_names import WORKLOAD_FORMS
    from veil.manifest.validation.crowding import crowdings
    from veil.manifest.values.located import as_is, path_text

    errors = []
    for manifest in given:
        written_at = form.written_at if (form := WORKLOAD_FORMS.get(manifest.written_as)) else as_is
        for path, message, _ in crowdings(manifest.obj):
            errors.append(FieldError(path_text(written_at(path)), message, manifest.file, manifest.line))
    if errors:
        raise ManifestInvalid(errors)


def _turn_of(obj: "Obj") -> tuple[str, str, str]:
    """A pool is stored as a Workload, but the Jobs after it become its tasks only once it is there."""
    from veil.manifest.kubernetes.task_pools import is_pool
    from veil.manifest.schemas import identity_of

    kind, namespace, name = identity_of(obj)
    return "TaskPool" if is_pool(obj) else kind, namespace, name


def _namer(objects: "Sequence[GivenObject]") -> "Callable[[GivenObject], str]":
    """Returns what names an object by kind and name, and by namespace if ``objects`` are in several."""
    places = {one.obj["metadata"].get("namespace") for one in objects} - {None}

    def name(one: "GivenObject") -> str:
        metadata = metadata_of(one.obj)
        where = f"{metadata['namespace']}/" if len(places) > 1 and "namespace" in metadata else ""
        return f"{one.obj['kind']} {where}{metadata['name']}"

    return name


def _prune(connection: NodeConnection, placed: "list[Obj]", labels: str, note: str) -> None:
    from veil.cli.objects.prune import left_over
    from veil.client.kinds import ROLES
    from veil.gitops.retention import why_confirmed, why_kept

    with connection.client() as client:
        for resource, obj in list(left_over(client, placed, labels=labels, manager=MANAGER)):
            metadata = metadata_of(obj)
            where = metadata.get("namespace", "")
            if why := why_kept(obj) or why_confirmed(obj):
                program = "kubectl" if resource in ROLES else "veil"
                command = f"{program} delete {resource.kind.lower()}/{metadata['name']}" + (f" -n {where}" if where else "")
                print_warning(f"{resource.singular}/{metadata['name']} is not pruned, because {why}: `{command}` deletes it")
                continue
            if not note:
                client.delete(resource, metadata["name"], where, uid=metadata["uid"])
            click.echo(f"{resource.singular}/{metadata['name']} pruned{note}")


def _what_happened(before: dict[str, object] | None, after: dict[str, object]) -> str:
    if before is None:
        return "created"
    same = all(before.get(part) == after.get(part) for part in ("spec", "metadata", "rules", "subjects", "roleRef"))
    return "unchanged" if same else "configured"
