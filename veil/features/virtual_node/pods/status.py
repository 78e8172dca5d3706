"""Writes a Pod's status as a kubelet does, from the remote Pod's. It is also all that the virtual node remembers. Pure.

A status only goes forward: a home node that has just restarted knows less than the cluster does.
"""

from copy import deepcopy

from veil.base.types import Obj

ENDED = ("Succeeded", "Failed")

SUBMITTED = "veil.dev/Submitted"
"""This condition is true once the remote Pod has existed. From then on none is created."""

STOPPING = "veil.dev/Stopping"
"""This condition says why the Pod will fail once its containers have ended."""

DEADLINE = "DeadlineExceeded"

_DISRUPTIONS = ("NodeLost", "SlotLost", "Evicted")
_LISTS = {"initContainers": "initContainerStatuses", "containers": "containerStatuses"}
_EPHEMERAL = "ephemeralContainerStatuses"
_UNKNOWN_END = {"exitCode": 137, "reason": "ContainerStatusUnknown", "message": "Its host has not reported how it ended"}


def condition(pod: Obj, kind: str) -> Obj:
    """Returns the Pod's condition of this type; empty if it has none."""
    return next((entry for entry in pod["status"].get("conditions", ()) if entry["type"] == kind), {})


def holds(pod: Obj, kind: str) -> bool:
    return condition(pod, kind).get("status") == "True"


def has_ended(pod: Obj) -> bool:
    return pod["status"].get("phase") in ENDED


def cause_of(obj: Obj) -> str:
    """Returns the reason and the message in the status of an object of Veil."""
    return ": ".join(filter(None, map(obj.get("status", {}).get, ("reason", "message"))))


def started_containers(pod: Obj) -> set[str]:
    """Returns the names of the containers that run or have run."""
    containers = (container for name in _LISTS.values() for container in pod["status"].get(name, ()))
    states = (
        (container["name"], state)
        for container in containers
        for key in ("state", "lastState")
        for state in container.get(key, {}).values()
    )
    return {name for name, state in states if state.get("startedAt")}


