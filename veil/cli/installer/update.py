"""Installs a release, also over an older one whose services run."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from veil import __version__
from veil.base import presence
from veil.base.durable import replace_file
from veil.cli.dev_cluster.steps import Steps
from veil.cli.installer.files import Installation
from veil.cli.installer.services import RunningService, runs_from
from veil.cli.installer.unit_edits import carry_edits
from veil.client.command_line.output import print_warning
from veil.errors import Conflict, VeilError
from veil.model.wire.compatibility import release_of
from veil.node.founding import units


def update(installation: Installation, source: Path, services: Sequence[RunningService], *, from_deb: bool) -> None:
    """Installs the release in ``source``, and returns when ``services`` work on it.

    It can run again. Raises VeilError, OSError.
    """
    steps = Steps()
    with steps.step(f"Veil {__version__} accepts this machine's configuration"):
        _check(installation, services)
    faults_before = {service: service.faults() for service in services}
    try:
        with steps.step(f"it is installed in {installation.prefix}"):
            installation.stage(source, may_link=from_deb)
            unedited_copies = _update_unit_copies(installation, source)
            with _stopped(services):
                installation.switch()
                if from_deb:
                    installation.remove_local_files()
                else:
                    installation.add_local_files()
                _remove_unit_copies(unedited_copies)
        for service in services:
            with steps.step(f"{service.unit} is back"):
                service.wait_until_back(faults_before[service])
    finally:
        installation.clean()


@contextmanager
def _stopped(services: Sequence[RunningService]) -> Iterator[None]:
    """Stops the services for the time of the block, and then starts them again.

    ``services`` lists the chain's service before the node's, so the node still runs while the validator takes its time to stop.
    That keeps the node's absence short: once its lease has run out, its replicas are placed again.
    """
    try:
        for service in services:
            units.systemctl("stop", service.unit)
        yield
    finally:
        if units.has_systemd():
            units.systemctl("daemon-reload")
        for service in services:
            units.systemctl("start", service.unit)


def _check(installation: Installation, services: Sequence[RunningService]) -> None:
    if release_of(installation.version) > release_of(__version__):
        raise Conflict(
            f"Veil {installation.version} is installed, and {__version__} cannot open what that has stored",
            hint=f"install the package of {installation.version} again",
        )
    for service in services:
        if not runs_from(service, installation.prefix):
            raise Conflict(
                f"{service.unit} runs a Veil outside {installation.prefix}, which the package cannot update",
                hint=f"name {installation.prefix} in {units.COPIES}/veil-*, run `systemctl daemon-reload`, and install again",
            )
        if installation.holds(service.directory):
            raise Conflict(
                f"the node's directory {service.directory} is among Veil's programs, which the package replaces",
                hint=f"move it to {units.DEFAULT_DIRECTORY}, and install again",
            )
        try:
            service.check_settings()
        except VeilError as error:
            error.hint = f"{error.hint or 'mend that'}. Then install again; until then, the old release goes on"
            raise


def _update_unit_copies(installation: Installation, source: Path) -> list[Path]:
    """Updates the copies of Veil's systemd units, and returns those that then equal the package's and so can go.

    A *copy* is a unit file in ``/etc/systemd/system``, with other paths or the operator's edits. systemd uses it in place of the
    package's file, so it would hide the new release's changes. It becomes the new unit with the same edits.
    """
    unedited_copies = []
    for unit in units.ALL_UNITS:
        copy = units.COPIES / unit
        old = installation.prefix / units.SHIPPED / unit
        new = source / units.SHIPPED / unit
        if presence.is_symlink(copy) or not presence.exists(copy):
            continue
        if not presence.exists(old):
            print_warning(f"{copy} stays as it is, and replaces the package's unit: compare it with {old}")
            continue
        directory = units.directory_in(copy.read_text()) or units.DEFAULT_DIRECTORY
        old_text, new_text = (units.with_paths(path.read_text(), units.PREFIX, directory) for path in (old, new))
        replace_file(copy, carry_edits(old_text, copy.read_text(), new_text).encode())
        copy.chmod(0o644)
        if copy.read_text() == new.read_text():
            unedited_copies.append(copy)
    return unedited_copies


def _remove_unit_copies(copies: Sequence[Path]) -> None:
    for copy in copies:
        copy.unlink()
        # The link that enables the unit still leads to the removed copy.
        if any(link.name == copy.name for link in presence.glob(units.COPIES, "*.wants/*")):
            units.systemctl("reenable", "--no-reload", copy.name)
