"""A feature may wrap the API's writer. This writer leads Secrets and GitSources past those wrappers."""

from veil.api.extension import SECRET_KINDS
from veil.api.ports import ObjectWriter
from veil.base.types import Obj
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.notes import ObjectNotes


class SecretsApart:
    """Implements :class:`ObjectWriter` with ``plain`` for SECRET_KINDS, and with the features' ``wrapped`` one for the rest."""

    def __init__(self, plain: ObjectWriter, wrapped: ObjectWriter) -> None:
        self._plain = plain
        self._wrapped = wrapped
        self.seals_by_default = wrapped.seals_by_default
        self.hides_names = wrapped.hides_names
        self.public_name = wrapped.public_name
        self.has = wrapped.has
        self.undelete = wrapped.undelete
        self.cordon = wrapped.cordon

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        self._writer_of(wanted.parts.kind).check(wanted, live)

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        return await self._writer_of(wanted.parts.kind).preview(wanted, live, assumed_names)

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        return await self._writer_of(wanted.parts.kind).apply(wanted, live)

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        return await self._writer_of(live["kind"]).annotate(live, notes, insists=insists)

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        return await self._writer_of(obj["kind"]).defer(obj, cascade, grace_s)

    async def delete(self, obj: Obj) -> bool:
        return await self._writer_of(obj["kind"]).delete(obj)

    async def release(self, obj: Obj) -> None:
        await self._writer_of(obj["kind"]).release(obj)

    def _writer_of(self, kind: str) -> ObjectWriter:
        return self._plain if kind in SECRET_KINDS else self._wrapped
