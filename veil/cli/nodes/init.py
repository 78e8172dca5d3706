"""Implements `veil node init`, which makes all of a node's files that need no chain, and prints the next steps."""

import json
import os
import re
import socket
from dataclasses import MISSING
from ipaddress import ip_address
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.base.durable import replacing
from veil.cli.nodes.first_share import ask_terms, lend_option, store_terms, warn_of_kept_terms
from veil.cli.registry.administration import KEYSTORE, PATH, output_option, print_fields, signer_of
from veil.client.command_line.output import print_warning

if TYPE_CHECKING:
    from veil.host.lending.terms import Terms

PORT = 4001
"""A new node listens for other machines on this port. The default of VEIL_LIBP2P_LISTEN suits only a cluster on one machine."""

SERVICES_PORT = 4002
"""Instances on other machines connect to this port, so it also listens on all addresses."""

DIALS_OUT = f"/ip4/127.0.0.1/tcp/{PORT}"
"""A node that listens only here publishes no address."""

POD_INVITATION = Path("/run/invitation/line")
"""The chart mounts the Secret of `invitation.secret` as this file's folder, which is empty while that Secret is missing."""

_SETTING_OF_OPTION = {
    "registry": "VEIL_CONTRACT_ADDRESS",
    "name": "VEIL_NODE_NAME",
    "address": "VEIL_LIBP2P_ANNOUNCE",
    "keystore": "VEIL_OPERATOR_KEYSTORE",
}
"""Maps each option to the setting that shows whether an existing settings file agrees with it."""

_OF_THE_REGISTRY = ("VEIL_CHAIN_RPC", "VEIL_CONTRACT_", "VEIL_FINALITY", "VEIL_CAPACITY_")
"""The command names each other setting in the file of --registry: another party wrote it, and could choose whom to trust."""

HEAD = """\
# Settings of this node. A setting that is commented out shows its default.
# Environment variables override this file. The node reads it when it starts.
"""


@click.command(short_help="create a node's directory, keys and settings")
@click.option(
    "--dir", "directory", type=PATH, envvar="VEIL_DIR", required=True, help="the directory to create (default: VEIL_DIR)"
)
@click.option("--registry", type=PATH, help="a file with the settings that `veil registry deploy` printed")
@click.option("--name", help="the node's name in the cluster (default: the host name)")
@click.option("--address", help="the HOST at which others reach this machine, or HOST:443 for one port (default: its addresses)")
@click.option("--keystore", type=KEYSTORE, help="use an existing operator account: a keystore, a key file or URL#ADDRESS")
@lend_option
@output_option
def init(
    directory: Path,
    registry: Path | None,
    name: str | None,
    address: str | None,
    keystore: Path | str | None,
    lend: str | None,
    output: str,
) -> None:
    """Create a node's directory, its key, its operator's account and a settings file. Existing files stay unchanged.

    The command asks what the node lends. It then prints the account that needs ether, and the next steps.

    A Pod gets a local address of VEIL_NETWORK_SUBNET instead of one of VEIL_POD_NETWORK if its node lacks that setting, has
    used up its /24 of that network, or has a route into it. Pods reach a real machine within VEIL_POD_NETWORK only if an entry
    of VEIL_NETWORK_ALLOW lies within it too.
    """
    from veil.base.settings.loading import ENV_FILE
    from veil.errors import ConfigInvalid
    from veil.host.lending.stored import FILE as TERMS_FILE
    from veil.host.lending.stored import read_terms

    if presence.is_dir(POD_INVITATION.parent) and not presence.exists(directory / ENV_FILE):
        raise ConfigInvalid("this pod waits to join with an invitation", hint="run `veil join` in it, on a terminal")
    values = {
        **first_settings(address),
        **_settings_in(registry),
        "VEIL_NODE_NAME": name or _machine_name(),
        **({"VEIL_OPERATOR_KEYSTORE": str(keystore)} if keystore else {}),
        **address_settings(address),
    }
    _check_name(name)
    _refuse_ineffective_options(directory, values, registry)
    is_new = not any(os.path.exists(directory / name) for name in (ENV_FILE, "journal.db", TERMS_FILE))
    if not is_new:
        warn_of_kept_terms(lend, directory)
    terms = ask_terms(lend, directory, values) if is_new else None
    fields, existing = _make_files(directory, values, terms)
    for path in existing:
        click.echo(f"{path} already exists and was kept", err=True)
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    steps = [
        f"send ether to {fields['account']}: it pays for the node's transactions",
        *(f"in {fields['settings']}, {line}" for line in _settings_problems(directory)),
        *advice_on_guests(directory),
        f"veil node register --dir {directory}",
        f"have an administrator approve it: veil node approve {fields['peer']}",
        "veil doctor" if _is_in_a_pod() else f"veil node run --dir {directory}",
    ]
    click.echo("next:\n" + "\n".join(f"  {number}. {step}" for number, step in enumerate(steps, 1)), err=True)
    if read_terms(directory).share is None:
        _propose_reserve(directory)


