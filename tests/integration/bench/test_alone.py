"""The commands of bench/ that need no cluster of three nodes run to their end."""

import pytest

from tests.integration.bench.short_runs import ALONE, run
from veil.host.runtime.daemon import why_unavailable

WITH_CONTAINERS = ("bench.crowd", "bench.runtime", "bench.runtime.guest_start", "bench.runtime.interrupted_calls")


@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", ALONE)
def test_the_command_runs(name: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    if name in WITH_CONTAINERS and (reason := why_unavailable()):
        pytest.skip(reason)
    run(name, ALONE[name], monkeypatch)
    assert ALONE[name].prints in capsys.readouterr().out
