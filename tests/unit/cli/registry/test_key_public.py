"""`veil key public`: the file that VEIL_ZAMA_PUBLICKEY_FILE takes."""

import hashlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from veil.base.types import ClusterId, Epoch
from veil.cli.main import run
from veil.cli.registry import key
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.projection import Projection
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch


def epoch(number: int, public_key: bytes) -> KeyEpoch:
    return KeyEpoch(
        epoch=number,
        mode="threshold",
        parameters="plain",
        threshold=2,
        committee=(),
        public_key=public_key,
        evaluation_keys=bytes(32),
        circuits=(),
        encoding=bytes(32),
        classes=(),
        known_input=bytes(32),
        max_decryptions=1,
        flooding_bits=0,
        shares=(),
    )


@pytest.fixture
def registry(monkeypatch: pytest.MonkeyPatch) -> list[EpochRow]:
    rows: list[EpochRow] = []

    @asynccontextmanager
    async def read(directory: Path, keystore: None) -> AsyncIterator[tuple[None, Projection]]:
        projection = Projection(None, ClusterId(bytes(32)))
        with projection.batch() as writer:
            writer.begin_block(1, 1)
            for row in rows:
                writer.put_epoch(row)
        yield None, projection
        projection.close()

    monkeypatch.setattr(key, "registry_read", read)
    return rows


def test_the_keys_of_all_epochs_that_count_are_written(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], registry: list[EpochRow]
) -> None:
    blobs = BlobStore(tmp_path / "blobs")
    for number, active in ((1, False), (2, True), (3, True)):
        digest = blobs.put(encode(epoch(number, blobs.put(b"key %d" % number))))
        registry.append(EpochRow(epoch=Epoch(number), digest=digest, active=active))
    assert run(["key", "public", str(tmp_path / "keys.bin"), "--dir", str(tmp_path)]) == 0
    assert (tmp_path / "keys.bin").read_bytes() == b"key 2key 3"
    assert f"epoch 2: SHA-256 {hashlib.sha256(b'key 2').hexdigest()}" in capsys.readouterr().out


def test_what_is_not_there_is_not_written(tmp_path: Path, capsys: pytest.CaptureFixture[str], registry: list[EpochRow]) -> None:
    command = ["key", "public", str(tmp_path / "keys.bin"), "--dir", str(tmp_path)]
    assert run(command) == 1
    assert "the registry has no key epoch" in capsys.readouterr().err
    registry.append(EpochRow(epoch=Epoch(1), digest=BlobStore(tmp_path / "other").put(b"elsewhere"), active=True))
    assert run(command) == 1
    assert "has not fetched epoch 1" in capsys.readouterr().err
    assert not (tmp_path / "keys.bin").exists()
