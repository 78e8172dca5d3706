"""Builds programs from Go modules, with one release of Go and without a C compiler. Such builds are the same on every machine."""

import json
import re
import sys
from dataclasses import dataclass
from pathlib import Path

from veil.cluster.members_chain.programs.install import GoModule
from veil_package.build import Architecture, Build, run
from veil_package.materials import Component, licence_files, record

RELEASE = "1.27.5"
"""Any installed Go fetches and verifies this one."""

_SETTINGS = {"GOTOOLCHAIN": f"go{RELEASE}", "GOENV": "off", "GOWORK": "off", "CGO_ENABLED": "0", "GOGC": "400"}
_BUILD_INFO = re.compile(rb"\xff Go buildinf:.{19}go([\d.]+)", re.DOTALL)
_MODULE = re.compile(rb"^(?:dep\t.*\n=>|dep)\t(\S+)\t(\S+)", re.MULTILINE)
_OPTIONS = ("-mod=readonly", "-buildvcs=false", "-trimpath", "-pgo=off", "-gcflags=all=-dwarf=false")


@dataclass(frozen=True, slots=True)
class GoProgram:
    name: str
    module: GoModule
    folder: str
    version_variable: str = ""
    """The program reports its version only if the linker sets this variable."""
    tags: str = ""


def modules_in(program: Path) -> set[Component]:
    """Returns the modules that Go has noted in a program. `go version -m` cannot read most of conda-forge's builds."""
    data = program.read_bytes()
    if (info := _BUILD_INFO.search(data)) is None:
        sys.exit(f"{program} does not say which Go has built it, so its modules cannot be listed")
    modules = {(b"stdlib", info[1]), *_MODULE.findall(data)}
    return {Component("golang", name.decode(), version.decode()) for name, version in modules}


def compile_program(build: Build, program: GoProgram, architecture: Architecture) -> Path:
    """Returns a folder that has the program in bin/, and the licences of all modules in it."""
    module, settings = program.module, _SETTINGS | {"GOARCH": architecture.name}
    options = (*_OPTIONS, f"-tags={program.tags}")

    def make(folder: Path) -> None:
        download = json.loads(run("go", "mod", "download", "-json", f"{module.path}@{module.version}", env=settings))
        if download["Sum"] != module.checksum:
            sys.exit(f"{module.path} {module.version} has the checksum {download['Sum']}, and Veil expects {module.checksum}")
        source, target = Path(download["Dir"]), folder / "bin" / program.name
        version = f" -X {program.version_variable}={module.version}" if program.version_variable else ""
        run("go", "build", *options, f"-ldflags=-s -w{version}", "-o", target, program.folder, cwd=source, env=settings)

        row = "{{with .Module}}{{with or .Replace .}}{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}{{end}}"
        rows = set(run("go", "list", *options, "-deps", "-f", row, program.folder, cwd=source, env=settings).splitlines())
        rows.add(f"stdlib\t{RELEASE}\t{run('go', 'env', 'GOROOT', env=settings).strip()}")
        for name, version, directory in (row.split("\t") for row in rows):
            component = Component("golang", name, version or module.version)
            record(folder, component, Path(directory), licence_files(Path(directory).iterdir()))

    return build.part(f"{program.name}-{architecture.name}", make, program)
