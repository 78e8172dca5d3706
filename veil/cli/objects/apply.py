"""Implements `veil apply`, which reads the manifests, and has the node apply each object (server-side apply)."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

import click

from veil.base.types import metadata_of
from veil.cli.objects.batches import BatchAction, independent_groups, run_batch
from veil.cli.objects.manifests import (
    at_its_line,
    given_objects,
    in_namespace,
    manifest_options,
    manifests_to_send,
    to_apply,
    with_effect,
)
from veil.cli.objects.public_views import print_public
from veil.client.command_line.connection import NodeConnection, namespace_option, selector_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, print_warning, without_notes

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj
    from veil.model.manifest.validation.validate import GivenObject

CONFLICT_HINT = "leave these fields out of the manifest, or take them over with --force-conflicts"
MANAGER = "veil"

TRIES = 2
"""How often each of several objects is applied while other members, or the chain, are slow or unreachable."""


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
    from veil.model.kube_rules.selectors import selector as matching

    if prune and (bool(selector) == everything or dry_run == "client"):
        raise click.UsageError("--prune needs -l or --all, to say what it may delete. It does not work with --dry-run=client.")
    if show_public and (dry_run != "server" or prune or output == "name"):
        raise click.UsageError("--show-public needs --dry-run=server. It does not work with --prune or -o name.")
    run = _ApplyRun(force=force_conflicts, is_dry=dry_run == "server", output=output)
    if files and kustomize is None and dry_run == "none" and not (prune or selector):
        with manifests_to_send(files, recursive=recursive) as manifests:
            run.apply_all(connection, to_apply(with_effect(manifests, connection, namespace), connection, namespace), namespace)
        return

    is_selected = matching(labels=selector)
    node = None if dry_run == "client" else connection
    manifests = with_effect(given_objects(files, kustomize, node, namespace, recursive=recursive), node, namespace)
    manifests = [manifest for manifest in manifests if is_selected(manifest.obj)]
    applicable = to_apply(manifests, node, namespace)
    if show_public:
        print_public(connection, applicable, namespace, manager=MANAGER, force=force_conflicts, output=output)
        return
    if dry_run == "client":
        _refuse_crowded(applicable)
        _print_valid(applicable, output)
        return

    spared = [in_namespace(manifest.obj, connection, namespace) for manifest in manifests]
    run.apply_all(connection, applicable, namespace)
    if prune:
        _prune(connection, spared, selector, run.dry_run_note)


class _AppliedObject(NamedTuple):
    written_as: str
    before: Obj | None
    """The object as it was before this command; None if it is new, or the output does not need it."""
    after: Obj


class _ApplyRun:
    """Has the node apply the objects of one command, and prints what has become of each."""

    def __init__(self, *, force: bool, is_dry: bool, output: str | None) -> None:
        self.dry_run_note = " (dry run)" if is_dry else ""
        self._force = force
        self._is_dry = is_dry
        self._output = output
        self._objects_before: dict[int, Obj | None] = {}
        """What the first try found, by the ``id`` of the manifest's object. A second try may find what the first has written."""

    def apply_all(self, connection: NodeConnection, manifests: Sequence[GivenObject], namespace: str) -> None:
        namespaced = [manifest._replace(obj=in_namespace(manifest.obj, connection, namespace)) for manifest in manifests]
        again = "repeat the command: objects that were applied stay unchanged"
        run_batch(
            connection,
            independent_groups(namespaced, lambda manifest: _grouping_key(manifest.obj)),
            self._apply,
            self._print_result,
            BatchAction("applying", "applied", _namer(namespaced), again=again, tries=TRIES),
            needed=lambda manifest: manifest.obj["kind"] == "Namespace",
        )

    def _apply(self, client: BlockingClient, manifest: GivenObject) -> _AppliedObject:
        from veil.client.kinds import of_object
        from veil.errors import Conflict, NotSeenYet

        obj = manifest.obj
        resource = of_object(manifest.obj)
        metadata = metadata_of(manifest.obj)
        if id(obj) not in self._objects_before and not self._output:  # only the words "created" and "unchanged" need it
            self._objects_before[id(obj)] = client.find(resource, metadata["name"], metadata.get("namespace", ""))
        try:
            with at_its_line(manifest):
                after = client.apply(
                    resource, obj, manager=MANAGER, force=self._force, dry_run=self._is_dry, written_as=manifest.written_as
                )
        except Conflict as error:
            raise Conflict(error.message, hint=error.hint or CONFLICT_HINT) from error
        except NotSeenYet as error:
            print_warning(error.message)
            after = obj
        return _AppliedObject(manifest.written_as, self._objects_before.get(id(obj)), after)

    def _print_result(self, result: _AppliedObject) -> None:
        name = _printed_name(result.after, result.written_as, self._output)
        if self._output in ("json", "yaml"):
            click.echo(dump(without_notes(result.after), self._output))
        else:
            click.echo(name if self._output else f"{name} {_what_happened(result.before, result.after)}{self.dry_run_note}")


