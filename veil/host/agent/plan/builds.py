"""Fixes which build of its images a template runs: a tag can be pushed again between the starts of two replicas.

The node that admits a template asks the registries once what its tags stand for. The digests are stored beside the template, so
only its readers can read them, and each node fetches its images by them.

Nodes that run replicas show themselves to a registry anyway. The node that admits a template belongs to the template's owner. So
in a cluster that does not seal by default, it asks about a confidential template only where the template has a login, which names
the owner anyway. Each node resolves for itself the tags that are not resolved here.
"""

import asyncio
import logging
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Obj, Secret
from veil.errors import VeilError
from veil.host.agent.plan.references import in_place
from veil.host.agent.volumes.directories import volumes_of
from veil.host.runtime.images.credentials import Logins, usable
from veil.host.runtime.images.oci import sha256
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.images.reference import ImageReference, has_registry, parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.ports import Runtime
from veil.model.manifest.references import Objects
from veil.model.manifest.validation.rules import LOGIN_FILE
from veil.model.wire.needs import FROM_HOME

log = logging.getLogger(__name__)

ASK_TIMEOUT_S = 3.0
"""How long registries may take for all images of a template together: the user who applies it waits so long at most."""

PULLING = ("containerd", "docker")
"""These runtimes fetch images. With others no registry is asked anything."""


class Builds:
    """Asks registries what a template's tags stand for. ``registries``: what the node's operator has set for them.

    ``runtime`` is None in a Kubernetes cluster, whose machines pull all images.
    """

    def __init__(self, runtime: Runtime | None, registries: Registries) -> None:
        self._runtime = runtime
        self._runtime_pulls = runtime is None or runtime.name in PULLING
        self._registries = registries

    async def of(
        self, template: Obj, contents: Objects, *, needs_login: bool, own: bool, known: Collection[str] = ()
    ) -> dict[str, str]:
        """Returns digests (``sha256:…``) by the images that ``template``, a valid one, names. Raises nothing.

        ``contents`` has the contents of the objects that it names. ``own``: it belongs to a namespace of this node's operator.
        ``known``: images for which no registry is asked. ``needs_login``: ask only registries for which it has a login.
        """
        if not self._runtime_pulls:
            return {}
        try:
            logins = Logins(tuple(_login_files(in_place(template, contents))))
            async with asyncio.timeout(ASK_TIMEOUT_S):
                images = await self._runtime.images() if self._runtime is not None else ()
            loaded = {image.name for image in images if not image.pulled}
            wanted = {
                image: reference
                for image, reference in _movable_images(template)
                if str(reference) not in loaded and image not in known
            }
        except (VeilError, TimeoutError, KeyError, TypeError, ValueError, AttributeError) as error:
            log.warning("image tags cannot be resolved here, so each node resolves them itself: %s", error)
            return {}
        tasks = {
            image: asyncio.create_task(self._ask(reference, logins, needs_login=needs_login, own=own))
            for image, reference in wanted.items()
        }
        if not tasks:
            return {}
        done, late = await asyncio.wait(tasks.values(), timeout=ASK_TIMEOUT_S)
        await cancel_and_wait(*late)
        return {image: task.result() for image, task in tasks.items() if task in done and task.result()}

    async def _ask(self, reference: ImageReference, logins: Logins, *, needs_login: bool, own: bool) -> str:
        """Returns the digest that the tag stands for now; empty if that cannot be found out."""
        try:
            template_login = logins.find(reference.registry, reference.repository)
            if needs_login and usable(template_login) is None:
                return ""
            login = await asyncio.to_thread(self._registries.login, template_login, reference, trusted=own)
            async with self._registries.source(reference, login, trusted=own) as source:
                return sha256((await source.root())[0])
        except VeilError as error:
            log.info("an image tag cannot be resolved here, so each node resolves it itself: %s", error.message)
        except Exception as error:
            log.error("the digest of %s cannot be read", reference, exc_info=error)
        return ""


def by_digest(template: Obj, images: Mapping[str, str]) -> Obj:
    """Returns ``template`` with the images that its tags stood for when it was admitted.

    Raises TypeError for what is no template.
    """
    new = dict(template)
    for kind in ("containers", "initContainers"):
        if images and kind in template:
            new[kind] = [{**container, "image": _pinned_image(container, images)} for container in template[kind]]
    return new


def _pinned_image(container: Obj, images: Mapping[str, str]) -> str:
    image = str(container["image"])
    if image in images and images[image].endswith(FROM_HOME):
        return f"{image.partition('@')[0]}@{images[image]}"
    follows = image in images and container.get("imagePullPolicy") != PullPolicy.NEVER
    return f"{image}@{images[image]}" if follows else image


def _movable_images(template: Obj) -> Iterable[tuple[str, ImageReference]]:
    """Yields the images whose tags a registry can move while replicas start."""
    for container in (*template["containers"], *template.get("initContainers", ())):
        reference = parse_reference(container["image"])
        if not reference.digest and has_registry(reference) and container.get("imagePullPolicy") != PullPolicy.NEVER:
            yield container["image"], reference


def _login_files(template: Obj) -> Iterable[Secret]:
    volumes = volumes_of(template, Path(), claims=Path("nowhere"))
    return (Secret(volumes[named["name"]].files[LOGIN_FILE]) for named in template.get("imagePullSecrets", ()))
