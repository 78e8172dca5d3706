"""Whoever operates one organisation's machine by the pages."""

import asyncio
import signal
from pathlib import Path

from tests.organisations.pages import Block
from tests.organisations.reader import Reader, Typed
from tests.storms.machine import Machine

NODE_ENDS_S = 30.0


class Operator(Reader):
    """What is to go on running is started as a service of the machine."""

    def __init__(self, machine: Machine, programs: Path) -> None:
        super().__init__(machine.directory, programs, at=("nsenter", f"--net=/run/netns/{machine.cable.wire.namespace}"))
        self.machine = machine
        self.name = f"org-{machine.name}"

    async def type_in(self, block: Block, timeout_s: float) -> Typed:
        if ["node", "run"] not in block.commands():
            return await super().type_in(block, timeout_s)
        self.machine.service = ["bash", "-c", f". {self.home}/.session; exec {block.text}"]
        self.machine.give_power()
        self.machine.start_node()
        return Typed(0, "", "")

    async def ends_node(self) -> None:
        """As its service manager does; fails when the node does not end in time."""
        node = self.machine.process("node")
        assert node is not None, "it has ended by itself"
        node.send(signal.SIGTERM)
        await asyncio.wait_for(node.wait_gone(), NODE_ENDS_S)

    async def frees_guest_disk(self) -> None:
        """Does what the manual says after the node has left and ended."""
        typed = await self.types('if [ -e "$VEIL_DIR/share.img" ]; then umount "$VEIL_DIR/share" && rm "$VEIL_DIR/share.img"; fi')
        assert typed.code == 0, typed.err
