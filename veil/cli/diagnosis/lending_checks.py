"""Tells an operator in `veil doctor` what the node's way of lending reveals."""

from collections.abc import Iterator

from veil.client.blocking import BlockingClient
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.requests import lending
from veil.errors import Forbidden, NotFound

REVEALS = "this node lends whatever is free: other organisations can measure its free room, and so follow your own load"


def findings(client: BlockingClient) -> Iterator[CheckResult]:
    """Yields nothing for a user who does not operate the node, or for a node before 0.9.0."""
    try:
        report = client.send(lending())
    except Forbidden, NotFound:
        return
    if report["share"] is not None:
        yield CheckResult("lending", Level.OK, f"a fixed share: {','.join(map('='.join, report['share'].items()))}")
    elif report["machine"] is None:
        yield CheckResult("lending", Level.OK, f"{REVEALS}. `veil lend 100%` lends its quota as a fixed share")
    else:
        yield CheckResult("lending", Level.WARN, REVEALS, "lend a fixed share: `veil lend 50%` (docs/how-to/lend-a-share.md)")
    for warning in report["warnings"]:
        yield CheckResult("lending", Level.WARN, warning, "after the change, `veil lend` shows what is left")
