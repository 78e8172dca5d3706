"""The writer of a Secret is warned of the workloads that keep its old value."""

from veil.api.kubernetes.unreached import unreached_by
from veil.model.store.objects import ObjectStore


def test_only_a_workload_with_a_dataset_that_uses_the_secret_is_named() -> None:
    store = ObjectStore(None, reserve_rv=lambda count: 1)
    for name, secret, volumes in (
        ("study", "login", [{"name": "data", "dataset": {"name": "patients"}}]),
        ("other", "another", [{"name": "data", "dataset": {"name": "patients"}}]),
        ("shop", "login", []),
    ):
        container = {"name": "main", "envFrom": [{"secretRef": {"name": secret}}]}
        template = {"containers": [container], "volumes": volumes}
        store.put({"kind": "Workload", "metadata": {"namespace": "default", "name": name}, "spec": {"template": template}})
    (warning,) = unreached_by({"kind": "Secret", "metadata": {"namespace": "default", "name": "login"}}, store)
    assert warning.endswith("`veil rollout restart` for study")
