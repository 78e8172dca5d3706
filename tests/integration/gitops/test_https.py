"""Following a repository over https, as servers and people behave."""

import asyncio
import logging
import random
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.gitops.git_servers import PASSWORD, HttpsServer, Request, Work, names
from veil.base.types import Secret
from veil.errors import (
    AuthenticationFailed,
    CertificateUntrusted,
    CommitGone,
    FetchTimeout,
    GitUnavailable,
    LimitExceeded,
    RefNotFound,
    RepositoryNotFound,
    VeilError,
)
from veil.features.gitops.fetch.fetchd import AppliedCommit, BuildScope, FetchLimits
from veil.features.gitops.fetch.remote import Credentials, Ref, Remote, resolve

MAIN = Ref(branch="main")
POLL_MAX_CPU_S = 0.010
PAUSE_MAX_S = 0.5


@pytest.mark.parametrize("version_2", [True, False])
async def test_a_commit_is_resolved_and_fetched(work: Work, https: HttpsServer, session, fetched, version_2: bool) -> None:
    https.version_2 = version_2
    commit = work.push(a="1", deploy__b="2")
    resolved = await resolve(https.remote(), MAIN, session=session)
    assert (resolved.commit, resolved.ref) == (commit, "refs/heads/main")
    answer = await fetched(https.remote(), resolved, scope=BuildScope(path="deploy"))
    assert names(answer) == {"deploy/b.yaml": "2"}


