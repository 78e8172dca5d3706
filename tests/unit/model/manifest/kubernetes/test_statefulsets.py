"""StatefulSets as people write them, and the Workloads that they are."""

from typing import Any

import pytest
import yaml

from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes import deployments
from veil.model.manifest.kubernetes.statefulsets import holds, ignored, schema, statefulset_of, workload_of
from veil.model.manifest.steering import places_of
from veil.model.manifest.validation.validate import read, validate_object
from veil.model.wire.codec import encode
from veil.model.wire.objects import same_template
from veil.model.wire.steering import Steering, place_of
from veil.secrecy.objects.canonical import Admitted, make_envelope
from veil.secrecy.objects.split import split

DB = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 2
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: db, image: "postgres:17", volumeMounts: [{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}]}
      volumes: [{name: tmp, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
"""


PARTED = {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}


def stored(workload: dict[str, Any]) -> dict[str, Any]:
    return {**workload, "spec": Admitted.of(validate_object(workload)).spec}


def test_it_is_a_workload_whose_replicas_have_numbers_and_data() -> None:
    workload = workload_of(yaml.safe_load(DB))
    assert (holds(workload), deployments.holds(workload)) == (True, False)
    assert workload["spec"]["template"]["volumes"] == [
        {"name": "tmp", "emptyDir": {}},
        {"name": "data", "claim": {"size": "10Gi"}},
    ]
    parts = split(validate_object(workload))
    assert parts.steering == Steering(ordered=True, parallel=True, places=("",))
    assert parts.resources is not None
    assert parts.resources.total().disk_bytes == 10 << 30, "its node has to have room for the data"
    assert not list(ignored(workload))


def test_what_was_written_is_shown_and_changes_nothing_when_it_is_written_again() -> None:
    live = stored(workload_of(yaml.safe_load(DB)))
    shown, written = statefulset_of(live), yaml.safe_load(DB)
    for name in ("serviceName", "replicas", "podManagementPolicy", "selector", "volumeClaimTemplates"):
        assert shown["spec"][name] == written["spec"][name], name
    assert shown["spec"]["template"]["spec"]["volumes"] == written["spec"]["template"]["spec"]["volumes"]
    assert stored(workload_of(shown))["spec"] == live["spec"]
    assert shown["spec"].keys() <= schema()["properties"]["spec"]["properties"].keys()


def test_a_partition_is_no_other_template() -> None:
    """So the replicas that have the new one already are not replaced when it moves on."""
    written = yaml.safe_load(DB)
    plain, parted = (workload_of({**written, "spec": {**written["spec"], "updateStrategy": one}}) for one in ({}, PARTED))
    envelopes = [encode(make_envelope(split(validate_object(one)), uid=bytes(16))) for one in (plain, parted)]
    assert same_template(*envelopes)
    assert statefulset_of(stored(parted))["spec"]["updateStrategy"] == PARTED


def test_a_claim_is_shown_as_it_was_written_and_what_it_does_not_get_is_said() -> None:
    classy = DB.replace(
        "accessModes: [ReadWriteOnce]", "storageClassName: gp3, volumeMode: Filesystem, accessModes: [ReadWriteMany]"
    )
    live = stored(workload_of(yaml.safe_load(classy)))
    assert statefulset_of(live)["spec"]["volumeClaimTemplates"] == yaml.safe_load(classy)["spec"]["volumeClaimTemplates"]
    asked = [path[1:] for path, _ in ignored(workload_of(yaml.safe_load(classy))) if path[1] == "volumeClaimTemplates"]
    assert asked == [("volumeClaimTemplates", 0, "spec", "accessModes"), ("volumeClaimTemplates", 0, "spec", "storageClassName")]
    live["spec"]["template"]["volumes"][1]["claim"]["size"] = "20Gi"
    (changed,) = statefulset_of(live)["spec"]["volumeClaimTemplates"]
    assert changed["spec"] == {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}}}


def test_where_data_is_goes_with_the_workload() -> None:
    places = [place_of(b"node one"), ""]
    workload = workload_of(yaml.safe_load(DB)) | {"status": {"data": places}}
    parts = split({**validate_object({**workload, "status": {}}), "status": workload["status"]})
    assert make_envelope(parts, uid=bytes(16)).steering.places == (places[0], "")
    assert places_of({"status": {"data": [1]}}) == ()


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ("storage: 10Gi", "storage: lots", "spec.volumeClaimTemplates"),
        ("accessModes: [ReadWriteOnce]", "dataSource: {name: x}", "spec.volumeClaimTemplates.dataSource: is not supported"),
        ("volumeClaimTemplates:\n  - metadata", "volumeClaimTemplates:\n    metadata", "spec.volumeClaimTemplates"),
        ("replicas: 2", "replicas: 1001", "spec.replicas"),
        ("type: RollingUpdate", "type: OnDelete", "spec.updateStrategy.type: unsupported value"),
        (
            "{type: RollingUpdate}",
            "{rollingUpdate: {partition: some}}",
            "updateStrategy.rollingUpdate.partition: must be an integer",
        ),
        ("image: ", "imgae: ", "unknown field, did you mean image?"),
    ],
)
def test_errors_name_what_was_written(before: str, after: str, message: str) -> None:
    with pytest.raises(ManifestInvalid) as raised:
        read(DB.replace(before, after), "db.yaml")
    assert message in str(raised.value)


def test_data_needs_numbers() -> None:
    spec = {"template": {"containers": [{"name": "a", "image": "b"}], "volumes": [{"name": "d", "claim": {"size": "1Gi"}}]}}
    workload = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "w"}, "spec": spec}
    with pytest.raises(ManifestInvalid, match=r"spec\.ordered: must be true where replicas have data"):
        validate_object(workload)
