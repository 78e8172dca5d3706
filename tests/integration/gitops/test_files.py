"""What may be in a commit beside plain files. Over file://, which takes no server."""

from pathlib import Path

import pytest

from tests.integration.gitops.git_servers import Work, workload
from veil.errors import LimitExceeded, ManifestInvalid, RepositoryNotFound
from veil.features.gitops.fetch.fetchd import BuildScope, FetchLimits
from veil.features.gitops.fetch.remote import Ref, Remote, resolve

MAIN = Ref(branch="main")
POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{1:064d}\nsize 9\n"


async def built(work: Work, fetched, path: str = "", **options: object) -> list[str]:
    """Pushes what is there; the files that objects came from."""
    work.push()
    remote = Remote(url=f"file://{work.bare}")
    answer = await fetched(remote, await resolve(remote, MAIN), scope=BuildScope(path=path), **options)
    return [one.file for one in answer.objects]


async def test_links_hidden_folders_and_capital_letters(work: Work, fetched) -> None:
    work.write(common__a="1")
    for folder in (".prod", "Big"):
        (work.folder / folder).mkdir()
    (work.folder / ".prod" / "c").symlink_to("../common")
    work.text("Big/B.YAML", workload("2"))
    assert await built(work, fetched, ".prod") == ["common/a.yaml"]
    assert await built(work, fetched, "Big") == ["Big/B.YAML"]
    assert await built(work, fetched, ".prod/c") == ["common/a.yaml"]


@pytest.mark.parametrize("target", ["/etc/hostname", "../../etc/hostname", "x.yaml", "gone.yaml"])
async def test_links_that_lead_nowhere_good(work: Work, fetched, target: str) -> None:
    (work.folder / "x.yaml").symlink_to(target)
    with pytest.raises(ManifestInvalid, match=r"x\.yaml") as caught:
        await built(work, fetched)
    assert Path("/etc/hostname").read_text().strip() not in str(caught.value)


async def test_a_pointer_of_git_lfs_is_no_file(work: Work, fetched) -> None:
    work.text("a.yaml", POINTER)
    work.write(deploy__b="1")
    assert await built(work, fetched, "deploy") == ["deploy/b.yaml"]
    with pytest.raises(ManifestInvalid, match="is in Git LFS, which is not fetched") as caught:
        await built(work, fetched)
    assert caught.value.errors[0].file == "a.yaml"


async def test_a_submodule_matters_only_where_the_path_leads_into_it(work: Work, fetched) -> None:
    commit = work.commit(a="1")
    work.git("update-index", "--add", "--cacheinfo", f"160000,{commit},lib")
    work.git("commit", "-qm", "lib")
    (work.folder / "lib").mkdir()  # as git has it where the submodule was not fetched
    assert await built(work, fetched) == ["a.yaml"]
    with pytest.raises(ManifestInvalid, match="is in a submodule, which is not fetched"):
        await built(work, fetched, "lib/deploy")


async def test_what_is_left_out_is_named_and_what_is_wrong_has_its_line(work: Work, fetched) -> None:
    work.write(a="1", ci__b="2")
    work.text(".hidden/c.yaml", "c")
    work.push()
    remote = Remote(url=f"file://{work.bare}")
    answer = await fetched(remote, await resolve(remote, MAIN), scope=BuildScope(ignore=["ci"], namespace="shop"))
    assert [one.obj["metadata"] for one in answer.objects] == [{"name": "1", "namespace": "shop"}]
    assert sorted(answer.left_out) == [".hidden", "ci"]
    work.text("a.yaml", workload("1").replace("kind", "   kind"))
    with pytest.raises(ManifestInvalid) as caught:
        await built(work, fetched)
    assert [(error.file, error.line) for error in caught.value.errors] == [("a.yaml", 2)]


async def test_too_large_a_file_and_a_folder_that_is_not_there(work: Work, fetched) -> None:
    with pytest.raises(ManifestInvalid, match="there is no deploy in this commit"):
        await built(work, fetched, "deploy")
    work.text("a.yaml", "#" * (1 << 20) + "\n")
    with pytest.raises(ManifestInvalid, match=r"a\.yaml: more than MANIFEST_MAX_BYTES"):
        await built(work, fetched)


async def test_a_commit_that_needs_more_memory_than_it_may_have(work: Work, fetched) -> None:
    for number in range(30):
        work.text(f"{number}.yaml", workload(f"{number}") + "#" * 1_000_000)
    with pytest.raises(LimitExceeded, match="40 MB of memory"):
        await built(work, fetched, limits=FetchLimits(memory_bytes=40 << 20))


async def test_no_repository(tmp_path: Path) -> None:
    with pytest.raises(RepositoryNotFound):
        await resolve(Remote(url=f"file://{tmp_path}"), MAIN)
