"""The list of mounts is read whatever a tenant has named a mounted folder."""

import os
from pathlib import Path

import pytest

from veil.host.runtime.machine import mounts

LINE = b"36 35 98:0 /%b /pods/%b rw,noatime master:1 - ext4 /dev/root rw\n"


@pytest.mark.parametrize("name", [b"a\rb", b"a\fb", "a\u2028b".encode(), b"\xff", "ä".encode(), b"a - b", b"a\nb", rb"a\040b"])
def test_any_name_is_listed(name: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    escaped = b"".join(b"\\%03o" % byte if byte in b" \t\n\\" else bytes([byte]) for byte in name)
    (listing := tmp_path / "mountinfo").write_bytes(LINE % (escaped, escaped) + LINE % (b"next", b"next"))
    monkeypatch.setattr(mounts, "_MOUNTINFO", listing)
    assert mounts.mounts() == [(Path("/pods", os.fsdecode(name)), "ext4"), (Path("/pods/next"), "ext4")]
