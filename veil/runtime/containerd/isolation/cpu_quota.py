"""The CPU that a container gets, set after runc has made the container and before anything of its image runs.

runc prepares a container inside the container's own cgroup. With the quota in the specification that work is throttled too: at
a hundredth of a core it takes seconds of wall time for 10 ms of work. So it does with a small weight, beside busy containers.
"""

import functools

from veil.runtime.isolation import CPU_PERIOD_US, cpu_quota_us, cpu_shares
from veil.runtime.machine.leftovers import cgroup_roots

roots = functools.cache(cgroup_roots)
"""They stay where they are, and to look for them costs more with each container's mounts."""


def limit_cpu(cgroup: str, cpu_milli: int) -> bool:
    """Give what is in ``cgroup`` (an absolute cgroup path) its weight and, unless ``cpu_milli`` is 0, its quota. Blocks.

    False when it cannot be done from here: another mount namespace, for one. ``runc update`` does the same for 30 ms of CPU.
    """
    shares, quota_us = cpu_shares(cpu_milli), cpu_quota_us(cpu_milli)
    version_2 = {"cpu.weight": 1 + (shares - 2) * 9999 // 262142, "cpu.max": f"{quota_us} {CPU_PERIOD_US}"}
    version_1 = {"cpu.shares": shares, "cpu.cfs_period_us": CPU_PERIOD_US, "cpu.cfs_quota_us": quota_us}
    for directory in (root / cgroup.lstrip("/") for root in roots()):
        for files in (version_2, version_1):
            weight, *quota = files
            if (directory / weight).exists():
                try:
                    for name in (weight, *(quota if cpu_milli else ())):
                        (directory / name).write_text(str(files[name]))
                except OSError:
                    return False
                return True
    return False
