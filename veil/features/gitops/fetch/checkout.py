"""Fetches and builds the objects of one commit in a child process that lives for this commit only."""

import asyncio
import contextlib
import logging
import os
import signal
import sys
from pathlib import Path

import msgspec

from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.errors import FetchTimeout, GitUnavailable, VeilError
from veil.features.gitops.fetch import fetchd
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.answers import Keeping
from veil.features.gitops.fetch.fetchd import AppliedCommit, FetchAnswer, FetchLimits, FetchRequest
from veil.features.gitops.fetch.redaction import redacted
from veil.features.gitops.fetch.refs import ResolvedRef
from veil.features.gitops.fetch.rendering import BuildScope
from veil.features.gitops.fetch.scratch import scratch
from veil.features.gitops.fetch.signatures import Policy

log = logging.getLogger(__name__)

SAID_MAX_CHARS = 2000

_BY_MEMORY = (-signal.SIGSEGV, -signal.SIGABRT, -signal.SIGKILL)
"""A process ends with these codes if it runs out of memory in a library (msgspec 0.22 does not check), or is killed for it."""


async def checkout(
    remote: Remote,
    resolved: ResolvedRef,
    *,
    folder: Path,
    scope: BuildScope | None = None,
    verify: Policy | None = None,
    applied: AppliedCommit | None = None,
    limits: FetchLimits | None = None,
    keeping: Keeping | None = None,
) -> FetchAnswer:
    """Returns the objects of exactly ``resolved.commit``, wherever its ref points by now.

    ``folder`` is this node's own, and nothing stays in it. The answer says whether a branch still continues the ``applied``
    commit. With ``verify``, a branch or a moved tag that does not raises RewriteNeedsConfirmation unless ``applied.confirmed``.

    Raises what :func:`veil.features.gitops.fetch.remote.resolve` raises, CommitGone, SignatureRefused, LimitExceeded and
    ManifestInvalid.
    """
    with scratch(folder) as own:
        request = FetchRequest(
            remote=remote,
            resolved=resolved,
            folder=str(own),
            scope=scope or BuildScope(),
            verify=verify,
            applied=applied or AppliedCommit(),
            limits=limits or FetchLimits(),
            keeping=keeping,
        )
        answer = await _ask(request)
    if answer.failure:
        raise answer.failure.error()
    return answer


async def _ask(request: FetchRequest) -> FetchAnswer:
    deadline_s = request.limits.deadline_s
    process = await subprocesses.start(
        sys.executable,
        "-m",
        "veil.features.gitops.fetch.fetchd",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env=environment(*OUTSIDE) | {"TMPDIR": request.folder, "HOME": request.folder, "PYTHONWARNINGS": "ignore"},
        start_new_session=True,
    )
    try:
        async with asyncio.timeout(deadline_s):
            data, stderr = await process.communicate(fetchd.encode(request))
    except TimeoutError:
        raise FetchTimeout(
            f"{request.remote.host} did not give the commit {request.resolved.commit[:12]} in {deadline_s:.0f} s",
            hint="Veil tries again; raise spec.timeout if its charts and bases need longer",
        ) from None
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)  # ssh too
        await process.wait()
    if error_text := redacted(stderr.decode(errors="replace"), request.remote.credentials).strip():
        log.info("fetching from %s: %s", request.remote.host, error_text[-SAID_MAX_CHARS:])
    try:
        return msgspec.json.decode(data, type=FetchAnswer)
    except msgspec.DecodeError:
        raise _death(request, process.returncode, error_text) from None


def _death(request: FetchRequest, code: int | None, error_text: str) -> VeilError:
    if code in _BY_MEMORY:
        return fetchd.out_of_memory(request)
    last = error_text.splitlines()[-1] if error_text else "no output"
    return GitUnavailable(f"the process that fetches ended with code {code}: {last}", hint="see the node's log")
