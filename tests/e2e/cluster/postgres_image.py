"""An image with PostgreSQL out of Debian's packages. Its programs find each other under Debian's own paths."""

from pathlib import Path

from tests.e2e.cluster.debian_image import libraries_of
from veil.host.runtime.images.busybox import busybox_layer, write_image

_PROGRAMS = ("initdb", "postgres", "psql", "pg_dump", "pg_isready")


def build(path: Path) -> None:
    """Writes the image to ``path``. It runs as nobody, because PostgreSQL refuses root."""
    home = max(Path("/usr/lib/postgresql").iterdir())
    programs = [*(home / "bin" / name for name in _PROGRAMS), home / "lib/plpgsql.so", home / "lib/dict_snowball.so"]
    libraries = map(Path, libraries_of(*programs))
    shared = [file for file in Path("/usr/share/postgresql", home.name).rglob("*") if file.is_file() and "man" not in file.parts]
    files = {str(file): file.read_bytes() for file in (*programs, *libraries, *shared, Path("/usr/share/zoneinfo/UTC"))}
    environment = [f"PATH={home}/bin:/bin", "PGHOST=/tmp", "PGDATABASE=postgres", "TZ=UTC"]
    write_image(path, busybox_layer(files), {"Env": environment, "User": "65534:65534"})
