"""What a process gives back is what it can read again."""

import ctypes
import gc
import mmap
import os
import ssl
import subprocess
import sys
from pathlib import Path

import pytest

from tests.unit.resident import resident_bytes
from veil.api.access.tls import ensure_certificates
from veil.base.processes import memory
from veil.base.types import SystemClock

SMAPS = """\
55d0c0000000-55d0c0001000 r-xp 00000000 08:01 11 /usr/bin/python3
Rss: 4 kB
Anonymous: 0 kB
55d0c0001000-55d0c0002000 r--p 00000000 08:01 11 /usr/lib/relocated.so
Anonymous: 4 kB
55d0c0002000-55d0c0003000 rw-p 00000000 08:01 11 /usr/lib/data.so
Anonymous: 0 kB
55d0c0003000-55d0c0004000 rw-p 00000000 00:00 0 [heap]
Anonymous: 0 kB
55d0c0004000-55d0c0005000 r--p 00000000 08:01 12 /tmp/circuit/sharedlib.so (deleted)
Anonymous: 0 kB
55d0c0005000-55d0c0006000 r--p 00000000 00:00 0
Anonymous: 0 kB
55d0c0006000-55d0c0008000 r--p 00000000 08:01 13 /a path/with blanks
Anonymous: 0 kB
"""


def test_only_what_is_as_it_is_in_a_file_is_given_back() -> None:
    assert memory.unchanged_files(SMAPS) == [(0x55D0C0000000, 0x55D0C0001000), (0x55D0C0006000, 0x55D0C0008000)]


@pytest.mark.long(in_ci=True)
def test_what_was_given_back_can_be_read_again(tmp_path: Path) -> None:
    """Of a file as it is, of one with a page that this process changed, and of the heap."""
    path, changed = tmp_path / "file", b"changed here"
    path.write_bytes(os.urandom(4 * mmap.PAGESIZE))
    with path.open("rb") as file:
        read = mmap.mmap(file.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ)
        written = mmap.mmap(file.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ | mmap.PROT_WRITE)
    written[: len(changed)] = changed
    address = ctypes.addressof(ctypes.c_char.from_buffer(written))
    assert ctypes.CDLL(None).mprotect(ctypes.c_void_p(address), ctypes.c_size_t(len(written)), mmap.PROT_READ) == 0
    kept = os.urandom(1 << 20)
    copy = bytes(kept)
    memory.give_back()
    assert read[:] == path.read_bytes()
    assert written[: len(changed)] == changed
    assert kept == copy


@pytest.mark.long(in_ci=True)
def test_less_is_resident_afterwards(tmp_path: Path) -> None:
    path = tmp_path / "library"
    path.write_bytes(bytes(64 << 20))
    with path.open("rb") as file:
        mapped = mmap.mmap(file.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ)
    before = resident_bytes()
    assert not any(mapped[:: mmap.PAGESIZE])
    assert resident_bytes() > before + (60 << 20)
    memory.give_back()
    assert resident_bytes() < before + (4 << 20)


def test_a_large_piece_that_is_freed_is_the_systems_at_once() -> None:
    """In a process of its own, as it is for good."""
    code = """
from veil.base.processes import memory
from veil.api.access.tls import ensure_certificates
from veil.base.types import SystemClock
from tests.unit.resident import resident_bytes
LARGE = 40 << 20
def left():
    before = resident_bytes()
    del [b"x" * LARGE][0]
    return resident_bytes() - before
memory.keep_little()
assert left() < LARGE / 8
"""
    subprocess.run([sys.executable, "-c", code], check=True, cwd=Path(__file__).parents[4], env={})


@pytest.mark.long(in_ci=True)
def test_the_collector_looks_rarely_and_not_at_what_was_imported(monkeypatch: pytest.MonkeyPatch) -> None:
    set_to: list[tuple[int, ...]] = []
    monkeypatch.setattr(gc, "freeze", lambda: set_to.append(()))
    monkeypatch.setattr(gc, "set_threshold", lambda *values: set_to.append(values))
    memory.collect_rarely()
    assert set_to == [(), memory.COLLECT_AFTER]


@pytest.mark.parametrize("is_named", [True, False])
def test_authorities_are_left_out_within_and_loaded_afterwards(
    is_named: bool, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    if is_named:
        monkeypatch.setenv("SSL_CERT_FILE", str(ensure_certificates(tmp_path, [], SystemClock()).ca))
    before = dict(os.environ), ssl.create_default_context().get_ca_certs()
    with memory.without_authorities():
        assert ssl.create_default_context().get_ca_certs() == []
    assert (dict(os.environ), ssl.create_default_context().get_ca_certs()) == before


async def test_a_process_is_trimmed_once_when_its_work_has_ended() -> None:
    used_s, trimmed_at = [0.0], []
    trimming = memory.TrimAtRest(lambda: sum(used_s), lambda: trimmed_at.append(len(used_s) - 1))
    for period_s in (0.01, 3.0, 3.0, 0.01, 0.01, 0.01):
        used_s.append(period_s)
        await trimming.look()
    assert trimmed_at == [4]


async def test_a_process_that_only_rests_is_trimmed_after_its_start_and_then_seldom() -> None:
    used_s, trimmed_at = [0.0], []
    trimming = memory.TrimAtRest(lambda: sum(used_s), lambda: trimmed_at.append(len(used_s) - 1))
    for _ in range(30):
        used_s.append(0.25)
        await trimming.look()
    assert trimmed_at == [2, 22]
