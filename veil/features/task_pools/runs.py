"""Makes the Instance of each step of a task's run: waiting, given a slot, reported, lost. Pure.

Its ``status.taskPool`` has the pool's ``name``, the ``tries`` that earlier runs have used up, and later ``slot`` and ``ticket``.
"""

import uuid

from veil.base.types import Obj, Random, public_name, rfc3339
from veil.errors import LimitExceeded
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.manifest.references import Objects
from veil.model.rollout.instance import desired_of, new_instance
from veil.model.rollout.pod_identity import is_of_once
from veil.model.wire.codec import encode
from veil.model.wire.objects import BODY_MAX_BYTES, Body, Resources
from veil.model.wire.peers.tasks import TaskOrder, TaskReport
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.containers import carry_over_containers, container_status
from veil.node.instances.once import has_begun
from veil.node.instances.reports import instance_conditions, plain_status
from veil.secrecy.objects.split import without_figures
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.reasons import PLACING

_PLACEMENT_FIELDS = ("node", "peer", "placement")


def new_metadata(random: Random, now_s: float) -> Obj:
    """Returns the metadata that a new object gets."""
    return {"uid": str(uuid.UUID(bytes=random.bytes(16), version=4)), "creationTimestamp": rfc3339(now_s)}


def new_run(task: Obj, replica: int, random: Random, now_s: float, *, tries: int = 0) -> Obj:
    run = new_instance(task, desired_of(task).generation, replica)
    metadata = {name: value for name, value in run["metadata"].items() if name != "finalizers"} | new_metadata(random, now_s)
    return as_waiting(
        run | {"metadata": metadata, "status": {POOL: {"name": task["status"][POOL]["name"], "tries": tries}}}, now_s
    )


def as_waiting(run: Obj, now_s: float, reason: str = PLACING, message: str = "") -> Obj:
    """Returns the run without a slot."""
    pool_status = {name: run["status"][POOL][name] for name in ("name", "tries")}
    message = message or f"it waits for room in a slot of the TaskPool {pool_status['name']}"
    return _with_status(run, {POOL: pool_status}, InstanceStatus(phase="Pending", reason=reason, message=message), now_s)


def as_assigned(run: Obj, slot: Obj, ticket: bytes, now_s: float) -> Obj:
    pool_status = run["status"][POOL] | {"slot": slot["metadata"]["name"], "ticket": ticket.hex()}
    placement = {name: slot["status"][name] for name in _PLACEMENT_FIELDS}
    return _with_status(run, placement | {POOL: pool_status}, InstanceStatus(phase="Pending", reason="Starting"), now_s)


def with_report(run: Obj, report: TaskReport, now_s: float) -> Obj:
    if is_of_once(run) and has_begun(run["status"]) and report.status.waits:  # its node has restarted
        return run
    containers = list(map(container_status, report.containers))
    return _with_status(run, _placement_fields(run), report.status, now_s, containers)


def as_failed(run: Obj, reason: str, message: str, now_s: float) -> Obj:
    restarts = run["status"]["restarts"]
    status = InstanceStatus(phase="Failed", reason=reason, message=message, restarts=restarts, observed_s=int(now_s))
    return _with_status(run, _placement_fields(run), status, now_s, run["status"].get("containers"))


def _placement_fields(run: Obj) -> Obj:
    return {name: run["status"][name] for name in (*_PLACEMENT_FIELDS, POOL) if name in run["status"]}


def _with_status(run: Obj, placement: Obj, status: InstanceStatus, now_s: float, containers: list[Obj] | None = None) -> Obj:
    before = run["status"]
    fields = placement | plain_status(status, before)
    fields["conditions"] = instance_conditions(
        status, "InSlot" if "peer" in placement else "", before.get("conditions", []), now_s
    )
    if current := carry_over_containers(containers or [], status):
        fields["containers"] = current
    return run | {"status": fields}


def ticket_of(run: Obj) -> bytes:
    """Returns the name of the run on its host; empty while it has none."""
    return bytes.fromhex(run["status"][POOL].get("ticket", ""))


def order_of(slot: Holder, run: Obj, task: Obj, contents: Objects, images: dict[str, str]) -> TaskOrder:
    """Returns what the host needs, with the ``contents`` of the objects that the template names. Raises LimitExceeded."""
    template, resources = without_figures(task["spec"]["template"])
    if "backoffLimit" in template:
        template["backoffLimit"] -= run["status"][POOL]["tries"]
    body = encode(Body(spec={"template": template, "objects": contents} | ({"images": images} if images else {})))
    if len(body) > BODY_MAX_BYTES:
        raise LimitExceeded(f"with its ConfigMaps and Secrets it takes {len(body)} bytes, BODY_MAX_BYTES is {BODY_MAX_BYTES}")
    aliases = {f"Workload/{run['spec']['workload']}": public_name(run)} if "alias" in run["spec"] else {}
    return TaskOrder(
        ticket=ticket_of(run),
        slot=hash_of(slot.bound.leaf),
        workload=public_name(run),
        generation=run["spec"]["generation"],
        replica=run["spec"]["replica"],
        template=body,
        resources=encode(Resources(containers=resources.containers, written=resources.written, aliases=aliases)),
    )
