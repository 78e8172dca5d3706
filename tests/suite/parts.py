"""The parts of the suite, the tools that each needs, and the stages that have every test once: `quick`, `rest`, `conformance`."""

import sys
from dataclasses import dataclass
from pathlib import Path

from tests.seeds import SEED

ROOT = Path(__file__).parents[2]


@dataclass(frozen=True, slots=True, kw_only=True)
class Part:
    """Tests in a process of their own: the native libraries of one part (Concrete's threads) do not meet another's."""

    name: str
    tests: tuple[str, ...] = ()
    """The arguments that select them."""
    workers: tuple[str, ...] = ()
    """Options of xdist."""
    program: tuple[str, ...] = ()
    """What runs instead of pytest. It gets no second try."""
    environment: tuple[tuple[str, str], ...] = ()
    tools: tuple["Part", ...] = ()
    """The programs that install what these tests need beyond `make setup`."""

    def command(self, notes: Path, *, after: Path | None = None) -> tuple[str, ...]:
        """Writes ``notes``. With those of an earlier run, ``after``, it runs what has not passed there, one test at a time."""
        if self.program:
            return self.program
        options = self.workers if after is None else ("--not-passed-in", str(after))
        noting = ("-p", "no:cacheprovider", "-p", "tests.suite.plugin", "--notes", str(notes))
        return (sys.executable, "-m", "pytest", "-q", "-rN", "-o", "console_output_style=classic", *noting, *options, *self.tests)


_MAKE = ("make", "--no-print-directory")

_DOWNLOAD_THEN_COMPILE = """
make --no-print-directory "$0" || exit
{ echo 19 >/proc/self/autogroup; chrt --idle --pid 0 $$; } 2>/dev/null
exec nice -n 19 make --no-print-directory "$@"
"""
"""Only the compiler runs on processor time that no test wants: a download would miss its deadlines there.

Linux shares time between sessions first, and each part has its own.
"""


def _fetched(name: str, target: str) -> Part:
    return Part(name=f"get-{name}", program=(*_MAKE, f".setup/{target}"))


def _built(name: str, *programs: str) -> Part:
    targets = (f".setup/{name}/modules", *(f".setup/{name}/bin/{one}" for one in programs))
    return Part(name=f"build-{name}", program=("sh", "-c", _DOWNLOAD_THEN_COMPILE, *targets))


_APPARMOR = _fetched("apparmor", "apparmor_parser")
_BROWSER = _fetched("browser", "browser")
_CLIENTS = _fetched("clients", "clients")
_COSIGN = _fetched("cosign", "cosign/bin/cosign")
_KUBERNETES = _fetched("kubernetes", "kubernetes")
_KUSTOMIZE = _fetched("kustomize", "kustomize/bin/kustomize")
_MINIO = _fetched("minio", "minio/bin/minio")
_OIDC = _fetched("oidc", "oidc")
_RESTIC = _fetched("restic", "restic/bin/restic")
_RUNSC = _fetched("runsc", "runsc")
_CONTAINERD = _built("containerd", "containerd", "containerd-shim-runc-v2")
_GETH = _built("geth", "geth")
_COMETBFT = _built("cometbft", "cometbft")


def _several(processes: int | str, how: str = "worksteal") -> tuple[str, ...]:
    return "-n", str(processes), "--dist", how


def _unit(name: str, marks: str) -> Part:
    """The order of sets follows from the seed too, or a simulation would differ from run to run."""
    hashing = ("PYTHONHASHSEED", str(SEED % 2**32))
    return Part(name=name, tests=("tests/unit", "-m", marks), workers=_several("logical"), environment=(hashing,))


def _integration(folder: str, *tools: Part, workers: tuple[str, ...] = ()) -> Part:
    return Part(name=folder, tests=(f"tests/integration/{folder}",), workers=workers, tools=tools)


_SMOKE = ("tests/e2e/test_workload.py", "tests/e2e/test_audit.py")
"""One real path through everything: kubectl, the chain, the mesh, a decision on ciphertexts, containerd."""

QUICK = (
    _unit("unit", "not long"),
    Part(name="lint", program=(*_MAKE, "lint")),
    Part(name="smoke", tests=_SMOKE),
)
"""`make test`. It needs nothing but `make setup`."""

# Parts with several workers mostly wait, for blocks or a back-off, or compute on one thread half of the time.
INTEGRATION = (
    _integration("fhe", workers=_several(2, "loadfile")),
    _integration("chain", workers=_several(3)),
    _integration("cli", workers=_several(3)),
    _integration("runtime", _RUNSC, _APPARMOR),
    _integration("agent", workers=_several(3)),
    _integration("mesh", workers=_several(2)),
    _integration("services", workers=_several(3)),
    _integration("gitops", _KUSTOMIZE, workers=_several(3)),
    _integration("backups", _RESTIC, _MINIO, workers=_several(3)),
    _integration("api", _CLIENTS),
    _integration("signin", _CLIENTS, _OIDC),
    _integration("signatures", _COSIGN),
    _integration("bench", workers=_several(2, "loadfile")),
    *map(_integration, ("ceremony", "controllers", "manifest", "guardian", "suite")),
)

# A part has one cluster at a time: beside a third one, a node needs a minute to start.
REST = (
    Part(
        name="e2e",
        tests=("tests/e2e", "tests/organisations/test_members.py", *(f"--ignore={file}" for file in _SMOKE)),
        tools=(_COSIGN, _CLIENTS, _BROWSER, _OIDC),
    ),
    _unit("long", "long"),
    Part(name="upgrade", tests=("tests/upgrade",)),
    Part(name="storms", tests=("tests/storms",)),
    *INTEGRATION,
    Part(name="kubernetes", tests=("tests/kubernetes", "--ignore=tests/kubernetes/stories", "-m", "short"), tools=(_KUBERNETES,)),
    _integration("geth", _GETH, workers=_several(2, "loadfile")),
    Part(name="members-chain", tests=("tests/members_chain", "-m", "short"), tools=(_GETH, _COMETBFT)),
    Part(
        name="containerd",
        tests=("tests/integration/runtime", "-m", "short"),
        environment=(("VEIL_TEST_CONTAINERD", str(ROOT / ".setup/containerd/bin")),),
        tools=(_CONTAINERD,),
    ),
)
"""`make test-rest`. Long parts come first, so that the lanes end together, and those that wait for Go come last."""

CONFORMANCE = Part(
    name="conformance",
    tests=("tests/virtual_node/test_conformance.py",),
    tools=(_KUBERNETES, _CLIENTS, Part(name="build-image", program=(*_MAKE, "image")), _fetched("conformance", "conformance")),
)
"""The last stage of `make test-all`. CI leaves it out, because a fresh machine builds its tools for ten minutes."""

NAMED = {
    "quick": QUICK,
    "rest": REST,
    "integration": INTEGRATION,
    **{part.name: (part,) for part in (*QUICK, *REST, CONFORMANCE)},
}
"""The parts that each name on the command line stands for."""
