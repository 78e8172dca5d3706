"""What a joiner learns about the time in which the first founder was alone."""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any

import pytest
from eth_hash.auto import keccak

from tests.integration.chain.liar import Answer, liar
from tests.integration.chain.organisations.altered import FRIEND, plant_in_council, schedule
from tests.integration.chain.organisations.founded import Founded, founded_on
from veil.base.identity import Identity
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.governance.deploy import ADMIN, deploy_code, timelock_creation
from veil.cluster.chain.governance.time_to_leave import DELAY_S
from veil.cluster.chain.governance.timelock import ContractCall
from veil.cluster.chain.governance.upgrades import implementation, status
from veil.cluster.chain.organisations import founding, founding_check
from veil.cluster.chain.organisations.council import call_id
from veil.cluster.chain.organisations.founding import COUNCIL, PROXY, TIMELOCK, created_at
from veil.cluster.chain.organisations.founding_check import FoundingCheck, FoundingVerdict, check_founding
from veil.cluster.chain.records import organisation_role, role_id
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import VeilError

pytestmark = pytest.mark.chain

AS_RELEASED = FoundingCheck(FoundingVerdict.RELEASED)


@pytest.fixture
async def anvil(tmp_path) -> AsyncIterator[DevChain]:
    """A chain of its own, because tests move its clock. It keeps no old state."""
    chain = DevChain(tmp_path, block_time_s=0, persist=False)
    await chain.start()
    yield chain
    await chain.stop()


@pytest.fixture
async def founded(anvil: DevChain) -> AsyncIterator[Founded]:
    async with founded_on(anvil, delay_s=DELAY_S) as cluster:
        yield cluster


async def control(endpoints: Endpoints, method: str, *arguments: Any) -> None:
    await reach(endpoints, lambda rpc: rpc.find(object, method, *arguments))


async def check_of_new(anvil: DevChain, delay_s: int = DELAY_S) -> FoundingCheck:
    async with founded_on(anvil, delay_s=delay_s) as cluster:
        return await check_founding(cluster["alpha"].chain)


async def carry_out(founded: Founded, call: ContractCall) -> None:
    timelock, operation = await schedule(founded, call)
    chain = founded["alpha"].chain
    await control(chain.endpoints, "evm_increaseTime", DELAY_S)
    await control(chain.endpoints, "evm_mine")
    await chain.sender.send(timelock.address, timelock.execute(operation))


# honest foundings


async def test_this_release_passes_before_and_after_others_join(founded: Founded) -> None:
    check = await check_founding(founded["alpha"].chain)
    assert check == AS_RELEASED, f"a change of the founding's contracts needs a line in FOUNDINGS: {check.reason}"
    await founded.join("beta", "alpha")
    assert await check_founding((await founded.join("gamma", "alpha", "beta")).chain) == AS_RELEASED


@pytest.mark.parametrize("stop", [PROXY, COUNCIL, TIMELOCK])
async def test_an_interrupted_founding_passes_without_reading_its_gap(
    anvil: DevChain, monkeypatch: pytest.MonkeyPatch, stop: int
) -> None:
    send = Sender.send
    sent = []

    async def pausing(sender: Sender, *arguments: Any, **options: Any) -> Any:
        sent.append(await send(sender, *arguments, **options))
        if len(sent) == stop + 1:
            await control(sender.endpoints, "anvil_mine", 100)
        return sent[-1]

    read = founding_check._transactions
    blocks = []
    monkeypatch.setattr(Sender, "send", pausing)
    monkeypatch.setattr(founding_check, "STEP_BLOCKS", 7)
    monkeypatch.setattr(
        founding_check, "_transactions", lambda endpoints, number: blocks.append(number) or read(endpoints, number)
    )
    assert await check_of_new(anvil) == AS_RELEASED
    assert len(blocks) <= 10


