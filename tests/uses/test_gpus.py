"""Follows docs/how-to/use-gpus.md with made-up devices, and compares Veil with CDI's reference library on its own examples."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.gpus import device, real_node, write_file
from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.e2e.manual.sessions import File, Session, steps
from tests.waiting import eventually
from veil.host.agent.machine.cdi_files import parse
from veil.host.agent.machine.gpu_inventory import find_gpus
from veil.host.agent.machine.gpus import with_gpus
from veil.host.runtime.containerd.spec import User, runtime_spec
from veil.host.runtime.machine.userns import FIRST
from veil.host.runtime.ports import ContainerSpec

GUIDE = (ROOT / "docs/how-to/use-gpus.md").read_text()
REFERENCE = ROOT / ".setup/cdi"

CARDS = {
    "lab": ("nvidia.com/gpu", "/dev/nvidia", [("Tesla T4", "15Gi"), ("NVIDIA A100-SXM4-40GB", "40Gi")]),
    "city": ("amd.com/gpu", "/dev/dri/card", [("Instinct MI210", "64Gi")]),
}
LINK = """cd "$(sed 's/.*"bundle":"\\([^"]*\\)".*/\\1/')" && test -r config.json && ln -s /opt/cuda rootfs/usr/lib/libcuda.so.1"""


def describe(folder: Path, kind: str, prefix: str, cards: list[tuple[str, str]]) -> None:
    nodes = [{"path": f"{prefix}{n}", "hostPath": real_node(folder / f"card{n}", n)} for n in range(len(cards))]
    (folder / "library").write_text("the driver")
    write_file(
        folder / "gpus.json",
        kind,
        *(device(str(n), nodes[n], model=model, memory=memory) for n, (model, memory) in enumerate(cards)),
        device("all", *nodes),
        deviceNodes=[{"path": f"{prefix}ctl", "hostPath": real_node(folder / "control", 255)}],
        mounts=[{"hostPath": str(folder / "library"), "containerPath": path} for path in ("/opt/cuda", "/usr/lib/other.so")],
        hooks=[{"hookName": "createContainer", "path": "/bin/sh", "args": ["sh", "-c", LINK]}],
    )


@pytest.fixture
def lenders(cluster: Cluster, session: Session, tmp_path: Path) -> Iterator[None]:
    """Gives lab and city GPUs. Each takes its whole machine, or a third of two cards would be none."""
    files = {name: Path(cluster.members[name]["directory"], "node.env") for name in CARDS}
    before = {name: file.read_text() for name, file in files.items()}
    for name, file in files.items():
        describe(tmp_path / f"cdi-{name}", *CARDS[name])
        kept = [line for line in before[name].splitlines() if not line.startswith("VEIL_CAPACITY_SHARE=")]
        file.write_text("\n".join([*kept, f"VEIL_CDI_DIRS={tmp_path}/cdi-{name}", ""]))
    cluster.dev("stop")
    cluster.dev("start")
    yield
    session.run("kubectl delete jobs --all")
    for name, file in files.items():
        session.run("veil lend gpus=0", name)
        file.write_text(before[name])
    cluster.dev("stop")
    cluster.dev("start")


@pytest.mark.timeout(1800)  # the cluster restarts twice
@pytest.mark.usefixtures("lenders")
def test_a_guest_gets_the_gpu_that_it_asks_for(cluster: Cluster, session: Session) -> None:
    assert session.run("veil lend gpus=1", "city").code == 0
    session.follow(GUIDE)
    (train,) = (step.text for step in steps(GUIDE) if isinstance(step, File))

    def apply(name: str, wish: str, resource: str = "nvidia.com/gpu") -> None:
        text = train.replace("train", name).replace("veil.dev/gpu-memory: 24Gi", wish).replace("nvidia.com/gpu", resource)
        script = "ls /dev/nvidia? /dev/dri/card? 2>/dev/null; cat /proc/self/uid_map /usr/lib/libcuda.so.1"
        session.save(File("job.yaml", text.replace("ls /dev/nvidia* /usr/lib/libcuda*", script)))
        assert session.run("veil apply -f job.yaml").code == 0

    def output(name: str) -> list[str]:
        eventually(lambda: "the driver" in session.run(f"veil logs job/{name}").out, timeout_s=180, every_s=3, what=f"{name} ran")
        return session.run(f"veil logs job/{name}").out.split()[:3]

    apply("huge", "veil.dev/gpu-memory: 48Gi")
    apply("again", "veil.dev/gpu-model: H100, a100")
    assert output("again") == ["/dev/nvidia1", "0", str(FIRST)], "the Job that has ended has given its GPU back"
    apply("radeon", "veil.dev/gpu-memory: 48Gi", "amd.com/gpu")
    assert output("radeon") == ["/dev/dri/card0", "0", str(FIRST)]
    why = session.run("veil why job/huge").out
    print(why)
    assert "NoNodeFits" in why or "CapacityShort" in why, "only another vendor's GPU has that much memory"
    assert "unchanged" in session.run("veil apply -f job.yaml").out
    public = session.run("kubectl get nodes,jobs --all-namespaces -o json", "city").out
    assert '"name": "lab"' in public
    assert not [word for word in ("Tesla T4", "A100-SXM4", "H100, a100") if word in public]


def test_the_specifications_bad_examples_are_refused() -> None:
    examples = sorted(REFERENCE.glob("bad/*.json"))
    assert examples, "run `make .setup/cdi`"
    for example in examples:
        with pytest.raises(ValueError, match=r"missing required field|line 1|Expected"):
            parse(example.read_text())


@pytest.mark.parametrize("name", ["minimal", "spec-example"])
def test_the_specifications_examples_change_a_container_as_the_reference_library_does(name: str, tmp_path: Path) -> None:
    example = json.loads((REFERENCE / f"good/{name}.json").read_text())
    assert parse(json.dumps(example)).kind == "vendor.com/device"
    edits = [example.get("containerEdits", {}), *(entry["containerEdits"] for entry in example["devices"])]
    for number, node in enumerate(node for edit in edits for node in edit.get("deviceNodes", ())):
        node["hostPath"] = real_node(tmp_path / f"node{number}", number)
    for mount in edits[0].get("mounts", ()):
        mount["hostPath"] = "/bin/true"
    for hook in edits[0].get("hooks", ()):
        hook["path"] = "/bin/true"
    (tmp_path / "example.json").write_text(json.dumps(example | {"kind": "vendor.com/gpu", "cdiVersion": "0.6.0"}))
    spec, user = ContainerSpec(id="a", image="a", command=("a",), stdout=tmp_path, stderr=tmp_path), User(7, 8)
    inventory = find_gpus([tmp_path], nvml=list)
    assert inventory.problems == ()
    ours = runtime_spec(with_gpus(spec, inventory.gpus), {}, user, "/a")
    plain = json.dumps(runtime_spec(spec, {}, user, "/a")).encode()
    theirs = subprocess.run(
        [REFERENCE / "inject", tmp_path, inventory.gpus[0].name], input=plain, capture_output=True, check=True
    )
    assert compared(ours) == compared(json.loads(theirs.stdout))


def compared(spec: dict[str, Any]) -> dict[str, Any]:
    """Leaves out what Veil adds: a mount's type and options, a node's mode, and a hook's own name and PATH."""
    return {
        "env": spec["process"]["env"],
        "nodes": [{field: value for field, value in node.items() if field != "fileMode"} for node in spec["linux"]["devices"]],
        "rules": spec["linux"]["resources"]["devices"],
        "mounts": {mount["destination"]: mount["source"] for mount in spec["mounts"]},
        "hooks": {stage: [hook["path"] for hook in hooks] for stage, hooks in spec.get("hooks", {}).items()},
    }
