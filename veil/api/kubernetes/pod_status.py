"""Translates an Instance's status into a Pod's, as a kubelet would report it. Veil's own reasons go into the messages. Pure.

The Instance's status comes first, and its node's report of the containers a moment later. Until then, and where none comes, each
container shows what the Instance's status implies. Fields named ``veil…`` feed the printed columns.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass

from veil.base.types import Obj
from veil.model.kube_rules import ephemeral
from veil.model.manifest.sidecars import is_sidecar
from veil.model.wire.peers.containers import OOM_KILLED

ENDED = ("Succeeded", "Failed")

_PHASES = {"Creating": "Pending", "Terminating": "Running"} | {phase: phase for phase in ("Pending", "Running", *ENDED)}
_BEING_PLACED = ("", "Placing", "Appending", "Listening")
_BETWEEN_RUNS = ("CrashLoopBackOff", "Restarting")
_UNFIT_IMAGE = ("ImageNotAllowed", "ImageNotSigned", "ImageNotVerified", "ImageRefusedByNode")
_UNFIT_TEMPLATE = ("ObjectMissing", "DatasetRefused", "HostForbidden", "NetworkForbidden")
_WAITING = {
    **dict.fromkeys(_BETWEEN_RUNS, "CrashLoopBackOff"),
    **dict.fromkeys(_UNFIT_IMAGE, "ErrImagePull"),
    **dict.fromkeys(_UNFIT_TEMPLATE, "CreateContainerConfigError"),
    "ImagePullBackOff": "ImagePullBackOff",
    "ContainerError": "RunContainerError",
}
"""Maps Veil's reasons to those of Kubernetes on which programs give up.

