"""Gives each container a lock: operations on one id take turns, those on different ids do not wait for each other."""

import asyncio
import threading
import weakref


class Locks:
    """Keeps a lock for each id: ``async with locks[id]:``. It forgets a lock that no task holds or waits for."""

    def __init__(self) -> None:
        self._locks: weakref.WeakValueDictionary[str, asyncio.Lock] = weakref.WeakValueDictionary()

    def __getitem__(self, id: str) -> asyncio.Lock:
        lock = self._locks.get(id)
        if lock is None:
            lock = asyncio.Lock()
            self._locks[id] = lock
        return lock


class ThreadLocks:
    """Has a lock for each name, for work in threads. A lock that no caller keeps is forgotten."""

    def __init__(self) -> None:
        self._locks: weakref.WeakValueDictionary[str, threading.Lock] = weakref.WeakValueDictionary()
        self._guard = threading.Lock()

    def __getitem__(self, name: str) -> threading.Lock:
        with self._guard:
            return self._locks.setdefault(name, threading.Lock())
