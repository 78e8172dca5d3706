"""Installs coincurve for the Python that runs this file: ``python install_coincurve.py [--platform TAG] [OPTIONS OF PIP]``.

libp2p needs exactly this release. Its wheels end at Python 3.13, and its source does not build with cffi 2. But its binding uses
only Python's stable ABI. So the makers' wheel gets the tag ``abi3``, and uses the installed cffi in place of its own copy.
"""

import argparse
import base64
import hashlib
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from zipfile import ZipFile

PIN = """coincurve==21.0.0 \\
    --hash=sha256:3fb03e3a388a93d31ed56a442bdec7983ea404490e21e12af76fb1dbf097082a \\
    --hash=sha256:d09ba4fd9d26b00b06645fcd768c5ad44832a1fa847ebe8fb44970d3204c3cb7
"""
"""The hashes are those of the wheels for Linux, on x86-64 and on arm64."""


def for_stable_abi(wheel: Path) -> Path:
    """Writes the wheel with the new tag beside the given one, and returns it."""
    with ZipFile(wheel) as source:
        names = [name for name in source.namelist() if not name.endswith("/") and "/_cffi_backend." not in name]
        files = {re.sub(r"\.cpython-313-.*\.so$", ".abi3.so", name): source.read(name) for name in names}
    files["coincurve/_cffi_backend.py"] = b"from _cffi_backend import _init_cffi_1_0_external_module\n"
    (description,) = (name for name in files if name.endswith(".dist-info/WHEEL"))
    files[description] = files[description].replace(b"cp313-cp313", b"cp313-abi3")
    record = description.replace("/WHEEL", "/RECORD")
    rows = [f"{name},sha256={_digest(data)},{len(data)}\n" for name, data in files.items() if name != record]
    files[record] = "".join([*rows, f"{record},,\n"]).encode()
    target = wheel.with_name(wheel.name.replace("cp313-cp313", "cp313-abi3"))
    with ZipFile(target, "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return target


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


def _pip(*arguments: str) -> None:
    command = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", *arguments]
    if code := subprocess.call(command):  # noqa: TID251 - Veil is not installed yet
        sys.exit(code)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--platform", action="append", default=[], help="another machine's, as for pip")
    asked, options = parser.parse_known_args()
    platforms = [f"--platform={tag}" for tag in asked.platform]
    with tempfile.TemporaryDirectory() as scratch:
        (pin := Path(scratch, "pin.txt")).write_text(PIN)
        wanted = ["--python-version=3.13", "--only-binary=:all:", *platforms, "--no-deps", "--require-hashes", "-r", str(pin)]
        _pip("download", "--dest", scratch, *wanted)
        (wheel,) = Path(scratch).glob("*.whl")
        retagged = for_stable_abi(wheel)  # pip would record its path, were it not asked for by name
        pin.write_text(f"{PIN.split()[0]} --hash=sha256:{hashlib.sha256(retagged.read_bytes()).hexdigest()}")
        source = ["--no-index", "--find-links", str(retagged), "--require-hashes", "-r", str(pin)]
        _pip("install", "--no-deps", *source, *platforms, *options)


if __name__ == "__main__":
    main()
