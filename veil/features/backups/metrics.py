"""Home nodes export the age of each claim's newest backup from the claim's record, which outlives the data's node."""

from collections.abc import Iterator

from prometheus_client.core import GaugeMetricFamily, Metric

from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.store.backups.conditions import backup_condition, has_stopped
from veil.model.store.backups.records import backed_claims, state_of
from veil.node.ports.store import FeatureStore


def backup_metrics(store: FeatureStore, now_s: float) -> Iterator[Metric]:
    """Yields the metrics of backups. A claim without a backup ages from its annotation on, so that it raises the same alarm."""
    labels = ["namespace", "claim"]
    age = GaugeMetricFamily("veil_backup_age_seconds", "Age of a claim's newest backup, or else of its rule.", labels=labels)
    period = GaugeMetricFamily("veil_backup_period_seconds", "How often a claim is to be backed up.", labels=labels)
    failing = GaugeMetricFamily("veil_backup_failing", "1 if the last attempt to back up a claim failed.", labels=labels)
    for claim in backed_claims(store):
        state = state_of(claim, store)
        names = [claim.namespace, claim.name]
        age.add_metric(names, max(0.0, now_s - (state.copied_s or claim.since_s)))
        period.add_metric(names, claim.rule.period_s)
        failing.add_metric(names, state.failing or bool(claim.rule.problem))
    stopped = GaugeMetricFamily("veil_backup_stopped", "1 if a claim asks for backups and gets none.", labels=labels)
    for stored in store.list(CLAIM):
        if condition := backup_condition(stored, store, now_s):
            stopped.add_metric([stored["metadata"]["namespace"], stored["metadata"]["name"]], has_stopped(condition))
    yield from (age, period, failing, stopped)
