"""Takes a machine from a backup to running services. It stores nothing until all checks have passed."""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import click
import msgspec
from msgspec import structs

from veil.base import presence
from veil.base.identity import Identity, parse_peer_id
from veil.base.settings import env_file
from veil.base.settings.loading import ENV_FILE, load_settings
from veil.base.settings.node import settings_by_variable
from veil.base.types import Secret, rfc3339
from veil.cli.founding.machine import NewMachine
from veil.cli.node_backup.archive import NodeBackup
from veil.cli.node_backup.old_machine import still_runs
from veil.cli.node_backup.relocating import at_address, in_directory
from veil.cli.node_backup.restoring import RestoredDirectory
from veil.cli.node_backup.saving import named_files
from veil.cli.nodes.init import DIALS_OUT, address_settings
from veil.client.command_line.output import print_warning
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.members_chain.files import PORT, ChainAddress, ChainFiles
from veil.cluster.members_chain.peer_addresses import is_address, with_port
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.programs.install import FOLDERS
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.cluster.mesh.own_address import SETTING, hosts_in
from veil.errors import ConfigInvalid, Conflict
from veil.model.wire.codec import decode, encode
from veil.node.founding import stored_proxy
from veil.node.founding.answers import FILE, OperatorAnswers, members_answers
from veil.node.startup import KNOWN_CHAIN

_CHAIN_ADDRESS = "chain/address.json"
_CHAIN_PEERS = "chain/peers.json"
_PEER_HINT = "give --peer PEER@HOST. On another member, `veil get nodes -o yaml` shows both"


