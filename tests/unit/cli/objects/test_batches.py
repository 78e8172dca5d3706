"""Many objects in one command: several on their way at a time, and told as if they had gone one after the other."""

import asyncio
import json
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from subprocess import PIPE
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.unit.cli.invocation import Veil
from tests.unit.client.signs_of_life import wait_long_for_signs_of_life
from tests.waiting import ENOUGH_S, until
from veil.base.types import Obj
from veil.cli.objects import batches
from veil.cli.objects.batches import AT_ONCE, FAILURES_IN_A_ROW_MAX
from veil.client.blocking import BlockingClient
from veil.cluster.chain.standstill import Standstill
from veil.errors import (
    ChainUnavailable,
    Conflict,
    DeadlineExceeded,
    Forbidden,
    MeshUnavailable,
    NotSeenYet,
    PartlyDone,
    VeilError,
)
from veil.secrecy.objects.canonical import Admitted

NAMES = [f"w{number:02}" for number in range(AT_ONCE + 8)]


def manifest(directory: Path, objects: Sequence[dict[str, Any]]) -> str:
    path = directory / "many.yaml"
    path.write_text(yaml.safe_dump_all(objects))
    return str(path)


def applied(served: FakeNode) -> list[str]:
    return [obj["metadata"]["name"] for obj in served.writer.applied]


def told(names: Sequence[str], what: str) -> str:
    return "".join(f"workload.veil.dev/{name} {what}\n" for name in names)