async def test_a_stranger_that_registers_during_the_founding_changes_nothing(
    anvil: DevChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = founding._create

    async def then_register(sender: Sender, deployer: Address, creations: Sequence[bytes]) -> None:
        await create(sender, deployer, creations)
        stranger = RegistryChain(anvil.rpc_url, created_at(deployer, PROXY), LocalSigner.generate())
        await anvil.fund(stranger.operator)
        await stranger.start()
        await stranger.register_node(Identity.generate().peer_id, stranger.operator)
        await stranger.close()

    monkeypatch.setattr(founding, "_create", then_register)
    assert await check_of_new(anvil) == AS_RELEASED


@pytest.mark.parametrize(
    ("method", "lack"),
    [
        ("eth_getLogs", {"result": []}),
        ("eth_getBlockByNumber", {"result": {"transactions": []}}),
        ("eth_getBlockByNumber", {"error": {"code": 4444, "message": "pruned history unavailable"}}),
    ],
)
async def test_an_endpoint_without_the_first_blocks_gives_no_verdict(founded: Founded, method: str, lack: Answer) -> None:
    def twist(asked: str, params: list[Any], answer: Answer) -> Answer:
        is_lacking = asked == method and (method == "eth_getLogs" or params[1])
        return {"jsonrpc": "2.0", "id": answer["id"], **lack} if is_lacking else answer

    async with liar(founded.anvil.rpc_url, twist) as url:
        chain = RegistryChain(url, founded.deployment.registry, LocalSigner.generate(), deploy_block=founded.deployment.block)
        await chain.start()
        check = await check_founding(chain)
        await chain.close()
    assert check.verdict is FoundingVerdict.NOT_CHECKED


# other constructors


async def test_planted_votes_are_found_although_all_code_is_this_releases(
    anvil: DevChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    def votes(registry: Address) -> dict[bytes, int]:
        ballot = keccak(call_id(ContractCall(registry, calldata("setDownSigners", 1))) + bytes(32))
        return {keccak(voter.to_bytes(32) + keccak(ballot + bytes(32))): 2**255 for voter in (2, 3)}

    plant_in_council(monkeypatch, votes)
    async with founded_on(anvil, delay_s=DELAY_S) as founded:
        beta = await founded.join("beta", "alpha")
        assert (await status(beta.chain)).released == ["registry", "implementation", "timelock", "council"]
        assert (await founded["alpha"].council.vote(beta.council.registry_call("setDownSigners", 1))).made
        check = await check_founding(beta.chain)
    assert check.verdict is FoundingVerdict.ALTERED
    assert "other code or arguments" in check.reason


@pytest.mark.parametrize("nonce", range(TIMELOCK + 1))
async def test_one_changed_byte_in_any_contract_is_found(anvil: DevChain, monkeypatch: pytest.MonkeyPatch, nonce: int) -> None:
    honest = founding._creations

    def changed(deployer: Address, delay_s: int) -> list[bytes]:
        creations = honest(deployer, delay_s)
        if nonce < PROXY:  # the last byte of the code, before the constructor's argument
            creation = bytearray(creations[nonce])
            creation[-33 if nonce else -1] ^= 1
            creations[nonce] = bytes(creation)
        else:
            creations[nonce] += b"\0"
        return creations

    monkeypatch.setattr(founding, "_creations", changed)
    assert (await check_of_new(anvil)).verdict is FoundingVerdict.ALTERED


async def test_a_timelock_with_other_arguments_is_found(anvil: DevChain, monkeypatch: pytest.MonkeyPatch) -> None:
    assert (await check_of_new(anvil, delay_s=0)).verdict is FoundingVerdict.ALTERED
    monkeypatch.setattr(
        founding,
        "timelock_creation",
        lambda delay_s, proposers, executors: timelock_creation(delay_s, proposers, FRIEND, executors=executors),
    )
    assert (await check_of_new(anvil)).verdict is FoundingVerdict.ALTERED


# ordinary calls of the deployer


@pytest.mark.parametrize(
    "call",
    [
        lambda _: calldata("grantRole", role_id(ADMIN), FRIEND),
        lambda _: calldata("grantRole", organisation_role(FRIEND), FRIEND),
        lambda _: calldata("setRoleAdmin", role_id(ADMIN), organisation_role(FRIEND)),
        lambda deployer: calldata("upgradeToAndCall", created_at(deployer, PROXY - 1), b""),
    ],
    ids=["administrator", "organisation", "role's administrator", "upgrade"],
)
async def test_a_right_that_the_deployer_used_before_it_handed_over_is_found(
    anvil: DevChain, monkeypatch: pytest.MonkeyPatch, call: Callable[[Address], bytes]
) -> None:
    create = founding._create

    async def then_call(sender: Sender, deployer: Address, creations: Sequence[bytes]) -> None:
        await create(sender, deployer, creations)
        await sender.send(created_at(deployer, PROXY), call(deployer))

    monkeypatch.setattr(founding, "_create", then_call)
    check = await check_of_new(anvil)
    assert check.verdict is FoundingVerdict.ALTERED
    assert "changed roles or code" in check.reason


async def test_a_hand_over_to_an_account_is_found(anvil: DevChain, monkeypatch: pytest.MonkeyPatch) -> None:
    encode = founding.Contract.encode

    def to_friend(contract: Any, function: str, *arguments: Any) -> bytes:
        return encode(contract, function, *((arguments[0], FRIEND, arguments[2]) if function == "found" else arguments))

    monkeypatch.setattr(founding.Contract, "encode", to_friend)
    assert (await check_of_new(anvil)).verdict is FoundingVerdict.ALTERED


# ordinary calls of a lone founder


async def test_all_that_the_timelock_did_or_holds_is_listed(founded: Founded) -> None:
    alpha = founded["alpha"]
    registry_call = alpha.council.registry_call
    first_code = await implementation(alpha.chain)
    await carry_out(founded, registry_call("grantRole", role_id("NODE_ADMIN"), FRIEND))
    await carry_out(founded, registry_call("upgradeToAndCall", await deploy_code(alpha.chain.sender), b""))
    await carry_out(founded, registry_call("upgradeToAndCall", first_code, b""))
    timelock, cancelled = await schedule(founded, registry_call("setCouncil", FRIEND))
    await alpha.council.vote(ContractCall(timelock.address, timelock.cancel(cancelled)))
    await carry_out(founded, timelock.update_delay(0))
    await schedule(founded, registry_call("setOrganisationKey", FRIEND, alpha.signer.address))

    check = await check_founding((await founded.join("beta", "alpha")).chain)

    assert check.verdict is FoundingVerdict.RELEASED
    names = [call.partition("(")[0] for call in check.timelock_calls]
    assert names == ["grantRole", "upgradeToAndCall", "upgradeToAndCall", "updateDelay", "setOrganisationKey"]
    assert check.timelock_calls[0] == f"grantRole(role: NODE_ADMIN, account: {FRIEND}) at {founded.deployment.registry}"


async def test_a_lone_founders_vote_is_used_up_at_once(founded: Founded) -> None:
    alpha = founded["alpha"]
    call = alpha.council.registry_call("setDownSigners", 1)
    assert (await alpha.council.vote(call)).made
    beta = await founded.join("beta", "alpha")
    assert (await beta.council.tally(call)).votes == ()
    assert not (await alpha.council.vote(call)).made


async def test_a_timelock_whose_creation_failed_is_found(anvil: DevChain, monkeypatch: pytest.MonkeyPatch) -> None:
    create = founding._create

    async def with_too_little_gas(sender: Sender, deployer: Address, creations: Sequence[bytes]) -> None:
        await create(sender, deployer, creations[:TIMELOCK])
        with pytest.raises(VeilError):
            await sender.send(None, creations[TIMELOCK], gas=500_000)

    monkeypatch.setattr(founding, "_create", with_too_little_gas)
    assert "the creation of its timelock failed" in (await check_of_new(anvil)).reason


async def test_one_endpoint_cannot_hide_a_call_of_the_timelock(founded: Founded) -> None:
    def without_calls(method: str, params: list[Any], answer: Answer) -> Answer:
        is_of_timelock = method == "eth_getLogs" and params[0]["address"].lower() == founded.deployment.timelock.lower()
        return {**answer, "result": answer["result"][:1]} if is_of_timelock else answer

    await schedule(founded, founded["alpha"].council.registry_call("grantRole", role_id(ADMIN), FRIEND))
    async with liar(founded.anvil.rpc_url, without_calls) as url:
        urls = [url, founded.anvil.rpc_url]
        chain = RegistryChain(urls, founded.deployment.registry, LocalSigner.generate(), deploy_block=founded.deployment.block)
        await chain.start()
        check = await check_founding(chain)
        await chain.close()
    assert len(check.timelock_calls) == 1
