"""Removes the PersistentVolumeClaims that nothing in Veil names, as late as a machine removes their directories."""

import contextlib
import logging

from veil.base.types import metadata_of
from veil.errors import Conflict, NotFound
from veil.features.kubernetes_member.kinds import CLAIMS
from veil.features.kubernetes_member.marks import DATA_OF, PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.features.kubernetes_member.objects.claims import name_for
from veil.host.agent.volumes.data_directories import KEPT_S, KeptData

log = logging.getLogger(__name__)

LEFT = "veil.dev/left"
"""This annotation of a claim says since when its workload is gone, in Unix seconds."""


async def prune_claims(namespace: NamespaceObjects, kept: KeptData, now_s: float) -> None:
    """Removes the expired claims.

    A claim whose owner is not in ``kept.homes`` is marked, and removed after KEPT_S. Raises as the namespace does.
    """
    expired = set(map(name_for, kept.expired))
    for claim in (await namespace.list(CLAIMS, labels=PodRole.INSTANCE.selector))["items"]:
        metadata = metadata_of(claim)
        annotations = metadata.get("annotations") or {}
        if DATA_OF not in annotations or metadata.get("deletionTimestamp"):
            continue
        since = annotations.get(LEFT, "")
        is_present = annotations[DATA_OF] in kept.homes
        with contextlib.suppress(Conflict, NotFound):
            if metadata["name"] in expired:
                await namespace.delete(CLAIMS, metadata["name"], uid=metadata["uid"])
                log.info("removed the data of a deleted claim: %s", annotations[DATA_OF][:16])
            elif (is_present and since) or not (is_present or since.isdecimal()):
                change = {"metadata": {"annotations": {LEFT: None if is_present else str(int(now_s))}}}
                await namespace.patch(CLAIMS, metadata["name"], change)
            elif not is_present and now_s - int(since) >= KEPT_S:
                await namespace.delete(CLAIMS, metadata["name"], uid=metadata["uid"])
                log.info("removed the data of a deleted workload: %s", annotations[DATA_OF][:16])
