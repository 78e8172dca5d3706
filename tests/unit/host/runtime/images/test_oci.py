"""Image documents from strangers: the right platform, the right shape, within limits."""

import json
from typing import Any

import pytest

from tests.unit.host.runtime.images.documents import BLOB, Documents, entry, manifest
from veil.errors import DigestMismatch, ImageUnavailable
from veil.host.runtime.images.oci import (
    CONFIG_TYPES,
    INDEX_TYPES,
    MAX_LAYERS,
    MAX_MANIFEST_BYTES,
    Descriptor,
    architecture,
    resolve,
    sha256,
)


async def test_plain_manifest() -> None:
    found = await resolve(Documents(manifest()), "i")
    assert found.config == Descriptor(CONFIG_TYPES[0], BLOB["digest"], 3)
    assert found.descriptor.digest == sha256(found.raw)


async def test_index_picks_this_machine() -> None:
    ours, other = json.dumps(manifest()).encode(), json.dumps(manifest(layers=[])).encode()
    index = {"manifests": [entry(other, "s390x"), entry(ours, architecture())]}
    found = await resolve(Documents(index, INDEX_TYPES[0], ours=ours, other=other), "i")
    assert found.raw == ours


async def test_a_manifest_that_is_another() -> None:
    with pytest.raises(DigestMismatch):
        await resolve(Documents({"manifests": [entry(b"promised", architecture())]}, INDEX_TYPES[0]), "i")


@pytest.mark.parametrize(
    "root",
    [
        b"not json",
        b"[]",
        b"{" + b" " * MAX_MANIFEST_BYTES + b"}",
        {"manifests": []},
        {"manifests": 5},
        {"manifests": [{"platform": "linux/amd64"}]},
        {"manifests": [{"platform": {"os.features": 5}}]},
        {},
        manifest(layers=None),
        manifest(config=None),
        manifest(config={"digest": "md5:1", "size": 1}),
        manifest(layers=[{"digest": BLOB["digest"], "size": -1}]),
        manifest(layers=[{"digest": BLOB["digest"], "size": "3"}]),
        manifest(layers=[{"digest": "sha256:../../etc/passwd", "size": 3}]),
        manifest(layers=[BLOB] * (MAX_LAYERS + 1)),
    ],
)
async def test_malformed(root: Any) -> None:
    with pytest.raises(ImageUnavailable):
        await resolve(Documents(root), "i")
