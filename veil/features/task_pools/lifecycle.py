"""Does for tasks what controllers and the acting home node do for other Workloads: Instances, status, end, time to live."""

from veil.base.types import Clock, Obj, Random, rfc3339
from veil.features.task_pools.records import TaskRecords, task_of
from veil.features.task_pools.runs import as_failed, new_run, ticket_of
from veil.model.manifest.ending import RECORD, WorkOutcome, ended
from veil.model.manifest.job_policies import FailureAction, on_disruption, rules_of
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.rollout.instance import desired_of, new_instance, observed_of
from veil.model.rollout.plan import plan
from veil.model.rollout.pod_identity import DELETED
from veil.model.rollout.status import workload_status
from veil.model.rollout.work import result
from veil.model.store.groups import Name
from veil.secrecy.objects.metadata.finalizers import client_finalizers, finalizers_of
from veil.secrecy.objects.metadata.notes import with_pod_notes
from veil.secrecy.placement import reasons


class TaskLifecycle:
    """Takes the next step for each task that has changed. A *run* is one Instance of a task.

    Methods raise StorageUnavailable.
    """

    def __init__(self, records: TaskRecords, clock: Clock, random: Random) -> None:
        self._records = records
        self._clock = clock
        self._random = random
        self.due: dict[Name, None] = {}
        self._expiring: dict[Name, float] = {}

    def step(self) -> None:
        """Gives each task that is due its next Instances and its status."""
        while self.due:
            steps = {name: self._next_step(name) for name in self.due}
            self._records.write(
                [obj for put, _ in steps.values() for obj in put], [obj for _, removed in steps.values() for obj in removed]
            )
            self.due = {
                name: None for name, (put, removed) in steps.items() if removed or any(obj["kind"] == "Instance" for obj in put)
            }

    def expire(self) -> None:
        """Makes the tasks due whose time to live is over."""
        now_s = self._clock.now_s()
        self.due |= {name: None for name, at_s in self._expiring.items() if at_s <= now_s}

    def lose(self, run: Obj, reason: str, message: str) -> None:
        """Fails a run whose end no host will report. A Job with tries left gets another pod."""
        self._records.write(*self._after_loss(run, reason, message))

    def _after_loss(self, run: Obj, reason: str, message: str) -> tuple[list[Obj], list[Obj]]:
        task = self._records.find(task_of(run))
        now_s = self._clock.now_s()
        template = task["spec"]["template"] if task is not None else {}
        action = FailureAction.COUNT if reason == reasons.DELETED else on_disruption(rules_of(template))
        tries = run["status"][POOL]["tries"] + run["status"]["restarts"] + (action is FailureAction.COUNT)
        if task is not None and action is not FailureAction.FAIL and tries <= template.get("backoffLimit", 0):
            return [new_run(task, run["spec"]["replica"], self._random, now_s, tries=tries)], [run]
        return [as_failed(run, reason, message, now_s)], []

    def _next_step(self, name: Name) -> tuple[list[Obj], list[Obj]]:
        """Returns what to write of a task, and what to remove."""
        self._expiring.pop(name, None)
        if (task := self._records.find(name)) is None:
            return [], []
        runs = self._records.instances(name)
        now_s = self._clock.now_s()
        desired = desired_of(task)
        observations = list(map(observed_of, runs))
        is_deleted = is_once(task) and "deletionTimestamp" in task["metadata"]
        if is_deleted and all(observed.has_ended for observed in observations) and not client_finalizers(finalizers_of(task)):
            return [], [*runs, task]
        for run, observed in zip(runs, observations, strict=True):
            if not observed.has_ended and (
                DELETED in run["metadata"].get("annotations", ()) or (is_deleted and not ticket_of(run))
            ):
                return self._after_loss(run, reasons.DELETED, "a client has deleted the pod")
        if (step := plan(desired, observations)).create or step.remove:
            new = [_with_pod_labels(new_run(task, replica, self._random, now_s), task) for _, replica in step.create]
            return new, [run for run in runs if run["metadata"]["name"] in step.remove]
        put = [relabelled for run in runs if (relabelled := _with_pod_labels(run, task)) != run]
        status = task["status"]
        if not desired.is_over and (reason := result(task, runs)):
            status = status | {RECORD: WorkOutcome(desired.generation, desired.replicas, reason, int(now_s)).to_status()}
            if unfinished := [run for run, observed in zip(runs, observations, strict=True) if not observed.has_ended]:
                return [task | {"status": status}], unfinished
        updated = task | {"status": workload_status(task | {"status": status}, runs, rfc3339(now_s))}
        record = ended(updated)
        ttl_s = task["spec"].get("ttlSecondsAfterFinished")
        if record is not None and ttl_s is not None and not client_finalizers(finalizers_of(task)):
            if updated == task and now_s >= record.at_s + ttl_s:  # watches have been told of its end
                return [], [*runs, task]
            self._expiring[name] = record.at_s + ttl_s
        if updated != task:
            put.append(updated)
        return put, []


def _with_pod_labels(run: Obj, task: Obj) -> Obj:
    """Gives the Instance of a single Pod its present labels and notes, so that watches of pods report their change."""
    if not is_bare(task["spec"]):
        return run
    labels = new_instance(task, run["spec"]["generation"], run["spec"]["replica"])["metadata"]["labels"]
    return with_pod_notes(run | {"metadata": run["metadata"] | {"labels": labels}}, task)
