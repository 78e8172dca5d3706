"""Gives each Instance a network: one namespace for all its containers, with a link of its own to the node.

Below the node's directory each Instance that asks for a network has a directory: the namespace (a mounted file, so that it and
its address outlive restarts of containers), a record of its attachment, and the files that containers find as /etc/hosts and
/etc/resolv.conf. ``hosts`` has the Instances of the same Veil namespace on this node, by their own name and their workload's. The
``hosts`` of an Instance with ``podRules`` has only its own names. It is written in place, because containers have the file itself
mounted. After the machine was restarted everything is made again.

The firewall decides what an Instance reaches (:mod:`veil.host.agent.network.firewall`), and its rules follow from these
directories. Where the machine has no firewall, the operator's own Instances share a bridge, and others get no network. Instances
that earlier versions attached stay on the bridge until they are made again.
"""

import asyncio
import contextlib
import hashlib
import logging
import os
import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any

import msgspec

from veil.base import presence
from veil.base.concurrency.slots import NamespaceSlots
from veil.base.durable import ORDINARY_MODE, replacing
from veil.base.settings.values import Destination
from veil.errors import Conflict, ContainerFailed, VeilError
from veil.host.agent.network.firewall import Attached, gateway_of
from veil.host.agent.network.isolation import Isolation
from veil.host.agent.network.own_block import OwnBlock
from veil.host.agent.plan.addresses import Addresses
from veil.host.agent.plan.network_spec import ALIASES, HOSTNAME, HOSTS, NAMESPACE, RESOLV, Network
from veil.host.agent.plan.resolvers import names_conf, resolv_conf
from veil.host.agent.volumes.guest_disk import link
from veil.host.agent.volumes.host_lines import LOOPBACK_HOSTS, host_line, kubelets_hosts
from veil.host.runtime.locks import Locks
from veil.host.runtime.machine import cni
from veil.host.runtime.machine.links import Links
from veil.host.runtime.machine.mounts import unmount_below
from veil.host.runtime.machine.netns import make_namespace
from veil.host.runtime.ports import PortMapping
from veil.host.services import catching
from veil.host.services.policies import FREE, Policies
from veil.host.services.state import SiteLimit, Uplink
from veil.model.kube_rules.pod_names import SERVICES_DOMAIN, PodNames
from veil.model.wire.names import is_host_name

log = logging.getLogger(__name__)

RECORD = "network.json"
LINKED = "linked"
"""This file marks a network with a link, from before the link is made.

Links and the bridge's plugins each undo only their own work.
"""

FIXED_HOSTS = "fixed-hosts"
"""This file is there if the hosts file is a kubelet's, which names no neighbours and never changes."""

ATTACHED_AT_ONCE = 12
"""How many networks are made at a time. One namespace's share keeps the kernel busy, and the queue before it short."""

ATTACH_MAX_S = 900.0

REFUSED_NAMED = 3
REACHED = "Pods reach the internet, and their namespace by name; the node's operator can allow more (VEIL_NETWORK_ALLOW)"


