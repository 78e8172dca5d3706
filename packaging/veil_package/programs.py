"""Adds the programs that Debian lacks, each at the place where a node looks for it."""

from pathlib import Path

from veil.cluster.members_chain.programs import install as chain
from veil.cluster.members_chain.programs.install import GoModule
from veil.features.gitops.render import install as gitops
from veil.host.signatures import cosign
from veil_package import conda
from veil_package.build import AMD64, Build, link_into, place_in_package
from veil_package.go import GoProgram, compile_program, modules_in
from veil_package.materials import DOCUMENTS, record

TOOLS = (
    GoProgram(
        "kustomize",
        GoModule("sigs.k8s.io/kustomize/kustomize/v5", "v5.8.1", "h1:Pgsg5psubpVEy7Nf6S89PARg5VmmWUC1l9dC6Dl4PG0="),
        ".",
        "sigs.k8s.io/kustomize/api/provenance.version",
    ),
    GoProgram(
        "helm",
        GoModule("helm.sh/helm/v4", "v4.2.0", "h1:J+0TmTtPK2NuS6z9Z2WOcIX0nGGJylokEZLt0fi0X4U="),
        "./cmd/helm",
        "helm.sh/helm/v4/internal/version.version",
    ),
    GoProgram(
        "sops",
        GoModule("github.com/getsops/sops/v3", "v3.13.1", "h1:Ut+4QWrDD5yrbcPwXsc+w5WQozqg6KaPH6vRF8NVH1Y="),
        "./cmd/sops",
        tags="http2legacy",  # without it, its x/net 0.54 lacks a name under Go 1.27 that its gRPC needs
    ),
    GoProgram(
        "cosign",
        GoModule("github.com/sigstore/cosign/v3", "v3.0.4", "h1:SuEn9z8V0eyjF0PWxuGgQ7QSPWReNexLJovkZ3wLaf8="),
        "./cmd/cosign",
        "sigs.k8s.io/release-utils/version.gitVersion",
    ),
)
"""Go builds these for arm64. For amd64 the package has conda-forge's builds of the same versions, as the tests do."""


def add_programs(build: Build, tree: Path) -> None:
    for name, module in chain.PINNED.items():
        _add(compile_program(build, GoProgram(name, module, f"./cmd/{name}"), build.architecture), chain.pinned_path(name), tree)
    for tool in TOOLS:
        if build.architecture is AMD64:
            folder = conda.unpack(build, "programs-amd64")
            for component in modules_in(folder / "bin" / tool.name):
                record(tree, component, folder, [])
        else:
            folder = compile_program(build, tool, build.architecture)
        _add(folder, gitops.pinned_path(tool.name) if tool.name in gitops.PINNED else cosign.PACKAGED, tree)


def _add(folder: Path, expected: Path, tree: Path) -> None:
    link_into(folder / "bin" / expected.name, tree / place_in_package(expected))
    link_into(folder / DOCUMENTS, tree / DOCUMENTS)
