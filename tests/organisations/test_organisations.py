"""Three organisations on three machines, and a fourth that joins, by the manual alone (`make test-organisations`)."""

import asyncio
import json
import os
import re
import shutil
import signal
from dataclasses import replace
from pathlib import Path

import pytest

from tests.organisations.dealers import Terminal, all_succeed, put_together
from tests.organisations.leftovers import left_behind
from tests.organisations.operator import Operator
from tests.organisations.organisations import CEREMONY, NODE, PATIENCE_S, REGISTRY, UPKEEP, Organisations
from tests.organisations.pages import blocks
from tests.readiness import until_ready
from tests.storms.cluster import machines
from tests.waiting import until
from veil.secrecy.ceremony.post.shelf import PostShelf

RUNS = 2
"""The fewest of which one is checked. The first epoch is made in so many runs, and the second by twins."""

DELAY_S = 30 * 24 * 3600
"""Longer than a new registry's timelock and its unbonding period."""


@pytest.mark.timeout(2400)
def test_by_the_manual_alone(programs: Path) -> None:
    with machines("abcdz") as cluster:  # the first three found the cluster; the last has a tiny disk, of which it lends nothing
        story = Story(replace(cluster, machines=cluster.machines[:-1]), programs)
        asyncio.run(story.tell())
        directory = cluster.directory
    assert not left_behind(directory)
    typed = {str(block) for page in (REGISTRY, NODE, CEREMONY) for block in blocks(page) if block.typed}
    assert typed <= {str(block) for operator in story.operators for block in operator.followed}, "blocks that nobody has typed"


