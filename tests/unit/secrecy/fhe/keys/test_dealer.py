"""The process that has all shares of a key epoch for a moment."""

import io

import pytest

from veil.base.processes import child
from veil.secrecy.fhe.keys import dealer


def test_no_debugger_and_no_core_file_sees_the_shares(monkeypatch: pytest.MonkeyPatch) -> None:
    """Before anything is asked of it."""
    order: list[str] = []

    class Requests(io.BytesIO):
        def read(self, size: int | None = -1) -> bytes:
            order.append("read")
            return super().read(size)

    monkeypatch.setattr(child, "take_pipes", lambda: (Requests(), io.BytesIO()))
    monkeypatch.setattr(child, "harden", lambda: order.append("hardened"))
    assert dealer.main() == 0
    assert order == ["hardened", "read"]
