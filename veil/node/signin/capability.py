"""This capability gives the API its users, and keeps their sessions renewed."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property, partial

from veil.api.signin.sign_ins import UPKEEP_S, SignIns
from veil.api.sources import ApiSources
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import BOOKMARKS
from veil.node.ports.capability import Capability


class SignInCapability(Capability):
    """Holds the node's :class:`SignIns`."""

    def __init__(self, core: CoreParts) -> None:
        self._local = core.local
        self._wake = core.forward.wake

    @cached_property
    def _sign_ins(self) -> SignIns:
        local = self._local
        sign_ins = SignIns(local.settings.oidc, local.endpoint.directory, local.clock, local.random)
        sign_ins.tokens.on_end = partial(self._wake, BOOKMARKS)
        return sign_ins

    def loops(self) -> Sequence[Periodic]:
        return (Periodic("sessions", lambda: self._sign_ins.keep_up(), UPKEEP_S),)

    def extend_api(self, sources: ApiSources) -> ApiSources:
        return replace(sources, sign_ins=self._sign_ins, authenticators=(*sources.authenticators, self._sign_ins))

    async def close(self) -> None:
        await self._sign_ins.close()
