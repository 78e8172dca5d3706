"""Implements `veil image`, which loads, lists and removes a node's container images without an image registry."""

import asyncio
import tempfile
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import click

from veil.cli.nodes.cordon import client_of
from veil.cli.registry.administration import directory_option
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns, dump, print_warning, progress
from veil.errors import ConfigInvalid, NotFound, VeilError

if TYPE_CHECKING:
    from veil.base.settings.node import NodeSettings
    from veil.host.runtime.images.namespace_images import NamespaceImage
    from veil.host.runtime.ports import Image, Runtime

BUSYBOX = "busybox"

_json_option = click.option("-o", "--output", type=click.Choice(["json"]), help="print JSON")


class LoadedImage(NamedTuple):
    """Describes an image as the commands print it.

    An image in the node's runtime has no ``namespace``, and with Docker no ``digest``.
    """

    name: str
    digest: str
    namespace: str
    size_bytes: int


@click.group(cls=CommandGroup)
def image() -> None:
    """Manage the container images of a node."""


@image.command(short_help="load an image from an archive")
@click.argument("what", metavar="ARCHIVE|busybox")
@click.option("--name", default="", help="the image's name in manifests (default: the name in the archive)")
@click.option("-n", "--namespace", help="load it for this namespace alone, whose replicas fetch it from this node")
@_json_option
@directory_option
@click.pass_obj
def load(connection: NodeConnection, what: str, name: str, namespace: str | None, output: str | None, directory: Path) -> None:
    """Load an image into the node in --dir, running or not, and print its digest.

    Without -n, every workload on this node can use the image, and the node never pulls an image of that name. With -n, the
    workloads that you then apply at this node use it, wherever they run. The node has to be a home node of the namespace.

    ARCHIVE holds one image, as written by `docker save`, `podman save` or `ctr images export`, plain or packed by gzip, bzip2 or
    xz. The word busybox builds a small image from this machine's busybox, and loads it under the names in Veil's examples unless
    the node has them.
    """
    from veil.base.settings.loading import load_settings

    settings = load_settings(directory)
    with tempfile.TemporaryDirectory(dir=directory, prefix="image-") as scratch, progress(f"loading {what}") as show:
        layout, name = asyncio.run(_layout_of(what, name, Path(scratch)))
        if namespace is None:
            images = asyncio.run(_load_for_node(settings, layout, name))
        else:
            images = asyncio.run(_load_for_namespace(directory, namespace, layout, name, show))
    _report(images, "loaded", output)
    if not images:
        click.echo("it is there already", err=True)
    elif namespace is not None:
        _warn_of_missing(namespace, connection, directory)
    elif settings.runtime == "docker":
        click.echo("Docker keeps no digest of a loaded image: name it by its tag", err=True)


@image.command("list", short_help="list the loaded images")
@click.option("-n", "--namespace", help="list only those of this namespace")
@_json_option
@directory_option
def list_(namespace: str | None, output: str | None, directory: Path) -> None:
    """List the images that were loaded into the node in --dir, without those that it has pulled or fetched.

    The size is that of a namespace's image as it is sent, and that of another image unpacked.
    """
    from veil.base.settings.loading import load_settings
    from veil.host.runtime.images.namespace_images import NamespaceImages, namespaces_in

    settings = load_settings(directory)
    images = asyncio.run(_list_of_node(settings)) if namespace is None and settings.runtime in ("containerd", "docker") else []
    for image_namespace in namespaces_in(directory) if namespace is None else [namespace]:
        images += [
            _from_namespace(stored_image, image_namespace) for stored_image in NamespaceImages(directory, image_namespace).all()
        ]
    if output:
        _print_json(images)
    elif images:
        rows = [(row.namespace, row.name.partition("@")[0], f"{row.size_bytes / 2**20:.1f}Mi", row.digest) for row in images]
        click.echo("\n".join(columns(("NAMESPACE", "NAME", "SIZE", "DIGEST"), rows)))
    else:
        click.echo("no image is loaded: see `veil image load --help`", err=True)


@image.command(short_help="remove a loaded image")
@click.argument("name")
@click.option("-n", "--namespace", help="the namespace for which it was loaded")
@_json_option
@directory_option
def remove(name: str, namespace: str | None, output: str | None, directory: Path) -> None:
    """Remove the loaded image NAME from the node in --dir. NAME@sha256:… removes it with all of its tags.

    Containers of the image go on. A replica whose node lacks it waits until you load it again.
    """
    from veil.base.settings.loading import load_settings
    from veil.host.runtime.images.namespace_images import NamespaceImages

    settings = load_settings(directory)
    if namespace is None:
        images = asyncio.run(_remove_from_node(settings, name))
    else:
        images = [_from_namespace(stored_image, namespace) for stored_image in NamespaceImages(directory, namespace).remove(name)]
    if not images:
        scope = f"namespace {namespace}" if namespace else "the whole node"
        raise NotFound(f"no image {name} is loaded for {scope}", hint="`veil image list` shows names, and namespaces for -n")
    _report(images, "removed", output)


