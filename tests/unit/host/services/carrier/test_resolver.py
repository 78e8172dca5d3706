"""Names that are not the cluster's are asked of the machine's own servers, in the order in which any program would."""

from collections.abc import Mapping

import dns.message
import dns.rcode
import dns.rrset
import pytest
from dns.message import Message

from veil.host.services.carrier.names import Names
from veil.host.services.carrier.resolver import NameResolver

FIRST, SECOND = "192.0.2.1", "192.0.2.2"
ADDRESS = "203.0.113.5"


async def asked(monkeypatch: pytest.MonkeyPatch, says: Mapping[str, dns.rcode.Rcode]) -> Message:
    """The answer to a container where each server says this."""

    async def ask(question: Message, server: str, timeout_s: float) -> Message:
        reply = dns.message.make_response(question)
        reply.set_rcode(says[server])
        if says[server] is dns.rcode.NOERROR:
            reply.answer.append(dns.rrset.from_text(question.question[0].name, 60, "IN", "A", ADDRESS))
        return reply

    monkeypatch.setattr("veil.host.services.carrier.resolver.ask_resolver", ask)
    return await NameResolver(lambda: Names([]), lambda: [FIRST, SECOND])._elsewhere(
        dns.message.make_query("db.corp.example.", "A")
    )


@pytest.mark.parametrize("code", [dns.rcode.REFUSED, dns.rcode.SERVFAIL, dns.rcode.NOTIMP])
async def test_a_server_that_refuses_is_followed_by_the_next(monkeypatch: pytest.MonkeyPatch, code: dns.rcode.Rcode) -> None:
    answer = await asked(monkeypatch, {FIRST: code, SECOND: dns.rcode.NOERROR})
    assert [str(record) for found in answer.answer for record in found] == [ADDRESS]
    assert (await asked(monkeypatch, {FIRST: dns.rcode.NOTIMP, SECOND: code})).rcode() == code


async def test_that_a_name_does_not_exist_is_an_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    answer = await asked(monkeypatch, {FIRST: dns.rcode.NXDOMAIN, SECOND: dns.rcode.NOERROR})
    assert answer.rcode() == dns.rcode.NXDOMAIN
