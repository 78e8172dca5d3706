"""Checks for `veil doctor` that the members' chain makes blocks.

Other checks miss a standstill: without new blocks the endpoint still answers, and a node is still caught up.
"""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.client.command_line.check_results import CheckResult, Level
from veil.model.wire.compatibility import DIVIDED_POWER

RESTART = (
    "start each silent machine, or its service veil-chain, and run `veil chain status` there. "
    "If a machine is lost for good, all others run `veil chain recover`"
)


def findings(report: Obj) -> Iterator[CheckResult]:
    """Yields what the ``report`` of `veil status` knows of the chain; nothing on an outside chain."""
    if not (chain := report.get("chain")):
        return
    for warning in chain.get("warnings", ()):
        yield CheckResult("veil-chain", Level.WARN, warning["message"], warning["hint"])
    silent_names = ", ".join(
        validator.get("machine", validator["name"]) for validator in chain["validators"] if not validator["signs"]
    )
    silence = f"; this machine gets no signature of {silent_names}" if silent_names else ""
    if chain["stopped"]:
        message = f"the members' chain has stopped at block {chain['block']}, so nothing can be written to it"
        yield CheckResult(
            "blocks", Level.FAIL, message + silence, RESTART if silent_names else "run `veil chain status` on each machine"
        )
    else:
        yield CheckResult("blocks", Level.OK, f"the members' chain is at block {chain['block']}{silence}")
        yield from _power_findings(report)


def _power_findings(report: Obj) -> Iterator[CheckResult]:
    """Yields what the division of power costs now, or what it would change. A node of release 0.9.0 reports none."""
    chain = report["chain"]
    for validator in chain["validators"]:
        if not validator["signs"] and validator.get("machine", validator["name"]) != validator["name"]:
            yield CheckResult(
                "voting-power",
                Level.WARN,
                f"{validator['machine']} holds a part of {validator['name']}'s power and does not sign, so the chain bears less",
                "start that machine, or its service veil-chain. If it is lost for good, run `veil node remove`",
            )
    small = {*report["smallMembers"]}
    several = [organisation["name"] for organisation in report["organisations"] if len({*organisation["nodes"]} - small) > 1]
    if several and not chain.get("divided"):
        yield CheckResult(
            "voting-power",
            Level.WARN,
            f"only the seat validates at {', '.join(several)}. From the least version {DIVIDED_POWER.version} on, up to three "
            "machines share its power. Blocks then go on while one is off, but each that fails counts as a loss",
            "let a machine that often fails join again as a small member. When all machines have this release, vote with "
            f"`veil policy set --least-version {DIVIDED_POWER.version}`",
        )
