"""Checks for `veil doctor --dir` how full the quotas are that a node gives to other members' contents."""

from collections import defaultdict

from veil.cli.diagnosis.node_checks import CheckResult, Level
from veil.identity import peer_id_text
from veil.mesh.blobs import pushed_files
from veil.settings.node import NodeSettings
from veil.types import PeerId

WEEK_S = 7 * 86_400
WARNED_WEEKS = 4
"""The check warns if a quota would be full after this many weeks like the last one."""

WARNED_SHARE = 0.8
"""The check also warns from this share of a quota on, however slowly it fills."""


def finding(settings: NodeSettings, now_s: float) -> CheckResult:
    """Returns a warning for the first quota that will be full soon; else how much the contents take."""
    used_mib: defaultdict[PeerId, float] = defaultdict(float)
    new_mib: defaultdict[PeerId, float] = defaultdict(float)
    try:
        for peer, file in pushed_files(settings.directory / "blobs"):
            used_mib[peer] += file.st_size / 2**20
            if now_s - file.st_mtime < WEEK_S:
                new_mib[peer] += file.st_size / 2**20
    except OSError as error:
        return CheckResult("contents", Level.WARN, f"they cannot be counted: {error}", "run this as the node's user")
    for peer in sorted(used_mib, key=used_mib.__getitem__, reverse=True):
        result = _judge(peer_id_text(peer), used_mib[peer], new_mib[peer], settings.mesh.peer_disk_mib, "VEIL_MESH_PEER_DISK_MIB")
        if result.level is not Level.OK:
            return result
    return _judge("other members", sum(used_mib.values()), sum(new_mib.values()), settings.mesh.disk_mib, "VEIL_MESH_DISK_MIB")


def _judge(whose: str, used_mib: float, weekly_mib: float, limit_mib: int, setting: str) -> CheckResult:
    text = f"the contents of {whose} take {used_mib:.0f} of {limit_mib} MiB here"
    if used_mib < limit_mib <= used_mib + WARNED_WEEKS * weekly_mib:
        text += f": full in {7 * (limit_mib - used_mib) / weekly_mib:.0f} days at last week's rate"
    elif used_mib < WARNED_SHARE * limit_mib:
        return CheckResult("contents", Level.OK, text)
    todo = f"raise {setting} in node.env and restart the node: a member cannot write once no other has room for its contents"
    return CheckResult("contents", Level.WARN, text, todo)
