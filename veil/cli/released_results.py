"""Fetches the results that sites have released. A site is another organisation, so its names, sizes and digests are checked."""

import hashlib
import tempfile
import threading
from concurrent.futures import Future, wait
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.output.printable import printable
from veil.client.blocking import BlockingClient
from veil.client.kinds import INSTANCES
from veil.errors import ConfigInvalid, DeadlineExceeded, DigestMismatch, Forbidden, InvalidInput, NotFound, NotYet
from veil.host.agent.dataset_results import LOG_HELD_MAX_BYTES
from veil.host.datasets.result_files import ENTRIES_MAX, RESULT_MAX_BYTES, is_plain_name
from veil.host.datasets.results import AS_CONTAINER, ResultNotice, ResultState
from veil.model.wire.peers.containers import CONTAINERS_MAX

NOTICE_MAX_BYTES = 1 << 16
ANSWER_MAX_BYTES = NOTICE_MAX_BYTES + RESULT_MAX_BYTES + CONTAINERS_MAX * LOG_HELD_MAX_BYTES
NOTICE_TIMEOUT_S = 10.0
FILES_TIMEOUT_S = 600.0
"""How long a site's whole answer may take. That is enough for RESULT_MAX_BYTES at half a megabit a second."""

_QUOTED_MAX_BYTES = 300


def ask_site(client: BlockingClient, instance: str, namespace: str, *, with_files: bool) -> tuple[ResultNotice, bytes]:
    """Returns the site's notice, and the bytes after it.

    Raises NotFound if the site sends none, InvalidInput, DeadlineExceeded, Forbidden, Unavailable.
    """
    timeout_s = FILES_TIMEOUT_S if with_files else NOTICE_TIMEOUT_S
    answer: Future[bytes] = Future()

    def read() -> None:
        try:
            answer.set_result(_read_answer(client, instance, namespace, with_files=with_files))
        except Exception as error:  # noqa: BLE001 - the caller raises it
            answer.set_exception(error)

    # The client waits for as long as the user's own node lives, so a silent site would never end the read.
    threading.Thread(target=read, name=f"results of {instance}", daemon=True).start()
    if not wait([answer], timeout_s).done:
        raise DeadlineExceeded(f"{instance}: its site has not answered in {timeout_s:g} s", hint="try again, or ask the site")
    line, _, contents = answer.result().partition(b"\n")
    try:
        return msgspec.json.decode(line, type=ResultNotice), contents
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:  # another node's refusal arrives as a line of the log
        said = printable(line[:_QUOTED_MAX_BYTES].decode(errors="replace"))
        raise NotFound(f"{instance}: its node sends no results: {said}", hint=f"see `veil why {instance}`") from None


def _read_answer(client: BlockingClient, instance: str, namespace: str, *, with_files: bool) -> bytes:
    answer = bytearray()
    for piece in client.logs(INSTANCES, instance, namespace, container=AS_CONTAINER, tail_lines=None if with_files else 0):
        answer += piece
        has_files = with_files and answer.find(b"\n", 0, NOTICE_MAX_BYTES) >= 0
        if len(answer) > (ANSWER_MAX_BYTES if has_files else NOTICE_MAX_BYTES):
            raise InvalidInput(f"{instance}: its site sends more than a run's results can have", hint="ask the site's operator")
    return bytes(answer)


def fetch_results(client: BlockingClient, instance: str, namespace: str, folder: Path) -> list[Path]:
    """Writes an instance's released files into a folder of its name in ``folder``, all or none, and returns their paths.

    Raises NotYet, Forbidden, NotFound, InvalidInput, DigestMismatch, DeadlineExceeded, ConfigInvalid.
    """
    notice, contents = ask_site(client, instance, namespace, with_files=True)
    ask = f"ask {printable(notice.contact)} about run {printable(notice.run)}"
    if notice.state is ResultState.RUNNING:
        raise NotYet(f"{instance}: its site has no results yet", hint="a run has them once it ends, unless it is evicted")
    if notice.state is ResultState.WAITING:
        raise NotYet(f"{instance}: its results wait for the site's review", hint=ask)
    if notice.state is ResultState.REFUSED:
        raise Forbidden(f"{instance}: the site has refused its results: {printable(notice.reason)}", hint=ask)
    files = _checked_files(instance, notice, contents)
    target = folder / instance
    try:
        if not presence.exists(target):
            _write(target, files)
        elif {str(path.relative_to(target)): path.read_bytes() for path in target.rglob("*") if presence.is_file(path)} != files:
            raise ConfigInvalid(f"{target} has other files than the site has released", hint="move it, or name another folder")
    except OSError as error:
        raise ConfigInvalid(f"{target} cannot be written: {error.strerror}", hint="name another folder") from error
    return [target / name for name in files]


def _checked_files(instance: str, notice: ResultNotice, contents: bytes) -> dict[str, bytes]:
    if len(notice.files) > ENTRIES_MAX + CONTAINERS_MAX or not all(is_plain_name(file.name) for file in notice.files):
        raise InvalidInput(f"{instance}: its site names files that a run's results cannot have", hint="ask the site's operator")
    files = {}
    start = 0
    for file in notice.files:
        files[file.name] = contents[start : start + file.size_bytes]
        start += file.size_bytes
        if hashlib.sha256(files[file.name]).hexdigest() != file.sha256:
            raise DigestMismatch(f"{instance}: {file.name} has not arrived as it was released", hint="try again, or ask the site")
    return files


def _write(target: Path, files: dict[str, bytes]) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".veil-results-") as scratch:
        draft = Path(scratch, target.name)
        draft.mkdir()
        for name, content in files.items():
            (draft / name).parent.mkdir(parents=True, exist_ok=True)
            (draft / name).write_bytes(content)
        draft.rename(target)
