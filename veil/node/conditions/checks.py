"""These checks decide the conditions that need more than one line of the table in :mod:`veil.node.parts.conditions`.

Each returns what is wrong in words (empty for nothing), or a verdict with a reason of its own.
"""

from collections.abc import Awaitable, Callable, Container

from veil.base.identity import peer_id_text
from veil.base.types import Address, PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.errors import NotFound
from veil.host.agent.machine.gpus import Gpus
from veil.host.agent.machine.pressure import Pressure, Pressures
from veil.host.agent.warnings import InstanceWarnings
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.store.announced import announcements
from veil.model.store.projection import Projection
from veil.model.store.rows import MEMBER_STATUSES
from veil.model.store.weakening import notice_s
from veil.node.conditions.health import ConditionVerdict
from veil.node.controllers import ControllersChild
from veil.node.peers.reachability import Reachability
from veil.secrecy.placement.ports import EpochParts

ANNOUNCEMENTS_SHOWN = 8
"""How many weaker limits a condition names; `veil policy get --dir` names all."""


def check_registration(projection: Projection, peer: PeerId, operator: Address) -> str | ConditionVerdict:
    """Checks that the registry has ``peer`` as a member that ``operator`` operates."""
    row = projection.node(peer)
    if row is None:
        return "the registry does not have this peer: `veil node register`, or in a founded cluster `veil join`"
    if row.operator != operator and row.status != "Gone":
        return ConditionVerdict(False, "OtherOperator", f"its operator is {row.operator}, but it signs as {operator}")
    if not row.proven:
        return "the registry has no valid proof of possession of this peer"
    if row.down_incarnation is not None:
        message = "other members marked this node down; it comes back by itself once it reaches most of them"
        return ConditionVerdict(False, "MarkedDown", message)
    if row.status == "Active" and row.info is None:
        message = (
            f"{row.operator} has not published this node's info in the registry yet: until then the node has none "
            "of that account's rights"
        )
        return ConditionVerdict(True, "NotPublished", message)
    if row.status == "Cordoned":
        return ConditionVerdict(True, "Cordoned", "it accepts no new replicas until you run `veil node uncordon`")
    if row.status == "Pending":
        return f"it is registered and waits for an administrator: `veil node approve {peer_id_text(peer)} --dir …`"
    return "" if row.status == "Active" else f"the registry says {row.status}"


def check_key_holders(projection: Projection, parts: EpochParts | None) -> str:
    """Checks that all who hold a share of the active key are still members."""
    holders = [PeerId(peer) for peer in parts.key_epoch.committee] if parts is not None else []
    left = [peer_id_text(peer) for peer in holders if (row := projection.node(peer)) is None or row.status not in MEMBER_STATUSES]
    return f"{len(left)} of {len(holders)} members that hold a share of the key have left: {', '.join(left)}" if left else ""


def check_limits_kept(projection: Projection) -> ConditionVerdict:
    """Checks that no weaker limit is about to take effect, and that one would be announced."""
    if waiting := announcements(projection):
        more = f"; and {len(waiting) - ANNOUNCEMENTS_SHOWN} more" * (len(waiting) > ANNOUNCEMENTS_SHOWN)
        return ConditionVerdict(False, "WeakeningAnnounced", "; ".join(waiting[:ANNOUNCEMENTS_SHOWN]) + more)
    if waits_s := notice_s(projection.policy()):
        return ConditionVerdict(True, "NoneAnnounced", f"a weaker limit would wait {waits_s / 3600:g} hours")
    return ConditionVerdict(True, "NoNotice", "a change of the policy can weaken its limits at once")


def check_finality(level: str, missing: Container[str]) -> str:
    """Checks that the chain has blocks of the finality ``level`` that placements wait for."""
    return f"the chain has no {level} block, and placements wait for one before they start" if level in missing else ""


def check_mesh(mesh: Mesh, peer: PeerId) -> str:
    """Checks that another member answers, if there is one."""
    others = [member for member in mesh.members() if member.peer != peer]
    alive = any(member.state is PeerState.ALIVE for member in others)
    return "" if alive or not others else f"none of {len(others)} other members answers"


async def check_runtime(version: Callable[[], Awaitable[object]]) -> str:
    """Checks that the runtime answers with its version. Raises what the runtime raises if it does not."""
    await version()
    return ""


def check_pressure(pressures: Pressures, pressure: Pressure) -> str:
    """Checks that the machine is not under ``pressure``."""
    return "nothing new is placed here until the pressure has been gone for a while" if pressure in pressures.active else ""


def check_hours(*, off_duty: bool) -> str | ConditionVerdict:
    """Reports whether the node is within its hours. Its operator chose them, so it is well either way."""
    if not off_duty:
        return ""
    return ConditionVerdict(
        True, "OutsideHours", "this node accepts no new replicas and hands over running ones until VEIL_HOURS begin"
    )


def check_gpus(gpus: Gpus) -> ConditionVerdict:
    """Checks that the machine's GPUs can be given, and lists them. A machine without any is well."""
    found = gpus.inventory
    listed = "; ".join(gpu.text for gpu in found.gpus)
    if found.problems:
        return ConditionVerdict(
            False, "CdiInvalid", "; ".join(found.problems) + (f". The node offers {listed}" if listed else "")
        )
    if found.driver_problem:
        return ConditionVerdict(False, "NvmlAway", found.driver_problem)
    if not found.gpus:
        return ConditionVerdict(True, "NoGpus", "this node offers no GPU: no CDI file describes one")
    if any(not gpu.edits.devices.names for gpu in found.gpus):
        return ConditionVerdict(True, "NoCdiFile", f"containers get NVIDIA's devices without the driver's libraries: {listed}")
    return ConditionVerdict(True, "Counted", listed)


def check_isolation(warnings: InstanceWarnings) -> str | ConditionVerdict:
    """Checks that the firewall keeps the Instances here apart."""
    networks = warnings.networks
    if networks is None:
        return ConditionVerdict(True, "NoNetworks", "plain processes use this machine's network")
    if networks.by_runtime:
        return ConditionVerdict(True, "OwnAlone", "its runtime cannot isolate networks: only this operator's Pods get a network")
    if isinstance(networks.problem, NotFound):
        return ConditionVerdict(False, "NftMissing", networks.problem.message)
    if networks.problem is not None:
        return networks.problem.message
    shared = warnings.not_apart()
    return ConditionVerdict(False, "OldLinks", ", ".join(shared)) if shared else ""


def check_services(services: CarrierSupervisor | None, reachability: Reachability) -> str | ConditionVerdict:
    """Checks that the services' process listens, and reaches those of other nodes."""
    if services is None:
        return ConditionVerdict(True, "NoNetworks", "this node does not manage the networks of its runtime's containers")
    if services.problem or not reachability.closed:
        return services.problem
    return ConditionVerdict(False, "NodesClosed", f"no connection to {', '.join(reachability.closed)}")


def check_controllers(controllers: ControllersChild) -> str:
    """Checks that the controllers' process runs, unless a small member has had no work for it yet."""
    return "" if controllers.pid or controllers.is_unneeded else "the controllers' process is not running"
