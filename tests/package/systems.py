"""Makes the files of Debian servers, from which the machines of the tests are copied. They are kept for the next run.

``python -m tests.package.systems NAME…`` makes them. The name ``released`` stands for all that the update from the last release
needs, also its package. This downloads, which no machine can.
"""

import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.pythons import released_python
from tests.upgrade.released import LAST, RELEASES, check_out
from veil import __version__

CHECKOUT = Path(__file__).parents[2]
HOME = (CHECKOUT / ".setup" / "systems").resolve()
DIST = CHECKOUT / "dist"
DEB, TAR = (DIST / f"veil_{__version__}_amd64.{ending}" for ending in ("deb", "tar.gz"))

SUITES = {"12": "bookworm", "13": "trixie"}
WITH_PIP = f"12-with-{LAST}"
"""This system has the last release, installed from source."""
WITH_FLOWER = "13-with-flower"
"""This system has the programs that the researcher of docs/how-to/run-a-study.md uses."""
RELEASED_DEB = HOME / f"veil_{LAST}_amd64.deb"

OLDER = r"sed -i '/^Package: veil$/,/^$/ s/^Version: .*/Version: 0.8.9/' /var/lib/dpkg/status"
"""Makes dpkg take the same package for an update."""

RELEASED_MANUAL = """
apt-get update
apt-get install --yes git python3-venv python3-dev gcc libgmp-dev
apt-get install --yes containerd runc containernetworking-plugins nftables xfsprogs catatonit apparmor busybox-static
python3 -m venv --upgrade-deps /opt/veil
/opt/veil/bin/pip install --no-cache-dir -c /tmp/source/constraints.txt /tmp/source
ln -s /opt/veil/bin/veil /usr/local/bin/veil
veil evaluator install
apt-get clean; rm -rf /tmp/source /root/.cache
"""
"""What the manual of the last release says, with a folder in place of the repository."""

RESEARCHERS_PROGRAMS = """
apt-get update
apt-get install --yes --no-install-recommends curl kubectl python3-venv
python3 -m venv /opt/flower
/opt/flower/bin/pip install --no-cache-dir --no-deps -r /tmp/flower.txt
ln -s /opt/flower/bin/flwr /usr/local/bin/flwr
apt-get clean
"""


def run_online(root: Path, script: str) -> None:
    """Runs ``script`` in a system's files, with this machine's network, authorities and package index."""
    (root / "etc/resolv.conf").unlink(missing_ok=True)
    for name in ("etc/resolv.conf", "etc/hosts"):
        shutil.copy(f"/{name}", root / name)
    shutil.copy(ssl.get_default_verify_paths().cafile, root / "tmp/authorities.pem")
    passed = {name: value for name, value in os.environ.items() if name.lower().endswith(("_proxy", "_index_url"))}
    own = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
    trusted = dict.fromkeys(("PIP_CERT", "SSL_CERT_FILE"), "/tmp/authorities.pem")
    apart = ["unshare", "--pid", "--fork", "--mount-proc", f"--root={root}"]
    with Path(f"{root}.log").open("a") as log:
        done = subprocess.run([*apart, "bash", "-exc", script], env=passed | own | trusted, stdout=log, stderr=log, check=False)
    if done.returncode:
        sys.exit(f"a command failed in the system's files: see {log.name}")


def make(name: str) -> None:
    print(f"==> Debian {name} in {HOME}", flush=True)
    shutil.rmtree(root := HOME / f"{name}.new", ignore_errors=True)
    HOME.mkdir(exist_ok=True)
    options = ["--quiet", "--mode=root", "--variant=important", "--dpkgopt=force-unsafe-io"]
    subprocess.run(
        ["mmdebstrap", *options, "--include=systemd,systemd-sysv,dbus,ca-certificates", SUITES[name[:2]], root], check=True
    )
    if name == WITH_PIP:
        with tempfile.TemporaryDirectory() as scratch:
            shutil.copytree(check_out(LAST, Path(scratch)), root / "tmp/source", symlinks=True)
        run_online(root, RELEASED_MANUAL)
        _add_chain_programs(root)
    if name == WITH_FLOWER:
        shutil.copy(CHECKOUT / "tests/uses/flower.txt", root / "tmp")
        run_online(root, RESEARCHERS_PROGRAMS)
    root.rename(HOME / name)


def _add_chain_programs(root: Path) -> None:
    """Takes them from the last release's package. Its `veil chain install` builds the same versions, in ten minutes."""
    files = subprocess.run(["dpkg-deb", "--fsys-tarfile", RELEASED_DEB], check=True, capture_output=True).stdout
    wanted = [f"*/libexec/veil/{name}-*" for name in ("geth", "cometbft")]
    place = ["-C", str(root / "opt/veil"), "--transform=s,.*/libexec/,libexec/,"]
    subprocess.run(["tar", "-x", *place, "--wildcards", *wanted], input=files, check=True)


def build_released_package() -> None:
    """Builds the last release's package with that release's own code, which needs a clone."""
    print(f"==> the package of {LAST} in {HOME}", flush=True)
    HOME.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=HOME) as scratch:
        clone = Path(scratch) / "clone"
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", CHECKOUT, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--detach", RELEASES[LAST]], cwd=clone, check=True)
        environment = os.environ | {"PYTHONPATH": f"{clone}:{clone / 'packaging'}"}
        subprocess.run([released_python(), "-m", "veil_package", "amd64"], cwd=clone, env=environment, check=True)
        (clone / "dist" / RELEASED_DEB.name).rename(RELEASED_DEB)


def main(names: list[str]) -> None:
    if "released" in names:
        names.remove("released")
        names += ["12", WITH_PIP]
        if not RELEASED_DEB.exists():
            build_released_package()
    for name in names:
        if not (HOME / name).exists():
            make(name)


if __name__ == "__main__":
    main(sys.argv[1:])
