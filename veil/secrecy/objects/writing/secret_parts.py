"""Seals a workload's resources and template, unless the previous generation's sealed parts stay valid.

The digests of its images are resolved first, because they are among what is sealed. A workload that lists only its owner is
sealed without shares for the committee. So is any workload while this node has no key epoch: a home node adds the shares later
(:mod:`veil.secrecy.objects.demands`).
"""

from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace

from msgspec import structs

from veil.base.types import Digest, Obj, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.errors import FheUnavailable, Forbidden
from veil.model.manifest.machine_needs import with_contents, with_digests
from veil.model.manifest.references import Objects as Contents
from veil.model.manifest.references import gather_contents
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.withheld import withheld_from
from veil.model.store.objects import ObjectStore
from veil.model.wire import compatibility
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, Body, Envelope
from veil.secrecy.access.access import Access
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.claims.views import room_bytes
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.sealing import EpochKeys, Homes, SealedWorkload, seal_parts
from veil.secrecy.objects.split import ObjectParts
from veil.secrecy.objects.writing.current import full_name

BuildsOf = Callable[[str, Obj, Contents, bool], Awaitable[dict[str, str]]]
"""Resolves a template's image tags. It gets the namespace, the template, the objects that it names, and ``confidential``."""


class WorkloadSealer:
    """Seals for the epoch whose keys ``keys`` returns. It leaves objects without resources alone."""

    def __init__(
        self,
        *,
        keys: Callable[[], EpochKeys | None],
        builds: BuildsOf,
        mesh: Mesh,
        store: ObjectStore,
        enveloping: Enveloping,
        access: Access,
        acting: ActingHome,
    ) -> None:
        self._keys = keys
        self._access = access
        self._acting = acting
        self._builds = builds
        self._mesh = mesh
        self._store = store
        self._enveloping = enveloping

    async def with_builds(self, wanted: Admitted, live: Obj | None, before: Envelope | None) -> Admitted:
        """Adds the digests of a workload's image tags.

        They are resolved once for each template, so that all replicas run the same images.
        """
        parts = wanted.parts
        if parts.resources is None:
            return wanted
        public_body = None if parts.template is not None else parts.body
        is_trial = parts.rules.get("trial", False)
        if before is None or live is None or not self._keeps_sealed_parts(wanted, live, before):
            template = wanted.spec["template"]
            if is_trial and parts.datasets:  # its template names no image, and sites check the original's
                template = {"containers": [{"image": image} for image in parts.resources.needs.images]}
            images = await self._builds(parts.namespace, template, self._referenced_contents(parts), public_body is None)
        elif public_body is not None and before.body:
            images = decode(await self._mesh.get(Digest(before.body)), Body, max_bytes=BODY_MAX_BYTES).spec.get("images") or {}
        else:
            return wanted
        if not images:
            return wanted
        parts = replace(parts, resources=structs.replace(parts.resources, needs=with_digests(parts.resources.needs, images)))
        if is_trial:
            return Admitted(parts, wanted.spec)
        if public_body is None:
            return Admitted(replace(parts, images=images), wanted.spec)
        return Admitted(replace(parts, body=Body(spec=public_body.spec | {"images": images})), wanted.spec)

    async def seal(
        self, wanted: Admitted, live: Obj | None, before: Envelope | None, homes: Homes, *, with_demand: bool = True
    ) -> SealedWorkload | None:
        """Seals the secret parts. Returns None if there are none, or if the previous ones stay valid."""
        if wanted.parts.resources is None:
            return None
        if before is not None and live is not None and self._keeps_sealed_parts(wanted, live, before):
            return None
        data_bytes = room_bytes(wanted.parts, self._store) or wanted.parts.resources.data_bytes
        contents = self._referenced_contents(wanted.parts)
        needs = with_contents(wanted.parts.resources.needs, contents)
        parts = replace(wanted.parts, resources=structs.replace(wanted.parts.resources, data_bytes=data_bytes, needs=needs))
        return await self._seal(parts, parts.rules.get("organisations", ()), homes, contents, with_demand=with_demand)

    async def seal_resources(self, parts: ObjectParts, listed: Collection[bytes], homes: Homes) -> SealedWorkload:
        """Seals the resources of a workload that has no template, and names the organisations ``listed``."""
        return await self._seal(parts, listed, homes, None, with_demand=True)

    async def _seal(
        self, parts: ObjectParts, listed: Collection[bytes], homes: Homes, contents: Contents | None, *, with_demand: bool
    ) -> SealedWorkload:
        keys = self._keys()
        if keys is None and not self._enveloping.has(compatibility.WORK_AT_HOME):
            raise FheUnavailable(
                "there is no active key epoch, so the resources cannot be sealed: nothing was sent",
                hint="a node needs a moment to accept new keys; `veil doctor` says what it waits for, or who has to make them",
            )
        unshared = self._stays_at_home(parts, listed)
        if unshared or keys is None:  # the first alone gives the keys of replicas that run at most once
            acting = self._acting.among(homes.peers)
            homes = Homes(sorted(homes.peers, key=lambda home: home != acting), homes.life)
        has_choice = not unshared or len(self._access.own_nodes(namespace_of(parts.object_id))) > 1
        extensible = self._enveloping.extensible
        return await seal_parts(
            parts, keys, homes, contents, unshared=unshared, extensible=extensible, with_demand=with_demand and has_choice
        )

    def _stays_at_home(self, parts: ObjectParts, listed: Collection[bytes]) -> bool:
        return self._access.keeps_at_home(namespace_of(parts.object_id), listed)

    def _keeps_sealed_parts(self, wanted: Admitted, live: Obj, before: Envelope) -> bool:
        """True if the template is the same, unless its own list changes to its owner alone while partners may hold its parts."""
        if not _has_same_template(wanted, live, before):
            return False
        listed = wanted.parts.rules.get("organisations", ())
        is_renewed = (listed and self._access.was_shared(before)) or not self._enveloping.widens(before, listed)
        is_narrowed = listed != before.listed_organisations and is_renewed
        return not (is_narrowed and self._stays_at_home(wanted.parts, listed)) or "resources" in withheld_from(live)

    def _referenced_contents(self, parts: ObjectParts) -> Contents:
        """Returns the contents of the objects that a sealed template names."""
        return gather_contents(parts.template or {}, lambda kind, name: self._store.find(kind, parts.namespace, name))


def _has_same_template(wanted: Admitted, live: Obj, before: Envelope) -> bool:
    """True if the new generation can keep the previous sealed parts, whatever epoch they were sealed in.

    Key shares for the present epoch are added outside the generation (:mod:`veil.secrecy.objects.demands`), so scaling after
    a key rotation causes no rollout.
    """
    parts = wanted.parts
    template = wanted.spec["template"]
    is_same = template == live["spec"].get("template")
    is_same = is_same and bool(before.template) == (parts.template is not None)
    are_withheld = "resources" in withheld_from(live)
    has_resources = any(container.get("resources") for container in lasting(template))
    if are_withheld and not is_same and not has_resources:
        raise Forbidden(
            f"this node cannot read the resources of Workload {full_name(parts.namespace, parts.name)}, so it cannot seal "
            "them with another template",
            hint="ask one of the namespace's home nodes, or apply the whole manifest with its resources",
        )
    return is_same
