"""Names for `veil doctor` the workloads that list only their owner, and that partners could still open."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.client.blocking import BlockingClient
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.command_line.command_client import policy_spec
from veil.client.kinds import NODES
from veil.client.requests import Call
from veil.errors import Forbidden, NotFound
from veil.model.wire.compatibility import WORK_AT_HOME, release_of

_RESEAL = "run `kubectl rollout restart` for each, and change their Secrets, because partners keep the old parts"


def findings(client: BlockingClient) -> Iterator[CheckResult]:
    """Yields nothing for a user who does not operate the node, or for a node before 0.10.0."""
    try:
        workloads = client.send(Call(method="GET", path=f"{NODES.prefix}/exposedworkloads"))["items"]
    except Forbidden, NotFound:
        return
    if shared := [workload for workload in workloads if workload["sharedWithCommittee"]]:
        todo = _RESEAL
        if not WORK_AT_HOME.is_in(release_of(policy_spec(client).get("leastVersion", ""))):
            raising = f"have the administrators run `veil policy set --least-version {WORK_AT_HOME.version}`"
            todo = f"update all nodes, and {raising}; then {todo}"
        yield _warning("members of the committee could together open them", shared, todo)
    if hosted := [workload for workload in workloads if workload["partnerHomes"]]:
        homes = ", ".join(sorted({home for workload in hosted for home in workload["partnerHomes"]}))
        todo = f"name only your own nodes in the namespace's homePeers; then {_RESEAL}"
        yield _warning(f"home nodes of other organisations ({homes}) can open them", hosted, todo)


def _warning(exposure: str, workloads: list[Obj], todo: str) -> CheckResult:
    names = ", ".join(sorted(f"{workload['namespace']}/{workload['name']}" for workload in workloads))
    return CheckResult("WorkAtHome", Level.WARN, f"these workloads list only their owner, but {exposure}: {names}", todo)
