"""The room for a socket's path below a run's folder depends neither on the process's id nor on the machine's uptime."""

from pathlib import Path

import pytest

from tests.guardian.runs import Run, folder_name, runs_in
from veil.host.runtime.machine.detached import ProcessId

YEAR_TICKS = 365 * 86_400 * 100


@pytest.mark.parametrize("process", [ProcessId(1, 1), ProcessId(2**22, YEAR_TICKS)])
def test_the_name_has_one_length_and_names_its_process(tmp_path: Path, process: ProcessId) -> None:
    folder = tmp_path / folder_name(process)
    folder.mkdir()
    assert len(folder.name) == 18
    assert list(runs_in(tmp_path)) == [Run(process, folder)]
