"""Repositories that hold much besides what a source follows: only that is fetched."""

import random

import pytest

from tests.integration.gitops.git_hosts import FILTERS_WITHOUT_LIMIT
from tests.integration.gitops.git_servers import HttpsServer, Request, SshServer, Work, names
from veil.errors import LimitExceeded, ManifestInvalid
from veil.features.gitops.fetch.fetchd import BuildScope, FetchLimits
from veil.features.gitops.fetch.partial_clone import WHOLE_MAX_BYTES
from veil.features.gitops.fetch.refs import Ref
from veil.features.gitops.fetch.remote import resolve

MAIN = Ref(branch="main")
SMALLER_BYTES = WHOLE_MAX_BYTES + (1 << 20)
"""Of disk: less than the whole commit takes."""


@pytest.fixture
def monorepo(work: Work) -> Work:
    """Sources of 12 MB beside what is deployed, in files that are small enough to be manifests."""
    contents = random.Random(1)
    for git in (work.git, work.served):  # random bytes have no deltas, and the search for some takes seconds in each fetch
        git("config", "pack.window", "0")
    for number in range(24):
        path = work.folder / "src" / f"part{number % 4}" / f"{number}.bin"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(contents.randbytes(512 << 10))
    work.text("deploy/production/kustomization.yaml", "resources: [../base, more, ../../common.yaml, linked.yaml]\n")
    (work.folder / "deploy/production/linked.yaml").symlink_to("../../links/web.yaml")
    work.text("deploy/base/kustomization.yaml", "resources: [a.yaml, b.yaml]\n")
    work.push(deploy__base__a="a", deploy__base__b="b", deploy__production__more__c="c", common="d", links__web="e")
    return work


DEPLOYED = {
    "deploy/base/a.yaml": "a",
    "deploy/base/b.yaml": "b",
    "deploy/production/more/c.yaml": "c",
    "common.yaml": "d",
    "links/web.yaml": "e",
}


async def test_only_what_is_followed_is_fetched(monorepo: Work, https: HttpsServer, session, fetched) -> None:
    resolved = await resolve(https.remote(), MAIN, session=session)
    https.seen.clear()
    found = await fetched(
        https.remote(), resolved, scope=BuildScope(path="deploy/production"), limits=FetchLimits(disk_bytes=SMALLER_BYTES)
    )
    assert names(found) == DEPLOYED
    assert [method for method, _ in https.seen].count("GET") == 6, "all, its folders, two folders whole and two single files"
    assert names(
        await fetched(
            https.remote(), resolved, scope=BuildScope(path="deploy/base"), limits=FetchLimits(disk_bytes=SMALLER_BYTES)
        )
    ).keys() == {
        "deploy/base/a.yaml",
        "deploy/base/b.yaml",
    }


async def test_too_large_a_manifest_is_named(monorepo: Work, https: HttpsServer, session, fetched) -> None:
    """In the folder, and alone in one around it."""
    for path in ("deploy/base/b.yaml", "common.yaml"):
        (monorepo.folder / path).write_bytes(random.Random(2).randbytes(2 << 20))
    monorepo.push()
    resolved = await resolve(https.remote(), MAIN, session=session)
    with pytest.raises(ManifestInvalid) as refused:
        await fetched(
            https.remote(), resolved, scope=BuildScope(path="deploy/production"), limits=FetchLimits(disk_bytes=SMALLER_BYTES)
        )
    assert {error.file for error in refused.value.errors if "MANIFEST_MAX_BYTES" in error.message} == {
        "deploy/base/b.yaml",
        "common.yaml",
    }


async def test_a_server_that_gives_whole_commits_only(monorepo: Work, https: HttpsServer, session, fetched) -> None:
    monorepo.served("config", "uploadpack.allowFilter", "false")
    resolved = await resolve(https.remote(), MAIN, session=session)
    assert names(await fetched(https.remote(), resolved, scope=BuildScope(path="deploy/production"))) == DEPLOYED
    with pytest.raises(LimitExceeded):
        await fetched(
            https.remote(), resolved, scope=BuildScope(path="deploy/production"), limits=FetchLimits(disk_bytes=SMALLER_BYTES)
        )


def no_limits(request: Request) -> bool:
    """Refuses filters by size, as Azure DevOps documents it."""
    if is_refused := b"filter blob:limit" in request.content:
        request.answer(400)
    return is_refused


@pytest.mark.parametrize("says_so", [True, False], ids=["Git's own words", "HTTP 400"])
async def test_a_server_that_leaves_files_out_but_not_by_their_size(
    monorepo: Work, https: HttpsServer, session, fetched, says_so: bool
) -> None:
    if says_so:
        for name, value in FILTERS_WITHOUT_LIMIT.items():
            monorepo.served("config", name, value)
    else:
        https.instead = no_limits
    resolved = await resolve(https.remote(), MAIN, session=session)
    answer = await fetched(
        https.remote(), resolved, scope=BuildScope(path="deploy/production"), limits=FetchLimits(disk_bytes=SMALLER_BYTES)
    )
    assert names(answer) == DEPLOYED


async def test_a_server_that_takes_no_filter_though_it_offers_them(
    work: Work, https: HttpsServer, sshd: SshServer, fetched
) -> None:
    work.served("config", "uploadpackfilter.allow", "false")
    work.push(a="1")
    for remote in (https.remote(), sshd.remote()):
        assert names(await fetched(remote, await resolve(remote, MAIN))) == {"a.yaml": "1"}


@pytest.mark.parametrize("sshd", [True, False], indirect=True, ids=["version 2", "version 0"])
async def test_over_ssh(monorepo: Work, sshd: SshServer, fetched) -> None:
    """Version 0 of the protocol gives no single folder."""
    resolved = await resolve(sshd.remote(), MAIN)
    assert names(await fetched(sshd.remote(), resolved, scope=BuildScope(path="deploy/production"))) == DEPLOYED
