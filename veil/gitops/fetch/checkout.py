"""The objects of one commit, fetched and built by a child process that lives for this commit only."""

import asyncio
import contextlib
import logging
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec

from veil.child import OUTSIDE, environment
from veil.errors import FetchTimeout, GitUnavailable, VeilError
from veil.gitops.fetch import fetchd
from veil.gitops.fetch.address import Remote
from veil.gitops.fetch.fetchd import FetchAnswer, FetchRequest
from veil.gitops.fetch.redaction import redacted
from veil.gitops.fetch.refs import ResolvedRef
from veil.gitops.fetch.scratch import scratch
from veil.gitops.fetch.signatures import Policy

log = logging.getLogger(__name__)

DEADLINE_S = 120.0
MEMORY_BYTES = 512 << 20
DISK_BYTES = 1 << 30

SAID_MAX_CHARS = 2000

_BY_MEMORY = (-signal.SIGSEGV, -signal.SIGABRT, -signal.SIGKILL)
"""How a process ends that runs out of memory inside a library (msgspec 0.22 does not check), or that the system ends for it."""


async def checkout(
    remote: Remote,
    resolved: ResolvedRef,
    *,
    folder: Path,
    path: str = "",
    ignore: Sequence[str] = (),
    namespace: str = "",
    verify: Policy | None = None,
    applied: str = "",
    applied_ref: str = "",
    confirmed: bool = False,
    deadline_s: float = DEADLINE_S,
    memory_bytes: int = MEMORY_BYTES,
    disk_bytes: int = DISK_BYTES,
) -> FetchAnswer:
    """Exactly ``resolved.commit``, whatever its ref is by now, or an error.

    ``path``, ``ignore`` and ``namespace``: see :func:`veil.gitops.build.objects.build`. ``folder``: of this node; nothing stays
    in it. ``applied``: the commit that runs, and ``applied_ref`` what it was found by. The answer says whether a branch still
    continues it. With ``verify``, a branch or a moved tag that does not raises RewriteNeedsConfirmation unless ``confirmed``.

    Raises what :func:`veil.gitops.fetch.remote.resolve` raises, CommitGone, SignatureRefused, LimitExceeded and ManifestInvalid.
    """
    with scratch(folder) as own:
        question = FetchRequest(
            remote=remote,
            resolved=resolved,
            folder=str(own),
            path=path,
            ignore=list(ignore),
            namespace=namespace,
            verify=verify,
            applied=applied,
            applied_ref=applied_ref,
            confirmed=confirmed,
            memory_bytes=memory_bytes,
            disk_bytes=disk_bytes,
        )
        answer = await _ask(question, deadline_s)
    if answer.failure:
        raise answer.failure.error()
    return answer


async def _ask(question: FetchRequest, deadline_s: float) -> FetchAnswer:
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "veil.gitops.fetch.fetchd",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env=environment(*OUTSIDE) | {"TMPDIR": question.folder, "HOME": question.folder, "PYTHONWARNINGS": "ignore"},
        start_new_session=True,
    )
    try:
        async with asyncio.timeout(deadline_s):
            data, said = await process.communicate(fetchd.encode(question))
    except TimeoutError:
        raise FetchTimeout(
            f"{question.remote.host} did not give the commit {question.resolved.commit[:12]} in {deadline_s:.0f} s",
            hint="it is tried again",
        ) from None
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)  # ssh too
        await process.wait()
    if words := redacted(said.decode(errors="replace"), question.remote.credentials).strip():
        log.debug("fetching from %s: %s", question.remote.host, words[-SAID_MAX_CHARS:])
    try:
        return msgspec.json.decode(data, type=FetchAnswer)
    except msgspec.DecodeError:
        raise _death(question, process.returncode, words) from None


def _death(question: FetchRequest, code: int | None, words: str) -> VeilError:
    if code in _BY_MEMORY:
        return fetchd.out_of_memory(question)
    last = words.splitlines()[-1] if words else "without a word"
    return GitUnavailable(f"the process that fetches ended with code {code}: {last}", hint="see the node's log")
