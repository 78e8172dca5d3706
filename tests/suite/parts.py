"""The parts of the suite, the tools that each needs, and the stages `quick`, `rest` and `slow`.

CI runs the first two stages, and `make proofs` all three. To take a part out of CI, move its line from REST to SLOW. To take out
a file or a test, name it in the part's ``slow``.
"""

import os
from dataclasses import replace
from pathlib import Path

from tests.seeds import SEED
from tests.suite.lanes import LANES
from tests.suite.part import Part

ROOT = Path(__file__).parents[2]

_MAKE = ("make", "--no-print-directory")


def _fetched(name: str, target: str) -> Part:
    return Part(name=f"get-{name}", program=(*_MAKE, f".setup/{target}"))


def _built(name: str, *programs: str) -> Part:
    return Part(name=f"build-{name}", program=(*_MAKE, *(f".setup/{name}/bin/{program}" for program in programs)))


_APPARMOR = _fetched("apparmor", "apparmor_parser")
_BROWSER = _fetched("browser", "browser")
_CLIENTS = _fetched("clients", "clients")
_COSIGN = _fetched("cosign", "cosign/bin/cosign")
_KUBERNETES = _fetched("kubernetes", "kubernetes")
_KUSTOMIZE = _fetched("kustomize", "kustomize/bin/kustomize")
_SOPS = _fetched("sops", "sops/bin/sops")
_MINIO = _fetched("minio", "minio/bin/minio")
_OIDC = _fetched("oidc", "oidc")
_RELEASED = _fetched("released", "released")
_RESTIC = _fetched("restic", "restic/bin/restic")
_RUNSC = _fetched("runsc", "runsc")
_SPIN = _fetched("spin", "spin")
_SQUID = _fetched("squid", "squid")
_CONTAINERD = _built("containerd", "containerd", "containerd-shim-runc-v2")
_GETH = _built("geth", "geth")
_COMETBFT = _built("cometbft", "cometbft")
_PORCUPINE = Part(name="build-porcupine", program=(*_MAKE, ".setup/porcupine/check"))
_CONFORMANCE = _fetched("conformance", "conformance")
_IMAGE = Part(name="build-image", program=(*_MAKE, "image"))


def _several(processes: int, how: str = "worksteal") -> tuple[str, ...]:
    return ("-n", str(processes), "--dist", how) if processes > 1 else ()


_SECOND_HALF = tuple(f"tests/unit/{folder}" for folder in ("secrecy", "bench", "cluster/mesh", "host/agent", "cli"))
"""These folders and `lint` together take as long as all other unit tests."""


