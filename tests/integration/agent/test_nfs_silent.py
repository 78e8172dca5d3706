"""A server that does not answer, as the kernel shows it: a file system whose other end says nothing."""

import os
import time
from pathlib import Path

import pytest

from veil.errors import NotFound
from veil.host.agent.volumes import nfs
from veil.host.runtime.machine.mounts import mount, unmount


def test_a_silent_file_system_is_noticed_in_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    point = tmp_path / "films"
    point.mkdir()
    monkeypatch.setattr(nfs, "ANSWER_S", 0.3)
    device = os.open("/dev/fuse", os.O_RDWR)
    try:
        mount(point, "fuse", f"fd={device},rootmode=40000,user_id=0,group_id=0")
        began_s = time.monotonic()
        with pytest.raises(NotFound, match="does not answer"):
            nfs.NfsMounts().check(point)
        assert time.monotonic() - began_s < 3
    finally:
        os.close(device)  # whoever still waits has an error now
        unmount(point)
