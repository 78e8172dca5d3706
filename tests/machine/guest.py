"""Runs the guest in QEMU, and commands in it. Its one link ends in the network namespace of the tests, which has no other."""

import functools
import re
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

import psutil

from tests.machine.disk import DISK, GUEST, HOST, KEY, ROOT
from tests.slowness import SLOWDOWN
from tests.waiting import eventually

PATIENCE_S = 200
"""How long the guest may take for one thing. Emulated, it is some ten times slower than its host."""

KVM_PATIENCE_S = 15
LINK = "guest0"
DATA_GIB = 2
QEMU = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-no-reboot"]


def kernels() -> list[str]:
    """Returns the installed versions, the system's own first."""
    names = [path.name.removeprefix("vmlinuz-") for path in (ROOT / "boot").glob("vmlinuz-*")]
    return sorted(names, key=_numbers)


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


@functools.cache
def processor() -> list[str]:
    """Returns the options for KVM if a kernel gets as far as missing its disk with them: nested KVM may only seem to work."""
    kvm = ["-accel", "kvm", "-cpu", "host"]
    trial = [*QEMU, *kvm, "-m", "512", "-kernel", f"{ROOT}/boot/vmlinuz-{kernels()[0]}", "-serial", "stdio"]
    trial += ["-append", "console=ttyS0 panic=-1"]
    with suppress(subprocess.TimeoutExpired):
        if b"mount root" in subprocess.run(trial, input=b"", capture_output=True, timeout=KVM_PATIENCE_S, check=False).stdout:
            return kvm
    return ["-accel", "tcg,thread=multi", "-cpu", "Nehalem"]


def lay_cable() -> None:
    """Makes the guest's link, over which it also reaches what listens on this namespace's 127.0.0.1."""
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "the guest would have a way out: use `make test-machine`"
    script = f"""
        ip link set lo up
        ip tuntap add {LINK} mode tap
        ip address add {HOST}/24 dev {LINK}
        ip link set {LINK} up
        sysctl -q net.ipv4.conf.{LINK}.route_localnet=1
        nft 'add table guest; add chain guest inward {{ type nat hook prerouting priority -100; }}'
    """
    subprocess.run(["bash", "-ec", script], check=True)


def lend_port(port: int) -> None:
    subprocess.run(["nft", f"add rule guest inward tcp dport {port} dnat to 127.0.0.1"], check=True)


class Guest:
    """Keeps its system disk, a data disk and its console's output in ``directory``."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.kernel = kernels()[0]
        """The version that it boots."""

    @property
    def has_user_namespaces(self) -> bool:
        """True if the kernel can give them to containers."""
        return _numbers(self.kernel) >= [6, 3]

    def make_disks(self) -> None:
        subprocess.run(["cp", "--sparse=always", DISK, self.directory / "system.img"], check=True)
        data = ["mke2fs", "-q", "-t", "ext4", "-m", "0", self.directory / "data.img", f"{DATA_GIB}G"]
        subprocess.run(data, check=True, capture_output=True)

    def boot(self) -> None:
        """Returns when ssh answers. Without random addresses, the emulator translates each library once."""
        command = [*QEMU, *processor(), "-smp", "2", "-m", "4096", "-daemonize", "-pidfile", f"{self.directory}/pid"]
        command += ["-kernel", f"{ROOT}/boot/vmlinuz-{self.kernel}", "-initrd", f"{ROOT}/boot/initrd.img-{self.kernel}"]
        command += ["-append", "root=/dev/vda console=ttyS0 mitigations=off cryptomgr.notests norandmaps no_timer_check"]
        command += ["-serial", f"file:{self.directory}/console.log", "-device", "virtio-rng-pci"]
        command += ["-netdev", f"tap,id=link,ifname={LINK},script=no,downscript=no", "-device", "virtio-net-pci,netdev=link"]
        for disk in ("system", "data"):
            command += ["-drive", f"file={self.directory}/{disk}.img,format=raw,if=virtio,cache=unsafe"]
        subprocess.run(command, check=True)
        eventually(lambda: self.succeeds("true"), timeout_s=PATIENCE_S, what=f"ssh: see {self.directory}/console.log", every_s=2)

    def shut_down(self) -> None:
        self.attempt("systemctl poweroff")
        self._wait_until_off()

    def cut_power(self) -> None:
        if (qemu := self._qemu()) is not None:
            qemu.kill()
        self._wait_until_off()

    def run(self, script: str, patience_s: float = PATIENCE_S) -> str:
        """Returns what ``script`` prints in root's shell, and fails the test if a command fails."""
        done = self.attempt(script, patience_s)
        assert done.returncode == 0, f"{script}\nended with {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout.strip()

    def succeeds(self, script: str) -> bool:
        return self.attempt(script).returncode == 0

    def attempt(self, script: str, patience_s: float = PATIENCE_S) -> subprocess.CompletedProcess[str]:
        return self._ssh(GUEST, f"set -e; export VEIL_DIR=/var/lib/veil\n{script}", patience_s=patience_s)

    def write(self, path: str, text: str) -> None:
        self._ssh(GUEST, f"mkdir -p $(dirname {path}) && cat > {path}", given=text).check_returncode()

    def _ssh(self, *arguments: str, given: str = "", patience_s: float = PATIENCE_S) -> subprocess.CompletedProcess[str]:
        options = "User=root BatchMode=yes StrictHostKeyChecking=no UserKnownHostsFile=/dev/null LogLevel=error ConnectTimeout=20"
        options += f" ControlMaster=auto ControlPersist=60 ControlPath={self.directory}/ssh ServerAliveInterval=15"
        command = ["ssh", "-F", "none", "-i", str(KEY), *(f"-o{one}" for one in options.split()), *arguments]
        return subprocess.run(command, input=given, capture_output=True, text=True, timeout=patience_s * SLOWDOWN, check=False)

    def _qemu(self) -> psutil.Process | None:
        with suppress(FileNotFoundError, psutil.Error):
            process = psutil.Process(int((self.directory / "pid").read_text()))
            return process if f"{self.directory}/pid" in process.cmdline() else None
        return None

    def _wait_until_off(self) -> None:
        eventually(lambda: self._qemu() is None, timeout_s=PATIENCE_S, what="the guest is off", every_s=1)
        self._ssh("-O", "exit", GUEST)
