"""Lets `veil join` run in the pod of the chart veil-member, which makes a Kubernetes cluster a small member.

The pod does not join by itself: only a person can confirm that the six words matched. So an administrator runs the command there
on a terminal, as on a machine. The pod's container waits for `node.env`, which the command writes after that confirmation, and
then starts the node.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

from veil.base import presence
from veil.base.settings.loading import ENV_FILE
from veil.base.types import Address
from veil.cli.founding.machine import NewMachine
from veil.cli.nodes import init
from veil.cluster.chain.organisations.requests import JoinKind
from veil.errors import ConfigInvalid, Refused
from veil.host.lending.shares import WHOLE_QUOTA
from veil.host.lending.terms import Terms
from veil.node.founding.answers import FILE, OperatorAnswers
from veil.node.founding.invitation import InvitationLine, SmallLine, parse_line
from veil.node.founding.services import Service

INVITATION = init.POD_INVITATION


def is_invited() -> bool:
    """True in the pod of a chart that was installed with an invitation."""
    return presence.is_dir(INVITATION.parent)


def refuse_options(options: Mapping[str, object]) -> None:
    """Raises ConfigInvalid if one of these options, which describe a machine, was given."""
    for option, value in options.items():
        if value is not None:
            hint = "leave it out. The node only dials out, and lends its quota until you run `veil lend`"
            raise ConfigInvalid(f"{option} does not apply to a Kubernetes cluster", hint=hint)


def small_line(typed: InvitationLine | None) -> SmallLine:
    """Returns the ``typed`` invitation, or else the Secret's. Raises ConfigInvalid, InvalidInput, Refused, OSError."""
    if typed is None and not presence.exists(INVITATION):
        hint = f"put the line under the key `{INVITATION.name}` into the Secret that `invitation.secret` names, and wait a minute"
        raise ConfigInvalid("this pod has no invitation", hint=hint)
    line = typed or parse_line(INVITATION.read_text(errors="replace"))
    if not isinstance(line, SmallLine):
        invite = f"veil invite {line.name} --small{' --node' if line.kind is JoinKind.NODE else ''}"
        raise Refused(
            "a Kubernetes cluster joins as a small member, and this invitation was made without --small",
            hint=f"ask the inviter to run `veil invite {line.name} --revoke` and `{invite}`. Give the new line to `veil join`",
        )
    return line


class PodServices:
    """Starts nothing, because the pod's container starts the node."""

    def check(self, *, with_chain: bool) -> None:
        """Does nothing: Kubernetes has started the container already."""

    async def start(self, service: Service) -> None:
        """Does nothing: the container has seen `node.env`, or will within a second."""

    def log_hint(self, service: Service) -> str:
        return "see `kubectl logs deploy/veil`"


class NewPod(NewMachine):
    """Sets up the node in the chart's pod. A new node lends its whole quota."""

    def __init__(self, directory: Path, answers: OperatorAnswers, *, no_systemd: bool, terms: Terms | None = None) -> None:
        super().__init__(directory, answers, no_systemd=no_systemd, terms=terms and Terms(share=WHOLE_QUOTA))
        self._services = PodServices()

    def _lacks(self) -> Iterator[str]:
        """Yields what is wrong with the claim. `veil doctor` checks the Kubernetes cluster, with the node's help."""
        if presence.exists(self.directory / ENV_FILE) and not presence.exists(self.directory / FILE):
            yield "the claim veil-node has a node that joined without an invitation: install the chart in a new namespace"

    def _settings(self, rpc: str, registry: Address, block: int) -> dict[str, str]:
        """Leaves out the environment. That comes from the chart at each start, and a setting that leaves the chart has to end."""
        return {
            **init.first_settings(""),
            "VEIL_PRESET": "wan",
            "VEIL_NODE_NAME": self.answers.name,
            "VEIL_CHAIN_RPC": rpc,
            "VEIL_CONTRACT_ADDRESS": registry,
            "VEIL_CONTRACT_BLOCK": str(block),
        }

    def make_kubeconfig_default(self) -> None:
        """Does nothing: the pod's environment names its kubeconfig."""

    def say_how_to_go_on(self) -> None:
        self.steps.note("Kubernetes runs the node from now on. Check it with `kubectl exec deploy/veil -- veil doctor`")
