"""Explains the reasons of a node's condition BlocksCome."""

from veil.model.manifest.values.standstill import WORKLOADS_GO_ON, WORKLOADS_WAIT

_RESTART = "Have the silent organisation start its machine. `veil doctor` says what else helps."

STANDSTILL: dict[str, tuple[str, str]] = {
    WORKLOADS_GO_ON: ("The chain makes no blocks. Workloads go on through the state channel.", _RESTART),
    WORKLOADS_WAIT: ("The chain makes no blocks, so nothing can be applied and no replica moves.", _RESTART),
}
