"""The table of changes says of each field of a Workload whether it replaces Instances, as the chain's envelopes decide it."""

from typing import Any

import pytest

from tests.doubles.api import a_workload
from tests.unit.secrecy.objects.world import valid
from veil.api.changes import RULES
from veil.base.types import Obj
from veil.model.manifest.schemas import schema
from veil.model.wire.codec import encode, sha256
from veil.model.wire.objects import same_template
from veil.secrecy.objects.canonical import make_envelope

ORDERED = {"ordered": True}
TO_END = {"template": {**a_workload()["spec"]["template"], "restartPolicy": "Never"}}

CHANGES: dict[str, tuple[Obj, Any]] = {
    "replicas": ({}, 3),
    "everyNode": ({}, True),
    "ordered": ({}, True),
    "parallel": (ORDERED, True),
    "partition": (ORDERED, 1),
    "claimsEndWithWorkload": (ORDERED, True),
    "claimsEndWithReplica": (ORDERED, True),
    "together": ({}, True),
    "trial": ({}, True),
    "paused": ({}, True),
    "minReadySeconds": ({}, 5),
    "parallelism": (TO_END, 1),
    "ttlSecondsAfterFinished": (TO_END | {"parallelism": 1}, 5),
    "confidential": ({}, True),
    "placement": ({}, {"nodeSelector": {"a": "b"}}),
    "strategy": ({}, {"type": "Recreate"}),
    "template": ({}, TO_END["template"]),
}
"""For each field: what else the spec needs, and another value than the field has."""


def envelope(spec: Obj) -> bytes:
    parts = valid(a_workload(**spec)).parts
    body, sealed = sha256(encode(parts.body)) if parts.body else b"", bytes(32) if parts.template else b""
    return encode(make_envelope(parts, uid=bytes(16), body=body, template=sealed))


@pytest.mark.parametrize("field", schema("Workload")["properties"]["spec"]["properties"])
def test_the_table_says_what_the_envelopes_do(field: str) -> None:
    besides, value = CHANGES[field]
    before, after = envelope(besides), envelope(besides | {field: value})
    assert before != after
    assert same_template(before, after) is (field not in RULES["Workload"].replacing)
