"""Checks for `veil doctor` that the members' chain makes blocks.

Other checks miss a standstill: without new blocks the endpoint still answers, and a node is still caught up.
"""

from collections.abc import Iterator

from veil.client.blocking import BlockingClient
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.kinds import NODES
from veil.client.requests import Call
from veil.errors import Forbidden, NotFound

RESTART = (
    "start each silent machine, or its service veil-chain, and run `veil chain status` there. "
    "If a machine is lost for good, all others run `veil chain recover`"
)


def findings(client: BlockingClient) -> Iterator[CheckResult]:
    """Yields what `veil status` knows of the chain; nothing on an outside chain, or for a role that may not read it."""
    try:
        chain = client.send(Call(method="GET", path=f"{NODES.prefix}/overview")).get("chain")
    except (Forbidden, NotFound):
        return
    if not chain:
        return
    for warning in chain.get("warnings", ()):
        yield CheckResult("veil-chain", Level.WARN, warning["message"], warning["hint"])
    silent_names = ", ".join(validator["name"] for validator in chain["validators"] if not validator["signs"])
    silence = f"; this machine gets no signature of {silent_names}" if silent_names else ""
    if chain["stopped"]:
        message = f"the members' chain has stopped at block {chain['block']}, so nothing can be written to it"
        yield CheckResult(
            "blocks", Level.FAIL, message + silence, RESTART if silent_names else "run `veil chain status` on each machine"
        )
    else:
        yield CheckResult("blocks", Level.OK, f"the members' chain is at block {chain['block']}{silence}")
