"""Adds to the API a GitSource's preview, its metrics, and the field manager of its syncs."""

import contextlib
from collections.abc import Awaitable, Callable, Iterator
from datetime import datetime
from functools import partial

from prometheus_client.core import GaugeMetricFamily, Metric

from veil.api.extension import ApiExtension
from veil.base.types import Obj
from veil.features.gitops.owned_fields import SYNC, without_dropped
from veil.node.ports.store import FeatureStore

MANAGERS = {SYNC: without_dropped}

_STATES = {"True": 1, "False": 0}


def gitops_api(store: FeatureStore, preview: Callable[[str, str], Awaitable[Obj]]) -> ApiExtension:
    """Returns the extension. ``preview`` works out what the newest commit of a source would change."""
    return ApiExtension(subresources={"preview": preview}, managers=MANAGERS, metrics=partial(_metrics, store))


def _metrics(store: FeatureStore) -> Iterator[Metric]:
    labels = ["namespace", "gitsource"]
    ready = GaugeMetricFamily("veil_gitsource_ready", "1 while the newest commit is applied.", labels=labels)
    synced = GaugeMetricFamily(
        "veil_gitsource_last_sync_timestamp_seconds", "When the objects were last equal to the commit.", labels=labels
    )
    for source in store.list("GitSource"):
        names = [source["metadata"]["namespace"], source["metadata"]["name"]]
        status = source.get("status") or {}
        for entry in status.get("conditions") or []:
            if entry["type"] == "Ready" and entry["status"] in _STATES:
                ready.add_metric(names, _STATES[entry["status"]])
        with contextlib.suppress(ValueError):  # the time may be missing, or come malformed from another home node
            synced.add_metric(names, datetime.fromisoformat(status.get("lastSyncTime", "")).timestamp())
    yield from (ready, synced)