@pytest.fixture
def slow_first(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The earlier an object stands in the file, the longer it takes. Gives how many were on their way at each beginning."""
    beside: list[int] = []
    on_their_way: set[str] = set()
    apply = served.writer.apply

    async def slowly(wanted: Admitted, live: Obj | None) -> Obj:
        name = wanted.parts.name
        on_their_way.add(name)
        beside.append(len(on_their_way))
        await served.writer.hold.wait()
        await asyncio.sleep(0.01 * (len(NAMES) - NAMES.index(name)) if name in NAMES else 0.05)
        on_their_way.discard(name)
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", slowly)
    return beside


async def test_what_kubectl_would_read_otherwise_is_told(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    path = tmp_path / "modes.yaml"
    path.write_text(yaml.safe_dump(a_workload("modes")) + "# \n")
    path.write_text(path.read_text().replace("metadata:\n", "metadata:\n  annotations: {mode: 0644}\n"))
    done = await veil("apply", "-f", str(path))
    assert done.code == 0, done.err
    assert f"warning: {path}:" in done.err
    assert applied(served) == ["modes"]


@pytest.mark.long(in_ci=True)
async def test_they_go_together_and_are_told_in_their_order(
    veil: Veil, served: FakeNode, tmp_path: Path, slow_first: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    apply = served.writer.apply

    async def first_ends_late(wanted: Admitted, live: Obj | None) -> Obj:
        if wanted.parts.name == NAMES[0]:
            await until(lambda: served.writer.applied)
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", first_ends_late)
    served.writer.hold.clear()
    path = manifest(tmp_path, [a_workload(name) for name in NAMES])
    applying = asyncio.create_task(veil("apply", "-f", path))
    await until(lambda: max(slow_first, default=0) > AT_ONCE // 2)
    served.writer.hold.set()
    assert await applying == (0, told(NAMES, "created"), "")
    assert AT_ONCE // 2 < max(slow_first) <= AT_ONCE
    assert applied(served) != NAMES, "the test wants them to end in another order"
    assert await veil("delete", "-f", path) == (0, told(NAMES[::-1], "deleted"), "")


async def test_a_namespace_is_there_before_what_is_in_it(
    veil: Veil, served: FakeNode, tmp_path: Path, slow_first: list[int]
) -> None:
    objects = [a_workload(name) for name in NAMES[:3]]
    for obj in objects:
        obj["metadata"]["namespace"] = "shop"
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "shop"}, "spec": {}}
    path = manifest(tmp_path, [*objects, namespace])
    assert (await veil("apply", "-f", path)).out == "namespace.veil.dev/shop created\n" + told(NAMES[:3], "created")
    assert applied(served)[0] == "shop"
    assert (await veil("delete", "-f", path)).out == told(NAMES[2::-1], "deleted") + "namespace.veil.dev/shop deleted\n"


async def test_what_a_workload_needs_is_there_before_it_and_goes_together(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else each kind would wait for a block of its own."""
    all_needed, apply = asyncio.Barrier(3), served.writer.apply

    async def for_all_needed(wanted: Admitted, live: Obj | None) -> Obj:
        if wanted.parts.kind != "Workload":
            async with asyncio.timeout(60):
                await all_needed.wait()
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", for_all_needed)
    needed: list[dict[str, Any]] = [
        {"kind": "ConfigMap", "data": {"a": "b"}},
        {"kind": "Secret", "stringData": {"a": "b"}},
        {"kind": "Service", "spec": {"ports": [{"port": 80}], "selector": {"app": "web"}}},
    ]
    needed = [{"apiVersion": "v1", "metadata": {"name": one["kind"].lower()}, **one} for one in needed]
    done = await veil("apply", "-f", manifest(tmp_path, [a_workload("web"), *needed]))
    assert done.code == 0, done.err
    assert (sorted(applied(served)[:3]), applied(served)[3:]) == (["configmap", "secret", "service"], ["web"])


async def test_the_same_object_twice_goes_twice(veil: Veil, tmp_path: Path, slow_first: list[int]) -> None:
    one, two = tmp_path / "one.yaml", tmp_path / "two.yaml"
    one.write_text(yaml.safe_dump(a_workload("w00", replicas=1)))
    two.write_text(yaml.safe_dump(a_workload("w00", replicas=2)))
    out = (await veil("apply", "-f", str(one), "-f", str(two))).out
    assert out == "workload.veil.dev/w00 created\nworkload.veil.dev/w00 configured\n"


@pytest.fixture
def failing(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> dict[str, list[VeilError]]:
    """What becomes of the next writes of an object, by its name."""
    errors: dict[str, list[VeilError]] = {}
    apply = served.writer.apply

    async def fail(wanted: Admitted, live: Obj | None) -> Obj:
        if errors.get(wanted.parts.name):
            raise errors[wanted.parts.name].pop(0)
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", fail)
    return errors


@pytest.mark.long(in_ci=True)
async def test_a_failure_keeps_no_other_object_back_and_is_named(
    veil: Veil, tmp_path: Path, failing: dict[str, list[VeilError]]
) -> None:
    away = ChainUnavailable("no RPC endpoint answers", hint="start the chain")
    failing |= {"w03": [away, away], "w35": [Conflict("somebody was faster")]}
    path, rest = manifest(tmp_path, [a_workload(name) for name in NAMES]), [name for name in NAMES if name not in failing]
    code, out, err = await veil("apply", "-f", path)
    assert (code, out) == (1, told(rest, "created"))
    for said in ("Workload w03 failed:\nerror: no RPC endpoint answers\n", "Workload w35 failed:\nerror: somebody was faster\n"):
        assert f"applying {said}" in err
    assert f"error: 2 of {len(NAMES)} were not applied: Workload w03, Workload w35\n" in err
    again = await veil("apply", "-f", path)
    assert (again.code, again.err) == (0, "")
    assert sorted(again.out.splitlines()) == sorted((told(rest, "unchanged") + told([*failing], "created")).splitlines())


@pytest.mark.long(in_ci=True)
async def test_what_was_slow_for_a_moment_fails_nothing(veil: Veil, tmp_path: Path, failing: dict[str, list[VeilError]]) -> None:
    failing |= {name: [MeshUnavailable("busy")] for name in NAMES[:8]}
    path = manifest(tmp_path, [a_workload(name) for name in NAMES])
    assert await veil("apply", "-f", path) == (0, told(NAMES, "created"), "")


async def test_what_is_partly_done_is_not_repeated_and_not_called_failed(
    veil: Veil, tmp_path: Path, failing: dict[str, list[VeilError]]
) -> None:
    failing["w00"] = [PartlyDone("it is stored, but a later step failed")]
    code, _, err = await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in NAMES[:2]]))
    assert code == 2
    assert "error: of 1 it is not known whether they were applied: Workload w00" in err


