"""Checks for `veil doctor` whether the cluster seals new Workloads."""

from collections.abc import Iterator

from veil.client.blocking import BlockingClient
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.command_line.command_client import policy_spec
from veil.model.wire.compatibility import SEALED_BY_DEFAULT, release_of


def findings(client: BlockingClient) -> Iterator[CheckResult]:
    """Yields a warning if the cluster does not seal new Workloads by default. Raises what the client raises."""
    spec = policy_spec(client)
    if "profile" not in spec or spec.get("sealedByDefault"):
        return
    todo = "have the administrators run `veil policy set --sealed-by-default yes"
    if not SEALED_BY_DEFAULT.is_in(release_of(spec.get("leastVersion", ""))):
        todo = f"update all nodes, then {todo} --least-version {SEALED_BY_DEFAULT.version}"
    message = "all members can read the template of a new Workload, unless it sets confidential"
    yield CheckResult("SealedByDefault", Level.WARN, message, f"{todo}`")
