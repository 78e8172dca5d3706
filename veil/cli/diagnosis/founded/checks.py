"""Checks for `veil doctor` a machine that `veil found` or `veil join` has begun, and that has no node of its own to ask."""

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path

from veil.base import presence
from veil.base.identity import peer_id_in, peer_id_text
from veil.base.types import Obj
from veil.cli.diagnosis import block_checks
from veil.cli.diagnosis.node_checks import own_node
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.chain.organisations.requests import JoinKind
from veil.errors import ConfigInvalid, VeilError
from veil.node.founding import units
from veil.node.founding.answers import FILE, OperatorAnswers
from veil.node.founding.report import add_chain, empty_report

START_CHAIN = "see `systemctl status veil-chain`, and `veil chain status`"


def usual_directory() -> Path | None:
    """Returns the usual directory if a founding command has begun there, and this user may read it."""
    return units.DEFAULT_DIRECTORY if os.access(units.DEFAULT_DIRECTORY / FILE, os.R_OK) else None


def directory_of(nodes: Sequence[Obj]) -> Path | None:
    """Returns the usual directory if it belongs to the node that listed ``nodes``, and this user may read it."""
    directory = usual_directory()
    node = own_node(nodes)
    if directory is None or node is None:
        return None
    try:
        peer = peer_id_text(peer_id_in(directory / "peer.key"))
    except ConfigInvalid:
        return None
    return directory if node["status"].get("peerID") == peer else None


def is_witness(answers: OperatorAnswers) -> bool:
    return answers.line is not None and answers.line.kind is JoinKind.WITNESS


def not_admitted(answers: OperatorAnswers) -> CheckResult:
    """Returns the result of a machine that is no member yet: it has no settings, chain or node."""
    todo = _resume(answers)
    if answers.line is not None:
        todo += f". The members have to run `veil approve {answers.name}`"
    return CheckResult("founding", Level.FAIL, f"this machine is no member of {answers.charter.cluster} yet", todo)


def unfinished(directory: Path, answers: OperatorAnswers) -> list[CheckResult]:
    """Returns a warning if a member still lacks the kubeconfig, which its command writes once the node runs."""
    if presence.exists(directory / "kubeconfig"):
        return []
    message = f"this machine is a member of {answers.charter.cluster}, and is still being set up"
    return [CheckResult("founding", Level.WARN, message, _resume(answers))]


def of_witness(directory: Path, answers: OperatorAnswers) -> list[CheckResult]:
    """Returns the checks of the members' chain, which is all that a witness runs."""
    report = empty_report(answers.charter.cluster, answers.charter.founders)
    try:
        asyncio.run(add_chain(directory, report))
    except VeilError as error:
        return [CheckResult("chain", Level.FAIL, error.message, START_CHAIN)]
    return list(block_checks.findings(report))


def _resume(answers: OperatorAnswers) -> str:
    return f"`veil {'join' if answers.line else 'found'}` says what it waits for; if it has ended, run it again"
