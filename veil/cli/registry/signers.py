"""Implements `veil policy trust-signer` and `veil policy signers`, which say whose signature an image needs in this cluster."""

import asyncio
import json
import re
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.notices import warn_of_notice
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    optional_directory_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.client.command_line.connection import NodeConnection

if TYPE_CHECKING:
    from veil.host.signatures.signers import ImageSigner
    from veil.model.wire.policy import ClusterPolicy

_FILE = click.Path(dir_okay=False, path_type=Path)


@click.command("trust-signer", short_help="require signed images, and say whose")
@click.argument("name")
@click.option("--key", type=_FILE, help="a public key of cosign")
@click.option("--issuer", help="an identity's OIDC issuer, such as https://token.actions.githubusercontent.com")
@click.option("--subject", help="an identity's e-mail address or URI, exactly as its certificates have it")
@click.option("--repository", help="OWNER/NAME of the repository that calls the GitHub workflow in --subject; by default its own")
@click.option("--trusted-root", type=_FILE, help="the trusted_root.json of the sigstore that vouches for the identity")
@click.option("--remove", is_flag=True, help="remove the signer NAME")
@click.option("--any", "every", is_flag=True, help="with --remove of the last signer: allow unsigned images again")
@output_option
@keystore_option
@directory_option
def trust_signer(
    name: str, remove: bool, every: bool, output: str, keystore: Path | str | None, directory: Path, **given: str | Path | None
) -> None:
    """Add the signer NAME, or replace it. Once there is a signer, an image starts only if one of the signers has signed it.

    A signer is a --key, or an identity: --issuer, --subject and --trusted-root. Every node needs the program cosign. Running
    containers go on, and are checked at their next start. The node in --dir keeps a trusted root for the other nodes.

    Before each start the node verifies the digest that runs, or an index that lists it. It reads the .sig tag of cosign 2 and
    the bundles of cosign 3, with the logins and address rules of a pull. An attestation is no signature. The node remembers
    each image and signer in verified-images/ of its directory, so a restart needs no registry.

    An identity's signature needs an entry of the root's log, or a time stamp if the root lists no log; and a proof of
    certificate transparency if it lists such a log.

    A key's signature needs no entry in a transparency log, and must have no certificate attached. Subjects have no wildcards.

    A policy has at most 16 signers, within its 4,096 bytes. A signature and a trusted root have at most 256 KiB. A node reads
    16 signatures of a digest in each way of storing, among the first 64 bundles, for 120 s. It remembers 4,096 images.

    Docker and Kubernetes know an image of several platforms by its index, so sign the index, as `cosign sign` does.

    On a Kubernetes cluster as a member, templates must name images by digest. Veil's image has no cosign: build one that adds
    it, or that member accepts no replicas under such a rule.

    The runtime process has no images, and runs nothing under such a rule.
    """
    signer = _signer(name, {option: str(value) for option, value in given.items() if value is not None}, remove, every)
    _print(asyncio.run(_trust(name, signer, every, keystore, directory)), output)


@click.command(short_help="list the signers of images")
@output_option
@optional_directory_option
@click.pass_obj
def signers(connection: NodeConnection, output: str, directory: Path | None) -> None:
    """List the signers that the cluster trusts. With --dir they are read from the chain, otherwise from the kubeconfig's node."""
    from veil.client.kinds import CLUSTERPOLICIES
    from veil.errors import NotFound
    from veil.model.wire.policy import signers_in

    async def read(directory: Path) -> list[dict[str, str]]:
        async with registry_read(directory, None) as (_, projection):
            return [signer.display_fields for signer in signers_in(projection.policy())]

    if directory is not None:
        _print(asyncio.run(read(directory)), output)
        return
    with connection.client() as client:
        specs = [item["spec"] for item in client.list(CLUSTERPOLICIES)["items"] if "profile" in item["spec"]]
    if not specs:
        raise NotFound("this node has not read the policy", hint="see `veil doctor`, or read it from the chain with --dir")
    _print(specs[0].get("signers", []), output)


