"""A running pod gets new values under the keys that it has."""

import base64

import pytest

from tests.unit.features.kubernetes_member.objects.instances import container, rendered
from veil.features.kubernetes_member.objects.secret_values import data_for


def objects_with(**files):
    mounts = [{"name": "files", "mountPath": "/files"}]
    return rendered({"volumes": [{"name": "files", "config": {"files": files}}], "containers": [container(volumeMounts=mounts)]})


@pytest.mark.parametrize(
    ("files", "seen"),
    [({"a": "9", "b": "3", "c": "4", "d": "4"}, "344"), ({"b": "3", "c": "3", "d": "4"}, "322"), ({"c": "4", "d": "4"}, "144")],
)
def test_no_file_gets_the_value_of_another(files, seen):
    running, wanted = objects_with(b="1", c="2", d="2"), objects_with(**files)
    data = running.secrets[0]["data"] | data_for(running.controller, wanted.controller, wanted.secrets[0])
    (volume,) = [volume for volume in running.controller["spec"]["template"]["spec"]["volumes"] if "secret" in volume]
    assert b"".join(base64.b64decode(data[item["key"]]) for item in volume["secret"]["items"]).decode() == seen
