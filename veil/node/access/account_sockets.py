"""Serves the API to accounts that may only look into this node: its operator, a namespace's viewers, holders of a role.

Here such an account is called a *guest*. Each has a socket of its own to the API, in this node's directory, so that the console
can ask for nothing that the guest may not see. Rights are looked up in the registry's present state at each object.
"""

import asyncio
import hashlib
from collections.abc import Callable, Collection
from pathlib import Path

from veil.api.server import ApiServer
from veil.base.types import Address
from veil.errors import Forbidden
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.secrecy.access.access import Access

GUESTS_MAX = 256
"""How many guests have a socket at a time. For one more, the guest without a session that asked longest ago loses its own."""


class GuestAccounts:
    """Gives each guest its socket.

    ``operator`` operates this node, and needs none. ``visiting`` gives the accounts that have a session.
    """

    def __init__(
        self,
        api: ApiServer,
        store: ObjectStore,
        projection: Projection,
        access: Access,
        directory: Path,
        operator: Address,
    ) -> None:
        self._api = api
        self._store = store
        self._projection = projection
        self._access = access
        self._directory = directory
        self.operator = operator
        self.visiting: Callable[[], Collection[str]] = tuple
        self._sockets: dict[Address, Path] = {}
        self._opening = asyncio.Lock()

    def is_operator(self, account: Address) -> bool:
        return account.lower() == self.operator.lower()

    async def socket_of(self, account: Address) -> Path:
        """Returns the socket at which the API answers as ``account`` may see it. Raises Forbidden for one without any right."""
        async with self._opening:  # of two that come at once for one account, the second finds the first one's
            path = self._sockets.pop(account, None) or await self._open(account)
            self._sockets[account] = path  # the last that was asked for
            return path

    def check(self, account: Address) -> None:
        """Raises Forbidden for an account without any right."""
        if not self._has_rights(account):
            raise Forbidden(
                f"{account} has no rights here: it does not operate this node, may view no namespace and holds no role",
                hint="a namespace's owner can grant access: `veil namespace rights grant NAMESPACE ACCOUNT view --dir NODE_DIR`",
            )

    async def _open(self, account: Address) -> Path:
        self.check(account)
        if len(self._sockets) >= GUESTS_MAX:
            visiting = self.visiting()
            unused = next((guest for guest in self._sockets if guest not in visiting), None)
            if unused is None:
                raise Forbidden(
                    f"GUESTS_MAX={GUESTS_MAX} accounts are already signed in to this node",
                    hint="try again when one of them has signed out",
                )
            await self._api.close_guest(self._sockets.pop(unused))
        self._directory.mkdir(exist_ok=True, mode=0o700)
        path = self._directory / f"{hashlib.sha256(account.encode()).hexdigest()[:16]}.sock"
        await self._api.listen_guest(path, account, lambda obj: self._access.sees(account, obj))
        return path

    def _has_rights(self, account: Address) -> bool:
        if any(account in holders for holders in self._projection.roles().values()):
            return True
        return any(self._access.sees(account, namespace) for namespace in self._store.list("Namespace"))
