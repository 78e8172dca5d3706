"""What the node remembers of Instances across its restarts."""

from pathlib import Path

from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.features.kubernetes_member.instances.records import PodRecord, PodRecords
from veil.model.wire.placement.rounds import InstanceStatus

ONE, OTHER = (ReplicaKey(ObjectId(bytes(range(32))), Generation(2), replica) for replica in (0, 1))


def adopted(root: Path) -> PodRecords:
    records = PodRecords(root)
    records.adopt()
    return records


def test_the_next_agent_reads_what_was_kept_and_passes_over_what_is_broken(tmp_path: Path) -> None:
    records, ended = adopted(tmp_path), PodRecord(pod="a", end=InstanceStatus(phase="Failed", exit_code=3))
    records.put(ONE, ended)
    records.put(OTHER, ended)
    records.remove(OTHER)
    (tmp_path / "broken.json").write_text("[")
    later = adopted(tmp_path)
    assert (later.keys(), later.of(ONE), later.of(OTHER)) == ({ONE}, ended, PodRecord())
