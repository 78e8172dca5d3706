"""Makes the package's Python: the interpreter, the libraries of requirements.txt, and Concrete's library."""

import hashlib
import re
import sys
import tempfile
from importlib.metadata import Distribution
from pathlib import Path

from veil.cli.nodes.concrete_wheel import WHEEL_PYTHON
from veil.node.founding.units import PREFIX
from veil.secrecy.fhe.evaluation import installed
from veil_package import conda
from veil_package.build import AMD64, CHECKOUT, GLIBC_MINOR, SITE_PACKAGES, Build, delete, link_into, place_in_package, run
from veil_package.materials import DOCUMENTS, Component, licence_files, record

COINCURVE = CHECKOUT / "packaging/install_coincurve.py"

_KEPT = ("bin/python", "bin/python3", "bin/python3.14", "lib/lib*.so.*", "lib/ossl-modules", "lib/python3.14", str(DOCUMENTS))
_UNUSED_MODULES = ("config-*", "curses", "ensurepip", "idlelib", "test", "tkinter", "turtledemo", "venv")
_UNUSED_EXTENSIONS = ("_curses", "_test", "_tkinter", "readline")
_BUNDLED_LICENCES = {
    "libConcretelangRuntime": "BSD-3-Clause-Clear",
    "libhpx": "BSL-1.0",
    "libhwloc": "BSD-3-Clause",
    "libomp": "Apache-2.0 WITH LLVM-exception",
    "libpciaccess": "MIT",
    "libscipy_openblas64_": "BSD-3-Clause",
    "libtinfo": "X11",
    "libzstd": "BSD-3-Clause",
}
"""The licence of each library that a wheel brings along, by the start of its file's name."""


def node_requirements() -> str:
    """Returns requirements.txt without what only tests and benchmarks need."""
    left_out = (CHECKOUT / "packaging/image/left-out.txt").read_text().splitlines()
    entries = re.split(r"\n(?=\S)", (CHECKOUT / "requirements.txt").read_text())
    return "\n".join(entry for entry in entries if entry.partition("==")[0] not in left_out)


def python_with_libraries(build: Build) -> Path:
    """Returns a folder with this part of the package."""
    requirements, name = node_requirements(), build.architecture.name

    def make(folder: Path) -> None:
        _add_interpreter(build, folder)
        run(conda.tool(build, "python"), COINCURVE, *_pip_options(build, folder / SITE_PACKAGES))
        _install(build, requirements, folder / SITE_PACKAGES, folder)
        # Scripts name the building machine's Python, and RECORD has their hashes.
        delete(folder / SITE_PACKAGES, "bin", "*.dist-info/RECORD", "numpy/**/tests", "Crypto/SelfTest")
        if build.architecture is AMD64:
            _add_concrete(build, folder)
        compile_bytecode(build, folder, SITE_PACKAGES.parent)

    pins = [conda.read_pins(pins) for pins in ("tools", f"compiler-{name}", f"python-{name}")]
    return build.part(
        f"libraries-{name}", make, requirements, installed.CONCRETE_PACKAGE.read_text(), COINCURVE.read_text(), pins
    )


def compile_bytecode(build: Build, tree: Path, folder: Path) -> None:
    """Compiles in one process, because the bytes of a file depend on what the process has compiled before."""
    options = ("-q", "--invalidation-mode", "checked-hash", "-d", PREFIX / folder)
    run(conda.tool(build, "python"), "-m", "compileall", *options, folder, cwd=tree)


def _add_interpreter(build: Build, tree: Path) -> None:
    source = conda.packaged_python(build)
    for pattern in _KEPT:
        for path in source.glob(pattern):
            link_into(path, tree / path.relative_to(source))
    delete(tree / "lib", "libpython*", "libgmpxx*", "**/__pycache__")
    delete(tree / SITE_PACKAGES.parent, *_UNUSED_MODULES, *(f"lib-dynload/{name}*" for name in _UNUSED_EXTENSIONS))
    (tree / "pyvenv.cfg").write_text("include-system-site-packages = false\n")  # keeps out what a user has in ~/.local
    (tree / "share/zoneinfo").symlink_to("/usr/share/zoneinfo")


def _add_concrete(build: Build, tree: Path) -> None:
    with tempfile.TemporaryDirectory(dir=build.cache) as scratch:
        _install(build, installed.CONCRETE_PACKAGE.read_text(), Path(scratch), tree, f"--python-version={WHEEL_PYTHON}")
        home = tree / place_in_package(installed.concrete_home())
        link_into(Path(scratch, installed.CONCRETE_FOLDER), home / installed.CONCRETE_FOLDER)


def _pip_options(build: Build, target: Path) -> list[str]:
    tags = [*(f"manylinux_2_{minor}" for minor in range(GLIBC_MINOR, 16, -1)), "manylinux2014"]
    platforms = [f"--platform={tag}_{build.architecture.machine}" for tag in tags]
    return ["--no-cache-dir", "--no-compile", f"--target={target}", *platforms]


def _install(build: Build, requirements: str, target: Path, tree: Path, *options: str) -> None:
    """Installs into ``target``, and records in ``tree`` what is there."""
    with tempfile.NamedTemporaryFile("w") as file:
        print(requirements, file=file, flush=True)
        run(
            *(conda.tool(build, "python"), "-m", "pip", "install", "--disable-pip-version-check"),
            *_pip_options(build, target),
            *("--require-hashes", "--no-deps", "--no-build-isolation", *options, "-r", file.name),
            env=_compiler_settings(build),
        )
    for folder in target.glob("*.dist-info"):
        metadata = Distribution.at(folder).metadata
        licence = (metadata.get("License-Expression") or metadata.get("License") or "").strip().partition("\n")[0]
        component = Component("pypi", metadata["Name"].lower().replace("_", "-"), metadata["Version"], licence)
        record(tree, component, folder, licence_files(folder.rglob("*")))
    for library in target.glob("*.libs/*"):
        record(tree, _bundled(library), target, [])


def _bundled(library: Path) -> Component:
    """A wheel does not say which release such a library is. The rest of its file's name stands for the version."""
    name, _, version = library.name.partition("-")
    licence = next((licence for start, licence in _BUNDLED_LICENCES.items() if name.startswith(start)), None)
    if licence is None:
        sys.exit(f"{library.parent.name} has the library {name}: add its licence to {__file__}")
    return Component("generic", name, version, licence, hashlib.sha256(library.read_bytes()).hexdigest())


def _compiler_settings(build: Build) -> dict[str, str]:
    """Returns the variables with which setuptools compiles fastecdsa, which has no wheel, for the package's Python."""
    gcc, python, machine = conda.compiler(build), conda.packaged_python(build), build.architecture.machine
    return {
        "CC": str(gcc),
        "CFLAGS": f"-O2 -DNDEBUG -I{python}/include -I{python}/include/python3.14",
        "LDSHARED": f"{gcc} -shared -s -L{python}/lib -Wl,-rpath,$ORIGIN/../../..",
        "SETUPTOOLS_EXT_SUFFIX": f".cpython-314-{machine}-linux-gnu.so",
        "_PYTHON_HOST_PLATFORM": f"linux-{machine}",
    }
