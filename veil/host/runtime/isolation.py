"""Says what every container gets by default, whatever runs it: few capabilities, a bound on its processes, shares of the CPU."""

import os

CAPABILITIES = (
    "CAP_CHOWN",
    "CAP_DAC_OVERRIDE",
    "CAP_FOWNER",
    "CAP_FSETID",
    "CAP_KILL",
    "CAP_NET_BIND_SERVICE",
    "CAP_SETGID",
    "CAP_SETPCAP",
    "CAP_SETUID",
    "CAP_SYS_CHROOT",
)
"""Common images need these to drop from root to their own user. MKNOD, NET_RAW, SETFCAP and AUDIT_WRITE are left out."""

NET_RAW = "CAP_NET_RAW"
"""Debian's `ping` has this file capability, and cannot start unless it is in the bounding set.

No process gets it by that, also none of root: with no_new_privs, an execve(2) adds nothing to the permitted set.
"""

MAX_HOSTNAME_CHARS = 63

OOM_SCORE = 1000
"""A container that requests no memory has this score.

The kernel adds so many thousandths of the machine's memory to what each process uses, and kills the one with the highest sum. So
it kills containers before the machine's own processes.
"""

OOM_SCORE_LEAST = 100

OOM_SCORE_OF_A_LIMIT = 500
"""A limit lowers the score by this much.

The kernel judges single processes. Without this lead, a container that is above its request with many small ones would have one
killed that keeps to its limit.
"""

OPEN_TO_ALL_USERS = {"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 2147483647"}
"""In a network of its own a container's plain user may listen on port 80 and ping, as with Docker and Kubernetes."""

PIDS_DEFAULT = 1024
"""The limit on processes of a container that asks for none: a fork bomb stays in its container."""

UNNAMED_CPU_MILLI = 10
"""A container that requests no CPU weighs as much as one that requests this, so it gets what the others leave.

With no weight set, it would weigh as much as a whole core.
"""

CPU_PERIOD_US = 100_000
MIN_CPU_QUOTA_US = 1000
"""The kernel refuses a smaller quota."""
MIN_CPU_SHARES = 2


def cpu_quota_us(cpu_milli: int) -> int:
    """Returns how much of each CPU_PERIOD_US a container may use."""
    return max(MIN_CPU_QUOTA_US, cpu_milli * CPU_PERIOD_US // 1000)


def cpu_shares(cpu_milli: int) -> int:
    """Returns a container's weight beside others; ``cpu_milli`` is 0 for one that requests no CPU."""
    return max(MIN_CPU_SHARES, (cpu_milli or UNNAMED_CPU_MILLI) * 1024 // 1000)


def oom_score(limit_bytes: int, request_bytes: int = 0, room_bytes: int = 0) -> int:
    """Returns the OOM score of a container with a limit of memory, or with a request alone.

    The score and a process's use add up to OOM_SCORE when it uses just the request. So the kernel kills the process that is
    furthest above its container's request. ``room_bytes`` is the memory of the container's group; 0 for the machine's.
    """
    machine_bytes = room_bytes or os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    thousandths = -(-OOM_SCORE * (limit_bytes or request_bytes) // machine_bytes)
    return max(OOM_SCORE_LEAST, OOM_SCORE - thousandths - (OOM_SCORE_OF_A_LIMIT if limit_bytes else 0))


VISIBLE_GPUS = "NVIDIA_VISIBLE_DEVICES"
"""NVIDIA's runtime gives a container the GPUs that this variable names, whatever it has requested."""
