"""Implements `veil image`: container images of a node, without any registry."""

import asyncio
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.groups import CommandGroup
from veil.cli.output import progress
from veil.cli.registry.administration import directory_option

if TYPE_CHECKING:
    from veil.runtime.ports import Runtime

BUSYBOX = "busybox"


@click.group(cls=CommandGroup)
def image() -> None:
    """Manage the container images of a node."""


@image.command(short_help="load an image from an archive")
@click.argument("what", metavar="ARCHIVE|busybox")
@click.option("--name", default="", help="the image's name in manifests (default: the name in the archive)")
@directory_option
def load(what: str, name: str, directory: Path) -> None:
    """Load an image into the node in --dir, running or not. The node then never pulls an image of that name.

    ARCHIVE holds one image, as written by `docker save`, `podman save` or `ctr images export`. The word busybox builds a small
    image from this machine's busybox, and loads it under the names in Veil's examples unless the node has them.
    """
    asyncio.run(_load(what, name, directory))


async def _load(what: str, name: str, directory: Path) -> None:
    from veil.errors import ConfigInvalid
    from veil.node.runtimes import make_image_store
    from veil.settings.loading import load_settings

    settings = load_settings(directory)
    if settings.runtime == "process":
        raise ConfigInvalid("this node runs plain processes, which have no images", hint="see docs/how-to/choose-a-runtime.md")
    runtime = make_image_store(settings)
    with tempfile.TemporaryDirectory(dir=directory, prefix="image-") as scratch:
        await runtime.start_driver()
        try:
            with progress(f"loading {what}"):
                names = await (_busybox if what == BUSYBOX else _archive)(runtime, Path(what), name, Path(scratch))
        finally:
            await runtime.close()
    for one in names:
        click.echo(f"{one} loaded")
    if not names:
        click.echo("it is there already", err=True)


async def _busybox(runtime: "Runtime", _: Path, name: str, scratch: Path) -> list[str]:
    from veil.runtime.images.busybox import build_busybox, load_busybox

    archive = scratch / "busybox.tar"
    await asyncio.to_thread(build_busybox, archive)
    if not name:
        return await load_busybox(runtime, archive)
    await runtime.import_image(name, archive)
    return [name]


async def _archive(runtime: "Runtime", archive: Path, name: str, scratch: Path) -> list[str]:
    from veil.errors import ConfigInvalid
    from veil.runtime.images.layout import LayoutSource
    from veil.runtime.images.saved_archives import as_layout

    layout = await asyncio.to_thread(as_layout, archive, scratch)
    if not name:
        async with LayoutSource(layout) as source:
            name = await source.name()
    if not name:
        raise ConfigInvalid(f"{archive} does not say what its image is called", hint="say it with --name")
    await runtime.import_image(name, layout)
    return [name]