class RestoredMachine:
    """Restores ``backup`` at ``address``, or else at the address in the backup. Methods raise VeilError and OSError."""

    def __init__(self, directory: Path, backup: NodeBackup, address: str | None) -> None:
        self._directory = directory
        self._head = backup.head
        self._target = RestoredDirectory(directory, backup)
        self._entries = dict(backup.entries)
        self._text = env_file.decoded(self._entries.get(ENV_FILE) or b"")
        self._saved_settings = env_file.parse(self._text, Path(ENV_FILE), ()).values
        self._old_address = _announced_host(self._saved_settings)
        self._place = places_in(address_settings(address)[SETTING].split(","))[0] if address else None
        self._settings = in_directory(self._saved_settings, backup.head.directory, str(directory))
        if address and self._settings.get("VEIL_LIBP2P_LISTEN") == DIALS_OUT:
            self._settings |= address_settings(address)
        if self._place is not None:
            self._settings = at_address(self._settings, self._old_address, self._place)
        self._settings |= {name: os.environ[name] for name in settings_by_variable().keys() & os.environ.keys() - {"VEIL_DIR"}}
        self._address = _announced_host(self._settings)
        self._tunnel = tunnel_in(self._settings.get(SETTING, "").split(","))
        if MachineAddress.parse(address or "").tunnel_port not in (0, self._tunnel and self._tunnel.tunnel_port):
            raise ConfigInvalid("a restore keeps the backup's ports", hint=f"give --address without a port, or set {SETTING}")

    async def restore(self, peers: Sequence[str], *, no_systemd: bool) -> None:
        """Stores the backup's files, and starts the services of a founded cluster.

        ``peers`` are members as PEER@HOST, besides those that the backup knows.
        """
        members = dict(map(_parse_member, peers))
        if members and _CHAIN_PEERS not in self._entries:
            raise ConfigInvalid("this node has no members' chain", hint="leave out --peer")
        if self._place is not None and self._place.host != self._address:
            raise ConfigInvalid(f"--address differs from {SETTING} in the environment", hint="give only one")
        if not self._target.has_files:
            await self._store(members, no_systemd=no_systemd)
        elif members:
            chain = ChainFiles(self._directory)
            chain.write_peers(chain.read_peers() | members)
        for warning in self._warnings():
            print_warning(warning)
        if FILE in self._entries:
            await self._start(no_systemd=no_systemd)
        else:
            click.echo(
                f"next: start its service (docs/how-to/run-a-node.md), or `veil node run --dir {self._directory}`", err=True
            )
        self._target.finish()
        click.echo(f"{self._directory} is restored from the backup of {rfc3339(self._head.made_s)}")

    async def _store(self, members: dict[str, str], *, no_systemd: bool) -> None:
        self._target.require_unused()
        if _CHAIN_PEERS in self._entries:
            self._adapt_chain(members)
        if ENV_FILE in self._entries:
            self._adapt_settings()
        identity = Identity(Secret(bytes.fromhex((self._entries["peer.key"] or b"").decode())))
        if await still_runs(self._saved_settings, identity.peer_id):
            hint = "switch that machine off for good: two machines with one key can sign a block twice"
            raise Conflict(f"this node still runs at {self._old_address}", hint=hint)
        if FILE in self._entries:
            NewMachine(self._directory, self._adapt_answers(), no_systemd=no_systemd).check_restore(self._settings)
        self._target.store(self._entries)

    def _adapt_chain(self, members: dict[str, str]) -> None:
        peers = msgspec.json.decode(self._entries[_CHAIN_PEERS] or b"", type=dict[str, str]) | members
        if not peers:
            raise ConfigInvalid("the backup knows no other member, from which to fetch the chain", hint=_PEER_HINT)
        if self._tunnel is not None:  # the others may reach the chain only through the node, which so must not wait for it
            genesis = Genesis.from_bytes(self._entries["chain/genesis"] or b"")
            self._entries[KNOWN_CHAIN] = f"{genesis.chain_id} {genesis.registry}\n".encode()
        old_chain_address = msgspec.json.decode(self._entries[_CHAIN_ADDRESS] or b"", type=ChainAddress)
        self._address = self._address or old_chain_address.host
        for name, value in ((_CHAIN_PEERS, peers), (_CHAIN_ADDRESS, structs.replace(old_chain_address, host=self._address))):
            self._entries[name] = msgspec.json.format(msgspec.json.encode(value))

    def _adapt_settings(self) -> None:
        for setting, path in named_files(self._settings):
            if not presence.exists(path) and os.path.relpath(path, self._directory) not in self._entries:
                hint = f"copy it there, or give another {setting} in the environment"
                raise ConfigInvalid(f"{setting} names {path}, which neither this machine nor the backup has", hint=hint)
        if changes := dict(self._settings.items() - self._saved_settings.items()):
            load_settings(self._directory, self._settings)
            self._entries[ENV_FILE] = env_file.with_values(self._text, changes).encode()

    def _adapt_answers(self) -> OperatorAnswers:
        """Drops the old machine's environment, except for folders of the chain's programs that this one has too."""
        answers = decode(self._entries[FILE] or b"", OperatorAnswers)
        folders = dict(answers.variables).get(FOLDERS, "").split(os.pathsep)
        if all(map(os.path.isdir, folders)):
            os.environ.setdefault(FOLDERS, os.pathsep.join(folders))
        address = MachineAddress(self._address, self._tunnel.tunnel_port if self._tunnel else 0)
        answers = structs.replace(answers, address=str(address) or answers.address, variables=())
        self._entries[FILE] = encode(answers)
        return answers

    async def _start(self, *, no_systemd: bool) -> None:
        answers = members_answers(self._directory)
        if self._place is not None and self._place.host != answers.machine.host:
            hint = "leave out --address to go on, or move it first (docs/how-to/look-after-a-node.md#move-it)"
            raise ConfigInvalid(f"this restore was begun at {answers.address}", hint=hint)
        machine = NewMachine(self._directory, answers, no_systemd=no_systemd)
        is_declined = stored_proxy.is_proxy_declined()
        if is_declined:  # an earlier run may have stored one
            machine.forget_proxy()
        await machine.prepare(None if is_declined else self._head.proxy)
        if answers.runs_chain:
            await machine.start_chain()
        if ENV_FILE in self._entries:
            await machine.start_node()
        machine.say_how_to_go_on()

    def _warnings(self) -> Iterator[str]:
        if self._place is None and self._address:
            yield f"without --address, other members look for this machine at {self._address}"
        if self._saved_settings.get("VEIL_LIBP2P_LISTEN") == DIALS_OUT:
            yield "the old machine has no address, so Veil cannot see whether it still runs: switch it off for good"
        if ENV_FILE in self._entries:
            yield (
                f"roles, consents, datasets' rules and lending terms are those of {rfc3339(self._head.made_s)}: "
                "take back again what you took back since"
            )
            yield "the node's first start ends all tokens, sessions and datasets' approvals: give again those that still hold"
            yield "no data of claims was restored, and replicas wait for theirs (docs/how-to/look-after-a-node.md#restore-it)"


def _announced_host(settings: dict[str, str]) -> str:
    return next(iter(hosts_in(settings.get(SETTING, "").split(","))), "")


def _parse_member(text: str) -> tuple[str, str]:
    peer, _, host = text.partition("@")
    if not is_address(host_and_port := with_port(host, PORT)):
        raise ConfigInvalid(f"--peer: {text!r} names no host", hint=_PEER_HINT)
    return comet_id(parse_peer_id(peer)), host_and_port
