"""Seals a namespace's secret parts again when it gets another home node, which could otherwise not read them."""

import logging
from collections.abc import Awaitable, Callable, Collection

from veil.base.types import Digest, Obj, ObjectId, PeerId, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.errors import VeilError
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.references import gather_contents, lacks_variable, missing_references, references, replaced_claims
from veil.model.manifest.schemas import HOMES_KINDS
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.finished import outcome_of
from veil.model.rollout.names import SUPPLIED
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents

log = logging.getLogger(__name__)


class Resealing:
    """Reseals objects to the present home nodes, with the writer's ``apply``. :meth:`sync` is level-triggered."""

    def __init__(
        self,
        *,
        mesh: Mesh,
        projection: Projection,
        store: ObjectStore,
        contents: Contents,
        acting: ActingHome,
        apply: Callable[[Admitted, Obj | None], Awaitable[Obj]],
    ) -> None:
        self._mesh = mesh
        self._projection = projection
        self._store = store
        self._contents = contents
        self._acting = acting
        self._apply = apply
        self._readable: dict[ObjectId, tuple[Digest, tuple[PeerId, ...]]] = {}
        """For each object, the sealed spec and the home nodes that were last found able to read it."""

    async def sync(self, among: Collection[ObjectId] | None = None) -> set[ObjectId]:
        """Checks these objects (None: all) where this node is a home node. Returns those that have to be checked again."""
        unfinished = set()
        for row in (row for kind in HOMES_KINDS for row in self._projection.objects_among(KINDS[kind], among)):
            try:
                if row.deleting or await self._reseal(row):
                    continue
            except VeilError as error:
                log.info("object %s is not sealed to a new home node yet: %s", row.object_id.hex()[:16], error.message)
            unfinished.add(row.object_id)

        if self._projection.objects_among(KINDS[CLAIM], among):  # any workload may name a claim that was replaced
            among = None
        for row in self._projection.objects_among(KINDS["Workload"], among):
            try:
                if row.deleting or await self._supply_references(row):
                    continue
            except VeilError as error:
                log.info("workload %s cannot get the objects that it refers to: %s", row.object_id.hex()[:16], error.message)
            unfinished.add(row.object_id)
        return unfinished

    async def _supply_references(self, row: ObjectRow) -> bool:
        """Seals a workload's template again if an object or key that it refers to has appeared, or was replaced.

        Returns True if the workload waits for nothing from this node. Finished work is skipped, because a new template would
        run it again.
        """
        envelope = envelope_of(row)
        if envelope is None or not envelope.template or self._acting.of(namespace_of(row.object_id)) != self._mesh.peer_id:
            return True
        live = find_stored(self._store, envelope)
        template = live["spec"].get("template") if live is not None else None
        if live is None or not template or not any(references(template)) or outcome_of(live):
            return True
        sealed = await self._contents.template(envelope)
        objects = (sealed.spec.get("objects") or {}) if sealed else {}

        def find(kind: str, name: str) -> Obj | None:
            return self._store.find(kind, envelope.namespace, name)

        absent = missing_references(template, objects) if sealed else []
        has_new_key = (
            sealed and lacks_variable(template, objects) and not lacks_variable(template, gather_contents(template, find))
        )
        if (
            has_new_key
            or any(find(reference.kind, reference.name) for reference in absent)
            or replaced_claims(template, objects, find)
        ):
            metadata = template.get("metadata") or {}
            annotations = {**(metadata.get("annotations") or {}), SUPPLIED: str(row.generation)}
            new_template = {**template, "metadata": {**metadata, "annotations": annotations}}
            await self._apply(Admitted.of({**live, "spec": {**live["spec"], "template": new_template}}), live)
            return False
        return sealed is not None and not absent and not lacks_variable(template, objects)

    async def _reseal(self, row: ObjectRow) -> bool:
        """Seals an object again if it is this node's turn. Returns True if no home node waited for that."""
        envelope = envelope_of(row)
        homes = self._projection.namespace(namespace_of(row.object_id)).homes
        if envelope is None or self._mesh.peer_id not in homes:
            return True
        digest = Digest(envelope.template)
        if self._readable.get(row.object_id) == (digest, homes):
            return True
        readers = await self._contents.readers(envelope, digest)
        if readers.issuperset(homes):
            self._readable[row.object_id] = (digest, homes)
            return True
        live = find_stored(self._store, envelope)
        acting_home = self._acting.among(home for home in homes if home in readers)
        if acting_home == self._mesh.peer_id and live is not None and not withheld_from(live):
            await self._apply(Admitted.of(live), live)
        return False