async def _layout_of(what: str, name: str, scratch: Path) -> tuple[Path, str]:
    """Returns an OCI image layout and the image's name, which only busybox may lack."""
    from veil.host.runtime.images.busybox import build_busybox
    from veil.host.runtime.images.layout import LayoutSource
    from veil.host.runtime.images.saved_archives import as_layout

    if what == BUSYBOX:
        await asyncio.to_thread(build_busybox, layout := scratch / "busybox.tar")
    else:
        async with LayoutSource(layout := await asyncio.to_thread(as_layout, Path(what), scratch)) as source:
            name = name or await source.name()
        if not name:
            raise ConfigInvalid(f"{what} does not say what its image is called", hint="say it with --name")
    if "#" in name:  # it would pass for an image of a namespace
        raise ConfigInvalid(f"{name!r} is not the name of an image", hint="give another with --name")
    return layout, name


async def _load_for_namespace(
    directory: Path, namespace: str, layout: Path, name: str, show: Callable[[str], None]
) -> list[LoadedImage]:
    from veil.host.runtime.images.busybox import EXAMPLES_IMAGE
    from veil.host.runtime.images.layout import LayoutSource
    from veil.host.runtime.images.namespace_images import NamespaceImages

    images = NamespaceImages(directory, namespace)
    name = name or EXAMPLES_IMAGE
    async with LayoutSource(layout) as source:
        stored_image = await images.load(
            name, source, lambda done, total: show(f"loading {name}: {done >> 20} of {total >> 20} MiB")
        )
    return [_from_namespace(stored_image, namespace)]


def _warn_of_missing(namespace: str, connection: NodeConnection, directory: Path) -> None:
    from veil.client.kinds import NAMESPACES

    try:
        with client_of(connection, directory) as client:
            if client.find(NAMESPACES, namespace) is None:
                print_warning(f"the cluster has no namespace {namespace} yet")
    except VeilError:
        print_warning("the node does not answer, and replicas get the image only while it runs")


@asynccontextmanager
async def _runtime_of(settings: NodeSettings) -> AsyncIterator[Runtime]:
    from veil.node.runtimes import make_image_store

    if settings.runtime == "process":
        raise ConfigInvalid("this node runs plain processes, which have no images", hint="see docs/how-to/choose-a-runtime.md")
    runtime = make_image_store(settings)
    await runtime.start_driver()
    try:
        yield runtime
    finally:
        await runtime.close()


async def _load_for_node(settings: NodeSettings, layout: Path, name: str) -> list[LoadedImage]:
    from veil.host.runtime.images.busybox import load_busybox
    from veil.host.runtime.images.reference import full_name

    async with _runtime_of(settings) as runtime:
        if name:
            await runtime.import_image(name, layout)
        names = [full_name(name)] if name else await load_busybox(runtime, layout)
        return sorted([await _from_runtime(entry, runtime) for entry in await runtime.images() if entry.name in names])


async def _list_of_node(settings: NodeSettings) -> list[LoadedImage]:
    async with _runtime_of(settings) as runtime:
        return sorted([await _from_runtime(entry, runtime) for entry in await runtime.images() if not entry.pulled])


async def _remove_from_node(settings: NodeSettings, name: str) -> list[LoadedImage]:
    from veil.host.runtime.images.reference import parse_reference

    reference = parse_reference(name)
    removed = []
    async with _runtime_of(settings) as runtime:
        for entry in await runtime.images():
            if not entry.pulled and reference.names(entry.name, entry.digests):
                removed.append(await _from_runtime(entry, runtime))
                await runtime.remove_image(entry.name)
    return removed


async def _from_runtime(entry: Image, runtime: Runtime) -> LoadedImage:
    return LoadedImage(entry.name, next(iter(entry.digests), ""), "", await runtime.image_bytes(entry.name))


def _from_namespace(stored_image: NamespaceImage, namespace: str) -> LoadedImage:
    return LoadedImage(stored_image.name, stored_image.digest, namespace, sum(stored_image.blobs.values()))


def _report(images: Sequence[LoadedImage], verb: str, output: str | None) -> None:
    if output:
        _print_json(images)
        return
    for name, digest, namespace, _ in images:
        pinned = f"{name.partition('@')[0]}@{digest}" if digest else name
        click.echo(f"{pinned} {verb}" + (f" for namespace {namespace}" if namespace else ""))


def _print_json(images: Sequence[LoadedImage]) -> None:
    fields = ("name", "digest", "namespace", "sizeBytes")
    click.echo(dump({"images": [dict(zip(fields, row, strict=True)) for row in images]}, "json"))