With any other reason, a container is still being created.
"""


@dataclass(frozen=True, slots=True)
class PodStatus:
    """Shows ``status``, that of an Instance, for the Pod with this ``uid`` and ``spec``."""

    uid: str
    spec: Obj
    status: Obj

    def to_kubernetes(self) -> Obj:
        inits = [self._container(container, is_init=True) for container in self._inits]
        mains = [self._container(container, is_init=False) for container in self.spec["containers"]]
        lasting = mains + [status for status, init in zip(inits, self._inits, strict=True) if is_sidecar(init)]
        address = next((report["address"] for report in self.status.get("containers", ()) if "address" in report), "")
        once_placed = {"containerStatuses": mains, "initContainerStatuses": inits, "startTime": self._start_time}
        once_placed |= {"podIP": address, "podIPs": address and [{"ip": address}]}
        once_placed[ephemeral.STATUSES] = list(map(self._ephemeral, self.spec.get(ephemeral.FIELD, ())))
        return {
            "phase": "Running" if self._is_between_runs else _PHASES.get(self._phase, "Unknown"),
            "reason": self._reason,
            "message": self.status.get("message", ""),
            "conditions": list(self._conditions()),
            **{name: value for name, value in once_placed.items() if value and self._is_placed},
            "veilReady": f"{sum(status['ready'] for status in lasting)}/{len(lasting)}",
            "veilStatus": self._column(),
            "veilRestarts": self.status.get("restarts", 0),
        }

    @property
    def _phase(self) -> str:
        return str(self.status.get("phase", "Pending"))

    @property
    def _reason(self) -> str:
        return str(self.status.get("reason", ""))

    @property
    def _reason_and_message(self) -> str:
        return ": ".join(filter(None, (self._reason, self.status.get("message"))))

    @property
    def _inits(self) -> list[Obj]:
        return list(self.spec.get("initContainers", ()))

    @property
    def _is_placed(self) -> bool:
        return bool(self.status.get("node") or self.status.get("peer")) or self._phase != "Pending"

    @property
    def _is_initialised(self) -> bool:
        return self._phase in ("Running", "Terminating", "Succeeded") or not self._incomplete

    @property
    def _incomplete(self) -> list[str]:
        return [init["name"] for init in self._inits if not self._is_init_done(init)]

    @property
    def _is_between_runs(self) -> bool:
        """True while a container waits for its restart. In Kubernetes a Pod does not become Pending again then."""
        has_run = any("lastState" in self._report(container) for container in self.spec["containers"])
        return self._phase == "Creating" and (has_run or (self._is_initialised and self._reason in _BETWEEN_RUNS))

    @property
    def _start_time(self) -> str:
        """Returns the earliest known time of the placement or of a start.

        A node that first hears of a replica when it runs already knows of its placement only from then on.
        """
        runs = [run for report in self.status.get("containers", ()) for run in report.get("state", {}).values()]
        return min(
            filter(None, (self._since("Placed"), *(record.get("startedAt") for record in (self.status, *runs)))), default=""
        )

    def _report(self, container: Obj) -> Obj:
        return next((report for report in self.status.get("containers", ()) if report["name"] == container["name"]), {})

    def _is_init_done(self, init: Obj) -> bool:
        state = self._report(init).get("state", {})
        return bool(state) if is_sidecar(init) else state.get("terminated", {}).get("exitCode") == 0

    def _since(self, kind: str) -> str:
        return next(
            (
                condition.get("lastTransitionTime", "")
                for condition in self.status.get("conditions") or ()
                if condition["type"] == kind
            ),
            "",
        )

    def _conditions(self) -> Iterator[Obj]:
        """Yields the Pod's conditions. Veil's own come last: programs judge by the first that is false and has a message."""
        ready = bool(self.status.get("ready"))
        unready = {"Succeeded": "PodCompleted", "Failed": "PodFailed"}.get(self._phase, "ContainersNotReady")
        if self._is_placed or self._reason not in _BEING_PLACED:
            yield self._condition("PodScheduled", "Unschedulable", holds=self._is_placed, like="Placed")
        if self._is_placed:
            detail = (
                {} if self._is_initialised else {"message": f"containers with incomplete status: [{' '.join(self._incomplete)}]"}
            )
            yield self._condition("Initialized", "ContainersNotInitialized", holds=self._is_initialised, like="Placed") | detail
            yield self._condition("ContainersReady", unready, holds=ready, like="Ready")
        yield self._condition("Ready", unready, holds=ready, like="Ready")
        yield from (condition for condition in self.status.get("conditions") or () if condition.get("type") != "Ready")

    def _condition(self, kind: str, otherwise: str, *, holds: bool, like: str) -> Obj:
        """Returns a condition with the time of the Instance's condition ``like``. ``otherwise`` is its reason if it is false."""
        detail = {"reason": "" if holds else otherwise} | (
            {} if holds or self._phase == "Succeeded" else {"message": self._reason_and_message}
        )
        return {"type": kind, "status": str(holds), **detail} | (
            {"lastTransitionTime": since} if (since := self._since(like)) else {}
        )

    def _container(self, container: Obj, *, is_init: bool) -> Obj:
        report = self._report(container)
        is_step = is_init and not is_sidecar(container)
        count = int(report.get("restartCount", 0 if is_step and self._is_initialised else self.status.get("restarts")) or 0)
        state = report.get("state") or self._implied_state(container, is_step=is_step)
        last = report.get("lastState", {})
        if is_step and self._is_initialised and "terminated" not in state:
            state = self._implied_state(container, is_step=True)
        runs = "running" in state
        is_alone = len(self.spec["containers"]) + sum(map(is_sidecar, self._inits)) == 1
        ready = runs and bool(self.status.get("ready") or (report.get("ready") and not is_alone))
        run_id, last_id = (self._run_id(container, number) for number in (count, count - ("waiting" not in state)))
        return {
            "name": container["name"],
            "image": container.get("image", ""),
            "imageID": "",
            "ready": state.get("terminated", {}).get("exitCode") == 0 if is_step else ready,
            "started": ready or (runs and report.get("started", self._reason != "NotStarted")),
            "restartCount": count,
            "state": _with_id(state, run_id),
            "lastState": _with_id(last, last_id),
            **({"containerID": run_id} if last or "waiting" not in state else {}),
        }

    def _ephemeral(self, container: Obj) -> Obj:
        implied = self._terminated(137, "Error") if self._phase in ENDED else {"waiting": {"reason": "ContainerCreating"}}
        state = self._report(container).get("state") or implied
        run_id = self._run_id(container, 0)
        fields = {"name": container["name"], "image": container["image"], "imageID": "", "ready": False, "restartCount": 0}
        return (
            fields | {"state": _with_id(state, run_id), "lastState": {}} | ({} if "waiting" in state else {"containerID": run_id})
        )

    def _implied_state(self, container: Obj, *, is_step: bool) -> Obj:
        if is_step and self._is_initialised:
            return self._terminated(0, "Completed")
        if self._phase in ("Running", "Terminating"):
            return {"running": {"startedAt": self.status["startedAt"]} if self.status.get("startedAt") else {}}
        if self._phase in ENDED and (self._is_initialised or not self.status.get("containers")):
            failed = self._phase == "Failed"  # programs judge by the code, and an eviction or a loss has none
            return self._terminated(self.status.get("exitCode") or 137 * failed, "Error" if failed else "Completed")
        usual = "PodInitializing" if self._inits else "ContainerCreating"
        has_its_turn = container["name"] in self._incomplete[:1] or self._is_initialised or not self.status.get("containers")
        return {
            "waiting": {
                "reason": _WAITING.get(self._reason, usual) if has_its_turn else usual,
                "message": self._reason_and_message,
            }
        }

    def _terminated(self, code: int, reason: str) -> Obj:
        """Returns the state of a container that has ended. Its times are bounds: the run lay between them."""
        times = {"startedAt": self._start_time, "finishedAt": self.status.get("observedAt")}
        return {"terminated": {"exitCode": code, "reason": reason} | {name: time for name, time in times.items() if time}}

    def _run_id(self, container: Obj, number: int) -> str:
        """Returns a container ID that differs for each run, and reveals nothing of the node."""
        return "veil://" + hashlib.sha256(f"{self.uid}/{container['name']}/{number}".encode()).hexdigest()

    def _column(self) -> str:
        """Returns what `kubectl get pods` prints as the status."""
        if self._phase in ("Running", "Succeeded", "Terminating"):
            return self._phase
        ends = (report.get("state", {}).get("terminated", {}).get("reason") for report in self.status.get("containers", ()))
        return OOM_KILLED if self._phase == "Failed" and OOM_KILLED in ends else self._reason or self._phase


def _with_id(state: Obj, run_id: str) -> Obj:
    return {"terminated": state["terminated"] | {"containerID": run_id}} if "terminated" in state else state
