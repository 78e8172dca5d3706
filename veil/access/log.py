"""Writes the access log: a line of JSON for each action, in the form of Kubernetes' audit log, so that its tools read it.

It has who asked, from where, for what, and how that ended. It never has what was said: no body, no command's words, no query.
"""

import itertools
import logging
import os
import uuid
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from veil.access.users import AUTHENTICATED, ApiUser
from veil.bounded_dict import BoundedDict
from veil.types import Clock, rfc3339

log = logging.getLogger(__name__)

FILE_MAX_BYTES = 16 << 20
"""Some 30,000 lines. A full file is put aside, and another one begun."""

FILES_KEPT = 8
"""With the one that is written."""

REPEATED_S = 60.0
"""The same request again within this time is not noted: commands that wait ask once a second."""

ADDRESSES_MAX = 4096

SOURCE_HEADER = "X-Forwarded-For"
"""In which the console says where a request comes from. The API believes it on sockets that the operator alone can open."""


class AccessLog:
    """Writes to ``path``, which its owner alone reads, and to ``path.1`` … as older ones are put aside."""

    def __init__(self, path: Path, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._file = -1
        self._size = 0
        self._recent: OrderedDict[tuple[object, ...], float] = OrderedDict()
        self._refused = BoundedDict[str, int](ADDRESSES_MAX)
        """How often, by address."""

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
        """``code``: the answer's, as in HTTP; None before there is one. ``on``: what the request was about, as an objectRef.

        Without ``again`` the same within REPEATED_S counts as noted.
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
        """Somebody could not prove who it is. Noted for each address at the first, second, fourth, … time."""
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
        """A disk that takes nothing keeps no request from being answered."""
        line = msgspec.json.encode(event) + b"\n"
        try:
            if self._file < 0 or self._size + len(line) > FILE_MAX_BYTES:
                self._begin()
            os.write(self._file, line)
            self._size += len(line)
        except OSError as error:
            log.warning("the access log cannot be written: %s", error)
            self.close()

    def _begin(self) -> None:
        """The file that is there, or a new one where it is full."""
        is_full = self._file >= 0
        self.close()
        if is_full:
            older = [self._path.with_name(f"{self._path.name}.{number}") for number in range(1, FILES_KEPT)]
            for one, other in itertools.pairwise([*reversed(older), self._path]):
                if other.exists():
                    other.replace(one)
        self._file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        self._size = os.fstat(self._file).st_size
