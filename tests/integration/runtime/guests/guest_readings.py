"""Reads all that a guest can read of the kernel, loads the machine, and compares. The machine proof uses it too."""

import re

READ_ALL = r"""
find /proc /proc/net/ /sys \( -path '/proc/[2-9]*' -o -path '/proc/1[0-9]*' -o -path /proc/1/task \) -prune -o \
  \( -type f -o -path '/proc/net/?*' \) ! -name pagemap ! -name mem ! -name kmsg ! -name kcore -print 2>/dev/null |
  xargs head -v -c 20000 2>/dev/null | tr -cd '\11\12\40-\176'
echo; echo '==> sysinfo <=='; free | awk '/Mem:/ {print "MemTotal:", $2, "\nMemFree:", $4} /Swap:/'
echo '==> nproc <=='; nproc
stat -f -c '==> statfs %n <==
%b %f %a %c %d' $(cut -d ' ' -f 5 /proc/self/mountinfo)
"""
"""Of the processes it reads the first, which sleeps."""

LOAD = """
import os, socket, sys, tempfile, threading, time
memory = b"x" * (300 << 20)
files = [socket.socket() for _ in range(500)], [os.openpty() for _ in range(5)]
for _ in range(200):
    threading.Thread(target=time.sleep, args=(3600,), daemon=True).start()
with tempfile.TemporaryFile(dir=sys.argv[1]) as disk, tempfile.TemporaryFile(dir="/dev/shm") as shared:
    for file in (disk, shared):
        file.write(memory[: 32 << 20])
        os.fsync(file.fileno())
        os.lockf(file.fileno(), os.F_LOCK, 0)
    print("loaded", flush=True)
    while time.process_time() < 300:
        pass
"""
"""This program takes memory, processes, open files, disk in the directory that it is given, and a processor."""

STAYS_VISIBLE = re.compile(r"/proc/1/net/(sockstat|protocols|softnet_stat|stat/\w+)")
"""No mount can cover these for every process. docs/concepts/your-machine.md names them."""

_OWN_USE = re.compile(
    r"/proc/(loadavg|stat|uptime|1/(smaps|smaps_rollup|numa_maps|oom_score)|sys/kernel/(ns_last_pid|random/uuid))"
    r"|/sys/fs/cgroup/.*(usage.*|stat|stat\.local|current|peak|pressure|procs|threads|tasks|io_service.*)"
)
"""The reading itself, or the clock, changes these. Only their limits are compared; :func:`assert_own_use` bounds the rest."""
_OWN_LINES = re.compile(r"(Node 0 )?(MemFree|MemUsed|MemAvailable|Cached|AnonPages|Shmem|SigQ|AVX512_elapsed_ms|clock-delta) *:")


def parse(printed: str) -> dict[str, str]:
    _, *parts = re.split(r"(?m)^==> (.+) <==\n", printed)
    reading = {name: text.strip() for name, text in zip(parts[::2], parts[1::2], strict=True)}
    assert len(reading) > 500, printed[-2000:]
    return reading


def changes(before: dict[str, str], after: dict[str, str]) -> dict[str, set[str]]:
    """Returns the lines that differ, by file."""
    differing = {name: _lines(before, name) ^ _lines(after, name) for name in before | after if not STAYS_VISIBLE.fullmatch(name)}
    return {name: lines for name, lines in differing.items() if lines}


def _lines(reading: dict[str, str], name: str) -> set[str]:
    lines = reading.get(name, "missing").splitlines()
    if _OWN_USE.fullmatch(name):
        return {line for line in lines if "limit" in line}
    return {line for line in lines if not _OWN_LINES.match(line)}


def assert_own_use(reading: dict[str, str], memory_bytes: int) -> None:
    """Asserts that the figures which move are those of a small container with ``memory_bytes``."""
    for name in ("sysinfo", "/proc/meminfo"):
        total_kb, free_kb = map(int, re.findall(r"Mem(?:Total|Free): +(\d+)", reading[name]))
        assert (total_kb, total_kb - free_kb < 32 << 10) == (memory_bytes >> 10, True), reading[name]
    used = reading.get("/sys/fs/cgroup/memory.current") or reading["/sys/fs/cgroup/memory/memory.usage_in_bytes"]
    assert int(used) < 32 << 20
    assert int(reading["/proc/loadavg"].split()[-1]) < 20
    assert reading["/proc/uptime"].endswith(" 0.00")
    assert "\nctxt 0\n" in reading["/proc/stat"]
