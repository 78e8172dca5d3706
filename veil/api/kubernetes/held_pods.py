"""A finalizer holds a deleted single Pod for longer than its Instance lasts. A watch of pods then follows its Workload."""

from collections.abc import Callable

from veil.api.kubernetes import pod_names
from veil.api.kubernetes.pod_status import PodStatus
from veil.base.types import Obj, metadata_of
from veil.model.kube_rules.selectors import Match
from veil.model.manifest.kubernetes import bare_pods
from veil.model.rollout.pod_identity import SINGLE_POD, is_of_once
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.secrecy.objects.metadata.finalizers import is_waiting


class HeldPods:
    """Knows which held Pods one watch's client has. ``match`` and ``show`` take their Workloads."""

    def __init__(self, store: ObjectStore, match: Match, show: Callable[[Obj], Obj]) -> None:
        self._store = store
        self._match = match
        self._show = show
        self._began_rv = 0
        self._uids: set[str] = set()

    def begin(self) -> list[Obj]:
        """Returns the Pods that are held already, in the form in which they are sent."""
        held = list(filter(self._is_held, self._store.list("Workload")))
        self._began_rv = self._store.resource_version
        self._uids = {pod["metadata"]["uid"] for pod in held}
        return list(map(self._show, held))

    def outlasts(self, instance: Obj) -> Obj | None:
        """Returns the Workload of the Instance's Pod, if only that is left."""
        metadata = metadata_of(instance)
        uid = (metadata.get("annotations") or {}).get(SINGLE_POD)
        pod = self._store.find("Workload", metadata["namespace"], instance["spec"]["workload"]) if uid else None
        return pod if pod is not None and pod["metadata"]["uid"] == uid and self._is_held(pod) else None

    def is_leaving(self, instance: Obj) -> bool:
        """True if the Instance has lost its Pod's name by now, and the event of its deletion follows."""
        return self.outlasts(instance) is not None or (
            is_of_once(instance) and pod_names.is_of_deleted_pod(self._store, instance)
        )

    def after(self, instance: Obj) -> Obj | None:
        """Returns the Pod that outlasts a deleted Instance, with the version of that deletion."""
        if (pod := self.outlasts(instance)) is None:
            return None
        self._uids.add(pod["metadata"]["uid"])
        return self._show(pod | {"metadata": pod["metadata"] | {"resourceVersion": instance["metadata"]["resourceVersion"]}})

    def change(self, event: WatchEvent) -> tuple[str, Obj] | None:
        """Returns the type and the object that a Workload's event is sent as."""
        uid = event.object["metadata"]["uid"]
        if event.rv <= self._began_rv and event.before is not None and self._is_held(event.before):
            self._uids.add(uid)  # the client has it from a list, or from its last watch
        if uid not in self._uids:
            return None
        if event.type != "DELETED" and self._match(event.object):
            return "MODIFIED", self._show(event.object)
        self._uids.remove(uid)
        return "DELETED", self._show(event.object)

    def _is_held(self, pod: Obj) -> bool:
        if not is_waiting(pod) or not bare_pods.holds(pod):
            return False
        return pod_names.find_instance(
            self._store, pod["metadata"]["namespace"], pod["metadata"]["name"]
        ) is None and self._match(pod)


def with_last_status(sent: Obj, instance: Obj) -> Obj:
    """Returns a Pod with ``once`` as it has ended, which a watch that lags has not sent yet; anything else as it is."""
    if sent.get("kind") != "Pod" or not is_of_once(instance):
        return sent
    return sent | {"status": PodStatus(instance["metadata"]["uid"], sent["spec"], instance.get("status") or {}).to_kubernetes()}