def _printed_name(obj: Obj, written_as: str, output: str | None) -> str:
    """Returns KIND/NAME. With `-o` that is the stored kind, because programs read `-o name`."""
    from veil.client.kinds import of_object
    from veil.model.manifest.kubernetes.shared_names import printed_kind

    kind = "" if output else printed_kind(written_as)
    return f"{kind or of_object(obj).singular}/{obj['metadata']['name']}"


def _print_valid(manifests: Sequence[GivenObject], output: str | None) -> None:
    for manifest in manifests:
        name = _printed_name(manifest.obj, manifest.written_as, output)
        if output in ("json", "yaml"):
            click.echo(dump(manifest.obj, output))
        else:
            click.echo(name if output else f"{name} valid (dry run)")


def _refuse_crowded(manifests: Sequence[GivenObject]) -> None:
    """Raises ManifestInvalid for workloads that a node would refuse as new ones, because their replicas cannot all start."""
    from veil.errors import FieldError, ManifestInvalid
    from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS
    from veil.model.manifest.validation.crowding import crowdings
    from veil.model.manifest.values.located import as_is, path_text

    errors = []
    for manifest in manifests:
        written_at = form.written_at if (form := WORKLOAD_FORMS.get(manifest.written_as)) else as_is
        for path, message, _ in crowdings(manifest.obj):
            errors.append(FieldError(path_text(written_at(path)), message, manifest.file, manifest.line))
    if errors:
        raise ManifestInvalid(errors)


def _grouping_key(obj: Obj) -> tuple[str, str, str]:
    """Returns the kind, namespace and name by which :func:`independent_groups` groups an object.

    A pool counts as a TaskPool, though it is stored as a Workload: the Jobs after it become its tasks only once it exists.
    """
    from veil.model.manifest.kubernetes.task_pools import is_pool
    from veil.model.manifest.schemas import identity_of

    kind, namespace, name = identity_of(obj)
    return "TaskPool" if is_pool(obj) else kind, namespace, name


def _namer(objects: Sequence[GivenObject]) -> Callable[[GivenObject], str]:
    """Returns a function that names an object by kind and name, and also by namespace if ``objects`` are in several."""
    namespaces = {manifest.obj["metadata"].get("namespace") for manifest in objects} - {None}

    def name(manifest: GivenObject) -> str:
        metadata = metadata_of(manifest.obj)
        prefix = f"{metadata['namespace']}/" if len(namespaces) > 1 and "namespace" in metadata else ""
        return f"{manifest.obj['kind']} {prefix}{metadata['name']}"

    return name


def _prune(connection: NodeConnection, spared: list[Obj], labels: str, dry_run_note: str) -> None:
    from veil.cli.objects.prune import left_over
    from veil.client.kinds import ROLES
    from veil.features.gitops.retention import why_confirmed, why_kept

    with connection.client() as client:
        for resource, obj in list(left_over(client, spared, labels=labels, manager=MANAGER)):
            metadata = metadata_of(obj)
            where = metadata.get("namespace", "")
            if reason := why_kept(obj) or why_confirmed(obj):
                program = "kubectl" if resource in ROLES else "veil"
                command = f"{program} delete {resource.kind.lower()}/{metadata['name']}" + (f" -n {where}" if where else "")
                print_warning(f"{resource.singular}/{metadata['name']} is not pruned, because {reason}: `{command}` deletes it")
                continue
            if not dry_run_note:
                client.delete(resource, metadata["name"], where, uid=metadata["uid"])
            click.echo(f"{resource.singular}/{metadata['name']} pruned{dry_run_note}")


def _what_happened(before: dict[str, object] | None, after: dict[str, object]) -> str:
    if before is None:
        return "created"
    same = all(before.get(part) == after.get(part) for part in ("spec", "metadata", "rules", "subjects", "roleRef"))
    return "unchanged" if same else "configured"