def _unit(name: str, marks: str) -> tuple[Part, Part]:
    """Returns a half for each lane. Workers of xdist would each collect all tests, and build what the tests of a file share.

    The order of sets follows from the seed too, or a simulation would differ from run to run.
    """
    first = Part(
        name=f"{name}-1",
        tests=("tests/unit", *(f"--ignore={folder}" for folder in _SECOND_HALF), "-m", marks),
        workers=_several(len(os.sched_getaffinity(0)) // LANES),
        environment=(("PYTHONHASHSEED", str(SEED % 2**32)),),
        own_network=True,
    )
    return first, replace(first, name=f"{name}-2", tests=(*_SECOND_HALF, "-m", marks))


_ON_THE_MACHINES_NETWORK = {"agent", "bench", "guardian", "mesh", "runtime", "services", "suite"}
"""These tests make networks themselves, and the guardian looks in the machine's for what a killed run left."""


def _integration(folder: str, *tools: Part, workers: tuple[str, ...] = (), slow: tuple[str, ...] = ()) -> Part:
    path = f"tests/integration/{folder}"
    return Part(
        name=folder,
        tests=(path,),
        workers=workers,
        tools=tools,
        own_network=folder not in _ON_THE_MACHINES_NETWORK,
        slow=tuple(f"{path}/{name}" for name in slow),
    )


_UNIT = _unit("unit", "not long")
_SAMPLED = _unit("long", "long and sampled")
_UNSAMPLED = _unit("slow-long", "long and not sampled")


def _end_to_end(name: str, kind: str, *tests: str) -> Part:
    """``kind`` is that of the cluster which the tests share (tests/e2e/cluster/names.py)."""
    tools = (_COSIGN, _CLIENTS, _BROWSER, _OIDC, _KUSTOMIZE, _SOPS)
    return Part(name=name, tests=tests, environment=(("VEIL_TEST_CLUSTER", kind),), tools=tools, has_cluster=True)


_SMOKE = ("test_hello_runs_and_goes", "test_containerd_runs_a_replica_apart_from_the_machine", "test_kubectl_lists_and_scales")
"""One real path through everything: kubectl, the chain, the mesh, a decision on ciphertexts, containerd."""

QUICK = (
    Part(name="lint", program=(*_MAKE, "lint-sources")),
    *_UNIT,
    Part(name="smoke", tests=tuple(f"tests/e2e/test_workload.py::{name}" for name in _SMOKE), has_cluster=True),
)
"""`make test`. It needs nothing but `make setup`."""

_SLOW_CHAIN = (
    "test_contracts.py::test_forge_finds_nothing_in_a_short_run_of_what_is_committed",
    "test_calls.py::test_how_many_blocks_are_searched_at_once_is_learnt",
    *("test_first_sync.py", "test_storms.py"),
)
_SLOW_E2E = (
    "tests/e2e/test_gitops.py::test_the_next_home_node_goes_on_where_one_was_killed",
    "tests/e2e/founded/test_marked_words.py",
    "tests/e2e/founded/test_rollback.py",
    "tests/e2e/test_busy_machine.py",
    "tests/e2e/test_restart.py",
    "tests/e2e/test_down.py",
    "tests/e2e/test_faults.py::test_a_killed_coordinators_round_ends_with_one_binding",
    "tests/e2e/test_faults.py::test_without_the_chain_containers_stay_and_the_user_is_told",
    "tests/e2e/test_clients.py::test_a_busy_workload_grows_and_shrinks_when_idle",
    "tests/e2e/test_drain.py::test_an_evicted_pod_with_one_try_fails_and_runs_nowhere_else",
    "tests/e2e/placement/test_apart.py",
    "tests/e2e/placement/test_takeovers.py::test_a_job_s_replicas_follow_each_other_in_one_place",
    "tests/e2e/manual/test_guides.py",
    "tests/e2e/data/steps",
    "tests/e2e/data/test_life_of_a_source.py",
    "tests/e2e/data/test_study.py",
    "tests/e2e/test_faults.py::test_a_killed_nodes_containers_are_adopted",
)
_SLOW_FHE = (
    *("test_joint_epoch.py", "test_key_randomness.py", "test_keyset.py", "test_malformed.py", "test_reference_plan.py"),
    *("test_sealed_marks.py", "test_sizes.py", "test_top.py"),
)
_SLOW_GITOPS = ("test_hosts.py", "test_large.py", "test_https.py::test_a_list_of_refs_that_is_very_long_holds_up_nobody_else")

# Parts with several workers mostly wait, for blocks or a back-off, or compute on one thread half of the time.
REST = (
    *_SAMPLED,
    _integration("runtime", _RUNSC, _APPARMOR, slow=("test_containerd_faults.py", "test_unpacked_size.py")),
    _integration("chain", workers=_several(3), slow=_SLOW_CHAIN),
    _integration("fhe", _RELEASED, workers=_several(2, "loadfile"), slow=_SLOW_FHE),
    Part(name="models", tests=("tests/models",), tools=(_SPIN,)),
    _integration("api", _CLIENTS),
    _integration("agent", workers=_several(3), slow=("test_containerd_sharing.py", "test_kill_orders.py", "test_soak.py")),
    _integration("cli", workers=_several(2), slow=("test_how_to_govern_together.py",)),
    _integration("mesh", workers=_several(2), slow=("test_floods.py", "test_nat.py")),
    _integration("gitops", _KUSTOMIZE, _CLIENTS, _SOPS, workers=_several(3), slow=_SLOW_GITOPS),
    Part(name="histories", tests=("tests/histories",), tools=(_PORCUPINE, _RELEASED)),
    _integration("signin", _CLIENTS, _OIDC),
    _integration("backups", _RESTIC, _MINIO, workers=_several(3)),
    _integration("services", workers=_several(3)),
    _integration("signatures", _COSIGN),
    Part(name="proxy", tests=("tests/proxy",), tools=(_SQUID,), own_network=True),
    _integration("controllers"),
    _integration("ceremony", slow=("test_joint.py",)),
    _integration("suite"),
    _integration("guardian"),
    _integration("manifest"),
    _integration("kube_rules"),
    replace(_end_to_end("e2e", "founded", "tests/e2e", "-m", "not plain"), slow=_SLOW_E2E),
    Part(name="upgrade", tests=("tests/upgrade/test_upgrade.py",), tools=(_RELEASED,), has_cluster=True),
)
"""`make test-rest`. Long parts come first, so that the lanes end together."""

SLOW = (
    *_UNSAMPLED,
    _integration("geth", _GETH, workers=_several(2, "loadfile")),
    Part(
        name="containerd",
        tests=("tests/integration/runtime", "-m", "short"),
        environment=(("VEIL_TEST_CONTAINERD", str(ROOT / ".setup/containerd/bin")),),
        tools=(_CONTAINERD,),
    ),
    replace(_integration("bench", _RELEASED), has_cluster=True),
    _end_to_end("e2e-plain", "plain", "tests/e2e", "--ignore=tests/e2e/founded", "tests/organisations/test_members.py"),
    Part(name="storms", tests=("tests/storms",), has_cluster=True),
    Part(
        name="older-releases",
        tests=("tests/upgrade", "--ignore=tests/upgrade/test_upgrade.py"),
        tools=(_RELEASED,),
        has_cluster=True,
    ),
    Part(
        name="members-chain", tests=("tests/members_chain", "-m", "short"), tools=(_GETH, _COMETBFT, _RELEASED), has_cluster=True
    ),
    Part(
        name="kubernetes",
        tests=("tests/kubernetes", "--ignore=tests/kubernetes/stories", "-m", "short"),
        tools=(_KUBERNETES,),
        has_cluster=True,
    ),
    Part(
        name="conformance",
        tests=("tests/virtual_node/test_conformance.py",),
        tools=(_KUBERNETES, _CLIENTS, _IMAGE, _CONFORMANCE),
        has_cluster=True,
    ),
)
"""`make test-slow`, together with all that parts name as ``slow``."""

_LEFT_OUT = tuple(part.slow_part() for part in (*QUICK, *REST, *SLOW) if part.slow)
ALL = (*QUICK, *REST, *SLOW, *_LEFT_OUT)

NAMED = {
    "quick": QUICK,
    "rest": REST,
    "slow": (*SLOW, *_LEFT_OUT),
    "unit": _UNIT,
    "long": (*_SAMPLED, *_UNSAMPLED),
    "integration": tuple(
        part
        for part in ALL
        if part.tests and part.tests[0].startswith("tests/integration/") and not {_GETH, _CONTAINERD} & {*part.tools}
    ),
    **{part.name: (part,) for part in ALL},
}
"""The parts that each name on the command line stands for."""
