"""PersistentVolumeClaims as people write them, and the workloads that name them."""

import pytest
import yaml

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.host.agent.plan.references import in_place
from veil.model.manifest.kubernetes.forms import form_of, ignored_fields
from veil.model.manifest.references import gather_contents, missing_references
from veil.model.manifest.validation.validate import read
from veil.secrecy.objects.split import split

CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files, labels: {app: web}}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
"""
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: wordpress, volumeMounts: [{name: files, mountPath: /var/www/html}]}
      volumes:
      - {name: files, persistentVolumeClaim: {claimName: files}}
"""


def one(text: str) -> Obj:
    (found,) = read(text)
    return found


def test_a_claim_is_shown_as_it_was_written() -> None:
    claim, form = one(CLAIM), form_of("v1", "PersistentVolumeClaim")
    assert form is not None
    assert form.show(claim) == yaml.safe_load(CLAIM)
    parts = split({**claim, "status": {"data": ["0a1b2c3d"]}})
    assert (parts.template, parts.body, parts.record) == (claim["spec"], None, None), "how large it is is nobody's affair"
    assert parts.steering.place(0) == "0a1b2c3d"


def test_what_nothing_comes_of_is_said() -> None:
    text = CLAIM.replace("ReadWriteOnce]", "ReadWriteMany]\n  storageClassName: fast\n  volumeMode: Filesystem")
    assert [path[-1] for path, _ in ignored_fields(one(text))] == ["accessModes", "storageClassName"]


def test_a_deployment_names_it_and_all_replicas_go_there() -> None:
    workload, claim = one(DEPLOYMENT), {**one(CLAIM), "spec": one(CLAIM)["spec"]}
    template = workload["spec"]["template"]
    assert [str(lack) for lack in missing_references(template, {})] == ["PersistentVolumeClaim files"]
    claim["metadata"]["uid"] = "0a0b0c0d-0a0b-0a0b-0a0b-0a0b0c0d0e0f"
    objects = gather_contents(template, lambda kind, name: claim)
    assert objects == {"PersistentVolumeClaim": {"files": {"size": "20Gi", "uid": "0a0b0c0d0a0b0a0b0a0b0a0b0c0d0e0f"}}}
    (volume,) = in_place(template, objects)["volumes"]
    assert volume == {"name": "files", "claim": {"name": "files", **objects["PersistentVolumeClaim"]["files"]}}
    template["volumes"][0]["persistentVolumeClaim"]["readOnly"] = True
    (volume,) = in_place(template, objects)["volumes"]
    assert volume["claim"]["readOnly"] is True
    assert split(workload).steering.places == ("", "")
    assert split({**workload, "status": {"data": ["0a"]}}).steering.places == ("0a", "0a")


@pytest.mark.parametrize(
    ("text", "before", "after", "message"),
    [
        (CLAIM, "resources: {requests: {storage: 20Gi}}", "volumeMode: Filesystem", "spec: resources is missing"),
        (CLAIM, "storage: 20Gi", "storage: 20GB", "did you mean"),
        (CLAIM, "accessModes: [ReadWriteOnce]", "dataSource: {name: a}", "copy the data with a Job"),
        (CLAIM, "accessModes: [ReadWriteOnce]", "volumeMode: Block", "spec.volumeMode"),
        (DEPLOYMENT, "replicas: 2", "replicas: 1001", "spec.replicas"),
        (DEPLOYMENT, "{claimName: files}", "{}", "volumes[0].persistentVolumeClaim: claimName is missing"),
        (
            DEPLOYMENT,
            "metadata: {name: web}",
            'metadata: {name: web, annotations: {veil.dev/confidential: "false"}}',
            "published",
        ),
    ],
)
def test_mistakes_are_named(text: str, before: str, after: str, message: str) -> None:
    assert before in text
    with pytest.raises(ManifestInvalid) as raised:
        one(text.replace(before, after, 1))
    assert message in str(raised.value), raised.value


def test_replicas_with_data_of_their_own_do_not_share() -> None:
    own = "volumeClaimTemplates: [{metadata: {name: data}, spec: {resources: {requests: {storage: 1Gi}}}}]\n  template:"
    text = DEPLOYMENT.replace("kind: Deployment", "kind: StatefulSet").replace("template:", own, 1)
    with pytest.raises(ManifestInvalid, match="it cannot name a PersistentVolumeClaim, too"):
        one(text)
