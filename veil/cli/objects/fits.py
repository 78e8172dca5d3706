"""Implements `veil fits`, which asks the cluster whether the workloads of manifests would find places, and starts nothing."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import click

from veil.base.output.printable import printable
from veil.cli.objects.manifests import given_objects, in_namespace, manifest_options, with_effect
from veil.client.command_line.connection import NodeConnection, namespace_option, parse_duration, selector_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, progress

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj

DOES_NOT_FIT = 4
NOT_DECIDED = 5
"""The exit codes of answers follow those of errors, so that no script takes an error for a "no"."""

_EXIT_CODES = {"Yes": 0, "Some": DOES_NOT_FIT, "No": DOES_NOT_FIT, "Unknown": NOT_DECIDED}
_WORDS = {"Yes": ("yes", "green"), "Some": ("partly", "yellow"), "No": ("no", "red"), "Unknown": ("no answer", "yellow")}


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "ask whether a workload would find places": "veil fits -f training.yaml",
            "ask about a kustomization, for a script": "veil fits -k overlays/production -o json",
        }
    )
)
@manifest_options
@click.option("-o", "--output", type=click.Choice(["text", "json", "yaml"]), default="text", help="the output format")
@click.option("--timeout", default="2m", show_default=True, help="how long to wait for the answer about each workload")
@selector_option
@namespace_option
@click.pass_obj
def fits(
    connection: NodeConnection,
    files: tuple[str, ...],
    recursive: bool,
    kustomize: str | None,
    output: str,
    timeout: str,
    selector: str,
    namespace: str,
) -> None:
    """Ask whether workloads would fit, and start nothing.

    The cluster looks for places as it does for real replicas, counts them and gives them back. Each workload is asked about
    alone. A question needs the right to write in the namespace, and counts against its hourly allowance. The exit code is 0 if
    all replicas fit, 4 if some or all do not, and 5 if the cluster did not decide.

    The chain shows the question as a trial: a Workload fits-… with the replica count and the placement rules. Nodes that get an
    offer see its resources. A home node removes a left-over trial after 15 minutes.
    """
    from veil.client.fits import ASKED_KINDS, NO_WORKLOAD, NO_WORKLOAD_HINT, failed, review
    from veil.errors import ConfigInvalid, VeilError
    from veil.model.kube_rules.selectors import selector as matching

    if not (timeout_s := parse_duration(timeout)):
        raise ConfigInvalid("--timeout must be more than 0", hint="for example 30s, or 5m")
    manifests = with_effect(given_objects(files, kustomize, connection, namespace, recursive=recursive), None, namespace)
    selected_objects = filter(matching(labels=selector), (manifest.obj for manifest in manifests))
    objects = [in_namespace(obj, connection, namespace) for obj in selected_objects]
    workloads, others = ([obj for obj in objects if (obj["kind"] in ASKED_KINDS) is is_workload] for is_workload in (True, False))
    if not workloads:
        raise ConfigInvalid(NO_WORKLOAD, hint=NO_WORKLOAD_HINT)
    claims = [obj for obj in others if obj["kind"] == "PersistentVolumeClaim"]
    items = list["Obj"]()
    with connection.client() as client:
        for number, obj in enumerate(workloads, 1):
            try:
                with progress(f"asking the cluster about {obj['metadata']['name']} ({number} of {len(workloads)})"):
                    items.append(_ask(client, [obj, *claims], timeout_s))
            except VeilError as error:
                if not items:
                    raise
                items.append(failed(obj, error))
            if output == "text":
                click.echo("\n".join(_lines(items[-1])))
    report = review(items, others)
    click.echo("\n".join(_ending(report)) if output == "text" else dump(report, output))
    raise click.exceptions.Exit(_EXIT_CODES[report["answer"]])


def _ask(client: BlockingClient, objects: list[Obj], timeout_s: float) -> Obj:
    """Returns the item about the one workload in ``objects``."""
    from veil.errors import NotFound

    try:
        item: Obj = client.fits(objects, timeout_s=timeout_s)["items"][0]
    except NotFound as error:
        if error.hint:  # a missing namespace has a hint, and a missing route has none
            raise
        raise NotFound("this node takes no questions", hint="update it: `veil version` shows its release") from error
    return item


def _lines(item: Obj) -> Iterator[str]:
    word, colour = _WORDS[item["answer"]]
    reason = f" ({item['reason']})" if item["reason"] else ""
    message = printable(f"{item['message']}{reason}")
    yield f"{item['kind'].lower()}/{item['name']}: {click.style(word, fg=colour, bold=True)}: {message}"
    yield from (f"  {printable(note)}" for note in item["notes"])


def _ending(report: Obj) -> Iterator[str]:
    if report["skipped"]:
        names = ", ".join(f"{obj['kind'].lower()}/{obj['name']}" for obj in report["skipped"])
        yield f"Skipped, because only workloads need places: {names}."
    yield from report["notes"]
