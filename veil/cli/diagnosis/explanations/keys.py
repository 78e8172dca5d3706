"""Explains the reasons of a node's condition KeysRenewed."""

from veil.client.command_line.causes import WAIT, Cause

RENEWAL: dict[str, tuple[Cause, str, str]] = {
    "RenewalOff": (
        Cause.WELL,
        "This node's operator has given no standing consent, so the node takes part in no unattended ceremony.",
        "Run `veil key renewal on` on its machine, or rotate the keys by hand when they run out.",
    ),
    "RenewalNotDue": (Cause.WELL, "This node has a standing consent, and nothing to do for the keys now.", "Nothing."),
    "RenewalUnderWay": (Cause.EPOCH_ROTATING, "The nodes make the next key epoch. The message says how far they are.", WAIT),
    "RenewalWaits": (
        Cause.EPOCH_ROTATING,
        "The renewal of the keys has waited for minutes for the same thing.",
        "Do what the message says, or call the operator of the node that it names. The renewal then goes on by itself.",
    ),
    "KeyAdminNeeded": (
        Cause.EPOCH_ROTATING,
        "The next key epoch waits for a write to the registry that no node makes.",
        "Run the command in the message, by a vote or as a holder of KEY_ADMIN.",
    ),
    "RenewalStopped": (
        Cause.EPOCH_ROTATING,
        "This node does not renew the keys by itself: a ceremony has failed, too many were asked for, or members are missing.",
        "Settle the cause in the message with the other operators. Then run `veil key renewal on` again, or hold a ceremony.",
    ),
}
