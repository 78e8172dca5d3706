"""Checks for `veil doctor --dir` how full the quotas are that a node gives to other members' contents."""

from collections import defaultdict
from dataclasses import dataclass, field

from veil.base.identity import peer_id_text
from veil.base.settings.node import NodeSettings
from veil.base.types import PeerId
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.mesh.blobs import pushed_files
from veil.cluster.mesh.part_files import part_kind

DAY_S = 86_400
RATES = (("the last day's", 1, 14), ("last week's", 7, 28))
"""Holds each rate's name, the days that it covers, and how many days ahead it warns.

A day's rate looks less far, because it includes the demands that go with their transcripts. Only objects' parts count for a rate:
keys and pads come all at once.
"""

WARNED_SHARE = 0.8
"""The check also warns from this share of a quota on, however slowly it fills."""


@dataclass(slots=True)
class _QuotaUse:
    used_mib: float = 0.0
    parts: list[tuple[float, float]] = field(default_factory=list)
    """Each recent part's age in days, and its size in MiB."""


def finding(settings: NodeSettings, now_s: float) -> CheckResult:
    """Returns a warning for the first quota that will be full soon; else how much the contents take."""
    by_peer = defaultdict[PeerId, _QuotaUse](_QuotaUse)
    total = _QuotaUse()
    try:
        for peer, path, file in pushed_files(settings.directory / "blobs"):
            age_days = (now_s - file.st_mtime) / DAY_S
            is_recent_part = any(age_days < days for _, days, _ in RATES) and part_kind(path) is not None
            for use in (by_peer[peer], total):
                use.used_mib += file.st_size / 2**20
                if is_recent_part:
                    use.parts.append((age_days, file.st_size / 2**20))
    except OSError as error:
        return CheckResult("contents", Level.WARN, f"they cannot be counted: {error}", "run this as the node's user")
    for peer in sorted(by_peer, key=lambda peer: by_peer[peer].used_mib, reverse=True):
        result = _judge(peer_id_text(peer), by_peer[peer], settings.mesh.peer_disk_mib, "VEIL_MESH_PEER_DISK_MIB")
        if result.level is not Level.OK:
            return result
    return _judge("other members", total, settings.mesh.disk_mib, "VEIL_MESH_DISK_MIB")


def _judge(whose: str, use: _QuotaUse, limit_mib: int, setting: str) -> CheckResult:
    text = f"the contents of {whose} take {use.used_mib:.0f} of {limit_mib} MiB here"
    todo = f"raise {setting} in node.env and restart the node: a member cannot write once no other has room for its contents"
    free_mib = limit_mib - use.used_mib
    for name, days, warned_days in RATES:
        daily_mib = sum(size_mib for age_days, size_mib in use.parts if age_days < days) / days
        if 0 < free_mib <= warned_days * daily_mib:
            return CheckResult("contents", Level.WARN, f"{text}: full in {free_mib / daily_mib:.0f} days at {name} rate", todo)
    if use.used_mib < WARNED_SHARE * limit_mib:
        return CheckResult("contents", Level.OK, text)
    return CheckResult("contents", Level.WARN, text, todo)
