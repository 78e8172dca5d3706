"""Puts together the object that a write has anchored, from what the writer has in hand and without opening anything."""

from dataclasses import replace

from veil.base.types import Generation, Obj, metadata_of
from veil.model.manifest.withheld import withheld_from
from veil.model.store.objects import ObjectStore
from veil.model.store.rows import ObjectRow
from veil.secrecy.objects.assemble import with_metadata, with_spec
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.names.sealed_name import with_name
from veil.secrecy.objects.writing.encoding import EncodedObject


def written_object(
    wanted: Admitted, live: Obj | None, encoded: EncodedObject, row: ObjectRow, generation: Generation, *, is_sealed_anew: bool
) -> Obj:
    """Returns the object at ``generation``. ``row`` is what this node has read back, which may be a later generation."""
    parts = wanted.parts
    envelope = encoded.read_envelope()
    withheld = ["resources"] if not is_sealed_anew and "resources" in withheld_from(live) else []
    written = with_spec(
        replace(row, generation=generation),
        envelope,
        wanted.spec,
        live,
        withheld=withheld,
        record=parts.record,
        resources=parts.resources,
    )
    return with_name(with_metadata(written, row, envelope, encoded.notes), encoded.name)


def store_with_record(store: ObjectStore, written: Obj) -> None:
    """Stores a Workload without waiting for the reader.

    Otherwise the caller would store the new spec with the old record of the work's end, and that would start a run.
    """
    metadata = metadata_of(written)
    stored = store.find("Workload", metadata["namespace"], metadata["name"])
    if stored is not None and stored["metadata"]["generation"] < metadata["generation"]:
        store.put(written)
