"""Opens the account of a `veil chain` command. These commands read no node.env, which a witness lacks."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.registry.administration import KEYSTORE, PATH, F

if TYPE_CHECKING:
    from veil.cluster.chain.transactions.signer import Signer


def account_options(function: F) -> F:
    help_text = "the signing key: a keystore, a key file or URL#ADDRESS (default: VEIL_OPERATOR_KEYSTORE, DIR/operator.key)"
    keystore_option = click.option("--keystore", type=KEYSTORE, envvar="VEIL_OPERATOR_KEYSTORE", help=help_text)
    return keystore_option(click.option("--passphrase-file", type=PATH, help="a file with the keystore's passphrase")(function))


def open_account(directory: Path, keystore: str | None, passphrase_file: Path | None) -> Signer:
    from veil.cluster.chain.transactions.keystore import open_signer

    def ask(question: str) -> str:
        return str(click.prompt(question, hide_input=True, err=True))

    key_location = keystore or directory / "operator.key"
    return open_signer(key_location, passphrase_file=passphrase_file, ask=ask if sys.stdin.isatty() else None)