class StatusDraft:
    """Changes a copy of a Pod's status at the time ``now``. It keeps what others have written there."""

    def __init__(self, pod: Obj, host_address: str, now: str) -> None:
        defaults = {"startTime": now, "hostIP": host_address, "hostIPs": [{"ip": host_address}], "conditions": []}
        self._status: Obj = defaults | deepcopy(pod["status"])
        self._pod = pod | {"status": self._status}
        self._now = now
        self._is_reachable = True
        self._is_cut_off = False
        self._usual_wait = "PodInitializing" if pod["spec"].get("initContainers") else "ContainerCreating"
        for kind, name in _LISTS.items():
            if kind in pod["spec"]:
                self._status.setdefault(name, [self._unstarted(container) for container in pod["spec"][kind]])

    def refuse(self, message: str) -> None:
        """Notes that the Pod is refused. It stays Pending, because its controller would replace a failed one at once."""
        self._set(SUBMITTED, is_true=False, reason="Refused", message=message)
        for container in self._containers():
            container["state"] = {"waiting": {"reason": "CreateContainerConfigError", "message": message}}

    def follow(self, remote: Obj, *, address: str = "", is_reachable: bool = True) -> None:
        """Takes over what the remote Pod reports. A Pod that is ready stays so until :meth:`cut_off`."""
        remote_status = remote["status"]
        self._is_reachable = is_reachable or holds(self._pod, "ContainersReady")
        if not holds(self._pod, SUBMITTED):
            self._set(SUBMITTED, is_true=True)
            for container in self._containers():
                container["state"] = {"waiting": {"reason": self._usual_wait}}
        if address:
            self._status |= {"podIP": address, "podIPs": [{"ip": address}]}
        reports = {container["name"]: container for name in _LISTS.values() for container in remote_status.get(name, ())}
        for container in self._containers():
            if (report := reports.get(container["name"])) and _progress(report) >= _progress(container):
                container.update(deepcopy(report))
            elif "running" in container["state"]:
                container["ready"] = False
        self.follow_ephemeral(remote)
        if has_ended(self._pod) or holds(self._pod, STOPPING):
            return
        if has_ended(remote) or (remote_status.get("phase") == "Running" and self._is_reachable):
            self._status["phase"] = remote_status["phase"]
        if remote_status.get("phase") == "Failed" and remote_status.get("reason") in _DISRUPTIONS:
            self._fail(remote_status["reason"], remote_status.get("message", ""))
            self.end()
        elif remote_status.get("phase") == "Failed":
            self._status["message"] = cause_of(remote)

    def follow_ephemeral(self, remote: Obj) -> None:
        """Takes over what the remote Pod reports of the ephemeral containers that this Pod has."""
        statuses = {status["name"]: status for status in self._status.get(_EPHEMERAL, ())}
        reports = {report["name"]: report for report in remote["status"].get(_EPHEMERAL, ())}
        for container in self._pod["spec"].get("ephemeralContainers", ()):
            if (report := reports.get(name := container["name"])) and _progress(report) >= _progress(statuses.get(name, report)):
                statuses[name] = deepcopy(report) | {"image": container["image"]}
                self._status[_EPHEMERAL] = list(statuses.values())

    def unsent_ephemeral(self) -> list[Obj]:
        sent = {status["name"] for status in self._status.get(_EPHEMERAL, ())}
        return [container for container in self._pod["spec"].get("ephemeralContainers", ()) if container["name"] not in sent]

    def refuse_ephemeral(self, container: Obj, message: str) -> None:
        end = {"exitCode": 128, "reason": "StartError", "message": message, "finishedAt": self._now}
        self._status.setdefault(_EPHEMERAL, []).append(self._unstarted(container) | {"state": {"terminated": end}})

    def cut_off(self) -> None:
        """Notes that the Pod has been unreachable for long. It is not ready, but keeps its phase, because it may well run."""
        self._is_cut_off = True
        for container in self._containers():
            if "running" in container["state"]:
                container["ready"] = False

    def stop(self, reason: str, message: str) -> None:
        """Notes why the Pod has to fail. Its phase stays, so that no controller starts a successor beside it."""
        self._set(STOPPING, is_true=True, reason=reason, message=message)

    def end(self) -> None:
        """Notes that nothing of the Pod runs, and sets its final phase."""
        for container in (*self._containers(), *self._status.get(_EPHEMERAL, ())):
            if "terminated" not in container["state"]:
                unknown = _UNKNOWN_END | container["state"].get("running", {}) | {"finishedAt": self._now}
                container.update(state={"terminated": unknown}, ready=False, started=False)
        if has_ended(self._pod):
            return
        if cause := condition(self._pod, STOPPING):
            self._fail(cause["reason"], cause["message"])
        else:
            codes = (container["state"]["terminated"]["exitCode"] for container in self._status["containerStatuses"])
            self._status["phase"] = "Failed" if any(codes) else "Succeeded"

    def pod(self) -> Obj:
        """Returns the Pod with the new status, and the conditions that follow from it."""
        spec = self._pod["spec"]
        inits = self._status.get("initContainerStatuses", ())
        sidecars = {
            container["name"] for container in spec.get("initContainers", ()) if container.get("restartPolicy") == "Always"
        }
        lasting = [container for container in inits if container["name"] in sidecars] + self._status["containerStatuses"]
        incomplete = [
            container["name"] for container in inits if not container.get("started" if container["name"] in sidecars else "ready")
        ]
        if holds(self._pod, "Initialized") or self._status["phase"] in ("Running", "Succeeded"):
            incomplete = []
        unready = [container["name"] for container in lasting if not (container["ready"] and self._is_reachable)]
        gates = [gate["conditionType"] for gate in spec.get("readinessGates", ()) if not holds(self._pod, gate["conditionType"])]
        self._set("PodScheduled", is_true=True)
        self._set("PodReadyToStartContainers", is_true=holds(self._pod, SUBMITTED) and not has_ended(self._pod))
        self._set_unless("Initialized", incomplete, "ContainersNotInitialized", "containers with incomplete status")
        for kind in ("Ready", "ContainersReady"):
            if has_ended(self._pod):
                self._set(kind, is_true=False, reason="PodFailed" if self._status["phase"] == "Failed" else "PodCompleted")
            elif self._is_cut_off:
                self._set(kind, is_true=False, reason="Unreachable", message="the virtual node has no connection with the Pod")
            elif kind == "Ready" and not unready:
                self._set_unless(kind, gates, "ReadinessGatesNotReady", "readiness gates that are not true")
            else:
                self._set_unless(kind, unready, "ContainersNotReady", "containers with unready status")
        return self._pod

    def _containers(self) -> list[Obj]:
        return [container for name in _LISTS.values() for container in self._status.get(name, ())]

    def _unstarted(self, container: Obj) -> Obj:
        identity = {"name": container["name"], "image": container["image"], "imageID": "", "lastState": {}}
        return identity | {
            "ready": False,
            "started": False,
            "restartCount": 0,
            "state": {"waiting": {"reason": self._usual_wait}},
        }

    def _fail(self, reason: str, message: str) -> None:
        self._status |= {"phase": "Failed", "reason": reason, "message": message}
        if reason != DEADLINE:  # a Job's podFailurePolicy can then tell the program's fault from another
            self._set("DisruptionTarget", is_true=True, reason=reason, message=message)

    def _set_unless(self, kind: str, names: list[str], reason: str, description: str) -> None:
        if names:
            self._set(kind, is_true=False, reason=reason, message=f"{description}: [{' '.join(names)}]")
        else:
            self._set(kind, is_true=True)

    def _set(self, kind: str, *, is_true: bool, **words: str) -> None:
        if not (entry := condition(self._pod, kind)):
            self._status["conditions"].append(entry := {"type": kind})
        if entry.get("status") != str(is_true):
            entry |= {"status": str(is_true), "lastTransitionTime": self._now}
        entry.pop("reason", None)
        entry.pop("message", None)
        entry |= words


def _progress(container: Obj) -> tuple[int, int]:
    """Orders a container's statuses in time. One that waits after a run is as far as the end of that run."""
    state = container["state"]
    if "running" in state:
        return container["restartCount"], 1
    return container["restartCount"], 2 if "terminated" in state or container.get("lastState") else 0
