"""Starts a run of a hook, and recognizes it by its label."""

from veil.base.types import Obj
from veil.features.gitops.hooks import RUN, for_run
from veil.features.gitops.owned_fields import as_applied
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.order.health import Unhealthy
from veil.features.gitops.sync.plan import DescribedObject
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.schemas import identity_of


def is_run(live: Obj, run: str) -> bool:
    """True if the stored Job was started as this run."""
    return (live["metadata"].get("labels") or {}).get(RUN) == run


async def start_run(cluster: Cluster, source_uid: str, hook: DescribedObject, live: Obj | None, run: str) -> Unhealthy:
    """Replaces ``live``, the hook's last run, and returns what the sync waits for. Raises what the API raises."""
    identity = identity_of(hook.obj)
    if live and not is_to_end(live["spec"]):
        return Unhealthy("a workload that is no Job has the hook's name: rename one of them", has_failed=True)
    if live and (live.get("status") or {}).get("readyReplicas"):  # half a migration is worse than a late one
        return Unhealthy(f"the hook's last run has not ended: `veil delete workload/{identity[2]} -n {identity[1]}` stops it")
    if live and not await cluster.remove(identity, live["metadata"]["uid"]):
        return Unhealthy("the hook's last run is being deleted")
    await cluster.apply(as_applied(for_run(hook.obj, run), source_uid, identity), written_as=hook.written_as)
    return Unhealthy("the hook has started")
