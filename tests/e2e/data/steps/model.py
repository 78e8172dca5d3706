"""Says what each ordinary step does to an application's claims, as Kubernetes documents it. Pure.

The sources are "Storage Object in Use Protection", the StatefulSet's "PersistentVolumeClaim retention", and Helm's
`resource-policy`. Veil adds one rule: after a user has deleted a claim, the next one of that name waits for an answer.
"""

from dataclasses import dataclass, field, replace

TOOLS = {
    "kubectl": ("apply", "replace", "replace-force", "orphan", "scale", "delete", "delete-file", "prune"),
    "helm": ("install", "upgrade", "rollback", "uninstall"),
    "git": ("commit", "drop", "revert"),
}
"""The steps that write the workload. The tool that has made it keeps it until it ends."""

IN_KUBERNETES = (*(kind for kinds in TOOLS.values() for kind in kinds), "delete-pod", "delete-claim", "fill", "grow")
KINDS = (*IN_KUBERNETES, "undelete", "backup", "restore")
RESTART = "restart"
"""A node's restart meets all applications at once."""

REPLICAS_MAX = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Manifest:
    """Is the file of a StatefulSet, or of a Deployment and its claim."""

    word: int
    """Each program knows it, so another word replaces the pods."""
    replicas: int
    size_mi: int
    when_deleted: bool = False
    when_scaled: bool = False
    """True where the retention policy says Delete."""
    helm_keeps: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    kind: str
    number: int
    manifest: Manifest | None = None
    """What runs afterwards, if the step writes the workload."""
    claim: str = ""
    takes_back: bool = False
    """The answer to each claim that waits: `veil undelete`, or else `veil discard`."""

    @property
    def size_mi(self) -> int:
        """Is larger than every size of an earlier step."""
        return 16 + self.number

    def marker(self, claim: str) -> str:
        return f"{claim}@{self.number}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """Is what holds once a step has taken effect."""

    word: int
    markers: dict[str, str]
    """What each program finds, by its claim. It is empty in a new claim."""
    claims: dict[str, bool]
    """All that exist, and whether each is terminating."""
    awaited: frozenset[str]
    """The new claims that wait for an answer in Veil, and start empty in Kubernetes."""
    writes: dict[str, str]
    """The markers that programs write afterwards."""


@dataclass(slots=True, kw_only=True)
class Claim:
    size_mi: int
    marker: str = ""
    is_terminating: bool = False
    is_owned: bool | None = False
    """True if it ends with its StatefulSet. None if the policy has changed while it had no pod: no page says what holds then."""
    copy: str = ""
    """The marker in its last backup."""


@dataclass(slots=True)
class App:
    """Is one workload's name, with its claims and the histories of Helm and Git."""

    name: str
    is_set: bool
    live: Manifest | None = None
    tool: str = ""
    claims: dict[str, Claim] = field(default_factory=dict)
    deleted: dict[str, Claim] = field(default_factory=dict)
    """The last deleted claim of each name that no program has replaced. It is terminating unless a policy has deleted it."""
    revisions: list[Manifest] = field(default_factory=list)
    commits: list[Manifest | None] = field(default_factory=lambda: [None])

    @property
    def names(self) -> list[str]:
        """Those of the claims that it can have, by replica."""
        return [f"data-{self.name}-{one}" for one in range(REPLICAS_MAX)] if self.is_set else [f"data-{self.name}"]

    @property
    def used(self) -> list[str]:
        """The claims that have a program. A Deployment whose claim is missing has none."""
        return [one for one in self.names[: self.live.replicas if self.live else 0] if one in self.claims]

    def take(self, step: Step) -> Outcome:
        """Changes the model by a step that is possible now."""
        self._do(step)
        awaited = frozenset(one for one in self._start() if self._answer(one, takes_back=step.takes_back))
        markers = {one: self.claims[one].marker for one in self.used}
        writes = {one: step.marker(one) for one in markers if not markers[one] or (step.kind, step.claim) == ("backup", one)}
        for name, marker in writes.items():
            self.claims[name].marker = marker
        claims = {name: one.is_terminating for name, one in self.claims.items()}
        return Outcome(word=self.live.word if self.live else 0, markers=markers, claims=claims, awaited=awaited, writes=writes)

    def _do(self, step: Step) -> None:
        name = step.claim
        match step.kind:
            case "delete-pod":
                self._stop(name)
            case "delete-claim":
                self._delete(name)
            case "fill":
                self.claims[name] = Claim(size_mi=step.size_mi, marker=step.marker(name))
                self.deleted.pop(name, None)
            case "grow":
                self.claims[name].size_mi = step.size_mi
            case "undelete":
                was = self.claims.get(name) or self.deleted.pop(name)
                self.claims[name] = Claim(size_mi=was.size_mi, marker=was.marker)
            case "backup":
                self.claims[name].copy = self.claims[name].marker
            case "restore":
                self.claims[name].marker = self.claims[name].copy
            case kind if kind != RESTART:
                self._write(step)

    def _write(self, step: Step) -> None:
        kind, new = step.kind, step.manifest
        tool = next(tool for tool, kinds in TOOLS.items() if kind in kinds)
        takes_claim = kind in ("delete-file", "replace-force") or (kind == "uninstall" and not self.revisions[-1].helm_keeps)
        if new is None or kind in ("replace-force", "orphan"):
            self._end(orphans=kind == "orphan")
        if takes_claim and not self.is_set and self.names[0] in self.claims:
            self._delete(self.names[0])
        if new is not None:
            if not self.is_set and kind not in ("scale", "replace"):
                self.claims.setdefault(self.names[0], Claim(size_mi=0)).size_mi = new.size_mi
            self._change(new)
        self.tool = tool if new else ""
        if tool == "helm":
            self.revisions = [*self.revisions, new] if new else []
        elif tool == "git":
            self.commits.append(new)

    def _change(self, new: Manifest) -> None:
        old, used = self.live or new, self.used
        for name, claim in list(self.claims.items()):
            if name in used:
                claim.is_owned = new.when_deleted
            elif claim.is_owned and (old.when_deleted, old.when_scaled) != (new.when_deleted, new.when_scaled):
                claim.is_owned = None
        for name in used:
            is_removed = self.names.index(name) >= new.replicas
            if is_removed or new.word != old.word:
                self._stop(name, gives_up=is_removed and new.when_scaled)
        self.live = new

    def _end(self, *, orphans: bool) -> None:
        for name, claim in list(self.claims.items()):
            self._stop(name, gives_up=bool(claim.is_owned) and not orphans)
            claim.is_owned = False
        self.live = None

    def _delete(self, name: str) -> None:
        self.claims[name].is_terminating = True
        if name not in self.used:
            self._stop(name)

    def _stop(self, name: str, *, gives_up: bool = False) -> None:
        """The claim's pod is gone."""
        if gives_up or self.claims[name].is_terminating:
            self.deleted[name] = self.claims.pop(name)

    def _start(self) -> list[str]:
        """Gives each replica its claim, and returns the new ones."""
        if self.live is not None and self.is_set:
            for name in self.names[: self.live.replicas]:
                self.claims.setdefault(name, Claim(size_mi=self.live.size_mi)).is_owned = self.live.when_deleted
        return [one for one in self.used if not self.claims[one].marker]

    def _answer(self, name: str, *, takes_back: bool) -> bool:
        """True if the new claim has waited."""
        was = self.deleted.pop(name, None)
        if was is None or not was.is_terminating:
            return False
        self.claims[name] = replace(self.claims[name], marker=was.marker if takes_back else "")
        return True
