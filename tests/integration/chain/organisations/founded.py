"""A founded cluster on anvil, with the machines that join it."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass

from veil.base.identity import Identity
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.governance.upgrades import now_s_of
from veil.cluster.chain.organisations.council import Council
from veil.cluster.chain.organisations.founding import FoundedRegistry, Founder, found_registry
from veil.cluster.chain.organisations.requests import JoinKind, JoinRequest, JoinTerms, sign_request
from veil.cluster.chain.transactions.signer import LocalSigner


@dataclass
class Machine:
    identity: Identity
    signer: LocalSigner
    chain: RegistryChain
    council: Council


@dataclass
class Founded:
    """``machines`` has each under the name of its invitation; the founder is alpha."""

    anvil: DevChain
    deployment: FoundedRegistry
    machines: dict[str, Machine]
    closing: AsyncExitStack

    def __getitem__(self, name: str) -> Machine:
        return self.machines[name]

    async def add(self, name: str, identity: Identity, signer: LocalSigner) -> None:
        await self.anvil.fund(signer.address)
        chain = RegistryChain(self.anvil.rpc_url, self.deployment.registry, signer, deploy_block=self.deployment.block)
        self.closing.push_async_callback(chain.close)
        await chain.start()
        self.machines[name] = Machine(identity, signer, chain, Council(chain, self.deployment.council))

    def terms(self, name: str, kind: JoinKind = JoinKind.ORGANISATION) -> JoinTerms:
        return JoinTerms(chain_id=self["alpha"].chain.chain_id, registry=self.deployment.registry, kind=kind, name=name)

    async def invited(self, name: str, kind: JoinKind = JoinKind.ORGANISATION, by: str = "alpha") -> JoinRequest:
        """Returns the request of a new machine, which is not relayed yet."""
        ticket, identity, signer = LocalSigner.generate(), Identity.generate(), LocalSigner.generate()
        await self.add(name, identity, signer)
        await self[by].council.invite(name, kind, ticket.address, await now_s_of(self[by].chain) + 3600)
        return await sign_request(self.terms(name, kind), ticket=ticket, identity=identity, account=signer, host="192.0.2.1")

    async def join(self, name: str, *approvers: str, kind: JoinKind = JoinKind.ORGANISATION) -> Machine:
        request = await self.invited(name, kind, approvers[0])
        await self[approvers[0]].council.relay(request)
        for approver in approvers:
            await self[approver].council.approve(request.ticket, request.digest(self.terms(name, kind)))
        return self[name]


@asynccontextmanager
async def founded_on(anvil: DevChain, *, delay_s: int = 0) -> AsyncIterator[Founded]:
    deployer, identity, signer = LocalSigner.generate(), Identity.generate(), LocalSigner.generate()
    await anvil.fund(deployer.address)
    founder = Founder(name="alpha", identity=identity, account=signer.address)
    deployment = await found_registry([anvil.rpc_url], deployer, founder, finality="latest", delay_s=delay_s)
    async with AsyncExitStack() as closing:
        founded = Founded(anvil, deployment, {}, closing)
        await founded.add("alpha", identity, signer)
        yield founded
