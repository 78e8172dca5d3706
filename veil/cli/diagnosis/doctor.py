"""Implements `veil doctor`, which checks a node and its surroundings, and says what to do about each problem.

Through the node's API it shows what the node says of itself and of the others. Given the node's directory, it also checks
settings, keys, journal, chain and runtime directly, even while the node does not run.
"""

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.client.command_line.check_results import CheckResult, Level
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.output import columns, dump
from veil.errors import ConfigInvalid, Forbidden, NodeUnavailable, NotFound, StorageUnavailable, Untrusted, VeilError
from veil.model.manifest.values.standstill import standstill_condition

if TYPE_CHECKING:
    from veil.cli.diagnosis.cluster_facts import ClusterFacts
    from veil.client.blocking import BlockingClient

_COLOURS = {Level.OK: "green", Level.WARN: "yellow", Level.FAIL: "red"}

_NEEDED_FOR_TIMELOCK = {"settings", "chain", "contract"}

_START_NODE = "start the node; for a service, see `systemctl status veil-node`"
_NAME_NODE = "on the node's machine, run `veil doctor --dir DIR` as root; elsewhere, name a node's kubeconfig in VEIL_KUBECONFIG"


@click.command()
@click.option(
    "--dir",
    "directory",
    type=click.Path(path_type=Path),
    envvar="VEIL_DIR",
    help="the node's directory, on its machine (default: VEIL_DIR)",
)
@click.option("-o", "--output", type=click.Choice(["table", "json"]), default="table", help="the output format")
@click.option(
    "--report",
    "report_file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="also write a file for a supporter: versions and states, without names, addresses, messages or keys",
)
@click.pass_obj
def doctor(connection: NodeConnection, directory: Path | None, output: str, report_file: Path | None) -> None:
    """Check a node and its machine, and say how to fix each problem.

    With --dir it also checks settings, keys, journal, chain and runtime, even while the node is stopped. The exit code is 0 if
    nothing failed, 2 if something is down, and 3 if something is not what it claims to be.
    """
    directory = directory.expanduser().resolve() if directory else _founded_here(connection)
    results, facts = _examine(connection, directory)
    untried = ""
    if directory is None and facts.is_founded:
        ways, untried = _ways_from_here(facts)
        results += ways
    if output == "json":
        click.echo(dump(_as_json(results), "json"))
    else:
        click.echo("\n".join(_table(results)))
        if untried:
            click.echo(untried, err=True)
    if report_file is not None:
        from veil.cli.diagnosis.support_report import support_report

        try:
            report_file.expanduser().write_text(dump(support_report(results, facts, directory), "json") + "\n")
        except OSError as error:
            raise StorageUnavailable(f"{report_file}: {error.strerror}", hint="give --report another file") from error
        click.echo(f"wrote {report_file}: it has no names, addresses, messages or keys", err=True)
    raise click.exceptions.Exit(exit_code(results))


def exit_code(found: list[CheckResult]) -> int:
    """Returns the exit code of all results together: warnings are no failure."""
    failed = [result for result in found if result.level is Level.FAIL]
    if any(result.untrusted for result in failed):
        return Untrusted.exit_code
    return NodeUnavailable.exit_code if failed else 0


def _founded_here(connection: NodeConnection) -> Path | None:
    """Returns the directory of a machine that has no kubeconfig yet, because it is still founding or joining."""
    from veil.client.kubeconfig import DEFAULT_PATH

    if connection.path != DEFAULT_PATH.expanduser() or os.path.exists(connection.path):
        return None
    from veil.cli.diagnosis.founded.checks import usual_directory

    return usual_directory()


def _examine(connection: NodeConnection, directory: Path | None) -> tuple[list[CheckResult], ClusterFacts]:
    from veil.cli.diagnosis.cluster_facts import ClusterFacts

    if directory is None:
        return _ask_node(connection, None, [], is_founded=False)
    from veil.cli.diagnosis.founded import checks as founding_checks
    from veil.cli.diagnosis.founded import way_checks
    from veil.node.founding.answers import read_answers

    try:
        answers = read_answers(directory)
    except VeilError, OSError:  # the other checks say what is unreadable
        answers = None
    if answers and not answers.organisation:
        return [founding_checks.not_admitted(answers), *way_checks.findings(directory, answers, [])], ClusterFacts()
    if answers and founding_checks.is_witness(answers):
        return founding_checks.of_witness(directory, answers) + way_checks.findings(directory, answers, []), ClusterFacts()
    results = founding_checks.unfinished(directory, answers) if answers else []
    for result in _in_directory(directory):
        is_own_chain_down = answers and answers.runs_chain and (result.check, result.level) == ("chain", Level.FAIL)
        results.append(result._replace(todo=founding_checks.START_CHAIN) if is_own_chain_down else result)
    results, facts = _ask_node(connection, directory, results, is_founded=answers is not None)
    return results + (way_checks.findings(directory, answers, facts.nodes) if answers else []), facts


