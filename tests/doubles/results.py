"""Gives a site the frozen results of a run, as its agent would."""

import time
from collections.abc import Mapping

from veil.host.datasets.record import RecordEntry, RecordEvent
from veil.host.datasets.results import HeldResult
from veil.host.datasets.site import DatasetFiles


def hold(files: DatasetFiles, run: str, contents: Mapping[str, bytes], datasets: tuple[str, ...] = ("heart",)) -> None:
    """The Instance has the same name as its ``run``."""
    start = RecordEntry(event=RecordEvent.STARTED, dataset="", who="0x" + "ab" * 20, workload="lab/ages", image="ages:1", run=run)
    files.results.freeze(run, HeldResult(start=start, datasets=datasets, at_s=time.time()), contents.items(), None)
