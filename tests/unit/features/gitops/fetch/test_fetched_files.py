"""What a source keeps is bounded, and has an end."""

import hashlib
from pathlib import Path

import pytest

from veil.features.gitops.fetch import fetched_files
from veil.features.gitops.fetch.fetched_files import UNUSED_MAX_S, Answer, FetchedFiles, store_of, sweep_stores


@pytest.mark.parametrize(("limit", "value"), [("STORE_MAX_BYTES", 2500), ("STORE_MAX_FILES", 4)])
def test_what_was_used_longest_ago_makes_room(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str, value: int) -> None:
    monkeypatch.setattr(fetched_files, limit, value)
    FetchedFiles(tmp_path, 1).keep("a", Answer(b"a" * 1000))
    FetchedFiles(tmp_path, 2).keep("b", Answer(b"b" * 1000))
    FetchedFiles(tmp_path, 3).answer("a")
    files = FetchedFiles(tmp_path, 4)
    files.keep("c", Answer(b"c" * 1000))
    assert [question for question in "abc" if files.answer(question)] == ["a", "c"]
    with pytest.raises(OSError, match="one build needs more"):
        files.keep("d", Answer(b"d" * 1000))


def test_a_file_ends_some_time_after_its_last_use(tmp_path: Path) -> None:
    FetchedFiles(tmp_path, 0).keep("a", Answer(b"a"))
    for now_s, count in ((UNUSED_MAX_S, 2), (UNUSED_MAX_S + 1, 0)):
        FetchedFiles(tmp_path, now_s).sweep()
        assert len(list(tmp_path.iterdir())) == count


def test_a_digest_names_nothing_outside_the_store(tmp_path: Path) -> None:
    digest = hashlib.sha256(b"a").hexdigest()
    for name in ("own", "other"):
        FetchedFiles(tmp_path / name, 1).keep("a", Answer(b"a"))
    files = FetchedFiles(tmp_path / "own", 2)
    assert [files.content(name) for name in (f"sha256:{digest}", f"../other/{digest}", "")] == [b"a", None, None]
    assert (tmp_path / "other" / digest).stat().st_mtime == 1


def test_a_store_ends_with_its_source(tmp_path: Path) -> None:
    sources = [{"metadata": {"namespace": namespace, "name": "shop", "uid": uid}} for namespace, uid in ("a1", "a2", "b1")]
    for source in sources:
        FetchedFiles(store_of(tmp_path, source), 0).keep("a", Answer(b"a"))
    sweep_stores(tmp_path, sources[:1], 0)
    assert [store_of(tmp_path, source).exists() for source in sources] == [True, False, False]


def test_the_namespace_that_holds_most_makes_room_on_the_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fetched_files, "NODE_MAX_BYTES", 330_000)
    sizes = [("small", 150_000), ("large", 80_000), ("large", 80_000), ("large", 80_000)]
    sources = [{"metadata": {"namespace": namespace, "uid": uid}} for uid, (namespace, _) in enumerate(sizes)]
    for used_s, (_, size) in enumerate(sizes):
        FetchedFiles(store_of(tmp_path, sources[used_s]), used_s).keep("a", Answer(b"a" * size))
    sweep_stores(tmp_path, sources, 10)
    assert [bool(FetchedFiles(store_of(tmp_path, source), 10).answer("a")) for source in sources] == [True, False, True, True]
