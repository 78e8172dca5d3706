"""What the process that serves Instances believes while its node is away."""

import os
from pathlib import Path

from veil.base.identity import Identity
from veil.host.runtime.machine.detached import ProcessId, parse_stat
from veil.host.services.carrier.process import ALONE_S, CurrentLookups
from veil.host.services.state import CarrierState, StateFile

MEMBER = Identity.generate().peer_id


class Hours:
    now_s = 1000.0

    def __call__(self) -> float:
        return self.now_s


def own() -> ProcessId:
    found = parse_stat(Path(f"/proc/{os.getpid()}/stat").read_text())
    assert found is not None
    return found


def test_beside_a_node_that_is_away_for_long_nobody_is_a_member(tmp_path: Path) -> None:
    file, hours = StateFile(tmp_path / "services.json"), Hours()
    alive, gone = (own().pid, own().start_ticks), (own().pid, own().start_ticks + 1)
    file.write(CarrierState(node=alive, members=(MEMBER,)))
    current = CurrentLookups(StateFile(tmp_path / "services.json"), hours)
    current()
    hours.now_s += 2 * ALONE_S
    current.sync()
    assert current().members == {MEMBER}, "the node runs, and has nothing new to say"
    file.write(CarrierState(node=gone, members=(MEMBER,)))
    current()
    hours.now_s += ALONE_S - 1
    current.sync()
    assert current().members == {MEMBER}
    hours.now_s += 2
    current.sync()
    assert current().members == set()
    file.write(CarrierState(node=alive, members=(MEMBER,)))
    current()
    current.sync()
    assert current().members == {MEMBER}, "it is back"
