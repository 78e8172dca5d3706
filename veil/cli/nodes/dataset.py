"""Implements `veil dataset`, which approves what may run on a node's datasets and what may leave, and shows what has run.

It works on the node's files. Only the names of organisations come from the registry, or from the running node.
"""

import getpass
import os
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base.output.account_names import with_names
from veil.cli.accounts import is_name, organisation_called
from veil.cli.registry.administration import directory_option
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import dump, print_warning
from veil.errors import ConfigInvalid, LimitExceeded, NotFound

if TYPE_CHECKING:
    from veil.host.datasets.judging import DatasetTerms
    from veil.host.datasets.programs import DatasetProgram
    from veil.host.datasets.site import DatasetFiles

_DIGEST = re.compile(r"(?:[^@\s]+@)?(sha256:[0-9a-f]{64})")
_ID = re.compile(r"[0-9a-f]{32}")
_ACCOUNT = re.compile(r"0x[0-9a-fA-F]{40}")

_json_option = click.option("-o", "--output", type=click.Choice(["json"]), help="print JSON")
_note_option = click.option("--note", default="", help="a remark for the record, such as the number of a decision")


@click.group(cls=CommandGroup)
def dataset() -> None:
    """Decide what runs on the datasets of a node, and show what has run."""


@dataset.command("list", short_help="show datasets, approvals, and what waits")
@click.argument("name", required=False)
@_json_option
@directory_option
def list_(name: str | None, output: str | None, directory: Path) -> None:
    """Show the datasets of the node in --dir, or the dataset NAME: rules, approvals, refused programs, and results.

    A node has at most 6 datasets with 16 owners in all, and a template 4 datasets. A contact has 64 bytes, and each list of the
    file 256 entries. The node lists the newest 64 refused programs of each dataset, and records 16,384 characters of a command.

    The node declines a dataset while VEIL_HOST_NETWORK or VEIL_HOST_PID is yes, or while VEIL_HOST_PATHS overlaps the dataset's
    folder, the node's directory or the file of datasets. It compares these paths as written, so write them without symbolic
    links.
    """
    from veil.base.settings.loading import load_settings
    from veil.client.blocking import unix_config
    from veil.client.command_line.account_names import names_at
    from veil.features.overview.datasets import site_listing
    from veil.host.datasets.listing import listing_lines

    with _files(directory) as files:
        listings = site_listing(files, load_settings(directory), name)
    if output:
        click.echo(dump({"datasets": listings}, output))
    elif listings:
        text = "\n\n".join("\n".join(listing_lines(listing)) for listing in listings)
        click.echo(with_names(text, names_at(unix_config(directory / "api.sock"))))
    else:
        click.echo(f"this node has no datasets: name them in {files.rules}", err=True)


@dataset.command(short_help="approve an image, a program or an owner")
@click.argument("name")
@click.argument("image", required=False)
@click.option("--request", metavar="ID", help="approve exactly what `veil dataset list` shows under this id")
@click.option("--owner", metavar="ACCOUNT", help="approve the namespaces of this account or organisation")
@_note_option
@_json_option
@directory_option
def approve(
    name: str, image: str | None, request: str | None, owner: str | None, note: str, output: str | None, directory: Path
) -> None:
    """Approve IMAGE for the dataset NAME, to run as it was built. IMAGE is sha256:… or REPOSITORY@sha256:….

    A template that sets a command, variables or files needs --request, or `allow` in the dataset's rules.
    """
    from veil.host.datasets.approvals import Approval
    from veil.host.datasets.listing import approval_fields
    from veil.host.datasets.programs import DatasetProgram

    if [image, request, owner].count(None) != 2:
        raise ConfigInvalid("name one of IMAGE, --request and --owner", hint="`veil dataset list` shows what waits")
    if owner is not None and is_name(owner):
        owner = organisation_called(owner, directory).owner
    with _files(directory) as files:
        terms = files.terms_of(name)
        program = DatasetProgram(image="") if owner is not None else _program(files, name, image, request)
        account = _account(files, terms, owner) if owner is not None else ""
        approval = Approval(dataset=name, program=program, owner=account, by=_user(), at_s=time.time())
        is_new = files.approvals.add(approval, note)
    if output:
        click.echo(dump({"dataset": name, "changed": is_new, **approval_fields(approval)}, output))
    else:
        click.echo(f"dataset/{name}: {account or program.digest} {'approved' if is_new else 'is already approved'}")


@dataset.command(short_help="take an approval back, and stop its programs")
@click.argument("name")
@click.argument("what", metavar="ID|IMAGE|ACCOUNT")
@_note_option
@_json_option
@directory_option
def withdraw(name: str, what: str, note: str, output: str | None, directory: Path) -> None:
    """Withdraw one approval for the dataset NAME by its ID, all approvals of an IMAGE by its digest, or that of an ACCOUNT.

    A running node stops the containers within seconds; a stopped node does so when it starts.
    """
    from veil.host.datasets.listing import approval_fields

    what = what.rpartition("@")[2].lower()
    subjects = {what}
    if is_name(what) and not _ID.fullmatch(what):
        accounts = organisation_called(what, directory)
        subjects = set(map(str.lower, (*accounts.all, accounts.owner)))
    with _files(directory) as files:
        removed = []
        for subject in sorted(subjects):
            removed += files.approvals.withdraw(name, subject, by=_user(), at_s=time.time(), note=note)
        if removed and not output:
            click.echo(f"dataset/{name}: {len(removed)} approval{'s' * (len(removed) > 1)} withdrawn")
        terms = files.read().get(name)
    if terms is not None:  # the file of rules can approve images and owners too, and this command does not edit it
        withdrawn = subjects | {entry.program.digest for entry in removed}
        still_approved = terms.dataset.images | terms.dataset.owners
        if withdrawn & still_approved:
            raise ConfigInvalid(f"{files.rules} still approves it", hint="remove it there")
    if not removed:
        raise NotFound(f"dataset {name} has no approval of {what}", hint="`veil dataset list` shows the approvals")
    if terms is not None and terms.dataset.signers and not removed[0].owner:
        print_warning("the image may still run if one of the dataset's signers has signed it")
    if output:
        click.echo(dump({"dataset": name, "withdrawn": [approval_fields(entry) for entry in removed]}, output))