def first_settings(address: str | None) -> dict[str, str]:
    """Returns the settings in which a new node differs from the defaults. Raises ConfigInvalid."""
    from veil.base.settings.values import USUAL_POD_NETWORK
    from veil.cli.diagnosis.route_checks import free_subnet
    from veil.cluster.dialling.address import MachineAddress
    from veil.cluster.mesh.loopback import listen_host

    return {
        "VEIL_NETWORK_SUBNET": str(free_subnet()),
        "VEIL_POD_NETWORK": str(USUAL_POD_NETWORK),
        "VEIL_SERVICES_LISTEN": f"{listen_host(MachineAddress.parse(address or '').host)}:{SERVICES_PORT}",
        "VEIL_STRANGERS_AS_ROOT": "no",
        **address_settings(address),
    }


def _propose_reserve(directory: Path) -> None:
    """Suggests a secret reserve before the node's first start, because a tenant can see one that begins later."""
    from veil.base.settings.loading import ENV_FILE, env_lines
    from veil.base.settings.node import RESERVE_PROPOSED_PERCENT

    settings = env_lines(directory / ENV_FILE).values | os.environ
    if settings.get("VEIL_RUNTIME") != "kubernetes" and not settings.get("VEIL_SECRET_RESERVE_PERCENT"):
        click.echo(
            f"optional, best before the first start: VEIL_SECRET_RESERVE_PERCENT={RESERVE_PROPOSED_PERCENT} hides the node's "
            "exact free room from tenants, for about 4 % less work (docs/concepts/privacy.md)",
            err=True,
        )


def advice_on_guests(directory: Path) -> list[str]:
    """Returns a sentence with the operator's options if this kernel keeps other organisations' workloads off the node."""
    from veil.base.settings.loading import load_settings
    from veil.cli.diagnosis.kernels import kernel_advice

    if not (advice := kernel_advice()) or _settings_problems(directory):
        return []
    settings = load_settings(directory)
    if (settings.runtime, settings.strangers_as_root) != ("containerd", "no"):
        return []
    return [
        f"to accept other organisations' workloads, {advice}; or set VEIL_STRANGERS_AS_ROOT=yes, "
        "and root in their containers is this machine's root (docs/concepts/your-machine.md)"
    ]


def _is_in_a_pod() -> bool:
    """True in the chart's pod, which runs the node already."""
    return os.environ.get("VEIL_RUNTIME") == "kubernetes"


def _settings_in(registry: Path | None) -> dict[str, str]:
    from veil.base.settings.loading import env_lines
    from veil.base.settings.node import settings_by_variable
    from veil.errors import ConfigInvalid

    if registry is None:
        return {}
    if not presence.is_file(registry):
        raise ConfigInvalid(f"{registry}: there is no such file", hint="ask the registry's administrator for it")
    file = env_lines(registry)
    if file.refused:
        raise ConfigInvalid("\n".join(file.refused), hint="correct the file, or ask the registry's administrator for it again")
    for sentence in file.ignored:
        print_warning(sentence)
    values = file.values
    unknown = sorted(values.keys() - settings_by_variable().keys())
    if unknown or not values.get("VEIL_CONTRACT_ADDRESS"):
        problem = f"no such setting: {', '.join(unknown)}" if unknown else "no VEIL_CONTRACT_ADDRESS"
        raise ConfigInvalid(f"{registry}: {problem}", hint="it needs the VEIL_… lines that `veil registry deploy` printed")
    if others := sorted(name for name in values if not name.startswith(_OF_THE_REGISTRY)):
        print_warning(f"{registry} also sets {', '.join(others)}. Unless you chose these, remove them from the node's node.env")
    return values


def _check_name(name: str | None) -> None:
    """Raises ConfigInvalid for a name that other nodes would not accept."""
    from veil.errors import ConfigInvalid
    from veil.model.wire.names import NAME_MAX_CHARS, is_node_name

    if name and not is_node_name(name):
        hint = f"use up to {NAME_MAX_CHARS} small letters, digits and dashes, as in site-b"
        raise ConfigInvalid(f"--name: {name!r} cannot be a node's name", hint=hint)


def _refuse_ineffective_options(directory: Path, values: dict[str, str], registry: Path | None) -> None:
    """Raises ConfigInvalid for an option that differs from the settings file, which is never changed."""
    from veil.base.settings.loading import ENV_FILE, read_env_file
    from veil.errors import ConfigInvalid

    if not os.path.exists(settings := directory / ENV_FILE):
        return
    stored = read_env_file(settings)
    options = click.get_current_context().params
    for option, variable in _SETTING_OF_OPTION.items():
        if options[option] and stored.get(variable) != values[variable]:
            lines = f"the lines of {registry}" if option == "registry" else f"{variable}={values[variable]}"
            raise ConfigInvalid(
                f"--{option} would have no effect: {settings} exists, and differs in {variable}",
                hint=f"write {lines} into that file, or leave out --{option}",
            )


