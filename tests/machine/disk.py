"""Builds the guest's disk: a Debian server, on which the manual's commands have installed this checkout's package.

The commands run in a chroot, because they download and the guest cannot. Debian's part is kept for the next run.
``python -m tests.machine.disk`` builds the system that ``DEBIAN`` names.
"""

import hashlib
import os
import shutil
import subprocess

from tests.organisations.pages import blocks
from tests.package.systems import CHECKOUT, DEB, SUITES, run_online

DEBIAN = os.environ.get("DEBIAN") or "12"
HOME = CHECKOUT / ".setup" / "machine" / DEBIAN
ROOT, DISK, KEY = HOME / "root", HOME / "disk.img", HOME / "key"

HOST, GUEST = "192.168.77.1", "192.168.77.2"

SERVER = "systemd systemd-sysv systemd-resolved dbus udev linux-image-amd64 apparmor openssh-server ca-certificates e2fsprogs"
"""What Debian's installer puts on a server."""

FEATURES = "curl busybox-static haproxy restic nfs-common nfs-kernel-server git"
"""What the pages on monitoring, images, sites, backups and NFS ask for, a server for the last, and git to make a repository."""

LATER = "docker.io ufw"
"""These are only downloaded: a test installs them beside the running node."""

NEWER_KERNEL = {"12": "linux-image-6.12-amd64"}
"""The kernel that `veil doctor` names. It is installed beside the system's own."""

PACKAGES = f"{SERVER} {FEATURES} {NEWER_KERNEL.get(DEBIAN, '')}".split()

FILES = {
    "etc/hostname": "guest\n",
    "etc/hosts": "127.0.0.1 localhost\n127.0.1.1 guest\n",
    "etc/fstab": "/dev/vda / ext4 defaults 0 1\n",
    "etc/machine-id": "",
    "etc/systemd/network/guest.network": f"[Match]\nName=en*\n[Network]\nAddress={GUEST}/24\nGateway={HOST}\n",
}
EARLY_MODULES = "virtio_pci virtio_blk crc32c_generic ext4"
"""An initial file system with all drivers takes an emulated processor minutes to unpack."""


def typed(page: str, heading: str) -> str:
    """Returns the commands below a heading of a how-to."""
    found = [block.text for block in blocks(f"how-to/{page}.md") if block.heading == heading]
    assert found, f"{page}.md has no commands below {heading!r}"
    return "".join(found)


def bootstrap() -> None:
    stamp = HOME / hashlib.sha256(" ".join(PACKAGES).encode()).hexdigest()[:16]
    if stamp.exists():
        return
    print(f"==> Debian {DEBIAN} in {ROOT}", flush=True)
    shutil.rmtree(HOME, ignore_errors=True)
    HOME.mkdir(parents=True)
    small = 'cd "$1"; mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d'
    small += "; echo MODULES=list > etc/initramfs-tools/conf.d/small"
    small += f"; printf '%s\\n' {EARLY_MODULES} > usr/share/initramfs-tools/modules.d/small"
    options = ["--quiet", "--mode=root", "--variant=important", "--dpkgopt=force-unsafe-io", f"--essential-hook={small}"]
    options += ['--aptopt=APT::Get::Assume-Yes "true"', f"--include={','.join(PACKAGES)}"]
    subprocess.run(["mmdebstrap", *options, SUITES[DEBIAN], ROOT], check=True)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "guest", "-f", KEY], check=True)
    stamp.touch()


def install() -> None:
    print("==> Veil in it, by the manual", flush=True)
    shutil.copy(DEB, ROOT / "root/veil.deb")
    run_online(ROOT, "dpkg --purge veil; apt-get update; cd\n" + typed("install", "Install"))


def finish() -> None:
    run_online(
        ROOT,
        f"""
        systemctl enable systemd-networkd systemd-resolved
        systemctl mask apt-daily.timer apt-daily-upgrade.timer
        systemctl disable haproxy
        apt-get clean
        apt-get install --download-only --no-install-recommends {LATER}
        ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
        mkdir -p /root/.ssh
    """,
    )
    for name, text in {**FILES, "root/.ssh/authorized_keys": KEY.with_suffix(".pub").read_text()}.items():
        (ROOT / name).write_text(text)
    DISK.unlink(missing_ok=True)
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", ROOT, DISK, "24G"], check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    bootstrap()
    install()
    finish()
