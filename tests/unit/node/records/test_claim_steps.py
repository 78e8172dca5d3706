"""No ordinary step loses data: the walks of `tests/e2e/data/steps/`, on a home node in memory."""

from functools import partial

import pytest

from tests.e2e.data.steps import manifests
from tests.e2e.data.steps.model import IN_KUBERNETES, App, Outcome, Step
from tests.e2e.data.steps.play import Sight, play, sight_of
from tests.e2e.data.steps.walks import walks
from tests.seeds import SEED
from tests.unit.node.records.home import Home, a_home, deployment
from veil.model.manifest.claims import STARTS_EMPTY
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.journal import Binding

pytestmark = pytest.mark.looptime


class InMemory:
    """Sends what kubectl, Helm and a sync would send, and starts programs where a node would."""

    holds_data = True

    def __init__(self, home: Home, app: App) -> None:
        self._home, self._app, self._kind = home, app, manifests.kind_of(app)
        self._helm_keeps = False
        self._programs: dict[str, tuple[Binding, str]] = {}
        """The binding and the word of each claim's program."""
        self._markers: dict[str, str] = {}
        """By directory."""

    async def take(self, step: Step) -> None:
        home, app = self._home, self._app
        match step.kind:
            case "delete-pod":
                self._stop(step.claim)
            case "delete-claim":
                await home.delete(KIND, step.claim)
            case "fill":
                await home.apply(manifests.filling(app, step)[0], deployment("filler", step.claim))
                (directory,) = await home.start("filler") or ()
                self._markers[directory] = step.marker(step.claim)
                await home.delete("Deployment", "filler")
            case "grow":
                await home.patch(KIND, step.claim, manifests.growth(step))
            case "undelete":
                await self.answer(step.claim, takes_back=True)
            case _:
                await self._write(step)

    async def _write(self, step: Step) -> None:
        home, app, kind = self._home, self._app, step.kind
        if step.manifest is None or kind in ("replace-force", "orphan"):
            await home.delete(self._kind, app.name, orphans=kind == "orphan")
            self._programs.clear()
        takes_claim = kind in ("delete-file", "replace-force") or (kind == "uninstall" and not self._helm_keeps)
        if takes_claim and not app.is_set and app.names[0] in home.claims():
            await home.delete(KIND, app.names[0])
            await home.sync()
        if step.manifest is not None:
            await home.apply(*manifests.objects(app, step.manifest)[-1 if kind in ("scale", "replace") else 0 :])
            self._helm_keeps = step.manifest.helm_keeps

    async def look(self, outcome: Outcome) -> Sight:
        home, app = self._home, self._app
        await home.sync()
        live = home.store.find("Workload", "default", app.name)
        wanted = app.names[: live["spec"]["replicas"]] if live else []
        for name, (_, word) in list(self._programs.items()):
            if name not in wanted or word != str(outcome.word):
                self._stop(name)
        await home.sync()
        for replica, name in enumerate(wanted):
            if name not in self._programs and (app.is_set or home.claims()) and await home.start(app.name, replica):
                self._programs[name] = home.binding(app.name, replica), str(outcome.word)
        markers = {name: self._markers.get(self._directory(name), "") for name in self._programs}
        return sight_of(map(home.get, home.claims()), markers)

    async def answer(self, claim: str, *, takes_back: bool) -> None:
        if takes_back:
            await self._home.writer.undelete("default", claim)
            self._stop(claim)
        else:
            await self._home.patch(KIND, claim, {"metadata": {"labels": {STARTS_EMPTY: "true"}}})

    async def write(self, claim: str, marker: str) -> bool:
        self._markers[self._directory(claim)] = marker
        return True

    def _directory(self, claim: str) -> str:
        return self._home.desired(self._programs[claim][0], 1).claims["data"].path

    def _stop(self, claim: str) -> None:
        if self._programs.pop(claim, None):
            self._home.store.delete("Instance", "default", f"{self._app.name}-{self._app.names.index(claim)}")


async def walk(seed: int, steps: int) -> None:
    for one in walks(seed, (*IN_KUBERNETES, "undelete"), apps=2, steps=steps):
        async with a_home() as home:
            await play(seed, [one], partial(InMemory, home))


@pytest.mark.long(in_ci=True)
async def test_programs_find_the_markers_that_the_model_keeps() -> None:
    await walk(SEED, steps=40)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(SEED + 1, SEED + 5))
async def test_they_do_so_on_long_walks(seed: int) -> None:
    await walk(seed, steps=100)
