"""Implements `veil get`, which lists objects in the columns of :mod:`veil.api.kinds`, or in another format.

With `-w` it follows their changes.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from veil.base.output.account_names import accounts_in
from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, names_of, namespace_option, refuse_beside_names, selector_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import columns, dump, print_warning, table_rows, without_notes
from veil.model.kube_rules import jsonpath

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Resource


JSONPATH = "jsonpath="

ALL = "workloads,instances,services,cronjobs,hpa"
"""What `veil get all` lists. Deployments, Jobs and Pods would show the same objects again."""


class OutputFormat(click.Choice[str]):
    """Accepts one of the forms, or ``jsonpath=TEMPLATE``."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if str(value).startswith(JSONPATH) else super().convert(value, param, ctx)


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "list the workloads of the namespace": "veil get workloads",
            "follow the Pods of all namespaces": "veil get pods -A -w",
            "print one object as a manifest": "veil get deployment/hello -o yaml",
        }
    )
)
@click.argument("words", nargs=-1, required=True, metavar="KIND [NAME]...", shell_complete=objects)
@namespace_option
@selector_option
@click.option("-A", "--all-namespaces", is_flag=True, help="list objects of all namespaces")
@click.option(
    "-o",
    "--output",
    type=OutputFormat(["wide", "json", "yaml", "name"]),
    help="the output format; jsonpath=TEMPLATE works as in kubectl",
)
@click.option("--field-selector", "fields", default="", help="only objects with these fields, e.g. status.phase=Running")
@click.option("--sort-by", default="", help="a field to sort by, e.g. .metadata.creationTimestamp")
@click.option("-w", "--watch", is_flag=True, help="keep printing changes")
@click.option("--no-headers", is_flag=True, help="leave out the column names")
@click.pass_obj
def get(
    connection: NodeConnection,
    words: tuple[str, ...],
    namespace: str,
    selector: str,
    all_namespaces: bool,
    output: str | None,
    fields: str,
    sort_by: str,
    watch: bool,
    no_headers: bool,
) -> None:
    """List objects.

    Common kinds are deployments (deploy), pods (po), services (svc), nodes (no), namespaces (ns), gitsources (gs) and placements
    (pl). workloads (wl) lists Deployments, Jobs and their like together, and instances (inst) their Pods with Veil's own columns.
    `all` stands for workloads, instances, services, cronjobs and autoscalers.
    """
    from veil.errors import ConfigInvalid

    targets = names_of((ALL,) if words == ("all",) else words, kind_needed=True)
    refuse_beside_names(targets, {"-l": selector, "--field-selector": fields})
    where = "" if all_namespaces else connection.namespace(namespace)
    if watch and len(targets) > 1:
        raise ConfigInvalid("only one kind or object can be watched", hint="leave out -w, or name one")
    query = ObjectQuery(where, selector, fields, sort_by)
    with connection.client() as client:
        if output in ("json", "yaml", "name") or str(output).startswith(JSONPATH):
            _objects(client, targets, query, str(output))
            if watch:
                resource, name = targets[0]
                for change in client.watch(resource, where, since="", labels=selector, fields=_by_name(name) or fields):
                    click.echo(_formatted(resource, change.object, str(output)))
            return
        since, table_count = _tables(connection, client, targets, query, output == "wide", all_namespaces, no_headers)
        if watch:
            is_header_done = bool(table_count) or no_headers
            _follow(connection, client, targets[0], query, since, output == "wide", all_namespaces, is_header_done)


class ObjectQuery(NamedTuple):
    """Says which objects are listed, and in which order. An empty namespace stands for all."""

    namespace: str
    labels: str
    fields: str
    sort_by: str

    def listed(self, client: BlockingClient, resource: Resource, *, table: bool = False) -> dict[str, Any]:
        return client.list(resource, self.namespace, labels=self.labels, fields=self.fields, table=table)

    def sorted(self, items: list[Any], of: Callable[[Any], dict[str, Any]]) -> list[Any]:
        """Returns the items in the query's order; ``of`` gives the object of an item.

        Those without the field come first, as with kubectl.
        """
        if not self.sort_by:
            return items

        def sort_key(item: Any) -> tuple[bool, bool, Any]:
            values = jsonpath.existing(self.sort_by.strip("{}"), of(item))
            value = values[0] if values else ""
            return bool(values), isinstance(value, str), value if isinstance(value, (str, int, float)) else str(value)

        return sorted(items, key=sort_key)


def _by_name(name: str) -> str:
    return f"metadata.name={name}" if name else ""