async def test_the_same_warning_is_printed_once(veil: Veil, tmp_path: Path) -> None:
    objects: list[dict[str, Any]] = [a_workload(name) for name in NAMES[:5]]
    for obj in objects:
        del obj["spec"]["template"]["network"]
    done = await veil("apply", "-f", manifest(tmp_path, objects))
    assert (done.code, done.err.count("warning: "), done.err.count("spec.template.network")) == (0, 1, 1)


@pytest.mark.long(in_ci=True)
async def test_when_all_fails_it_ends_and_names_what_was_not_begun(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun: list[str] = []

    async def away(wanted: Admitted, live: Obj | None) -> Obj:
        begun.append(wanted.parts.name)
        raise ChainUnavailable("no RPC endpoint answers")

    monkeypatch.setattr(served.writer, "apply", away)
    names = [f"n{number:03}" for number in range(6 * AT_ONCE)]
    code, out, err = await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in names]))
    assert (code, out) == (2, "")
    assert FAILURES_IN_A_ROW_MAX <= len(begun) < FAILURES_IN_A_ROW_MAX + AT_ONCE
    (last,) = [line for line in err.splitlines() if line.startswith(f"error: {len(names)} of {len(names)} were not applied: ")]
    assert {word.strip(",") for word in last.split()} >= set(names)
    assert err.endswith("hint: repeat the command: objects that were applied stay unchanged\n")


async def test_nothing_is_begun_in_a_namespace_that_is_not_there(
    veil: Veil, served: FakeNode, tmp_path: Path, failing: dict[str, list[VeilError]]
) -> None:
    workload: dict[str, Any] = a_workload("web")
    workload["metadata"]["namespace"] = "shop"
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "shop"}, "spec": {}}
    failing["shop"] = [Forbidden("it belongs to another account")]
    code, out, err = await veil("apply", "-f", manifest(tmp_path, [namespace, workload]))
    assert (code, out, applied(served)) == (1, "", [])
    assert "2 of 2 were not applied: Namespace shop, Workload web" in err


async def test_what_may_be_stored_is_not_called_lost(veil: Veil, tmp_path: Path, failing: dict[str, list[VeilError]]) -> None:
    late = DeadlineExceeded("transaction 0xab is not mined after 60 s")
    failing |= {"w00": [late, late], "w01": [NotSeenYet("Workload w01 is stored, and this node has not read it yet")]}
    code, out, err = await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in NAMES[:3]]))
    assert (code, out) == (2, told(["w01", "w02"], "created"))
    assert "warning: Workload w01 is stored, and this node has not read it yet\n" in err
    assert "error: of 1 it is not known whether they were applied: Workload w00\n" in err


