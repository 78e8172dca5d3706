"""Checks the files of `make package`, and builds them again in another place (`make test-package`)."""

import filecmp
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from install_coincurve import PIN
from tests.package.systems import CHECKOUT, DEB, TAR
from veil.secrecy.fhe.evaluation.installed import CONCRETE_PACKAGE

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2 * 3600)]

SIZE_MAX_BYTES = 300_000_000


@pytest.fixture(scope="module")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    subprocess.run(["dpkg-deb", "--extract", DEB, folder := tmp_path_factory.mktemp("deb")], check=True)
    return folder / "usr/lib/veil"


def test_its_python_has_all_that_veil_uses_of_the_system(tree: Path) -> None:
    """These modules have only what the headers had when that Python was compiled."""
    modules = ("errno", "fcntl", "mmap", "os", "resource", "select", "signal", "socket", "ssl", "termios", "time")
    listing = f"print(*(f'{{module}}.{{name}}' for module in {modules} for name in dir(__import__(module))))"
    tested, packaged = (
        set(subprocess.check_output([python, "-IBc", listing], text=True).split())
        for python in (sys.executable, tree / "bin/python")
    )
    sources = "".join(path.read_text() for path in tree.glob("lib/*/site-packages/veil/**/*.py"))
    assert set(re.findall(r"\b\w+\.\w+", sources)) & tested <= packaged


def test_the_package_is_small_and_its_bill_names_the_tested_versions(tree: Path) -> None:
    assert max(DEB.stat().st_size, TAR.stat().st_size) <= SIZE_MAX_BYTES
    urls = {component["purl"] for component in json.loads((tree / "share/doc/veil/bom.cdx.json").read_text())["components"]}
    libraries = {url for url in urls if url.startswith("pkg:pypi/")}
    pinned = (CHECKOUT / "requirements.txt").read_text() + PIN + CONCRETE_PACKAGE.read_text()
    pins = re.findall(r"^(\S+)==(\S+)", pinned, re.MULTILINE)
    assert libraries <= {f"pkg:pypi/{name}@{version}" for name, version in pins}
    assert len(libraries) == len(list(tree.glob("lib/*/site-packages/*.dist-info"))), "Concrete's place there has Veil"
    for name in ("conda/python", "conda/cosign", "pypi/concrete-python", "golang/github.com/ethereum/go-ethereum", "npm/preact"):
        assert any(url.startswith(f"pkg:{name}@") for url in urls)
        assert list(tree.glob(f"share/doc/veil/licences/{name}@*/*"))
    for name in ("golang/filippo.io/age", "golang/github.com/sigstore/rekor", "generic/libhpx", "generic/libscipy_openblas64_"):
        assert any(url.startswith(f"pkg:{name}@") for url in urls), "it is inside a program or a wheel"


def test_its_python_has_the_long_term_line_of_openssl(tree: Path) -> None:
    listing = "import ssl; print(ssl.OPENSSL_VERSION)"
    assert subprocess.check_output([tree / "bin/python", "-IBc", listing], text=True).startswith("OpenSSL 3.5.")


def test_another_member_builds_the_same_bytes(tmp_path: Path) -> None:
    """It has another folder, umask, time zone and compiler options, and nothing that is compiled already."""
    assert not subprocess.check_output(["git", "status", "--porcelain"], cwd=CHECKOUT), "commit first: a clone is built"
    subprocess.run(["git", "clone", "--quiet", CHECKOUT, clone := tmp_path / "clone"], check=True, umask=0o077)
    other = {"PYTHONPATH": "packaging", "GOCACHE": str(tmp_path / "go"), "TZ": "Asia/Tokyo", "CFLAGS": "-O0"}
    subprocess.run([sys.executable, "-m", "veil_package", "amd64"], cwd=clone, env=os.environ | other, check=True, umask=0o077)
    for archive in (DEB, TAR):
        assert filecmp.cmp(archive, clone / "dist" / archive.name, shallow=False)