def _objects(client: BlockingClient, wanted: list[tuple[Resource, str]], query: ObjectQuery, output: str) -> None:
    results: list[tuple[Any, Any]] = []
    for resource, name in wanted:
        if name:
            results.append((resource, client.get(resource, name, query.namespace)))
        else:
            results += [(resource, item) for item in query.listed(client, resource)["items"]]
    results = query.sorted(results, lambda pair: pair[1])
    if output == "name":
        for resource, obj in results:
            click.echo(_formatted(resource, obj, output))
    elif len(wanted) == 1 and wanted[0][1]:
        click.echo(_formatted(*results[0], output), nl=not output.startswith(JSONPATH))
    else:
        items = [without_notes(obj) for _, obj in results]
        list_object = {"apiVersion": "v1", "kind": "List", "metadata": {}, "items": items}
        click.echo(_dumped(list_object, output), nl=not output.startswith(JSONPATH))


def _formatted(resource: Resource, obj: dict[str, Any], output: str) -> str:
    if output == "name":
        return f"{resource.singular}/{obj['metadata']['name']}"
    return _dumped(without_notes(obj), output)


def _dumped(value: Any, output: str) -> str:
    if output.startswith(JSONPATH):
        return jsonpath.rendered(output.removeprefix(JSONPATH), value)
    return dump(value, output)


def _tables(
    connection: NodeConnection,
    client: BlockingClient,
    wanted: list[tuple[Resource, str]],
    query: ObjectQuery,
    wide: bool,
    all_namespaces: bool,
    no_headers: bool,
) -> tuple[str, int]:
    """Prints one table for each kind; returns the version to watch from, and how many tables were not empty."""
    since = ""
    table_count = 0
    tables: dict[Any, dict[str, Any]] = {}
    for resource, name in wanted:
        table = client.get(resource, name, query.namespace, table=True) if name else query.listed(client, resource, table=True)
        since = table["metadata"].get("resourceVersion", "")
        if resource in tables:
            tables[resource]["rows"] += table["rows"]
        else:
            tables[resource] = table
    for resource, table in tables.items():
        if query.sort_by:  # rows have metadata alone
            by_name = {_full_name(item): item for item in query.listed(client, resource)["items"]}
            table["rows"] = query.sorted(table["rows"], lambda row: by_name.get(_full_name(row["object"]), {}))  # noqa: B023
        header, rows = table_rows(table, wide=wide, namespaces=all_namespaces and resource.namespaced)
        if not rows:
            continue
        lines = _named_columns(connection, header, rows)
        click.echo("\n" * bool(table_count) + "\n".join(lines[1:] if no_headers else lines))
        table_count += 1
    if not table_count:
        from veil.client.command_line.missing import missing_namespace

        where = query.namespace
        place = f" in namespace {where}" if where and any(resource.namespaced for resource in tables) else ""
        click.echo(f"no {', '.join(resource.plural for resource in tables)}{place}", err=True)
        if place and (missing := missing_namespace(client, where)):
            print_warning(missing)
    return since, table_count


def _follow(
    connection: NodeConnection,
    client: BlockingClient,
    wanted: tuple[Resource, str],
    query: ObjectQuery,
    since: str,
    wide: bool,
    all_namespaces: bool,
    is_header_done: bool,
) -> None:
    resource, name = wanted
    fields = _by_name(name) or query.fields
    for change in client.watch(resource, query.namespace, since=since, labels=query.labels, fields=fields, table=True):
        header, rows = table_rows(change.object, wide=wide, namespaces=all_namespaces and resource.namespaced)
        note = "   (deleted)" if change.type == "DELETED" else ""
        lines = _named_columns(connection, header, rows)
        if not is_header_done:
            click.echo(lines[0])
            is_header_done = True
        click.echo(lines[1] + note)


def _named_columns(connection: NodeConnection, header: list[str], rows: list[list[Any]]) -> list[str]:
    """Returns a table's lines. A sentence gets names beside its accounts; other cells' names go last, so that no field moves."""
    named_rows = []
    organisations = []
    for row in rows:
        named_rows.append([connection.named(cell) if isinstance(cell, str) and " " in cell else cell for cell in row])
        words = " ".join(str(cell) for cell in row if " " not in str(cell) and "ORGANISATION" not in header)
        names = connection.names_in(words)
        organisations.append(",".join(sorted({names[account] for account in accounts_in(words) if account in names})))
    if not any(organisations):
        return columns(header, named_rows)
    return columns([*header, "ORGANISATION"], [[*row, name] for row, name in zip(named_rows, organisations, strict=True)])


def _full_name(obj: dict[str, Any]) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