async def test_a_poll_that_finds_nothing_is_cheap(work: Work, https: HttpsServer, session) -> None:
    """CPU time of the event loop's thread, where all of a poll happens. The best of many: other processes disturb the caches."""
    work.push(a="1")
    await resolve(https.remote(), MAIN, session=session)
    connections = set()
    https.instead = lambda request: bool(connections.add(request.client_address))
    spent = []
    for _ in range(20):
        before = time.thread_time()
        await resolve(https.remote(), MAIN, session=session)
        spent.append(time.thread_time() - before)
    assert sorted(spent)[len(spent) // 2] < POLL_MAX_CPU_S, spent
    assert len(connections) == 1


async def test_the_resolved_commit_is_fetched_though_the_branch_has_moved(
    work: Work, https: HttpsServer, session, fetched
) -> None:
    work.push(a="4")
    fifth = work.push(a="5")
    resolved = await resolve(https.remote(), MAIN, session=session)
    work.push(a="6", b="7")
    assert resolved.commit == fifth
    assert names(await fetched(https.remote(), resolved)) == {"a.yaml": "5"}


async def test_a_commit_that_is_gone_is_not_replaced_by_another(work: Work, https: HttpsServer, session, fetched) -> None:
    work.push(a="4")
    work.push(a="5")
    resolved = await resolve(https.remote(), MAIN, session=session)
    work.git("reset", "-q", "--hard", "HEAD~1")
    work.commit(a="6")
    work.git("push", "-qf", "origin", "main")
    work.served("reflog", "expire", "--expire=now", "--all")
    work.served("gc", "-q", "--prune=now")
    with pytest.raises(CommitGone):
        await fetched(https.remote(), resolved)


def silent(server: HttpsServer, path: str) -> Callable[[Request], bool]:
    return lambda request: path in request.path and server.wait(request)


async def test_a_server_that_never_answers_holds_up_nobody_else(work: Work, https: HttpsServer, session, fetched) -> None:
    work.push(a="1")
    resolved = await resolve(https.remote(), MAIN, session=session)
    https.instead = silent(https, "/hangs")
    hangs = https.remote("hangs.git")
    hanging = [asyncio.create_task(resolve(hangs, MAIN, session=session, deadline_s=600)) for _ in range(40)]
    hanging.append(asyncio.create_task(fetched(hangs, resolved, limits=FetchLimits(deadline_s=600))))
    others = [await resolve(https.remote(), MAIN, session=session) for _ in range(3)]
    assert others == [resolved] * 3
    assert not any(task.done() for task in hanging)
    for task in hanging:
        task.cancel()
    await asyncio.gather(*hanging, return_exceptions=True)
    for attempt in (
        resolve(hangs, MAIN, session=session, deadline_s=0.2),
        fetched(hangs, resolved, limits=FetchLimits(deadline_s=0.2)),
    ):
        with pytest.raises(FetchTimeout):
            await attempt


async def test_half_a_pack_and_then_silence_ends_at_the_deadline(
    work: Work, https: HttpsServer, session, fetched, scratch_base
) -> None:
    work.push(**{f"a{number}": f"web-{number}" for number in range(9)})
    resolved = await resolve(https.remote(), MAIN, session=session)
    https.cut_after, https.then_waits = 300, True
    with pytest.raises(FetchTimeout, match="localhost did not give the commit"):
        await fetched(https.remote(), resolved, limits=FetchLimits(deadline_s=3))
    assert list(scratch_base.iterdir()) == []


async def test_fetches_that_break_off_leave_nothing(work: Work, https: HttpsServer, session, fetched, scratch_base: Path) -> None:
    work.push(**{f"a{number}": f"web-{number}" for number in range(9)})
    resolved = await resolve(https.remote(), MAIN, session=session)
    https.cut_after = 300
    for _ in range(3):
        with pytest.raises(GitUnavailable):
            await fetched(https.remote(), resolved)
        assert list(scratch_base.iterdir()) == []
    https.cut_after = None
    assert len(names(await fetched(https.remote(), resolved))) == 9


async def test_a_branch_that_is_gone_is_told_and_comes_back(work: Work, https: HttpsServer, session) -> None:
    commit = work.push("main", "main:stable", a="1")
    work.git("push", "-q", "origin", ":main")
    with pytest.raises(RefNotFound, match="no branch main; it has stable"):
        await resolve(https.remote(), MAIN, session=session)
    work.git("push", "-q", "origin", "main")
    assert (await resolve(https.remote(), MAIN, session=session)).commit == commit


@pytest.mark.parametrize("version_2", [True, False])
async def test_a_branch_that_is_gone_and_a_tag_of_its_name(work: Work, https: HttpsServer, session, version_2: bool) -> None:
    https.version_2 = version_2
    work.push("main", "main:stable", "main:refs/tags/main", a="1")
    work.git("push", "-q", "origin", ":refs/heads/main")
    with pytest.raises(RefNotFound, match=r"no branch main, but a tag of that name; it has stable$"):
        await resolve(https.remote(), MAIN, session=session)


async def test_a_tag_with_the_name_of_the_branch(work: Work, https: HttpsServer, session) -> None:
    old = work.push(a="1")
    work.git("tag", "main")
    work.git("push", "-q", "origin", "refs/tags/main")
    new = work.push("refs/heads/main", c="1")
    assert (await resolve(https.remote(), MAIN, session=session)).commit == new
    assert (await resolve(https.remote(), Ref(tag="main"), session=session)).commit == old


async def test_versions_and_annotated_tags(work: Work, https: HttpsServer, session, fetched) -> None:
    commit = work.push(a="1")
    work.git("tag", "-a", "-m", "x", "v1.10.0")
    work.push(a="2")
    for name in ("v1.9.0", "v2.0.0-rc.1", "nightly"):
        work.git("tag", name)
    work.git("push", "-q", "--tags", "origin")
    resolved = await resolve(https.remote(), Ref(semver=">=1.0"), session=session)
    assert (resolved.commit, resolved.ref) == (commit, "refs/tags/v1.10.0")
    assert names(await fetched(https.remote(), resolved)) == {"a.yaml": "1"}


ENDED = {
    "login page": lambda request: request.answer(302, Location="/login?token=abc"),
    "other host": lambda request: request.answer(302, Location="https://login.example.org/info/refs?service=git-upload-pack"),
    "page": lambda request: request.answer(200, b"<html>Please log in</html>", Content_Type="text/html; charset=utf-8"),
    "401": lambda request: request.answer(401),
    "403": lambda request: request.answer(403),
}


@pytest.mark.parametrize("manner", ENDED)
async def test_a_token_that_has_ended_and_its_successor(work: Work, https: HttpsServer, session, fetched, manner: str) -> None:
    """However the server says it. Everything is read anew: nothing has to be started again."""
    commit = work.push(a="1")
    resolved = await resolve(https.remote(), MAIN, session=session)
    https.password = "new"

    def ended(request: Request) -> bool:
        if request.headers["Authorization"] == f"Basic {'Ym90Om5ldw=='}":
            return False
        ENDED[manner](request)
        return True

    https.instead = ended
    with pytest.raises(AuthenticationFailed) as caught:
        await resolve(https.remote(), MAIN, session=session)
    assert "abc" not in str(caught.value)
    if manner == "login page":  # the fetch has the same reasons; one child is enough
        with pytest.raises(AuthenticationFailed):
            await fetched(https.remote(), resolved)
    assert (await resolve(https.remote(password="new"), MAIN, session=session)).commit == commit


@pytest.mark.parametrize("manner", [*ENDED, "404"])
async def test_a_private_repository_without_credentials(work: Work, https: HttpsServer, session, manner: str) -> None:
    """There is nothing to renew."""
    answers = {**ENDED, "404": lambda request: request.answer(404)}
    https.instead = lambda request: answers[manner](request) or True
    with pytest.raises(AuthenticationFailed if manner in ENDED else RepositoryNotFound) as caught:
        await resolve(Remote(url=https.remote().url, ca=https.ca), MAIN, session=session)
    assert "renew" not in caught.value.hint
    assert "these credentials" not in caught.value.message
    assert "a private repository needs spec.credentials" in caught.value.hint


async def test_a_renamed_repository_is_followed_on_its_server(work: Work, https: HttpsServer, session, fetched) -> None:
    work.push(a="1")

    def renamed(request: Request) -> bool:
        if not request.path.startswith("/old"):
            return False
        request.answer(301, Location=request.path.replace("/old", "/shop"))
        return True

    https.instead = renamed
    resolved = await resolve(https.remote("old.git"), MAIN, session=session)
    assert names(await fetched(https.remote("old.git"), resolved)) == {"a.yaml": "1"}


async def test_a_repository_with_letters_of_another_language(work: Work, https: HttpsServer, session, fetched) -> None:
    work.push(a="1")
    work.bare.rename(work.bare.with_name("läden 50%.git"))
    remote = https.remote("läden%2050%25.git")
    assert names(await fetched(remote, await resolve(remote, MAIN, session=session))) == {"a.yaml": "1"}


async def test_other_ways_to_be_wrong(work: Work, https: HttpsServer, session) -> None:
    work.push(a="1")
    with pytest.raises(RepositoryNotFound):
        await resolve(https.remote("none.git"), MAIN, session=session)
    with pytest.raises(CertificateUntrusted, match="localhost"):
        await resolve(Remote(url=https.remote().url), MAIN, session=session)


async def test_a_rewritten_branch_is_told(work: Work, https: HttpsServer, session, fetched) -> None:
    first = work.push(a="1")
    second = work.push(b="2")
    resolved = await resolve(https.remote(), MAIN, session=session)
    assert not (await fetched(https.remote(), resolved, applied=AppliedCommit(commit=first))).history_rewritten
    work.commit("--amend", c="3")
    work.git("push", "-qf", "origin", "main")
    amended = await resolve(https.remote(), MAIN, session=session)
    answer = await fetched(https.remote(), amended, applied=AppliedCommit(commit=second))
    assert answer.history_rewritten
    assert set(names(answer)) == {"a.yaml", "b.yaml", "c.yaml"}


async def test_a_rewritten_branch_does_not_wait_for_its_whole_history(work: Work, https: HttpsServer, session, fetched) -> None:
    """The server has forgotten the commit that runs and knows no filters: asked for what is new, it sends everything."""
    work.served("config", "uploadpack.allowFilter", "false")
    (work.folder / "film.bin").write_bytes(random.Random(1).randbytes(1 << 20))
    work.push(a="1")
    (work.folder / "film.bin").unlink()
    runs = work.push(a="2")
    work.commit("--amend", a="3")
    work.git("push", "-qf", "origin", "main")
    work.served("reflog", "expire", "--expire=now", "--all")
    work.served("gc", "-q", "--prune=now")
    resolved = await resolve(https.remote(), MAIN, session=session)
    answer = await fetched(https.remote(), resolved, applied=AppliedCommit(commit=runs), limits=FetchLimits(disk_bytes=8 << 20))
    assert answer.history_rewritten
    assert names(answer) == {"a.yaml": "3"}


def command_lines_and_environments() -> str:
    """Of every process of this machine that may be read."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        for name in ("cmdline", "environ"):
            try:
                found.append((process / name).read_bytes().decode(errors="replace"))
            except OSError:
                continue
    return "\n".join(found)


async def test_no_password_in_messages_logs_processes_and_files(
    work: Work, https: HttpsServer, session, fetched, scratch_base: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    work.push(a="1")
    resolved = await resolve(https.remote(), MAIN, session=session)
    seen: list[str] = []

    def look(request: Request) -> bool:
        """While the child fetches; then an answer that repeats what it was sent."""
        seen.append(command_lines_and_environments())
        seen.extend(path.read_bytes().decode(errors="replace") for path in scratch_base.rglob("*") if path.is_file())
        said = f"{request.headers['Authorization']} {PASSWORD}"
        request.answer(
            200, f"0000{len(said) + 8:04x}ERR {said}".encode(), Content_Type="application/x-git-upload-pack-advertisement"
        )
        return True

    https.instead = look
    errors: list[VeilError] = []
    for attempt in (fetched(https.remote(), resolved), resolve(https.remote(), MAIN, session=session)):
        with pytest.raises(VeilError) as caught:
            await attempt
        errors.append(caught.value)
    port = https.server_port
    https.server_close()
    closed = Remote(
        url=f"https://localhost:{port}/{'x'}", credentials=Credentials(username="bot", password=Secret(PASSWORD.encode()))
    )
    with pytest.raises(GitUnavailable) as caught:
        await resolve(closed, MAIN)
    errors.append(caught.value)
    said = "\n".join([*seen, caplog.text, *(f"{error!r} {error} {error.hint} {error.__cause__!r}" for error in errors)])
    assert "veil.features.gitops.fetch.fetchd" in said
    assert not [form for form in (PASSWORD, "s3cr%25t%2Ftok", "czNjciV0L3Rvaw", "Ym90OnMzY3IldC90b2s") if form in said]


async def test_a_repository_that_is_too_large_for_the_node(work: Work, https: HttpsServer, session, fetched) -> None:
    """A large file beside the manifests is left at the server; where that knows no filters, a limit stops the fetch."""
    (work.folder / "film.bin").write_bytes(random.Random(1).randbytes(3 << 20))
    work.push(a="1")
    resolved = await resolve(https.remote(), MAIN, session=session)
    assert names(await fetched(https.remote(), resolved, limits=FetchLimits(disk_bytes=2 << 20))) == {"a.yaml": "1"}
    work.served("config", "uploadpack.allowFilter", "false")
    with pytest.raises(LimitExceeded, match="2 MB on disk"):
        await fetched(https.remote(), resolved, limits=FetchLimits(disk_bytes=2 << 20))


async def test_a_list_of_refs_that_is_very_long_holds_up_nobody_else(work: Work, https: HttpsServer, session) -> None:
    """14 MB, from a server that does not know how to list less."""
    commit = work.push(a="1")
    names = ["refs/heads/main", *(f"refs/tags/v1.{number}.0" for number in range(200_000))]
    lines = [f"{commit} {name}\n" for name in ["HEAD\0side-band-64k", *names]]
    packets = "".join(f"{len(line) + 4:04x}{line}" for line in lines)
    listed = f"001e# service=git-upload-pack\n0000{packets}0000".encode()

    def lists(request: Request) -> bool:
        request.answer(200, listed, Content_Type="application/x-git-upload-pack-advertisement")
        return True

    https.instead = lists
    pauses = []

    async def others() -> None:
        """What this thread computes between two turns of theirs: on a busy machine the time says nothing."""
        while True:
            before = time.thread_time()
            await asyncio.sleep(0.01)
            pauses.append(time.thread_time() - before)

    beside = asyncio.create_task(others())
    assert (await resolve(https.remote(), Ref(semver=">=1.0"), session=session, deadline_s=60)).ref == names[-1]
    with pytest.raises(RefNotFound, match="it has main"):
        await resolve(https.remote(), Ref(branch="mian"), session=session, deadline_s=60)
    beside.cancel()
    assert max(pauses) < PAUSE_MAX_S
