"""A simulated cluster that rotates to a key epoch with sealed marks and another committee while its workloads run."""

from tests.unit.secrecy.placement.simulator.doubles import key_epoch_of
from tests.unit.secrecy.placement.simulator.world import World


class RotatingWorld(World):
    """The second epoch is active from ``rotates_s`` on. Each node adopts it when it next reads the chain."""

    def __init__(self, seed, *, rotates_s, **more):
        super().__init__(seed, sealed=False, **more)
        self.rotates_s = rotates_s
        first = self.key_epoch
        self.epochs[2] = key_epoch_of(self.peers[-len(first.committee) :], first.threshold, epoch=2, sealed=True)
        self.demands = [workload.demand_in(self.epochs[2]) for workload in self.workloads]
        for workload in self.workloads:
            self.blobs |= workload.blobs

    def read(self, node, life):
        if node.core is not None and self.now - self.began >= self.rotates_s and node.view.epoch is self.key_epoch:
            node.view.add(*self.demands)
            node.adopt(self.epochs[2])
        super().read(node, life)
