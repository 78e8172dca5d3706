"""Provides what commands that administer a cluster share: their options, and the registry of a node's directory."""

import json
import os
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, closing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from veil.base import presence
from veil.base.output.account_names import with_names
from veil.base.types import rfc3339
from veil.cli.accounts import ACCOUNT, OPENED, names_in

if TYPE_CHECKING:
    from veil.base.settings.node import NodeSettings
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.endpoints.failover import Endpoints
    from veil.cluster.chain.governance.timelock import Operation
    from veil.cluster.chain.organisations.council import CallVotes
    from veil.cluster.chain.organisations.vote_words import VoteWords
    from veil.cluster.chain.transactions.signer import Signer
    from veil.model.store.projection import Projection
    from veil.model.store.rows import OrganisationRow

F = TypeVar("F", bound=Callable[..., Any])


class _Path(click.ParamType[Path]):
    """Parses a path as people write it, made absolute."""

    name = "path"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path:
        return Path(value).expanduser().resolve()


PATH = _Path()


class _Keystore(click.ParamType["Path | str"]):
    """Parses a file, made absolute, or a signing server as URL#ADDRESS."""

    name = "keystore"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path | str:
        return value if str(value).startswith(("http://", "https://")) else PATH.convert(value, param, ctx)


KEYSTORE = _Keystore()


USUAL_DIRECTORY = Path("/var/lib/veil")
"""`veil found` and `veil join` put a node here."""

USUAL_ENV_FILE = USUAL_DIRECTORY / "node.env"

DIRECTORY_HELP = f"the node's directory (default: VEIL_DIR, else {USUAL_DIRECTORY})"


def _named_or_usual(context: click.Context, option: click.Parameter, directory: Path | None) -> Path:
    """Returns the directory that the user has named, or else the usual one, if it holds a node that this user can read."""
    if directory is None and not os.access(USUAL_ENV_FILE, os.R_OK) and not context.resilient_parsing:
        raise click.MissingParameter(ctx=context, param=option)
    return directory or USUAL_DIRECTORY


directory_option = click.option(
    "--dir", "directory", type=PATH, envvar="VEIL_DIR", callback=_named_or_usual, is_eager=True, help=DIRECTORY_HELP
)
"""It is read first, because an organisation's name among the other values is looked up in that node's registry."""


optional_directory_option = click.option(
    "--dir",
    "directory",
    type=PATH,
    envvar="VEIL_DIR",
    is_eager=True,
    help="the node's directory (default: VEIL_DIR; else ask the kubeconfig's node)",
)


def keystore_option(function: F) -> F:
    help_text = "the signing key: a keystore, a key file or URL#ADDRESS (default: VEIL_OPERATOR_KEYSTORE, DIR/operator.key)"
    return click.option("--keystore", type=KEYSTORE, help=help_text)(print_call_option(function))


PRINT_CALL = "veil.print_call"
CALL_FROM = "veil.call_from"
"""A command's context has ``--print-call`` and ``--from`` under these keys. :func:`registry` obeys them for every command."""


def print_call_option(function: F) -> F:
    """Adds ``--print-call`` and ``--from`` to a command that writes."""

    def keep(key: str) -> Callable[[click.Context, click.Parameter, Any], None]:
        return lambda ctx, _param, value: ctx.meta.update({key: value})

    account = click.option(
        "--from", type=ACCOUNT, expose_value=False, callback=keep(CALL_FROM), help="with --print-call: the multisig's account"
    )
    text = "print the call as JSON for Safe's Transaction Builder instead of sending it; needs no key"
    return click.option("--print-call", is_flag=True, expose_value=False, callback=keep(PRINT_CALL), help=text)(account(function))


def prints_call() -> bool:
    """True if the running command has ``--print-call``."""
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.meta.get(PRINT_CALL))


ALLOW_UNUSED = "veil.allow_unused"
"""A command's context has ``--allow-unused`` under this key, for :func:`check_used`."""

allow_unused_option = click.option(
    "--allow-unused",
    is_flag=True,
    expose_value=False,
    callback=lambda ctx, _param, value: ctx.meta.update({ALLOW_UNUSED: value}),
    help="accept an account that has no code, transaction or ether on this chain",
)


