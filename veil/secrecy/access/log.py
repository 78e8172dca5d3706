"""Writes the access log: a line of JSON for each action, in the form of Kubernetes' audit log, so that its tools read it.

It has the user, the source address, the action and its outcome. It never has content: no body, no command's words, no query.
"""

import itertools
import json
import logging
import os
import socket
import uuid
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.bounded_dict import BoundedDict
from veil.base.types import Clock, rfc3339
from veil.secrecy.access.users import AUTHENTICATED, ApiUser

log = logging.getLogger(__name__)

FILE_MAX_BYTES = 16 << 20
"""How large one file grows, which is some 30,000 lines. A full file is rotated."""

FILES_KEPT = 8
"""How many files are kept, including the current one."""

REPEATED_S = 60.0
"""The same request again within this time is not noted: commands that wait ask once a second."""

ADDRESSES_MAX = 4096

SYSTEM_LOG = Path("/dev/log")
"""Where systemd's journal, or a syslog server, takes lines."""

_SYSLOG_HEAD = b"<86>veil-access: "
"""The facility authpriv, the level info, and the name for `journalctl -t`."""

SOURCE_HEADER = "X-Forwarded-For"
"""The console says in this header where a request comes from. The API trusts it on sockets that the operator alone can open."""


class AccessLog:
    """Writes to ``path``, which its owner alone reads. ``path.1`` … hold the rotated files.

    Each line also goes to the socket ``system_log``, where the machine has it.
    """

    def __init__(self, path: Path, clock: Clock, system_log: Path | None = None) -> None:
        self._system_log = system_log
        self._path = path
        self._clock = clock
        self._file = -1
        self._size = 0
        self._recent: OrderedDict[tuple[object, ...], float] = OrderedDict()
        self._refused = BoundedDict[str, int](ADDRESSES_MAX)
        """Counts the refused requests of each address."""

    # Many arguments: each is a field of an audit event.
    def note(
        self,
        verb: str,
        *,
        user: str,
        code: int | None,
        groups: Sequence[str] = (),
        acts_as: ApiUser | None = None,
        path: str = "",
        source: str = "",
        agent: str = "",
        on: Mapping[str, str] | None = None,
        again: bool = True,
    ) -> None:
        """Writes one line for an action.

        ``code`` is the answer's HTTP status, or None before there is an answer. ``on`` is what the request was about, as an
        objectRef. If ``again`` is false, a repetition within REPEATED_S is not written.
        """
        now_s = self._clock.now_s()
        if not again and self._is_repeated((verb, user, acts_as, source, path, code), now_s):
            return
        self._write(
            {
                "kind": "Event",
                "apiVersion": "audit.k8s.io/v1",
                "level": "Metadata",
                "auditID": str(uuid.uuid4()),
                "stage": "RequestReceived" if code is None else "ResponseComplete",
                "requestURI": path,
                "verb": verb,
                "user": {"username": user} | ({"groups": [*groups, AUTHENTICATED]} if code != 401 else {}),
                **({"impersonatedUser": {"username": acts_as.name, "groups": acts_as.groups}} if acts_as else {}),
                "sourceIPs": [source] if source else [],
                "userAgent": agent,
                "objectRef": dict(on or {}),
                **({} if code is None else {"responseStatus": {"metadata": {}, "code": code}}),
                "requestReceivedTimestamp": rfc3339(now_s),
                "stageTimestamp": rfc3339(now_s),
            }
        )

    def refused(self, verb: str, *, path: str, source: str, agent: str = "") -> None:
        """Notes a request that failed authentication.

        For each address it writes a line only the first, second, fourth, … time.
        """
        count = self._refused.pop(source, 0) + 1
        self._refused[source] = count
        if count & (count - 1) == 0:
            self.note(verb, user="system:anonymous", code=401, path=path, source=source, agent=agent)

    def close(self) -> None:
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def _is_repeated(self, request: tuple[object, ...], now_s: float) -> bool:
        while self._recent and next(iter(self._recent.values())) <= now_s - REPEATED_S:
            self._recent.popitem(last=False)
        if request in self._recent:
            return True
        self._recent[request] = now_s
        return False

    def _write(self, event: dict[str, Any]) -> None:
        """Appends a line. A failed write only logs a warning, so that a full disk does not stop requests.

        A header's bytes that are no UTF-8 become question marks.
        """
        line = json.dumps(event, ensure_ascii=False, separators=(",", ":")).encode(errors="replace") + b"\n"
        self._send(line)
        try:
            if self._file < 0 or self._size + len(line) > FILE_MAX_BYTES:
                self._begin()
            os.write(self._file, line)
            self._size += len(line)
        except OSError as error:
            log.warning("the access log cannot be written: %s", error)
            self.close()

    def _send(self, line: bytes) -> None:
        """Gives a line to the system's log. It does not wait, so that a journal that hangs does not stop requests."""
        if self._system_log is None or not presence.exists(self._system_log):
            return
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as sender:
                sender.sendto(_SYSLOG_HEAD + line, str(self._system_log))
        except OSError as error:
            log.warning("the system's log lacks a line of the access log: %s", error)

    def _begin(self) -> None:
        """Opens the log file. If one is open already it is full, so it is rotated first."""
        is_full = self._file >= 0
        self.close()
        if is_full:
            older = [self._path.with_name(f"{self._path.name}.{number}") for number in range(1, FILES_KEPT)]
            for target, source in itertools.pairwise([*reversed(older), self._path]):
                if presence.exists(source):
                    source.replace(target)
        self._file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        self._size = os.fstat(self._file).st_size