def _ways_from_here(facts: ClusterFacts) -> tuple[list[CheckResult], str]:
    """Returns the checks `way` if the node runs on this machine, and else a sentence with the command that gives them."""
    from veil.cli.diagnosis.founded import way_checks
    from veil.cli.diagnosis.founded.checks import directory_of
    from veil.node.founding import units
    from veil.node.founding.answers import read_answers

    answers = None
    if directory := directory_of(facts.nodes):
        with suppress(VeilError, OSError):  # with --dir, a check says what is unreadable
            answers = read_answers(directory)
    if directory and answers:
        return way_checks.findings(directory, answers, facts.nodes), ""
    command = f"`veil doctor --dir {units.DEFAULT_DIRECTORY}`"
    return [], f"the ways to other members were not tried: run {command} as root on the node's machine, or name its own directory"


def _ask_node(
    connection: NodeConnection, directory: Path | None, earlier: list[CheckResult], *, is_founded: bool
) -> tuple[list[CheckResult], ClusterFacts]:
    """Adds the node's own results to the ``earlier`` ones, and words all for the kind of cluster."""
    from veil.cli.diagnosis.cluster_facts import ClusterFacts, read_facts
    from veil.client.blocking import BlockingClient, unix_config

    facts = ClusterFacts()
    try:
        with BlockingClient(unix_config(directory / "api.sock") if directory else connection.config()) as client:
            facts = read_facts(client)
            results = [*earlier, *_through_api(client, facts), *_after_an_update(facts, directory)]
    except VeilError as error:
        todo = error.hint
        if "`veil dev " in todo:  # the client's advice is for a first try, and an operator has a node already
            todo = _START_NODE if directory else _NAME_NODE
        failure = CheckResult("api", Level.FAIL, error.message, todo, isinstance(error, Untrusted), "", type(error).__name__)
        results = [*earlier, failure]
    if is_founded or facts.is_founded:
        from veil.cli.diagnosis.founded.advice import for_founders

        results = [for_founders(result, facts.overview) for result in results]
    return results, facts


def _in_directory(directory: Path) -> Iterator[CheckResult]:
    from veil.cli.diagnosis import container_checks, local_checks, timelock_checks

    local_results = list(local_checks.findings(directory, time.time()))
    yield from local_results
    yield from container_checks.findings(directory)
    if not any(result.level is Level.FAIL and result.check in _NEEDED_FOR_TIMELOCK for result in local_results):
        yield from timelock_checks.findings(directory)


def _through_api(client: BlockingClient, facts: ClusterFacts) -> Iterator[CheckResult]:
    """Raises what the client raises."""
    from veil import __version__
    from veil.cli.diagnosis import block_checks, home_checks, lending_checks, node_checks, sealing_checks, workload_checks
    from veil.client.kinds import KEYEPOCHS

    version = client.version()["gitVersion"]
    epochs = []
    with suppress(Forbidden, NotFound):  # a role may read only Nodes, and 0.1.0 has no KeyEpochs
        epochs = client.list(KEYEPOCHS)["items"]
    yield CheckResult("api", Level.OK, f"{client.config.server} answers")
    if version.endswith(f"-{__version__}"):
        yield CheckResult("version", Level.OK, __version__)
    else:
        yield CheckResult(
            "version", Level.WARN, f"this is {__version__}, the node is {version}", "use the same version on both sides"
        )
    for result in block_checks.findings(facts.overview):
        if result.check != "blocks" or not standstill_condition(facts.nodes):
            yield result
    yield from node_checks.findings(facts.nodes)
    yield from node_checks.of_next_epoch(epochs, facts.nodes)
    for checks in (lending_checks, sealing_checks, home_checks, workload_checks):
        yield from checks.findings(client)


def _after_an_update(facts: ClusterFacts, directory: Path | None) -> Iterator[CheckResult]:
    from veil.base.settings.loading import load_settings
    from veil.cli.diagnosis import update_checks

    settings = None
    with suppress(ConfigInvalid):  # the check `settings` reports it
        settings = load_settings(directory) if directory else None
    return update_checks.findings(facts, settings)


def _table(results: list[CheckResult]) -> Iterator[str]:
    rows = [[result.check, str(result.level), result.message] for result in results]
    lines = columns(["CHECK", "STATE", "WHAT"], rows)
    yield lines[0]
    for result, line in zip(results, lines[1:], strict=True):
        yield click.style(line, fg=_COLOURS[result.level]) if result.level is not Level.OK else line
        if result.todo:
            yield f"  do: {result.todo}"
    counts = {level: sum(result.level is level for result in results) for level in Level}
    yield f"{counts[Level.OK]} ok, {counts[Level.WARN]} to look at, {counts[Level.FAIL]} failed"


def _as_json(results: list[CheckResult]) -> dict[str, object]:
    checks = [
        {
            "check": result.check,
            "state": str(result.level),
            "message": result.message,
            "todo": result.todo,
            "untrusted": result.untrusted,
        }
        for result in results
    ]
    return {"exitCode": exit_code(results), "checks": checks}