async def test_people_see_how_many_are_done(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one takes long."""
    shown: list[str] = []

    @contextmanager
    def progress(text: str) -> Iterator[Callable[[str], None]]:
        yield shown.append

    apply = served.writer.apply

    async def first_waits(wanted: Admitted, live: Obj | None) -> Obj:
        while wanted.parts.name == "w00" and not any("(2 of 3 applied)" in text for text in shown):
            await asyncio.sleep(0.01)
        return await apply(wanted, live)

    monkeypatch.setattr(batches, "progress", progress)
    monkeypatch.setattr(batches, "LOOK_S", 0.05)
    monkeypatch.setattr(served.writer, "apply", first_waits)
    assert (await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in NAMES[:3]]))).code == 0
    assert "applying Workload w00 (2 of 3 applied)" in shown


SHOWS_PROGRESS_IN_A_FILE = """
from contextlib import nullcontext
from veil.cli.main import main
from veil.cli.objects import batches
shown = open("progress", "a")
batches.progress = lambda about: nullcontext(lambda text: print(text, file=shown, flush=True))
main()
"""
"""`veil`, of which the test can see how many answers it has."""


@pytest.mark.long(in_ci=True)
async def test_an_interruption_tells_what_was_done_and_waits_for_nobody(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply = served.writer.apply

    async def most(wanted: Admitted, live: Obj | None) -> Obj:
        if wanted.parts.name == "w01":
            await asyncio.Event().wait()
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", most)
    path = manifest(tmp_path, [a_workload(name) for name in NAMES[:4]])
    command = [sys.executable, "-c", SHOWS_PROGRESS_IN_A_FILE, "apply", "-f", path]
    shown, pipe = tmp_path / "progress", asyncio.subprocess.PIPE
    shown.touch()
    process = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=pipe, cwd=tmp_path)
    await until(lambda: "w01 (3 of 4 applied)" in shown.read_text())
    async with asyncio.timeout(ENOUGH_S):
        process.send_signal(signal.SIGINT)
        out, err = await process.communicate()
    assert (process.returncode, out.decode()) == (130, told(["w00", "w02", "w03"], "created"))
    assert err == b"the node goes on with the requests that it has received: `veil get` shows their outcome\n\n"


async def test_each_has_the_time_that_all_take_one_after_the_other(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A busy node that answers them in turn is not away."""
    monkeypatch.setitem(BlockingClient.__init__.__kwdefaults__, "answer_timeout_s", 0.5)
    wait_long_for_signs_of_life(monkeypatch)
    turn, apply = asyncio.Lock(), served.writer.apply

    async def in_turn(wanted: Admitted, live: Obj | None) -> Obj:
        async with turn:
            await asyncio.sleep(0.4)
            return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", in_turn)
    names = NAMES[:5]
    assert await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in names])) == (0, told(names, "created"), "")


JSONSCHEMA = {"jsonschema", "attr", "attrs", "idna", "jsonpointer", "jsonschema_specifications", "referencing", "rpds"}
APPLY_LIBRARIES = {"cbor2", "click", "msgspec", "typing_extensions", "veil", "yaml", *JSONSCHEMA}
"""All that `veil apply` may import beside the standard library. Imports are most of its time."""

NOT_FOR_APPLY = {"asyncio", "concurrent", "logging", "multiprocessing", "sqlite3", "subprocess", "urllib.request"}

ON_A_TERMINAL = """
import json, sys
before = set(sys.modules)
from veil.cli.main import run
from veil.cli.objects import batches
batches.LOOK_S, sys.stderr.isatty = 60, lambda: True
code = run(sys.argv[1:])
print(json.dumps([code, [name for name in sys.modules.keys() - before if getattr(sys.modules[name], "__file__", None)]]))
"""


async def test_applying_loads_only_what_it_needs(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    path = manifest(tmp_path, [a_workload(name) for name in NAMES[:2]])
    process = await asyncio.create_subprocess_exec(sys.executable, "-c", ON_A_TERMINAL, "apply", "-f", path, stdout=PIPE)
    code, loaded = json.loads((await process.communicate())[0].splitlines()[-1])
    assert code == 0
    assert {name.partition(".")[0] for name in loaded} - sys.stdlib_module_names <= APPLY_LIBRARIES
    assert NOT_FOR_APPLY & set(loaded) == set()
    packages = {tuple(name.split(".")[1:3]) for name in loaded if name.count(".") > 2 and name.startswith("veil.")}
    assert {part for part, _ in packages} == {"cli", "client", "model", "base"}
    assert {room for part, room in packages if part in ("model", "base")} == {
        "kube_rules",
        "manifest",
        "outbound",
        "output",
        "released",
        "wire",
    }


async def test_a_refused_second_try_leaves_the_first_one_unknown(
    veil: Veil, tmp_path: Path, failing: dict[str, list[VeilError]]
) -> None:
    refusal = Standstill(7).refusal()
    failing |= {"w00": [DeadlineExceeded("transaction 0xab was sent"), refusal], "w01": [refusal]}
    _, _, err = await veil("apply", "-f", manifest(tmp_path, [a_workload(name) for name in NAMES[:3]]))
    assert "1 of 3 were not applied: Workload w01; of 1 it is not known whether they were applied: Workload w00" in err