async def check_used(endpoints: Endpoints, *accounts: Address) -> None:
    """Checks accounts that get a role, a vote or ether, unless the command has ``--allow-unused``. Raises ConfigInvalid."""
    from veil.cluster.chain.governance import unused

    if not click.get_current_context().meta[ALLOW_UNUSED]:
        await unused.refuse_unused(endpoints, accounts)


def output_option(function: F) -> F:
    option = click.option(
        "-o", "--output", type=click.Choice(["table", "json"]), default="table", show_default=True, help="the output format"
    )
    return option(function)


execute_option = click.option("--execute", is_flag=True, help="carry out the scheduled change, after the timelock's delay")


def change_fields(operation: Operation | None, executed: bool) -> dict[str, str]:
    """Returns the state of a change that may have to go through a timelock: Done, or Scheduled with its details."""
    if operation is None or executed:
        return {"state": "Done"}
    ready = rfc3339(operation.ready_at_s)
    return {"state": "Scheduled", "timelock": operation.timelock, "operation": operation.id.hex(), "readyAt": ready}


def show_change(fields: dict[str, Any], output: str) -> None:
    """Prints the state of a change, and what to do after the delay."""
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    if fields["state"] == "Scheduled":
        click.echo("after the delay, run the same command with --execute", err=True)


def print_fields(fields: dict[str, Any]) -> None:
    """Prints a field a line, with the names of organisations beside their accounts."""
    names = names_in(" ".join(map(str, fields.values())))
    width = max(map(len, fields)) + 3
    for name, value in fields.items():
        lines = value if isinstance(value, list) else [value]
        for index, line in enumerate(lines or ["-"]):
            click.echo(f"{'' if index else name + ':':<{width}}{with_names(str(line), names)}")


def signer_of(keystore: Path | str | None, passphrase_file: Path | None, *, default: Path | None = None) -> Signer:
    """Returns the signer: the one that is named, else the raw key in the environment, else ``default``.

    Raises ConfigInvalid, Forbidden.
    """
    from veil.cluster.chain.transactions.keystore import RAW_KEY, open_signer, signer_of_environment
    from veil.errors import ConfigInvalid

    if not keystore and (signer := signer_of_environment()) is not None:
        return signer
    if not (key_location := keystore or default):
        raise ConfigInvalid(
            "there is no key to sign with", hint=f"name a key with --keystore, or set {RAW_KEY} (development only)"
        )
    return open_signer(key_location, passphrase_file=passphrase_file, ask=_ask_passphrase)


def _ask_passphrase(question: str) -> str:
    return str(click.prompt(question, hide_input=True, err=True))


@asynccontextmanager
async def registry(directory: Path, keystore: Path | str | None) -> AsyncIterator[RegistryChain]:
    """Opens the registry of the node in ``directory``. Raises ConfigInvalid, ChainUnavailable.

    With ``--print-call`` the first write is printed instead of sent, and ends the command. Reading needs no key.
    """
    from veil.base.settings.loading import load_settings

    settings = load_settings(directory)
    if context := click.get_current_context(silent=True):
        context.meta[OPENED] = directory
    if prints_call() or not (keystore or _has_key(settings)):
        async with _unsigned(settings) as unsigned, _voting(unsigned, directory):
            yield unsigned
        return
    from veil.base.types import Address
    from veil.cli.chain.standstill import standstill_at
    from veil.cluster.chain.client import RegistryChain
    from veil.errors import ConfigInvalid

    configured = keystore or settings.operator_keystore
    signer = signer_of(configured, settings.passphrase_file, default=settings.directory / "operator.key")
    if context and context.meta.get(CALL_FROM) not in (None, signer.address):
        raise ConfigInvalid(
            f"--from needs --print-call: without it, {signer.address} would send the call",
            hint="add --print-call, or leave out --from",
        )
    chain = RegistryChain(settings.rpc_urls, Address(settings.contract), signer, deploy_block=settings.contract_block)
    chain.sender.limit_fees(settings.chain_fee_max_wei)
    chain.sender.ask_standstill = partial(standstill_at, settings.directory, chain.endpoints)
    try:
        await chain.start()
        async with _voting(chain, directory):
            yield chain
    finally:
        await chain.close()