def _signer(name: str, options: dict[str, str], remove: bool, every: bool) -> ImageSigner | None:
    """Returns the signer that the options describe; None for a removal. Raises ConfigInvalid."""
    from veil.errors import ConfigInvalid
    from veil.host.signatures.signers import identity_signer, key_signer
    from veil.model.wire.signers import SIGNER_NAME

    if not re.search(SIGNER_NAME, name):
        raise ConfigInvalid(f"{name!r} is no name for a signer", hint="use up to 63 lower-case letters, digits, - and .")
    if remove and not options:
        return None
    if not remove and not every and options.keys() == {"key"}:
        return key_signer(name, Path(options["key"]))
    if not remove and not every and options.keys() - {"repository"} == {"issuer", "subject", "trusted_root"}:
        return identity_signer(
            name, options["issuer"], options["subject"], Path(options["trusted_root"]), options.get("repository", "")
        )
    raise ConfigInvalid("which signer?", hint="give --key, or all of --issuer, --subject and --trusted-root, or --remove")


def with_signer(policy: ClusterPolicy, name: str, signer: ImageSigner | None, *, every: bool = False) -> ClusterPolicy:
    """Returns the policy with ``signer`` under ``name``, or with none. Raises NotFound, InvalidInput."""
    from veil.errors import ConfigInvalid, LimitExceeded, NotFound
    from veil.model.wire.codec import sha256
    from veil.model.wire.policy import changed
    from veil.model.wire.signers import SIGNERS_MAX, TrustedSigner, written_subject

    new_signers = [entry for entry in policy.signers if entry.name != name]
    if signer is not None:
        root = sha256(signer.trusted_root) if signer.trusted_root else b""
        subject = written_subject(signer.subject, signer.caller)
        new_signers.append(TrustedSigner(name=name, key=signer.key, issuer=signer.issuer, subject=subject, trusted_root=root))
    elif len(new_signers) == len(policy.signers):
        raise NotFound(f"the policy has no signer {name}", hint="`veil policy signers` lists them")
    elif not new_signers and not every:
        raise ConfigInvalid(
            f"{name} is the last signer: without it, unsigned images start too", hint="trust another signer first, or add --any"
        )
    if len(new_signers) > SIGNERS_MAX:
        raise LimitExceeded(f"a policy has at most SIGNERS_MAX={SIGNERS_MAX} signers", hint="remove one first")
    return changed(policy, {"signers": tuple(sorted(new_signers, key=lambda entry: entry.name))})


async def _trust(
    name: str, signer: ImageSigner | None, every: bool, keystore: Path | str | None, directory: Path
) -> list[dict[str, str]]:
    from veil.cluster.mesh.blobs import BlobStore
    from veil.model.wire.policy import read_policy, write_policy

    async with registry_read(directory, None) as (_, projection):
        new_policy = with_signer(read_policy(projection.announced_policy()), name, signer, every=every)
        warn_of_notice(projection, content := write_policy(new_policy))
    if signer is not None and signer.trusted_root:
        BlobStore(directory / "blobs").put(signer.trusted_root)
    async with registry(directory, keystore) as chain:
        await chain.set_policy(content)
    return [entry.display_fields for entry in new_policy.signers]


def _print(entries: list[dict[str, str]], output: str) -> None:
    if output == "json":
        click.echo(json.dumps({"signers": entries}, indent=2))
    elif entries:
        print_fields({entry["name"]: _signer_text(entry) for entry in entries})
    else:
        click.echo("The policy names no signer: images need no signature.")


def _signer_text(signer: dict[str, str]) -> str:
    if "key" in signer:
        return f"key {signer['fingerprint']}"
    repository_note = f", for runs of {signer['repository']}" if "repository" in signer else ""
    return f"{signer['subject']} at {signer['issuer']}, root {signer['trustedRoot']}{repository_note}"
