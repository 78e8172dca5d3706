"""Says which faults a cluster survives, and what its keys protect. It is pure."""

from veil.cluster.members_chain.rules.membership import quorum

VALIDATORS_FOR_A_FAULT = 4

TWO_ORGANISATIONS = (
    "with two organisations, neither can decrypt alone. But no decryption is checked, a cheating dealer succeeds once in 16, "
    "and each learns of the other's room from where its replicas land"
)


def spare_machines(validators: int | None, members: int, threshold: int) -> int:
    """Returns how many machines can fail while blocks and placements go on. ``validators`` is None on an outside chain."""
    return min(members - threshold, members if validators is None else validators - quorum(validators))


def survival(validators: int | None, members: int, threshold: int, *, has_channel: bool = False) -> list[str]:
    """Returns in sentences which faults the cluster survives.

    ``members`` is the size of the committee, and 0 before the first keys.
    """
    if spare := spare_machines(validators, members, threshold):
        return [f"the loss of any {'one machine' if spare == 1 else f'{spare} machines'}"]
    if has_channel and members > threshold:
        return ["the loss of any one machine, for workloads", "while a validator is off, namespaces, rights, votes and keys wait"]
    limits = []
    if validators is not None and validators < VALIDATORS_FOR_A_FAULT:
        limits.append("while a validator is off, the chain stops: nothing can be applied, and no replica moves")
    if members and members == threshold:
        limits.append("while a holder of a key share is off, nothing is placed")
    return ["not yet the loss of a machine", *limits]


def witness_advice(validators: int | None) -> list[str]:
    """Offers a witness where one more validator lets the chain bear a fault."""
    if validators != VALIDATORS_FOR_A_FAULT - 1:
        return []
    return ["any member: `veil invite NAME --witness` adds a fourth party's small machine, after which a validator may fail"]
