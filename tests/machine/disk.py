"""Builds the guest's disk: a Debian server, on which the manual's commands have installed this checkout's wheel.

The commands run in a chroot, because they download and the guest cannot. Debian's part is kept for the next run.
``python -m tests.machine.disk`` builds the system that ``DEBIAN`` names.
"""

import hashlib
import os
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

from tests.organisations.pages import blocks

CHECKOUT = Path(__file__).parents[2]
SUITES = {"12": "bookworm", "13": "trixie"}
DEBIAN = os.environ.get("DEBIAN") or "12"
HOME = CHECKOUT / ".setup" / "machine" / DEBIAN
ROOT, DISK, KEY = HOME / "root", HOME / "disk.img", HOME / "key"

HOST, GUEST = "192.168.77.1", "192.168.77.2"
WHEELS = "/root/wheels"

SERVER = "systemd systemd-sysv systemd-resolved dbus udev linux-image-amd64 apparmor openssh-server ca-certificates e2fsprogs"
"""What Debian's installer puts on a server."""

FEATURES = "curl busybox-static haproxy restic nfs-common nfs-kernel-server"
"""What the pages on monitoring, images, sites, backups and NFS ask for, and a server for the last."""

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
    """Returns the commands below a heading of a how-to, with the wheel in place of the repository."""
    found = [block.text for block in blocks(f"how-to/{page}.md") if block.heading == heading]
    assert found, f"{page}.md has no commands below {heading!r}"
    return "".join(found).replace("git+URL@RELEASE", f"{WHEELS}/veil-*.whl")


def inside(script: str) -> None:
    """Runs ``script`` in the guest's files, with this machine's network, authorities and package index."""
    passed = {name: value for name, value in os.environ.items() if name.lower().endswith(("_proxy", "_index_url"))}
    own = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
    trusted = dict.fromkeys(("PIP_CERT", "SSL_CERT_FILE"), "/tmp/authorities.pem")
    apart = ["unshare", "--pid", "--fork", "--mount-proc", f"--root={ROOT}"]
    with (HOME / "build.log").open("a") as log:
        done = subprocess.run([*apart, "bash", "-exc", script], env=passed | own | trusted, stdout=log, stderr=log, check=False)
    if done.returncode:
        sys.exit(f"a command failed in the guest's files: see {log.name}")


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
    """Installs Veil without the evaluator: the guest is in no committee."""
    print("==> Veil in it, by the manual", flush=True)
    (ROOT / "etc/resolv.conf").unlink()
    for name in ("etc/resolv.conf", "etc/hosts"):
        shutil.copy(f"/{name}", ROOT / name)
    shutil.copy(ssl.get_default_verify_paths().cafile, ROOT / "tmp/authorities.pem")
    inside(f"rm -rf /opt/veil /usr/local/bin/veil {WHEELS}; apt-get update")
    wheel = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation"]
    subprocess.run([*wheel, "--wheel-dir", f"{ROOT}{WHEELS}", CHECKOUT], check=True)
    inside(typed("run-a-node", "Install").replace("veil evaluator install", "true"))


def finish() -> None:
    inside(f"""
        systemctl enable systemd-networkd systemd-resolved
        systemctl mask apt-daily.timer apt-daily-upgrade.timer
        systemctl disable haproxy
        apt-get clean
        apt-get install --download-only --no-install-recommends {LATER}
        ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
        mkdir -p /root/.ssh
    """)
    for name, text in {**FILES, "root/.ssh/authorized_keys": KEY.with_suffix(".pub").read_text()}.items():
        (ROOT / name).write_text(text)
    DISK.unlink(missing_ok=True)
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", ROOT, DISK, "24G"], check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    bootstrap()
    install()
    finish()
