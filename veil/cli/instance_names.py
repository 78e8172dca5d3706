"""Finds an instance by its own name, or by the name that kubectl's users know it by."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from veil.base.types import Obj
    from veil.client.blocking import BlockingClient


def instance_called(client: BlockingClient, name: str, where: str) -> Obj | None:
    """Returns the instance of that name, or the instance behind the name of a StatefulSet's pod, such as db-0.

    If a workload has that name, the name is not taken for a pod's.
    """
    from veil.client.kinds import INSTANCES, PODS, WORKLOADS

    if instance := client.find(INSTANCES, name, where):
        return instance
    if name.rpartition("-")[2].isdecimal() and not client.find(WORKLOADS, name, where):
        pod = client.find(PODS, name, where)
        return pod and client.find(INSTANCES, pod["metadata"]["name"], where)
    return None