class Story(Organisations):
    async def tell(self) -> None:
        await self.have_machines()
        self.begin()
        for part in (self.founding, self.reading, self.joining, self.rotating, self.dying, self.leaving, self.upgrading):
            self.say(part.__name__)
            await part()

    async def founding(self) -> None:
        """From nothing to a workload that runs on three machines."""
        a, b, c, _ = self.operators
        await self.deploy()
        await self.join(a, b, c)
        await self.collect_classes(a, b, c)
        await self.dealing_alone()
        await self.waiting_in_vain()
        await self.dealing_jointly()
        await a.follow(CEREMONY, "4. Publish it", timeout_s=600)
        shown = json.loads((await a.types("veil key show 1 -o json")).out)
        assert (shown["runs"], set(shown["dealers"])) == (RUNS, {self.peers[one] for one in (a, b, c)})
        self.say("the keys are there")
        a.knows(
            HOMES=", ".join(self.peers[one] for one in (a, b, c)),
            FRIENDS=", ".join(f'"{self.accounts[one]}"' for one in (b, c)),
        )
        await a.follow(NODE, "5. Run something")
        self.say(f"up after {self.took_s:.0f} s; the load is {os.getloadavg()[0]:.1f}")
        await self.runs_on(a, b, c)

    async def dealing_alone(self) -> None:
        """The page's short variant. Its epoch is not published."""
        a = self.operators[0]
        terminal = Terminal.following(a, "With one dealer")
        await terminal.ends_with(0)
        assert "this machine is the only dealer" in terminal.shown
        shutil.rmtree(a.home / "epoch-1")

    async def waiting_in_vain(self) -> None:
        """One dealer begins, the others do not come, and it gives up."""
        a, b, c, _ = self.operators
        terminal = Terminal.following(a, "3. Hold it", "--timeout", "3s")
        await terminal.ends_with(2)
        error = terminal.shown.partition("error:")[2]
        assert (b.name in error, c.name in error) == (True, True), error
        assert "epoch 1 given up" in await a.follow(CEREMONY, "Start again")
        self.say("the missing dealers were named")

    async def dealing_jointly(self) -> None:
        """One dealer's command is killed in the second run, and another's is interrupted. Both type the same again."""
        a, b, c, _ = self.operators
        at_a, at_b, at_c = (Terminal.following(one, "3. Hold it", f"--runs={RUNS}", "-o", "json") for one in (a, b, c))
        await at_b.until_it_shows(f"run 1 of {RUNS}")
        await self.until_it_posts(b)
        at_b.send(signal.SIGKILL)
        await at_b.ends_with(-signal.SIGKILL)
        at_c.send(signal.SIGINT)
        await at_c.ends_with(130)
        assert "run the same command to resume" in at_c.shown
        self.say("one command is killed, and one is interrupted")
        again = [Terminal.following(one, "3. Hold it", f"--runs={RUNS}", "-o", "json") for one in (b, c)]
        digests = {json.loads(said)["digest"] for said in await all_succeed([at_a, *again])}
        assert digests == {(one.home / "epoch-1" / "key-epoch").read_text().strip() for one in (a, b, c)}
        assert len(digests) == 1
        self.say(f"the ceremony is over:\n{at_a.shown}\n{again[0].shown}")

    async def until_it_posts(self, dealer: Operator) -> None:
        """Returns when ``dealer`` has left one more message for the others."""
        shelf = PostShelf(Path((await dealer.types("echo $VEIL_DIR")).out.strip()))
        before = set(shelf.names())
        await until(lambda: set(shelf.names()) - before, PATIENCE_S, every_s=0.02)

    async def reading(self) -> None:
        """Logs, at each organisation."""
        names = {one.name for one in self.operators[:3]}
        for one in self.operators[:3]:
            assert set(re.findall(r"hello from (\S+)", await one.follow(NODE, "5. Run something", line="veil logs"))) == names

    async def joining(self) -> None:
        await self.join(self.operators[3])

    async def rotating(self) -> None:
        """The fourth takes the third one's place in the committee, and as a dealer."""
        a, b, _, d = self.operators
        await self.collect_classes(a, b, d)
        await all_succeed([Terminal.following(one, "Make the next epoch") for one in (a, b, d)])
        await a.follow(CEREMONY, "Make the next epoch", only=1)
        prepared = re.compile(r"^2 +Prepared +1/1 +3 ", re.M)
        await self.until(lambda: a.follow(CEREMONY, "Activate it", line="list"), prepared.search, "the next keys are prepared")
        assert "as twins" in json.loads((await a.types("veil key show 2 -o json")).out)["trust"]
        await a.follow(CEREMONY, "Activate it")

    async def dying(self) -> None:
        """A machine loses its power, and has it again once what it ran runs elsewhere."""
        a, b, c, d = self.operators
        await asyncio.to_thread(b.machine.cut_power)
        await self.runs_on(a, c, d)
        await b.machine.start_containerd()
        await b.follow(NODE, "3. Run it")
        await until_ready(b.machine.node_directory, PATIENCE_S)

    async def leaving(self) -> None:
        a, b, c, d = self.operators
        await c.follow(UPKEEP, "Leave the cluster", timeout_s=900)
        await self.runs_on(a, b, d)
        await c.ends_node()
        await c.frees_guest_disk()
        assert not left_behind(c.home, besides=c.machine.containerd.process), "a node that has left runs something"

    async def upgrading(self) -> None:
        a, b, _, d = self.operators
        code = re.compile(r"^implementation: +(0x\w+)", re.M)
        (new,) = code.findall(await a.follow(REGISTRY, "4. Upgrade the code"))
        await self.cluster.chain.pass_s(DELAY_S)
        executed, shown = code.findall(await a.follow(REGISTRY, "When the delay is over"))
        assert executed == shown == new
        renewed = await a.types("veil rollout restart workload/hello && veil rollout status workload/hello", timeout_s=300)
        assert renewed.code == 0, renewed.err
        await self.runs_on(a, b, d)

    async def collect_classes(self, *members: Operator) -> None:
        """The members are the dealers too."""
        for file in members[0].home.glob("*.class"):
            file.unlink()
        await asyncio.gather(*(one.follow(CEREMONY, "2. Collect", timeout_s=600) for one in members))
        await put_together(members)
        self.say("the members' entries are there")

    async def runs_on(self, *where: Operator) -> None:
        """One replica on each of these machines, and none elsewhere."""
        names = sorted(one.name for one in where)

        async def instances() -> str:
            return (await where[0].types("veil get instances -o json")).out

        def well(said: str) -> bool:
            found = [one["status"] for one in json.loads(said)["items"]] if said else []
            return sorted(status["node"] for status in found if status["phase"] == "Running") == names

        await self.until(instances, well, f"hello runs on {', '.join(names)}")
