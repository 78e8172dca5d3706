"""Chooses the covers of one guest's container: the made-up files that are mounted over its /proc, /sys and /dev.

Guests share the made-up files, so a start writes none of them.
"""

import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from veil.host.runtime.containerd.isolation import guest_files
from veil.host.runtime.containerd.isolation.answerer import UPTIME
from veil.host.runtime.containerd.isolation.proc_files import NODE_MEMINFO, PLACES


class GuestView:
    """Makes the files in ``home``, which is also mounted at ``read_only``. Every method blocks, and raises OSError."""

    def __init__(self, home: Path, read_only: Path) -> None:
        self._home = home
        self._read_only = read_only
        self._lock = threading.Lock()
        self._entries: frozenset[str] = frozenset()
        self._proc: dict[str, str] = {}
        self._counts: set[int] = set()
        self._kept = guest_files.sys_kept()
        self._devices = {place: f"{home}{place}" for place in guest_files.make_devices(home)}

    def covers(self, directory: Path, spec: Mapping[str, Any], count: int, *, has_gpus: bool) -> tuple[dict[str, str], list[str]]:
        """Returns the source of each cover by its path in the container, and the paths in /sys that the cover leaves visible.

        The container has ``count`` processors. If it cannot share a made-up /sys, it gets its own in ``directory``.
        """
        linux = spec["linux"]
        covers = self._proc_covers()
        volumes = [mount["destination"] for mount in spec["mounts"] if "rbind" in mount["options"]]
        volumes = [str(Path(place)) for place in volumes if ".." not in place]
        if has_gpus:
            covers = {place: source for place, source in covers.items() if place not in guest_files.PROC_OF_GPUS}
        if linux.get("uidMappings"):
            covers |= {place: source for place, source in self._devices.items() if place not in volumes}
        if "/sys" in volumes:
            return covers, []
        more_kept = [place for place in volumes if place.startswith("/sys/")]
        if all(namespace["type"] != "network" for namespace in linux["namespaces"]):
            more_kept += guest_files.network_cards()
        rules = linux["resources"]["devices"] if has_gpus else ()
        numbers = [f"{rule['major']}:{rule['minor']}" for rule in rules if rule.get("type") == "c" and "minor" in rule]
        more_kept += [place for place in guest_files.places_of_devices(numbers) if place not in more_kept]
        if more_kept or has_gpus:
            guest_files.make_sys(tree := directory / f"sys-{count}", count, [*self._kept, *more_kept])
            if has_gpus:
                guest_files.add_gpus(tree)
                guest_files.add_devices(tree, numbers)
        else:
            tree = self._shared_sys(count)
        in_sys = {"/sys": tree, guest_files.NODE_MEMINFO_PLACE: directory / NODE_MEMINFO}
        covers |= {place: str(self._read_only / source.relative_to(self._home)) for place, source in in_sys.items()}
        return covers, [*self._kept, PLACES["online"], *more_kept]

    def _proc_covers(self) -> dict[str, str]:
        with self._lock:
            if (entries := guest_files.proc_entries()) != self._entries:
                self._proc = {place: f"{self._read_only}{place}" for place in guest_files.make_proc(self._home, entries)}
                self._entries = entries
            return self._proc | {"/proc/uptime": str(self._read_only / UPTIME)}

    def _shared_sys(self, count: int) -> Path:
        tree = self._home / f"sys-{count}"
        with self._lock:
            if count not in self._counts:
                guest_files.make_sys(tree, count, self._kept)
                self._counts.add(count)
        return tree
