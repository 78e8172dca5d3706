"""Says which losses of machines a cluster bears, what would add to them, and what its keys protect. It is pure."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace

from veil.cluster.members_chain.rules.power import POWER, has_quorum

TWO_ORGANISATIONS = (
    "with two organisations, neither can decrypt alone. But no decryption is checked, a cheating dealer succeeds once in 16, "
    "and each learns of the other's room from where its replicas land"
)

_WITH_A_CHANNEL = (
    "while the chain stands, namespaces, rights, votes and keys wait. An organisation changes the workloads of its namespace "
    "if all its home nodes of that namespace run, and one other organisation answers"
)


@dataclass(frozen=True)
class ClusterMachine:
    """Describes a machine that validates, or holds a key share. On an outside chain none has ``power``."""

    name: str
    organisation: str
    power: int = 0
    holds_share: bool = False
    needs: str = ""
    """The machine through which alone it reaches the others, if there is one."""


@dataclass(frozen=True)
class BorneLosses:
    """Says which losses leave blocks and placements going on. Its lists have names."""

    spare: int
    """How many machines can be off at once, whichever they are."""
    borne: tuple[str, ...]
    """The machines of which each can be off."""
    stop_blocks: tuple[str, ...]
    """The machines of which each stops the chain."""
    stop_placements: tuple[str, ...]
    """The machines without which too few key shares are left."""
    stop_blocks_together: tuple[str, ...]
    """A smallest group that stops the chain, of machines that do not stop it alone; empty if there is none."""
    needed_organisations: tuple[str, ...]
    """The organisations and witnesses without whose machines blocks or placements stop."""


def borne_losses(machines: Sequence[ClusterMachine], threshold: int) -> BorneLosses:
    """Returns the losses that the cluster bears if ``threshold`` key shares decrypt. That is 0 before the first keys."""
    powers = {machine.name: machine.power for machine in machines if machine.power}
    holders = {machine.name for machine in machines if machine.holds_share}

    def cut_off(off: Collection[str]) -> set[str]:
        return {machine.name for machine in machines if machine.name in off or (machine.needs and machine.needs in off)}

    def makes_blocks(off: Collection[str]) -> bool:
        return not powers or has_quorum(powers, powers.keys() - cut_off(off))

    def places(off: Collection[str]) -> bool:
        return 0 < threshold <= len(holders - cut_off(off))

    def shortest_stop(names: Sequence[str]) -> Sequence[str]:
        return next((names[:count] for count in range(1, len(names) + 1) if not makes_blocks(names[:count])), ())

    names = [machine.name for machine in machines]
    strongest_first = sorted(powers, key=lambda name: -powers[name])
    spare = max(0, len(holders) - threshold) if threshold else 0
    if powers:
        spare = min(spare, len(shortest_stop(strongest_first)) - 1)
    for needed in {machine.needs for machine in machines} - {""}:
        spare = min(spare, int(makes_blocks([needed]) and places([needed])))
    needed_organisations = []
    for organisation in dict.fromkeys(machine.organisation for machine in machines):
        own = [machine.name for machine in machines if machine.organisation == organisation]
        if not (makes_blocks(own) and places(own)):
            needed_organisations.append(organisation)
    return BorneLosses(
        spare=spare,
        borne=tuple(name for name in names if makes_blocks([name]) and places([name])),
        stop_blocks=tuple(name for name in names if not makes_blocks([name])),
        stop_placements=tuple(name for name in names if holders & cut_off([name]) and not places([name])),
        stop_blocks_together=tuple(shortest_stop([name for name in strongest_first if makes_blocks([name])])),
        needed_organisations=tuple(needed_organisations),
    )


def survival(machines: Sequence[ClusterMachine], threshold: int, *, has_channel: bool = False) -> list[str]:
    """Returns in sentences which losses the cluster bears. The first sums them up."""
    losses = borne_losses(machines, threshold)
    holders = [machine.name for machine in machines if machine.holds_share]
    is_carried = has_channel and len(holders) > threshold > 0 and not losses.stop_placements
    sentences = [_summary(losses, is_carried=is_carried)]
    if losses.borne and not losses.spare:
        sentences.append(f"while only {_listed(losses.borne, 'or')} is off, blocks and placements go on")
    if losses.stop_blocks:
        effect = "" if is_carried else ": nothing can be applied, and no replica moves"
        sentences.append(f"while {_listed(losses.stop_blocks, 'or')} is off, the chain stands{effect}")
    if _is_shared(machines) and losses.stop_blocks_together:
        sentences.append(
            f"while {_listed(losses.stop_blocks_together, 'and')} are off together, the chain stands, as it does whenever "
            "a third of the power is off (`veil chain status` lists it)"
        )
    if _is_shared(machines) and losses.spare:
        needed = losses.needed_organisations
        sentences.append(
            f"not the loss of all machines of {_listed(needed, 'or')}"
            if needed
            else "the loss of all machines of any one organisation"
        )
    if is_carried and (losses.stop_blocks or losses.needed_organisations):
        sentences.append(_WITH_A_CHANNEL)
    if losses.stop_placements:
        needed_holders = _listed(losses.stop_placements, "or")
        lack = "too few key shares are reached" if any(machine.needs for machine in machines) else "its key share is needed"
        sentences.append(f"while {needed_holders} is off, nothing is placed on partners' machines: {lack}")
    elif losses.borne:
        sentences.append(f"placements need {threshold} of the key shares, which are on {_listed(holders, 'and')}")
    return sentences


def _summary(losses: BorneLosses, *, is_carried: bool) -> str:
    if losses.spare:
        return f"the loss of any {'one machine' if losses.spare == 1 else f'{losses.spare} machines'}"
    if is_carried:
        return "the loss of any one machine, for workloads"
    return "only the loss of some machines" if losses.borne else "not yet the loss of a machine"


def second_machine_helps(machines: Sequence[ClusterMachine]) -> list[str]:
    """Returns the organisations and witnesses whose only validator stops the chain, and would not with a second one."""
    helped = []
    for machine in machines:
        others = [other for other in machines if other != machine]
        if any(other.power and other.organisation == machine.organisation for other in others):
            continue
        half = replace(machine, power=machine.power // 2)
        with_second = [*others, half, replace(half, name="")]
        if machine.name in {*borne_losses(machines, 0).stop_blocks} - {*borne_losses(with_second, 0).stop_blocks}:
            helped.append(machine.organisation)
    return helped


def witness_helps(machines: Sequence[ClusterMachine]) -> bool:
    """True if the chain stands without one organisation, and would not with one more witness."""
    powers = {machine.organisation: POWER for machine in machines if machine.power}
    rest = [*powers][1:]
    return bool(powers) and not has_quorum(powers, rest) and has_quorum(powers | {"": POWER}, [*rest, ""])


def _is_shared(machines: Iterable[ClusterMachine]) -> bool:
    """True if some organisation has several validators."""
    organisations = [machine.organisation for machine in machines if machine.power]
    return len(organisations) > len({*organisations})


def _listed(names: Sequence[str], word: str) -> str:
    return f"{', '.join(names[:-1])} {word} {names[-1]}" if len(names) > 1 else names[0]
