"""The network cable of one machine: cut to everybody, or to some addresses. Nobody is told; connections stay as they are."""

import subprocess

from bench.mesh.wires import Wire


class Cable:
    """Of the machine at the end of ``wire``."""

    def __init__(self, wire: Wire) -> None:
        self.wire = wire
        self._rules: list[list[str]] = []

    def cut(self, *addresses: str) -> None:
        """Nothing goes to ``addresses`` and nothing comes from them; without any, nothing at all."""
        for address in addresses or ("",):
            for chain, side in (("INPUT", "--source"), ("OUTPUT", "--destination")):
                rule = [chain, *([side, address] if address else []), "-j", "DROP"]
                self._iptables("-I", rule)
                self._rules.append(rule)

    def mend(self) -> None:
        while self._rules:
            self._iptables("-D", self._rules.pop())

    def _iptables(self, verb: str, rule: list[str]) -> None:
        command = ["ip", "netns", "exec", self.wire.namespace, "iptables", "-w", verb, *rule]
        subprocess.run(command, check=True, capture_output=True)
