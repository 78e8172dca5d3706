"""Asks the API what applying each object would give, which only it knows: it has the defaults and the fields of others.

An answer counts until the commit or the stored object changes, so most syncs ask nothing.
"""

from collections.abc import Callable, Mapping

from veil.base.types import Obj
from veil.client.kinds import GITSOURCES
from veil.errors import AlreadyExists, FieldError, ManifestInvalid, VeilError
from veil.features.gitops.hooks import is_hook
from veil.features.gitops.owned_fields import as_applied
from veil.features.gitops.owner import Identity
from veil.features.gitops.retention import is_left_alone
from veil.features.gitops.status import digest_of
from veil.features.gitops.sync import nested
from veil.features.gitops.sync.cluster import Cluster, together
from veil.features.gitops.sync.commit_reader import NOTHING_APPLIED
from veil.features.gitops.sync.plan import DescribedObject


class Trials:
    """Tries and writes the objects of the source with ``uid``. ``conceal`` takes its secrets out of the API's refusals."""

    def __init__(self, cluster: Cluster, uid: str, conceal: Callable[[str], str]) -> None:
        self._conceal = conceal
        self._cluster = cluster
        self._uid = uid
        self._answers: dict[Identity, tuple[str, Obj]] = {}

    async def tried(
        self, wanted: Mapping[Identity, DescribedObject], live: Mapping[Identity, Obj], *, is_new: bool
    ) -> dict[Identity, DescribedObject]:
        """Returns the objects as they would be shown.

        Raises ManifestInvalid if the API refuses an object of a new commit. In a commit that was applied before, only that object
        fails, when it is written.
        """
        self._answers = {identity: answer for identity, answer in self._answers.items() if identity in wanted}
        shown, failed = await together(lambda identity: self._try(identity, wanted[identity], live.get(identity)), wanted)
        if temporary_errors := [refusal for refusal in failed.values() if refusal.retryable]:
            raise temporary_errors[0]
        if failed and is_new:
            raise _invalid(wanted, failed)
        for identity in failed:
            shown[identity] = as_applied(wanted[identity].obj, self._uid, identity)
            if identity in live:
                shown[identity]["metadata"]["annotations"] = live[identity]["metadata"].get("annotations")
        return {identity: described._replace(shown=shown[identity]) for identity, described in wanted.items()}

    async def write(self, identity: Identity, described: DescribedObject) -> Obj:
        """Applies the object, and returns it as it is stored."""
        stored = await self._apply(as_applied(described.obj, self._uid, identity), written_as=described.written_as)
        self._answers[identity] = _question(described, stored), stored
        return stored

    async def _apply(self, obj: Obj, *, written_as: str, dry_run: bool = False) -> Obj:
        try:
            return await self._cluster.apply(obj, written_as=written_as, dry_run=dry_run)
        except VeilError as error:
            error.message = self._conceal(error.message)
            error.hint = self._conceal(error.hint)
            if isinstance(error, ManifestInvalid):
                error.errors = [cause._replace(message=self._conceal(cause.message)) for cause in error.errors]
            raise

    async def _try(self, identity: Identity, described: DescribedObject, live: Obj | None) -> Obj:
        if described.is_left_out or is_left_alone(described.obj, live):
            return described.obj
        if is_hook(described.obj):  # its next run replaces the stored one, so it is tried under a free name
            metadata = described.obj["metadata"] | {"name": f"hook-{digest_of(identity)}"} if live else described.obj["metadata"]
            described = described._replace(obj={**described.obj, "metadata": metadata})
            live = None
        question = _question(described, live)
        if identity not in self._answers or self._answers[identity][0] != question:
            sent = as_applied(described.obj, self._uid, identity)
            answer = await self._apply(sent, written_as=described.written_as, dry_run=True)
            self._answers[identity] = question, _as_listed(answer, sent, live)
        return self._answers[identity][1]


def _question(described: DescribedObject, live: Obj | None) -> str:
    stored = live and [live.get("spec"), *(live["metadata"].get(part) for part in ("uid", "labels", "annotations"))]
    return digest_of([described.obj, described.written_as, stored])


def _as_listed(answer: Obj, sent: Obj, live: Obj | None) -> Obj:
    """Returns the API's answer in the form of a listed object, so that it can be compared with ``live``.

    An answer masks credentials, and writes lists as kubectl last wrote them. Its generation says whether the spec changes.
    """
    if sent["kind"] == GITSOURCES.kind:
        return {**answer, "spec": nested.with_credentials(answer["spec"], sent["spec"], (live or {}).get("spec") or {})}
    if live and live["metadata"].get("generation", 0) == answer["metadata"].get("generation"):
        return {**answer, "spec": live.get("spec")}
    return answer


def _invalid(wanted: Mapping[Identity, DescribedObject], refused: Mapping[Identity, VeilError]) -> ManifestInvalid:
    """Returns what the API refuses, with the file and line of the object."""
    errors = []
    for identity, error in refused.items():
        text = f"{error.message}: {error.hint}" if isinstance(error, AlreadyExists) and error.hint else error.message
        causes = error.errors if isinstance(error, ManifestInvalid) and error.errors else [FieldError("", text)]
        errors += [cause._replace(file=wanted[identity].file, line=wanted[identity].line) for cause in causes]
    return ManifestInvalid(sorted(errors, key=lambda error: (error.file, error.line)), hint=NOTHING_APPLIED)
