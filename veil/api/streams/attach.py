"""`kubectl attach` gets what a container writes from now on, in the form of a command's session."""

from collections.abc import AsyncIterator

from veil.api.ports import ExecSource, LogSource
from veil.api.streams.execs import Query
from veil.api.targets import is_true
from veil.base.types import LogOptions, Obj
from veil.errors import InvalidInput
from veil.host.runtime.ports import ExecSession
from veil.model.kube_rules import ephemeral


def has_input(pod: Obj, query: Query) -> bool:
    """True if the client sends input to an ephemeral container. No other can have any."""
    names = [container["name"] for container in pod["spec"].get(ephemeral.FIELD, ())]
    return is_true(query.get("stdin", "")) and query.get("container") in names


async def attach_with_input(source: ExecSource, instance: Obj, user: str, query: Query) -> ExecSession:
    return await source.attach(instance, query["container"], user=user)


async def attach(source: LogSource, instance: Obj, pod: Obj, query: Query, *, reads_log: bool) -> ExecSession:
    """Returns a session that follows the container's log. Raises InvalidInput if the client sends input: the program has none.

    `kubectl run -i` is the exception: it writes ``stdinOnce``, and has been warned already. After a refusal it would not follow
    the log, so a caller who ``reads_log`` gets the whole log instead.
    """
    name = query.get("container", "")
    containers = (container for container in pod["spec"].get("containers", ()) if name in ("", container["name"]))
    is_awaited = reads_log and any(container.get("stdinOnce") for container in containers)
    if is_true(query.get("stdin", "")) and not is_awaited:
        raise InvalidInput("its containers have no standard input", hint="`kubectl exec -it POD -- sh` opens a shell in the pod")
    return AttachSession(source.logs(instance, LogOptions(container=name, follow=True, tail_lines=None if is_awaited else 0)))


class AttachSession:
    """Implements ExecSession over a log. It has ended, with 0, when the container has."""

    def __init__(self, pieces: AsyncIterator[bytes]) -> None:
        self._pieces = pieces

    async def write(self, data: bytes) -> None:
        """Drops ``data``: the container has no input."""

    async def end_input(self) -> None:
        """Does nothing: the container has no input."""

    async def read(self) -> tuple[int, bytes] | None:
        piece = await anext(self._pieces, None)
        return None if piece is None else (1, piece)

    async def resize(self, columns: int, rows: int) -> None:
        """Does nothing: the container has no terminal."""

    async def wait(self) -> int:
        return 0

    async def close(self) -> None:
        await self._pieces.aclose()  # type: ignore[attr-defined]
