"""What was read for one source is not given to another that has taken its uid."""

from unittest.mock import AsyncMock, Mock

import pytest

from veil.base.types import Obj
from veil.features.gitops.fetch.fetchd import FetchAnswer
from veil.features.gitops.sync.commit_reader import CommitReader


def source(namespace: str = "shop", url: str = "https://git.example.org/private") -> Obj:
    return {"metadata": {"uid": "1", "namespace": namespace}, "spec": {"url": url}}


@pytest.mark.parametrize(
    ("second", "reads"), [(source(), 1), (source(url="https://git.example.org/own"), 2), (source("other"), 2)]
)
async def test_a_commit_is_kept_only_for_its_repository_and_namespace(second: Obj, reads: int) -> None:
    git = Mock(read=AsyncMock(return_value=FetchAnswer()))
    reader = CommitReader(git, Mock(read=AsyncMock(return_value={})))
    for one in (source(), second):
        await reader.read(one, Mock(commit="c" * 40))
    assert git.read.await_count == reads