@dataset.command(short_help="read, release or refuse a run's results")
@click.argument("name")
@click.argument("run")
@click.argument("names", metavar="[FILE]...", nargs=-1)
@click.option("--release", is_flag=True, help="let the run's owner fetch the named files, and no others")
@click.option("--refuse", metavar="REASON", help="release nothing; the run's owner reads the reason")
@_note_option
@_json_option
@directory_option
def review(
    name: str, run: str, names: tuple[str, ...], release: bool, refuse: str | None, note: str, output: str | None, directory: Path
) -> None:
    """Print the files that RUN has left on the dataset NAME, or only each FILE. With --release or --refuse, decide on them.

    `veil dataset list` shows the runs of a dataset with `results: reviewed`. A decision is final. Control signs are printed as
    escapes. For a file that is no text or has more than 1 MiB, the command prints where its frozen copy is.
    """
    from veil.host.datasets.listing import file_lines, file_with_text, result_fields
    from veil.host.datasets.results import named_files

    is_decision = release or refuse is not None
    if (release and (refuse is not None or not names)) or (refuse is not None and names) or (note and not is_decision):
        raise ConfigInvalid("give either --release with each FILE, or --refuse with a reason", hint="without both it only prints")
    with _files(directory) as files:
        if is_decision:
            result = files.results.decide(name, run, release=names, refusal=refuse or "", by=_user(), at_s=time.time(), note=note)
            words = f"{len(result.released)} of {len(result.files)} files released" if release else "results refused"
            click.echo(dump(result_fields(result), output) if output else f"dataset/{name}: run {run}: {words}")
            return
        instance, result = files.results.find(name, run)
        shown = [file_with_text(files.results, instance, file) for file in named_files(result, names) or result.files]
    click.echo(dump({"files": shown}, output) if output else "\n\n".join("\n".join(file_lines(file)) for file in shown))


@dataset.command(short_help="show what has run on a dataset, and for whom")
@click.argument("name", required=False)
@click.option("-o", "--output", type=click.Choice(["text", "csv", "json"]), default="text", help="the form (default: text)")
@directory_option
def record(name: str | None, output: str, directory: Path) -> None:
    """Print the record of all datasets of the node in --dir, or of NAME, the oldest event first.

    To hand it over, write it to a file: veil dataset record heart-2026 -o csv > heart-2026.csv

    The record has each change of the rules, each approval and withdrawal, each start and end with owner, image and command, each
    review, and each session that you allow; for logs, results and ports, one a minute. It omits the contents of variables and
    files, but a command has the value of each $(NAME) in it, also a Secret's.
    """
    from veil.host.datasets.record_forms import as_csv, as_text, entry_fields

    with _files(directory) as files:
        # An entry without a dataset, such as a damaged line, may concern any of them.
        entries = [entry for entry in files.record.entries() if name is None or entry.dataset in (name, "")]
        if name is not None and not any(entry.dataset for entry in entries):
            files.terms_of(name)  # raises NotFound for an unknown name; a removed dataset with entries is still shown
    if output == "json":
        click.echo(dump({"events": [entry_fields(entry) for entry in entries]}, output))
    else:
        click.echo((as_csv if output == "csv" else as_text)(entries), nl=False)


@contextmanager
def _files(directory: Path) -> Iterator[DatasetFiles]:
    from veil.base.settings.loading import load_settings
    from veil.host.datasets.site import DatasetFiles

    try:
        yield DatasetFiles(directory, load_settings(directory).datasets)
    except OSError as error:
        raise ConfigInvalid(
            f"the node's files cannot be used: {error}", hint="run it as the node's user; check the disk"
        ) from error


def _program(files: DatasetFiles, name: str, image: str | None, request: str | None) -> DatasetProgram:
    from veil.host.datasets.programs import DatasetProgram

    if image is not None:
        if (match := _DIGEST.fullmatch(image)) is None:
            raise ConfigInvalid(
                f"{image} names no digest, and a tag can be moved", hint="`veil dataset list` shows the digests of what waits"
            )
        return DatasetProgram(image=image, digests=(match[1],))
    return files.requested(name, request or "")


def _account(files: DatasetFiles, terms: DatasetTerms, owner: str) -> str:
    from veil.model.wire.datasets import APPROVED_OWNERS_MAX

    if not _ACCOUNT.fullmatch(owner):
        raise ConfigInvalid(f"{owner} is not an account", hint="write an organisation's name, or 0x and 40 hexadecimal digits")
    if not terms.serves([owner]) and sum(len(other.dataset.owners) for other in files.read().values()) >= APPROVED_OWNERS_MAX:
        raise LimitExceeded(f"the datasets have APPROVED_OWNERS_MAX={APPROVED_OWNERS_MAX} owners", hint="withdraw one first")
    return owner.lower()


def _user() -> str:
    return os.environ.get("SUDO_USER") or getpass.getuser()
