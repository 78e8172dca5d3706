"""Processes of tests, which do not outlive them."""

from collections.abc import Iterator

import pytest

from veil.cli.dev_cluster.layout import ProcessRecord
from veil.cli.dev_cluster.processes import stop


@pytest.fixture
def started() -> Iterator[list[ProcessRecord]]:
    """Whatever is put in here is ended with the test."""
    records: list[ProcessRecord] = []
    yield records
    stop(records, grace_s=0)