def address_settings(address: str | None) -> dict[str, str]:
    """Returns the settings for where the node listens and, with an ``address``, what it announces. Raises ConfigInvalid.

    A node with an empty address only dials out, and one with None announces the addresses of its machine.
    """
    from veil.cluster.dialling.address import MachineAddress
    from veil.cluster.dialling.tunnel import USUAL_PORTS
    from veil.cluster.mesh.addresses import parse_place
    from veil.cluster.mesh.loopback import listen_host
    from veil.errors import ConfigInvalid

    if not address:
        return {"VEIL_LIBP2P_LISTEN": f"/ip4/{listen_host('')}/tcp/{PORT}" if address is None else DIALS_OUT}
    host, tunnel_port = MachineAddress.parse(address)
    if tunnel_port in USUAL_PORTS.values():
        hint = f"give {host} alone, or {MachineAddress(host, 443)} to open one port for everything"
        raise ConfigInvalid(f"--address: port {tunnel_port} is one of the node's own, and cannot be its tunnel's", hint=hint)
    listen = f"/ip4/{listen_host(host)}/tcp/{PORT}"
    try:
        version = ip_address(host).version
    except ValueError:
        if not re.fullmatch(r"[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*\.?", host):
            raise ConfigInvalid(
                f"--address: {address!r} is neither an IP address nor a host name",
                hint="write it as 203.0.113.7, or with the port of a tunnel as veil.example.org:443",
            ) from None
        place = parse_place(f"/dns/{host}/tcp/{PORT}")
    else:
        place = parse_place(f"/ip{version}/{host}/tcp/{PORT}")
        listen = listen if version == 4 else f"/ip6/::/tcp/{PORT}"
    if place.ip is not None and place.ip.is_unspecified:
        raise ConfigInvalid(
            f"--address: nobody can dial {address}", hint="leave it out: the node announces its machine's addresses"
        )
    tunnel = f",{place._replace(port=tunnel_port, is_tunnel=True)}" if tunnel_port else ""
    return {"VEIL_LIBP2P_LISTEN": listen, "VEIL_LIBP2P_ANNOUNCE": f"{place}{tunnel}"}


def _make_files(directory: Path, values: dict[str, str], terms: Terms | None) -> tuple[dict[str, Any], list[Path]]:
    """Makes the node's missing files. Returns the fields to print, and the files that existed already.

    If the operator's account cannot be opened, nothing is written.
    """
    from veil.base.identity import Identity, peer_id_text
    from veil.base.settings.loading import ENV_FILE, read_env_file
    from veil.cluster.chain.transactions.signer import LocalSigner
    from veil.errors import ConfigInvalid

    peer_key, operator_key, settings = (directory / name for name in ("peer.key", "operator.key", ENV_FILE))
    try:
        existing = [path for path in (peer_key, operator_key, settings) if presence.exists(path)]
        if not existing and presence.is_dir(directory) and set(os.listdir(directory)) - {"lost+found"}:
            raise ConfigInvalid(f"{directory} is not empty, and is not a node's directory", hint="name a new directory")
        if settings in existing:
            values = read_env_file(settings)
        keystore, passphrase_file = (
            os.environ.get(variable) or values.get(variable)
            for variable in ("VEIL_OPERATOR_KEYSTORE", "VEIL_KEYSTORE_PASSPHRASE_FILE")
        )
        signer = signer_of(keystore, Path(passphrase_file) if passphrase_file else None) if keystore else None
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        directory.chmod(0o700)
        if peer_key not in existing:
            Identity.generate().save(peer_key)
        if signer is None and operator_key not in existing:
            LocalSigner.generate().save(operator_key)
        if terms is not None:
            store_terms(directory, terms)
        if settings not in existing:
            with replacing(settings) as file:
                file.write(settings_text(values).encode())
    except OSError as error:
        raise ConfigInvalid(f"{directory}: {error.strerror}", hint="name a directory that you may write") from error
    fields = {
        "directory": str(directory),
        "peer": peer_id_text(Identity.load(peer_key).peer_id),
        "account": (signer or signer_of(None, None, default=operator_key)).address,
        "settings": str(settings),
    }
    return fields, existing


def settings_text(values: dict[str, str]) -> str:
    """Returns the text of a settings file, which lists every setting with its description.

    A setting is commented out unless it has a value in ``values`` or is required.
    """
    from veil.base.settings.groups import default_text
    from veil.base.settings.node import settings_by_variable

    lines = [HEAD]
    for variable, (_, setting) in settings_by_variable().items():
        if variable == "VEIL_DIR":
            continue
        is_needed = setting.default is MISSING
        value = values.get(variable, "")
        assignment = f"{variable}={value}" if value or is_needed else f"# {variable}={default_text(setting)}"
        lines.append(f"# {setting.metadata['doc']}{' (needed)' * is_needed}\n{assignment}\n")
    return "\n".join(lines)


def _settings_problems(directory: Path) -> list[str]:
    """Returns what keeps the node from starting with these settings."""
    from veil.base.settings.loading import load_settings
    from veil.errors import ConfigInvalid

    try:
        load_settings(directory)
    except ConfigInvalid as error:
        return error.message.splitlines()
    return []


def _machine_name() -> str:
    """Returns the host name in the form of a node's name: small letters, digits and dashes."""
    return re.sub(r"[^a-z0-9]+", "-", socket.gethostname().partition(".")[0].lower()).strip("-")[:63] or "node"
