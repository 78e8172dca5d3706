"""Serves what `veil status` shows, and casts the vote of `veil approve` with the node's own account."""

import asyncio
from collections.abc import Callable

from veil.base import presence
from veil.base.settings.node import NodeSettings
from veil.base.types import Address, Clock, Obj
from veil.cluster.chain.records import Right, organisation_role, role_address
from veil.cluster.light_client.sources import reads_through_seats
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import VeilError
from veil.model.store.readers import ProjectionReader
from veil.model.wire.objects import namespace_id
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.founding import report as parts
from veil.node.founding.answers import read_answers
from veil.node.founding.approval import GAINS, invitation_fields
from veil.node.founding.survival import TWO_ORGANISATIONS
from veil.node.ports.council import CouncilVote
from veil.node.ports.store import FeatureStore

KEPT_S = 4.0
"""How long one report answers all users. Making it costs calls to the chain."""

CHAIN_WAIT_S = 10.0
"""After this time the report says that the chain does not answer."""

CHAIN_SILENT = "this node's operator: the chain does not answer (`veil status` on the node's machine says why)"
"""This text leaves the error out, which can name an endpoint with its key."""


class ClusterOverview:
    """Implements :class:`veil.api.overview.OverviewSource`. ``outlook`` returns how long the keys last."""

    def __init__(
        self,
        settings: NodeSettings,
        vote: CouncilVote,
        projection: ProjectionReader,
        store: FeatureStore,
        outlook: Callable[[], Obj | None],
        clock: Clock,
    ) -> None:
        self._directory = settings.directory
        self._vote = vote
        self._projection = projection
        self._store = store
        self._outlook = outlook
        self._clock = clock
        self._making = asyncio.Lock()
        self._cached: tuple[float, Obj] | None = None

    async def report(self) -> Obj:
        async with self._making:
            if self._cached is None or not 0 <= self._clock.now_s() - self._cached[0] < KEPT_S:
                report = await self._make_report()
                self._cached = self._clock.now_s(), report
            return self._cached[1]

    async def approve(self, name: str, words: str) -> Obj:
        fields = await self._vote.approve(name, words)
        async with self._making:  # a report that is being made may lack the vote
            self._cached = None
        return fields

    async def _make_report(self) -> Obj:
        answers = read_answers(self._directory)
        terms = ConsentFiles(self._directory).membership()
        report = parts.empty_report(answers.charter.cluster if answers else "", terms.founders if terms else 0)
        report |= {
            "invitations": [],
            "approvesHere": self._vote.is_open,
            "decisions": self._outlook(),
            "accounts": self._accounts(),
        }
        report["rights"] = {namespace["metadata"]["name"]: self._rights(namespace) for namespace in self._store.list("Namespace")}
        parts.add_members(report, self._projection)
        parts.add_keys(report, self._store.list("KeyEpoch"), self._store.list("Node"))
        parts.add_sole_way(report, self._store.list("Node"))
        try:
            async with asyncio.timeout(CHAIN_WAIT_S):
                if presence.exists(ChainFiles(self._directory).genesis):
                    await parts.add_chain(self._directory, report)
                if not reads_through_seats(self._directory):
                    parts.add_survival(report)
                if (address := self._projection.council()) is not None:
                    await self._add_invitations(report, address)
                    if not reads_through_seats(self._directory):  # a small member has no vote
                        await self._vote.add_votes(report, address, self._projection)
        except VeilError, OSError:
            report["next"].append(CHAIN_SILENT)
        return report | {"advice": parts.advice_for(report) + [TWO_ORGANISATIONS] * (len(report["organisations"]) == 2)}

    async def _add_invitations(self, report: Obj, council: Address) -> None:
        invitations = await self._vote.invitations(council)
        voter = await self._vote.voter(council) if invitations else None
        parts.add_invitations(report, self._projection, invitations)
        for invitation in invitations:
            if not invitation.request:
                continue
            awaited = parts.awaited(report, invitation)
            is_own = any(row["id"] == voter and row["name"] in awaited for row in report["organisations"])
            more = {"gains": GAINS[invitation.kind], "awaits": awaited, "awaitsThisNode": is_own}
            report["invitations"].append(invitation_fields(invitation) | more)
            report["next"].remove(parts.invitation_step(report, invitation))

    def _rights(self, namespace: Obj) -> Obj:
        """Returns the namespace's editors and viewers from the registry, which also has the rights that no manifest gave."""
        owner = namespace.get("status", {}).get("owner", "")
        given = self._projection.rights_given(namespace_id(namespace["metadata"]["name"]), owner)
        named = {"editors": Right.WRITE, "viewers": Right.VIEW}
        return {name: [account for account in given if given[account] & right] for name, right in named.items()}

    def _accounts(self) -> dict[str, str]:
        """Returns the name of the organisation for each address that stands for one, in small letters."""
        names: dict[str, str] = {}
        for row in self._projection.organisations():
            nodes = sorted(
                (node for node in self._projection.members().values() if node.organisation == row.id), key=lambda node: node.name
            )
            addresses = (row.id, row.key, role_address(organisation_role(row.id)), *(node.operator for node in nodes))
            names |= dict.fromkeys(
                map(str.lower, addresses), row.name or (f"the operator of {nodes[0].name}" if nodes else row.id)
            )
        return names
