"""Draws steps from a seed. A walk has only steps that Kubernetes accepts, and whose outcome no race decides. Pure."""

import random
from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from tests.e2e.data.steps.model import REPLICAS_MAX, RESTART, TOOLS, App, Manifest, Outcome, Step

Turn = tuple[Step, Outcome]


@dataclass(frozen=True, slots=True)
class Walk:
    """Is what happens to one application. A node restarts between two legs."""

    app: App
    """As it is at the end."""
    legs: list[list[Turn]]

    @property
    def turns(self) -> list[Turn]:
        return [turn for leg in self.legs for turn in leg]


def walks(seed: int, kinds: Collection[str], *, apps: int, steps: int, legs: int = 1) -> list[Walk]:
    """Returns walks with ``steps`` in each leg. Every third is of a Deployment. What was rare so far is preferred."""
    chance, taken = random.Random(seed), Counter[str]()
    made = [App(f"steps{number}", is_set=number % 3 != 1) for number in range(apps)]
    walkers = [_Walker(app, chance, kinds, taken) for app in made]
    return [Walk(one.app, [list(one.leg(steps, is_first=not leg)) for leg in range(legs)]) for one in walkers]


def occurring(drawn: Collection[Walk]) -> set[str]:
    """Returns the kinds of steps, and the answers that claims get."""
    turns = [turn for walk in drawn for turn in walk.turns]
    answers = {"taken back" if step.takes_back else "discarded" for step, outcome in turns if outcome.awaited}
    return answers | {step.kind for step, _ in turns}


class _Walker:
    def __init__(self, app: App, chance: random.Random, kinds: Collection[str], taken: Counter[str]) -> None:
        self.app, self._chance, self._kinds, self._taken = app, chance, kinds, taken
        self._number = 0
        self._restless_word = 0
        """After `veil undelete`, Veil may replace the pods with this word at any time."""

    def leg(self, steps: int, *, is_first: bool) -> Iterator[Turn]:
        """A restart may replace a pod, so no claim is terminating at the end of a leg."""
        if not is_first:
            yield self._take(self._step(RESTART))
        for _ in range(steps):
            possible = [one for one in self._candidates() if one.kind in self._kinds and self._is_possible(one)]
            yield self._take(self._chance.choices(possible, list(map(self._weight, possible)))[0])
        for name in [name for name, claim in self.app.claims.items() if claim.is_terminating]:
            yield self._take(self._step("delete-pod", claim=name))

    def _weight(self, step: Step) -> float:
        """Ends are rarer, so that a workload lives through several changes."""
        ends = not (step.manifest or step.claim) or step.kind in ("replace-force", "revert")
        usual = 0.3 if ends else 3 if step.kind in ("apply", "upgrade", "scale") else 1
        return (usual if self._taken[step.kind] else 50) / (1 + self._taken[self._situation(step)])

    def _situation(self, step: Step) -> str:
        """Returns what may matter to a step, without names and figures."""
        app = self.app
        claims = [(name in app.used, one.is_terminating, one.is_owned) for name, one in sorted(app.claims.items())]
        manifests = [one and (one.replicas, one.when_deleted, one.when_scaled) for one in (app.live, step.manifest)]
        return str((step.kind, app.is_set, claims, bool(app.deleted), manifests))

    def _take(self, step: Step) -> Turn:
        self._number += 1
        self._taken.update((step.kind, self._situation(step)))
        if step.kind == "undelete" and self.app.live:
            self._restless_word = self.app.live.word
        return step, self.app.take(step)

    def _step(self, kind: str, manifest: Manifest | None = None, claim: str = "") -> Step:
        return Step(kind=kind, number=self._number + 1, manifest=manifest, claim=claim, takes_back=self._chance.random() < 0.5)

    def _candidates(self) -> Iterator[Step]:
        app, live = self.app, self.app.live
        for kind in TOOLS[app.tool] if live else ("apply", "install", "commit", "revert"):
            if kind in ("delete", "delete-file", "prune", "uninstall", "drop"):
                yield self._step(kind)
            elif kind == "scale" and live:
                others = [one for one in range(len(app.names) + 1) if one != live.replicas]
                yield self._step(kind, replace(live, replicas=self._chance.choice(others)))
            elif kind in ("rollback", "revert"):
                history = app.revisions if kind == "rollback" else app.commits
                yield from (self._step(kind, earlier) for earlier in history[-2:-1])
            elif not (kind == "install" and live):
                yield self._step(kind, self._manifest(kind))
        for kind in ("delete-pod", "delete-claim", "fill", "grow", "undelete", "backup", "restore"):
            yield self._step(kind, claim=self._chance.choice(app.names))

    def _manifest(self, kind: str) -> Manifest:
        app, live, maybe = self.app, self.app.live, lambda share: self._chance.random() < share
        next_step = self._step(kind)
        word = live.word if live and kind not in ("orphan", "replace-force", "commit") and maybe(0.3) else next_step.number
        if not app.is_set:
            claim = app.claims.get(app.names[0])
            size_mi = claim.size_mi if claim and maybe(0.7) else next_step.size_mi
            return Manifest(word=word, replicas=1, size_mi=size_mi, helm_keeps=maybe(0.5))
        replicas = live.replicas if live and (kind == "orphan" or maybe(0.5)) else self._chance.randint(1, REPLICAS_MAX)
        is_new = live is None or kind in ("orphan", "replace-force")
        size_mi = self._chance.choice((16, next_step.size_mi)) if is_new or live is None else live.size_mi
        return Manifest(word=word, replicas=replicas, size_mi=size_mi, when_deleted=maybe(0.5), when_scaled=maybe(0.5))

    def _is_possible(self, step: Step) -> bool:
        app, claim = self.app, self.app.claims.get(step.claim)
        if not step.claim:
            return self._may_write(step)
        is_used, is_in_git = step.claim in app.used, app.tool == "git" and not app.is_set  # a sync undoes a change by hand
        if claim is None:
            was = app.deleted.get(step.claim)
            may_fill = app.is_set and not (was and was.is_terminating)
            return {"fill": may_fill, "undelete": was is not None}.get(step.kind, False)
        if claim.is_terminating:
            return step.kind in ("delete-pod", "undelete")
        is_restless = is_used and app.live is not None and app.live.word == self._restless_word
        return {
            "delete-pod": is_used,
            "delete-claim": not is_in_git and not is_restless,
            "grow": not is_in_git,
            "backup": is_used,
            "restore": is_used and claim.copy not in ("", claim.marker),
        }.get(step.kind, False)

    def _may_write(self, step: Step) -> bool:
        app, old, new = self.app, self.app.live, step.manifest
        if step.kind == "orphan":
            return app.is_set
        if new is None or step.kind == "replace-force":
            return old is not None and all(one.is_owned is not None for one in app.claims.values())
        if not app.is_set:
            claim = None if step.kind in ("scale", "replace") else app.claims.get(app.names[0])
            return claim is None or claim.size_mi == new.size_mi or (claim.size_mi < new.size_mi and not claim.is_terminating)
        if old is None:
            return True
        # A controller needs a moment to mark claims for a new policy. Only a rollout that keeps all pods gives it that for sure.
        deletes_more = new.when_deleted > old.when_deleted or new.when_scaled > old.when_scaled
        return new.size_mi == old.size_mi and not (deletes_more and (new.replicas < old.replicas or new.word == old.word))
