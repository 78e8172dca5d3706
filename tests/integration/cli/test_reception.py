"""An inviter's port puts one request on the chain, and a stolen invitation can only ask."""

import socket
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.integration.chain.organisations.founded import founded_on
from tests.integration.cli.registry_place import Place
from tests.unit.node.founding.lines import LINE, request_for
from veil.base.types import SystemClock
from veil.cluster.chain.governance.upgrades import now_s_of
from veil.cluster.chain.organisations.council import council_of
from veil.errors import NodeUnavailable, Refused, Untrusted
from veil.host.services.encryption import certificate_of
from veil.model.wire.codec import sha256
from veil.node.founding import reception
from veil.node.founding.invitation import keep_line
from veil.node.founding.reception import Reception, ask_inviter

pytestmark = pytest.mark.chain


async def test_an_invitation_asks_once(place: Place, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with founded_on(place.chain) as founded, AsyncExitStack() as stack:
        kept_free = stack.enter_context(socket.socket())
        kept_free.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        kept_free.bind(("", 0))
        monkeypatch.setattr(reception, "PORT", kept_free.getsockname()[1])
        alpha = founded["alpha"]
        port = Reception(tmp_path, alpha.identity, partial(council_of, alpha.chain), SystemClock())
        stack.push_async_callback(port.close)
        pinned = sha256(certificate_of(alpha.identity))
        stolen = replace(LINE, chain_id=alpha.chain.chain_id, registry=alpha.chain.registry, certificate=pinned)
        fresh = replace(stolen, ticket_key=b"f" * 32)
        thief, joiner = await request_for(stolen), await request_for(fresh)
        await port.sync()
        with pytest.raises(NodeUnavailable):
            await ask_inviter(stolen, thief)

        for line in (stolen, fresh):
            keep_line(tmp_path, line)
            await alpha.council.invite("lab", line.kind, line.ticket.address, await now_s_of(alpha.chain) + 3600)
        await port.sync()
        with pytest.raises(Untrusted, match="another machine"):
            await ask_inviter(replace(stolen, certificate=bytes(32)), thief)
        for forged in (replace(stolen, ticket_key=b"x" * 32), replace(stolen, name="other")):
            with pytest.raises(Refused):
                await ask_inviter(stolen, await request_for(forged))

        asked = await ask_inviter(stolen, thief)
        assert (asked.is_admitted, asked.approvals, asked.needed) == (False, 0, 1)
        with pytest.raises(Refused, match="another machine has used"):
            await ask_inviter(stolen, await request_for(stolen))
        await alpha.council.revoke(thief.ticket)
        with pytest.raises(Refused, match="revoked"):
            await ask_inviter(stolen, thief)

        await ask_inviter(fresh, joiner)
        await alpha.council.approve(joiner.ticket, joiner.digest(fresh.terms))
        admitted = await ask_inviter(fresh, joiner)
        assert (admitted.is_admitted, admitted.organisations) == (True, ("alpha", "lab"))
