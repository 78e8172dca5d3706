"""Gives the tenant what a founded cluster withholds, as the manual says: the operators edit `node.env`, and restart."""

from collections.abc import Iterable
from enum import StrEnum
from pathlib import Path

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.names import IS_FOUNDED


class Permission(StrEnum):
    """Each value is a line of `node.env`. A test names those that it needs in its mark `permitted`."""

    GIT_FOLDERS = "VEIL_GIT_PATHS={temporary}"
    LOCAL_REGISTRY = "VEIL_REGISTRY_HOSTS=127.0.0.1,localhost"
    BACKUP_FOLDER = "VEIL_BACKUP_FOLDERS={cluster}/backups"
    SHARED_FOLDER = "VEIL_HOST_PATHS={cluster}/shared"


def permit(cluster: Cluster, permissions: Iterable[Permission], temporary: Path) -> None:
    """Returns when all nodes accept work with these. A plain cluster has all but the shared folder from its start."""
    values = {"temporary": temporary, "cluster": cluster.directory}
    lines = {permission.format(**values) for permission in permissions if IS_FOUNDED or permission is Permission.SHARED_FOLDER}
    files = [Path(node["directory"], "node.env") for node in cluster.members.values()]
    if not (missing := lines - set(files[0].read_text().splitlines())):
        return
    for folder in ("backups", "shared"):
        (cluster.directory / folder).mkdir(exist_ok=True)
    for file in files:
        file.write_text("\n".join([file.read_text(), *sorted(missing), ""]))
    cluster.dev("stop")
    cluster.dev("start")
