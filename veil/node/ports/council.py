"""This granted port votes with the node's account, so that the feature which shows invitations needs no signer."""

from veil.base.settings.node import NodeSettings
from veil.base.types import Address, Obj
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.council import Council, Invitation
from veil.errors import Forbidden, Untrusted
from veil.model.store.readers import ProjectionReader
from veil.node.founding.answers import members_answers
from veil.node.founding.approval import approve_heard, cluster_at, requests_of
from veil.node.founding.report import add_votes
from veil.node.founding.votes import vote_reader


class CouncilVote:
    """Reads the council's invitations and votes, and approves a joiner if the operator allows that through the API."""

    def __init__(self, settings: NodeSettings, chain: RegistryChain) -> None:
        self.is_open = "members" in settings.api_approvals
        self._directory = settings.directory
        self._chain = chain

    async def invitations(self, council: Address) -> list[Invitation]:
        return await Council(self._chain, council).invitations()

    async def add_votes(self, report: Obj, council: Address, projection: ProjectionReader) -> None:
        """Adds the votes that wait to the next steps of ``report``."""
        reader = vote_reader(self._chain, projection, self._directory)
        await add_votes(report, reader, Council(self._chain, council))

    async def voter(self, council: Address) -> Address | None:
        """Returns the organisation for which this node votes."""
        return await Council(self._chain, council).voter_of(self._chain.operator)

    async def approve(self, name: str, words: str) -> Obj:
        """Votes for the request of ``name`` that has these words, and returns its fields. Raises Forbidden, NotFound."""
        if not self.is_open:
            hint = "run `veil approve` on its machine, or add members to VEIL_API_APPROVALS there"
            raise Forbidden("this node approves no joiners through its API", hint=hint)
        cluster = await cluster_at(self._directory, members_answers(self._directory), self._chain)
        try:
            return await approve_heard(cluster, await requests_of(cluster.council, name), words)
        except Untrusted as error:
            raise Forbidden(error.message, hint=error.hint) from error