@asynccontextmanager
async def _voting(chain: RegistryChain, directory: Path) -> AsyncIterator[None]:
    """Turns calls that need the council into votes. A vote that lacks a majority is printed, and ends the command."""
    from veil.cluster.chain.organisations.voting import VotesMissing, vote_instead

    chain.on_forbidden = partial(vote_instead, chain)
    try:
        yield
    except VotesMissing as missing:
        await _print_missing(chain, missing.tally, directory)
        raise click.exceptions.Exit(0) from None


async def _print_missing(chain: RegistryChain, tally: CallVotes, directory: Path) -> None:
    from veil.cluster.chain.events.history import read_registry
    from veil.node.founding.votes import vote_reader

    with closing(await read_registry(chain)) as projection:
        words = await vote_reader(chain, projection, directory).words(tally.call)
        fields = tally_fields(tally, projection.organisations(), words)
    if click.get_current_context().params.get("output") == "json":
        click.echo(json.dumps({"state": "Voted", **fields}, indent=2))
    else:
        click.echo("\n  ".join([f"{len(tally.votes)} of {tally.needed} votes for:", *words.lines]))
    how = f"run `veil organisation votes --approve {fields['id']}`"
    if words.unreadable or fields["call"].startswith("setImageRoot("):  # the list is on this node alone
        how = "run the same command"
    click.echo(f"nothing has changed yet: other organisations {how} within 7 days", err=True)


def tally_fields(tally: CallVotes, organisations: Sequence[OrganisationRow], words: VoteWords) -> dict[str, Any]:
    """Returns a call that waits for votes, with organisations by their names."""
    from veil.cluster.chain.governance.call_text import described
    from veil.cluster.chain.organisations.council import vote_id

    call = described(tally.call.data)
    for row in organisations:
        call = call.replace(f"organisation: {row.id}", f"organisation: {row.display_name}")
    votes = [row.display_name for row in organisations if row.id in tally.votes]
    return {"id": vote_id(tally.call), "to": tally.call.to, "call": call, "votes": votes, "needed": tally.needed, **words.fields}


def _has_key(settings: NodeSettings) -> bool:
    from veil.cluster.chain.transactions.keystore import RAW_KEY

    return bool(settings.operator_keystore or os.environ.get(RAW_KEY)) or presence.exists(settings.directory / "operator.key")


@asynccontextmanager
async def _unsigned(settings: NodeSettings) -> AsyncIterator[RegistryChain]:
    from veil.base.types import Address
    from veil.cluster.chain.governance.unsigned import AccountUnknown, CallToMake, UnsignedRegistry, safe_batch
    from veil.errors import ConfigInvalid

    account = click.get_current_context().meta.get(CALL_FROM)
    chain = UnsignedRegistry(settings.rpc_urls, Address(settings.contract), account, deploy_block=settings.contract_block)
    try:
        await chain.start()
        yield chain
    except (CallToMake, AccountUnknown) as call:
        if not prints_call():
            raise ConfigInvalid(
                f"{settings.directory / 'operator.key'}: no key can be read", hint="name one with --keystore, or add --print-call"
            ) from None
        if isinstance(call, AccountUnknown):
            raise
        if call.to is None:
            raise ConfigInvalid(
                "a multisig cannot put code on the chain",
                hint="deploy it with --keystore instead; for an upgrade use `veil registry upgrade --only-code`, then --code",
            ) from None
        chain_id = int(await chain.endpoints.current().call(str, "eth_chainId"), 16)
        click.echo(json.dumps(safe_batch([call], chain_id, account), indent=2, ensure_ascii=False))
        click.echo(f"nothing was sent. The call: {call}", err=True)
        raise click.exceptions.Exit(0) from None
    finally:
        await chain.close()


@asynccontextmanager
async def registry_read(directory: Path, keystore: Path | str | None) -> AsyncIterator[tuple[RegistryChain, Projection]]:
    """Opens the registry as :func:`registry` does, and reads all its events into a projection."""
    from veil.client.command_line.output import progress
    from veil.cluster.chain.events.history import read_registry

    async with registry(directory, keystore) as chain:
        with progress("reading the registry from its first block"):
            projection = await read_registry(chain)
        try:
            yield chain, projection
        finally:
            projection.close()