class _Record(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What is remembered of an attached network."""

    namespace: str
    names: tuple[str, ...]
    ports: tuple[PortMapping, ...]
    address: str
    result: dict[str, Any]
    own: bool = False
    listens: tuple[int, ...] = ()
    datagrams: bool | tuple[int, ...] = True
    """The Instance's ports for UDP. Earlier versions wrote down only whether there are some."""
    reach: SiteLimit | msgspec.UnsetType = msgspec.UNSET
    """It is written only for an Instance with a dataset: earlier versions read no record that has it."""
    uplink: Uplink | msgspec.UnsetType = msgspec.UNSET
    alias: str | msgspec.UnsetType = msgspec.UNSET

    @property
    def own_address(self) -> str:
        """The address that the Instance's programs have."""
        return self.uplink.address if self.uplink else self.address

    @property
    def interface(self) -> str:
        """The machine's end of the link, or the bridge."""
        return str(self.result["interfaces"][0]["name"])


@dataclass(frozen=True, slots=True, kw_only=True)
class Ways:
    """Holds the two ways to attach Instances: each by a link of its own, or all to one bridge."""

    links: Links
    bridge: cni.Plugins
    isolation: Isolation
    name: str
    """The name of the bridge."""
    gateway: IPv4Address
    """The node's address on all links."""


def networks_in(
    root: Path,
    *,
    subnet: IPv4Network,
    plugins: Path,
    allowed: Iterable[Destination] = (),
    block: OwnBlock | None = None,
    tell: Callable[[Sequence[Attached]], None] = lambda attached: None,
    policies: Callable[[str], Policies] = lambda namespace: FREE,
) -> Networks:
    """Returns the networks of one node, with rules of its own: several nodes can be on one machine.

    ``tell`` is called with the attached Instances before a new one starts. ``policies`` returns a namespace's current policies.
    """
    name = bridge_name(root)
    leases = cni.leases_in(root, name=name, subnet=subnet)
    ways = Ways(
        links=Links(leases, subnet=subnet, gateway=gateway_of(subnet), block=block.find if block else lambda: None),
        bridge=cni.bridge(root, name=name, subnet=subnet, plugins=plugins),
        isolation=Isolation(root, name=name, subnet=subnet, allowed=allowed, block=block),
        name=name,
        gateway=gateway_of(subnet),
    )
    return Networks(root / "instances", ways, tell=tell, policies=policies)


def bridge_name(root: Path) -> str:
    """Returns the name of a node's bridge, which is also that of its table."""
    return f"veil{hashlib.sha256(bytes(root.resolve())).hexdigest()[:8]}"


def interfaces(root: Path) -> set[str]:
    """Returns the machine's ends of all links, and the bridge."""
    names = {bridge_name(root)}
    for path in presence.glob(root / "instances", f"*/{RECORD}"):
        with contextlib.suppress(OSError, msgspec.DecodeError):
            names.add(msgspec.json.decode(path.read_bytes(), type=_Record).interface)
    return names


class RuntimeNetworks:
    """Stands for networks that the runtime makes with its containers: nothing is made here, and an Instance has one container."""

    by_runtime = True
    problem: VeilError | None = None

    def home(self, instance: str) -> Path:
        """Returns a path at which nothing is kept."""
        return Path(instance)

    async def attach(self, network: Network) -> None:
        """Raises as :meth:`prepare` does."""
        await self.prepare(network)

    async def prepare(self, network: Network) -> None:
        """Raises ContainerFailed for what the runtime cannot provide.

        It cannot keep a container out of the machine's networks.
        """
        if not network.own:
            raise ContainerFailed(
                "this node's runtime cannot keep other organisations' Pods out of its operator's networks",
                hint="run it on a node with containerd",
            )
        if network.uplink is not None:
            raise ContainerFailed("this node's runtime gives no Pod an uplink", hint="run it on a node with containerd")
        if network.shared:
            raise ContainerFailed(
                "this node's runtime gives each container its own network, but this Pod's containers have to share one",
                hint="run it on a node with containerd, or with one container or hostNetwork",
            )

    async def remove(self, instance: str) -> None:
        """Does nothing: the network went with its container."""

    async def tend(self) -> None:
        """Does nothing: the runtime keeps its own rules."""

    def addresses(self, instance: str) -> Addresses:
        """Raises ContainerFailed: a container has addresses only once it is made."""
        raise ContainerFailed(
            (
                "this node's runtime assigns an address only after it creates a container, but the template needs "
                "the address before"
            ),
            hint="run it on a node with containerd, or without status.podIP and status.hostIP",
        )

    def address_of(self, instance: str) -> str:
        """Returns an empty text: only the runtime knows the address."""
        return ""

    def is_shared(self, instance: str) -> bool:
        """Returns False: only the runtime knows."""
        return False

    def refused(self, instance: str) -> str:
        """Returns nothing: the runtime does not note refused connections."""
        return ""

    def instances(self) -> set[str]:
        """Returns no Instances: none has files here."""
        return set()


class Networks:
    """Keeps the networks below one directory."""

    by_runtime = False

    def __init__(
        self,
        root: Path,
        ways: Ways,
        *,
        tell: Callable[[Sequence[Attached]], None] = lambda attached: None,
        policies: Callable[[str], Policies] = lambda namespace: FREE,
        make_namespace: Callable[[Path], None] = make_namespace,
        is_made: Callable[[Path], bool] = os.path.ismount,
        unmake_below: Callable[[Path], None] = unmount_below,
    ) -> None:
        self._root = root.resolve()  # as mountinfo has it
        self._ways = ways
        self._tell = tell
        self._policies = policies
        self._make_namespace = make_namespace
        self._is_made = is_made
        self._unmake_below = unmake_below
        self._slots = NamespaceSlots(ATTACHED_AT_ONCE, "making the network")
        self._locks = Locks()
        """Each Instance has a lock.

        Different ones do not wait for each other, and those that are attached together share one update of the rules and of the
        hosts files.
        """
        self._records: dict[str, _Record] = {}
        """What is attached, by Instance."""
        self._without_namespace: set[str] = set()
        """The attached Instances that lost their network namespace when the machine was restarted."""
        self._awaiting_rules: dict[str, int] = {}
        """The Instances whose record the rules may lack, each with the number of its change."""
        self._unused: set[str] = set()
        """The Instances in which nothing was allowed to start yet.

        If their rules cannot be loaded, their networks are removed.
        """
        self._stale_hosts: set[str] = set()
        """The namespaces whose hosts files lack a change."""
        self._attaching: dict[str, tuple[PortMapping, ...]] = {}
        """The host ports of the Instances that are being attached."""
        self._is_read = False
        self._reading = asyncio.Lock()
        self._rules_lock = asyncio.Lock()
        self._naming = asyncio.Lock()
        self._changes = 0
        self._changes_in_rules = 0
        """How often the records have changed, and how many of these changes the rules have."""
        self._reported: list[Attached] | None = None
        self._policy_update: asyncio.Task[None] | None = None
        self._early_update: asyncio.Task[None] | None = None
        self._refused: dict[str, list[str]] = {}
        """The destinations that each Instance was refused lately, by the Instance's address."""

    def home(self, instance: str) -> Path:
        """Returns the directory of an Instance's network."""
        return self._root / instance

    @property
    def problem(self) -> VeilError | None:
        """Why Instances are not kept apart now."""
        return self._ways.isolation.problem

    def addresses(self, instance: str) -> Addresses:
        """Returns the addresses of an Instance whose network was prepared."""
        return Addresses(self._records[instance].own_address, str(self._ways.gateway))

    def address_of(self, instance: str) -> str:
        """Returns the Instance's own address; empty while it has none."""
        return record.own_address if (record := self._records.get(instance)) is not None else ""

    def is_shared(self, instance: str) -> bool:
        """True if the Instance is on the bridge, where others reach it."""
        record = self._records.get(instance)
        return record is not None and self._is_on_bridge(record)

    def refused(self, instance: str) -> str:
        """Returns a message about the connections that an Instance was refused lately; empty if there were none."""
        record = self._records.get(instance)
        destinations = self._refused.get(record.address, []) if record is not None and not record.reach else []
        if not destinations:
            return ""
        others = f" and {len(destinations) - REFUSED_NAMED} others" if len(destinations) > REFUSED_NAMED else ""
        return f"refused: {', '.join(destinations[:REFUSED_NAMED])}{others}. {REACHED}"

    def _is_on_bridge(self, record: _Record) -> bool:
        return record.interface == self._ways.name

    async def attach(self, network: Network) -> None:
        """Makes enough of an Instance's network to create a container in it. Nothing may run there before :meth:`prepare`.

        Rules and hosts files follow while the container is created, once for all Instances that are attached together.
        Raises Conflict for another Instance's port, ContainerFailed, NotFound, OSError.
        """
        async with self._locks[network.home.name]:
            await self._attach_if_missing(network)
        if self._awaiting_rules and not self._attaching:
            self._early_update = asyncio.create_task(self._update_early(network.namespace))

    async def prepare(self, network: Network) -> None:
        """Makes what is missing of an Instance's network; its containers may start then. Raises as :meth:`attach` does."""
        instance = network.home.name
        async with self._locks[instance]:
            await self._attach_if_missing(network)
            if instance in self._awaiting_rules and not self.is_shared(instance):
                try:
                    await self._isolate()
                except VeilError, OSError:
                    if instance in self._unused:
                        self._forget(instance)
                        await asyncio.shield(self._give_up(network.home, network.ports, self._ways.links))
                    raise
            self._unused.discard(instance)
            await self._name(network.namespace)
            if network.uplink is not None:
                await catching.wait_for_carrier(network.home / NAMESPACE)

    async def keep_files_in(self, folder: Path, network: Network) -> None:
        """Moves the files that containers mount to ``folder``, before the first one is made. Raises OSError."""
        for mount in network.mounts:
            if not presence.is_symlink(mount.source):
                async with self._naming:
                    link(mount.source, Path(shutil.copy(mount.source, folder)))

    async def _attach_if_missing(self, network: Network) -> None:
        await self._read()
        record = self._records.get(network.home.name)
        if record is not None and self._is_made(network.home / NAMESPACE):
            if network.reach is not None and self._is_on_bridge(record):
                raise ContainerFailed("the Pod's network has no firewall", hint="delete the Pod")
            updated = msgspec.structs.replace(record, own=network.own, reach=network.reach or msgspec.UNSET)
            if updated != record:  # its namespace has another owner now, or its site other rules
                await self._remember(network.home, updated)
            return
        self._check(network)
        self._attaching[network.home.name] = network.ports
        try:
            way = await self._choose_way(network)
            async with self._slots.hold(network.namespace, at_most_s=ATTACH_MAX_S):
                await self._attach(network, way)
        finally:
            del self._attaching[network.home.name]
        self._unused.add(network.home.name)

    async def _update_early(self, namespace: str) -> None:
        with contextlib.suppress(VeilError, OSError):  # prepare tries again, and raises it
            await self._isolate()
            await self._name(namespace)

    async def remove(self, instance: str) -> None:
        """Removes an Instance's network, if it has one. Raises ContainerFailed, NotFound."""
        home = self.home(instance)
        if not presence.exists(home):
            return
        async with self._locks[instance]:
            await self._read()
            record = self._forget(instance)
            with contextlib.suppress(VeilError):  # the node's condition reports it, and tend tries again
                await self._isolate()
            await self._detach(home, record)
            await asyncio.to_thread(self._clear, home)
            if record is not None:
                await self._name(record.namespace)

    async def clear(self) -> None:
        """Removes all networks, the rules and the bridge. Raises ContainerFailed, NotFound."""
        for instance in self.instances():
            await self.remove(instance)
        await cni.remove_interface(self._ways.name)
        await self._ways.isolation.remove()

    async def narrow(self) -> None:
        """Loads the rules again, because NetworkPolicies have changed.

        If that fails, the node's condition reports it, and :meth:`tend` tries again.
        """
        await self._read()
        with contextlib.suppress(VeilError):
            await self._isolate(anyway=True)

    def narrow_soon(self) -> None:
        """Runs :meth:`narrow` in a task: it waits while other rules are loaded, and the caller must not."""
        self._policy_update = asyncio.create_task(self.narrow())

    async def tend(self) -> None:
        """Restores the rules whenever another program removes them, until it is cancelled."""
        with self._ways.isolation.watched() as removed:
            were_removed = False
            while True:
                await self._read()
                is_new = False
                with contextlib.suppress(VeilError):
                    is_new = await self._isolate(anyway=True)
                if is_new or not were_removed:  # also at each periodic check, but not for the node's own changes
                    await self._ways.isolation.let_pass()
                await self._learn_refused()
                were_removed = await removed()

    async def _learn_refused(self) -> None:
        """Reads the refused connections from the firewall. They are sorted, so that the same ones give the same message."""
        by_source: dict[str, list[str]] = {}
        with contextlib.suppress(VeilError):
            for refusal in sorted(await self._ways.isolation.refused() if self._records else ()):
                by_source.setdefault(refusal.source, []).append(
                    f"{refusal.address}:{refusal.port}{'' if refusal.protocol == 'tcp' else '/udp'}"
                )
        self._refused = by_source

    def instances(self) -> set[str]:
        """Returns the Instances that have a network directory here."""
        return {path.name for path in self._root.iterdir() if presence.is_dir(path)} if presence.is_dir(self._root) else set()

    def _check(self, network: Network) -> None:
        published = {instance: record.ports for instance, record in self._records.items()} | self._attaching
        taken = {
            (port.protocol, port.host_port)
            for instance, ports in published.items()
            if instance != network.home.name
            for port in ports
        }
        for port in network.ports:
            if (port.protocol, port.host_port) in taken:
                raise Conflict(
                    f"another Pod uses port {port.host_port}/{port.protocol} of this node",
                    hint="use another hostPort, or antiAffinity, so that replicas go to different nodes",
                )

    async def _choose_way(self, network: Network) -> Links | cni.Plugins:
        """Returns how to attach an Instance. Raises ContainerFailed, NotFound if it has to be isolated and cannot be."""
        try:
            if not self._ways.isolation.works:
                await self._isolate()
        except VeilError as error:
            if not network.own or network.reach is not None or network.uplink is not None:
                raise
            log.warning("%s gets a network that other containers on it can reach: %s", network.home.name, error.message)
            return self._ways.bridge
        return self._ways.links

    async def _isolate(self, *, anyway: bool = False) -> bool:
        """Brings the rules up to date; True if they were not. Callers that come meanwhile share the next update.

        ``anyway``: also if no record has changed since the last update.
        """
        wanted = self._changes
        async with self._rules_lock:
            if self._changes_in_rules >= wanted and self._ways.isolation.works and not anyway:
                return False
            changes = self._changes
            attached = self._attached()
            if attached != self._reported:
                await asyncio.to_thread(self._tell, attached)
                self._reported = attached
            policies = {name: self._policies(name) for name in {member.namespace for member in attached}}
            is_new = await self._ways.isolation.put(attached, policies)
            self._changes_in_rules = changes
            self._awaiting_rules = {instance: change for instance, change in self._awaiting_rules.items() if change > changes}
            return is_new

    def _attached(self) -> list[Attached]:
        """Returns the attached Instances, except those that were attached before the machine's last start."""
        return [
            Attached(
                interface="" if self._is_on_bridge(record) else record.interface,
                address=IPv4Address(record.address),
                namespace=record.namespace,
                own=record.own,
                names=record.names,
                alias=record.alias or "",
                instance=instance,
                listens=record.listens,
                datagrams=record.datagrams if isinstance(record.datagrams, tuple) else (),
                ports=record.ports,
                reach=record.reach or None,
                uplink=record.uplink or None,
                network=str(self.home(instance) / NAMESPACE) if record.uplink else "",
            )
            for instance, record in self._records.items()
            if instance not in self._without_namespace
        ]

    async def _attach(self, network: Network, way: Links | cni.Plugins) -> None:
        """Makes and attaches a network. It first removes what a killed attempt has left, so that nothing is attached twice."""
        home = network.home
        if presence.exists(home):
            await self._detach(home, self._forget(home.name))
            await asyncio.to_thread(self._clear, home)
        await asyncio.to_thread(self._make, network, way)
        try:
            attached = await way.attach(home.name, home / NAMESPACE, network.ports, own=network.own)
            if network.uplink is not None:
                await catching.set_up(home / NAMESPACE, network.uplink, IPv4Address(attached.address), self._ways.gateway)
            record = _Record(
                network.namespace,
                network.names,
                network.ports,
                attached.address,
                dict(attached.result),
                network.own,
                network.listens,
                network.datagrams,
                network.reach or msgspec.UNSET,
                network.uplink or msgspec.UNSET,
                network.alias or msgspec.UNSET,
            )
            if network.pod_names is not None and way is self._ways.links and network.uplink is None:
                (home / HOSTS).write_text(kubelets_hosts(attached.address, [*network.pod_names.in_hosts_file], network.aliases))
                (home / FIXED_HOSTS).touch()
            await self._remember(home, record)
        except BaseException:
            self._forget(home.name)
            await asyncio.shield(self._give_up(home, network.ports, way))
            raise

    async def _remember(self, home: Path, record: _Record) -> None:
        """Writes an Instance's record, and notes that the rules and hosts files need an update. Raises OSError."""
        await asyncio.to_thread(_write, home / RECORD, msgspec.json.encode(record))
        self._records[home.name] = record
        self._stale_hosts.add(record.namespace)
        self._changes += 1
        self._awaiting_rules[home.name] = self._changes

    def _forget(self, instance: str) -> _Record | None:
        self._changes += 1
        self._without_namespace.discard(instance)
        self._unused.discard(instance)
        self._awaiting_rules.pop(instance, None)
        if (record := self._records.pop(instance, None)) is not None:
            self._stale_hosts.add(record.namespace)
        return record

    async def _give_up(self, home: Path, ports: tuple[PortMapping, ...], way: Links | cni.Plugins) -> None:
        """Removes what a failed attempt left, so that the next one does not begin on it."""
        try:
            await way.detach(home.name, home / NAMESPACE, ports, None)
        except VeilError as error:
            log.warning("network of %s: %s", home.name, error.message)
        await asyncio.to_thread(self._clear, home)

    async def _detach(self, home: Path, record: _Record | None) -> None:
        namespace = home / NAMESPACE
        way = self._ways.links if presence.exists(home / LINKED) else self._ways.bridge
        if record is not None:
            ports = record.ports
            result = record.result
        else:
            ports = ()
            result = None
        await way.detach(home.name, namespace if self._is_made(namespace) else None, ports, result)

    async def _read(self) -> None:
        """Loads the records of what an earlier agent attached. That happens once, before this agent attaches anything."""
        async with self._reading:
            if not self._is_read:
                self._records, self._without_namespace = await asyncio.to_thread(self._load)
                self._is_read = True
                self._changes = self._changes + 1
                # That agent may have ended before it loaded the rules for these records.
                self._awaiting_rules = dict.fromkeys(self._records, self._changes)
                self._stale_hosts |= {record.namespace for record in self._records.values()}

    def _load(self) -> tuple[dict[str, _Record], set[str]]:
        """Returns the records, and which of them have no namespace."""
        records = {}
        for instance in self.instances():
            path = self.home(instance) / RECORD
            try:
                records[instance] = msgspec.json.decode(path.read_bytes(), type=_Record)
            except OSError, msgspec.DecodeError:
                continue  # killed before it was written: attached anew, or detached without it
        return records, {instance for instance in records if not self._is_made(self.home(instance) / NAMESPACE)}

    def _make(self, network: Network, way: Links | cni.Plugins) -> None:
        home = network.home
        by_link = way is self._ways.links
        home.mkdir(parents=True, mode=0o755)
        if by_link:
            (home / LINKED).touch()
        (home / HOSTS).write_text(LOOPBACK_HOSTS)
        as_kubelet = network.pod_names is not None
        resolver_text = (
            names_conf(self._ways.gateway, network.namespace, own=network.own, as_kubelet=as_kubelet)
            if by_link
            else resolv_conf()
        )
        (home / RESOLV).write_text(network.wishes.applied(resolver_text))
        (home / ALIASES).write_text(network.aliases)
        if network.pod_names is not None:
            (home / HOSTNAME).write_text(f"{network.pod_names.kernel}\n")
        self._make_namespace(home / NAMESPACE)

    def _clear(self, home: Path) -> None:
        self._unmake_below(home)
        shutil.rmtree(home, ignore_errors=True)

    async def _name(self, namespace: str) -> None:
        """Updates the hosts files of a namespace's Instances. Callers that come meanwhile share the next update."""
        async with self._naming:
            if namespace not in self._stale_hosts:
                return
            self._stale_hosts.remove(namespace)
            neighbours = {instance: record for instance, record in self._records.items() if record.namespace == namespace}
            try:
                await asyncio.to_thread(self._write_hosts, neighbours)
            except BaseException:
                self._stale_hosts.add(namespace)
                raise

    def _write_hosts(self, neighbours: Mapping[str, _Record]) -> None:
        """Writes the hosts files. The lines of the others are the same for all readers on links, and for all on the bridge."""
        fixed = {instance for instance in neighbours if presence.exists(self.home(instance) / FIXED_HOSTS)}
        lines_by_way = {
            on_bridge: {
                instance: [host_line(record.address, name) for name in _host_names(record, on_bridge=on_bridge)]
                for instance, record in neighbours.items()
                if not record.uplink and instance not in fixed  # its host name may be that of a service
            }
            for on_bridge in set(map(self._is_on_bridge, neighbours.values()))
        }
        for instance, reader in neighbours.items():
            if instance in fixed:
                continue
            on_bridge = self._is_on_bridge(reader)
            others = {} if reader.uplink else lines_by_way[on_bridge]
            lines = [line for other, other_lines in others.items() if other != instance for line in other_lines]
            lines += [
                host_line(reader.own_address, *_with_full_name(reader, name)) for name in _host_names(reader, on_bridge=on_bridge)
            ]
            _rewrite_hosts(self.home(instance), "".join(sorted(lines)).encode(), aliases_first=bool(reader.uplink))


def _host_names(record: _Record, *, on_bridge: bool) -> list[str]:
    """Returns the names of an Instance in the hosts file of a reader that is ``on_bridge`` or has a link.

    A reader with a link asks its node for workloads' names, which lead to every node. An Instance of an earlier version that
    lists ports for UDP keeps that name here, because its record does not say which ports.
    """
    for_dns = () if record.datagrams is True or on_bridge or record.uplink else record.names[1:2]
    return [name for name in record.names if name not in for_dns and is_host_name(name) and not name.endswith(SERVICES_DOMAIN)]


def _rewrite_hosts(home: Path, lines: bytes, *, aliases_first: bool) -> None:
    """Rewrites an Instance's hosts file in place.

    The first line with the host name answers `hostname -f`. With an uplink, only the owner knows the domain.
    """
    with contextlib.suppress(FileNotFoundError):  # earlier versions have none
        aliases = (home / ALIASES).read_bytes()
        lines = aliases + lines if aliases_first else lines + aliases
    with contextlib.suppress(FileNotFoundError), (home / HOSTS).open("r+b") as file:  # gone meanwhile
        file.truncate(file.write(LOOPBACK_HOSTS.encode() + lines))


def _with_full_name(record: _Record, name: str) -> tuple[str, ...]:
    """Returns the names for one line of the Instance's own hosts file.

    A replica that is known by its number gets its full name first, as `hostname -f` prints it: programs derive their peers' names
    from that.
    """
    if name not in record.names[2:] or record.uplink:
        return (name,)
    if record.names[-1].endswith(SERVICES_DOMAIN):
        return record.names[-1], name
    return PodNames(name, record.names[1], record.namespace).in_hosts_file


def _write(path: Path, content: bytes) -> None:
    with replacing(path, mode=ORDINARY_MODE) as file:
        file.write(content)
