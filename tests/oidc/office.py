"""A node's real API and console with sign-in, and a person's machine beside it."""

import asyncio
import json
import os
import shutil
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import Mock

import aiohttp
from yarl import URL

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.clocks import HandClock
from tests.doubles.ports import free_port
from tests.oidc.provider import agree
from tests.unit.cli.invocation import Ran
from veil.api.access.tls import server_context
from veil.api.signin.people import CONFIRM_S
from veil.base.settings.groups import OidcSettings
from veil.base.settings.node import NodeSettings
from veil.base.types import Obj, SystemRandom
from veil.client import sign_in
from veil.client.api import ApiClient
from veil.client.authorities import fingerprint_of
from veil.client.blocking import token_config
from veil.client.requests import Call
from veil.node.access.console import ConsoleListener
from veil.node.access.listeners import Endpoint
from veil.node.signin.capability import SignInCapability
from veil.secrecy.access.authorizer import Authorizer, RolesInEffect
from veil.secrecy.access.roles import BoundRole, RoleKey

ROOT = Path(__file__).parents[2]
VEIL = (sys.executable, "-m", "veil")
WAY_BACK = "http://127.0.0.1:1/callback"
"""For tests that read the code from the redirect, and do not follow it."""

AHEAD_S = 3600
"""The node's clock stands still, so it starts later than any token of the test is issued."""

SHOP_EDITS = BoundRole(
    role=RoleKey("ClusterRole", "", "edit"), namespace="default", users=frozenset(), groups=frozenset({"oidc:shop"})
)


class Office:
    """The provider's group `shop` may edit the default namespace, which has the workload `web`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.clock = HandClock(time.time() + AHEAD_S)
        self.kubeconfig = directory / "home" / ".veil" / "config"
        self.kubeconfig.parent.mkdir(parents=True)
        self._ports = free_port(), free_port()

    async def start(self, oidc: OidcSettings) -> None:
        self.oidc = oidc
        places = {"api_listen": f"127.0.0.1:{self._ports[0]}", "console_listen": ("127.0.0.1", self._ports[1])}
        settings = NodeSettings(directory=self.directory, name="berlin", rpc_urls=(), contract="", oidc=oidc, **places)
        self.endpoint, self.node = Endpoint(settings), FakeNode(self.directory)
        base = Mock(settings=settings, endpoint=self.endpoint, clock=self.clock, random=SystemRandom())
        self._capability = SignInCapability(Mock(local=base))
        sources = self._capability.extend_api(self.node.sources)
        self.sign_ins, authorizer = sources.sign_ins, Authorizer(lambda: RolesInEffect(bindings=[SHOP_EDITS]))
        self.node.give(sign_ins=self.sign_ins, authenticators=sources.authenticators, authorizer=authorizer)
        await self.node.start()
        self.node.store.put(a_workload("web"))
        files = self.endpoint.tls.ensure()
        port = await self.node.server.listen_tls("127.0.0.1", self._ports[0], server_context(files), self.endpoint.token())
        self.server, self.authority = self.endpoint.announce(port), files.ca_pem
        self.console = ConsoleListener(
            settings,
            self.endpoint,
            Mock(),
            chain_id=int,
            words=dict,
            sign_ins=self.sign_ins,
            access_log=self.node.access_log,
            clock=self.clock,
            random=SystemRandom(),
        )

    async def close(self) -> None:
        await self.console.close()
        await self.node.close()
        await self._capability.close()

    async def restart(self, oidc: OidcSettings | None = None) -> None:
        await self.close()
        await self.start(oidc or self.oidc)

    async def later(self, seconds: float = CONFIRM_S + 1) -> None:
        """Moves the node's clock, and runs its loop once."""
        self.clock.time_s += seconds
        await self._capability.loops()[0].work()

    def client(self, token: str) -> ApiClient:
        return ApiClient(token_config(self.server, self.authority, token))

    async def post(self, path: str, token: str = "none", **body: object) -> Obj:
        async with self.client(token) as client:
            return await client.send(Call(method="POST", path=path, body=json.dumps(body).encode()))

    async def user(self, token: str) -> Obj:
        return (await self.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", token))["status"]["userInfo"]

    async def proof(self) -> dict[str, str]:
        """Returns what Ada's browser brings back from the provider."""
        offer = await self.post(sign_in.BROWSER, redirectUri=WAY_BACK)
        return {
            "code": URL(await agree(offer["url"], self.oidc)).query["code"],
            "verifier": offer["verifier"],
            "redirectUri": WAY_BACK,
        }

    async def session(self) -> str:
        return (await self.post(sign_in.SESSION, **await self.proof()))["token"]

    def logged(self) -> list[tuple[str, str]]:
        """Returns the user and the path of each line of the access log that names a user."""
        path = self.directory / "access.log"
        lines = map(json.loads, path.read_text().splitlines() if path.exists() else ())
        return [
            (line["user"]["username"], line["requestURI"]) for line in lines if line["user"]["username"] != "system:anonymous"
        ]

    async def run(self, *command: str, **variables: str) -> Ran:
        """Runs a program on Ada's machine. She opens each page of the provider that it prints."""
        home, pipe, said = self.kubeconfig.parents[1], asyncio.subprocess.PIPE, ""
        own = {"HOME": str(home), "KUBECONFIG": str(self.kubeconfig), "BROWSER": shutil.which("true"), "PYTHONPATH": str(ROOT)}
        environment = {"PATH": os.environ["PATH"], **own, **variables}
        process = await asyncio.create_subprocess_exec(
            *command, env=environment, cwd=home, stdin=asyncio.subprocess.DEVNULL, stdout=pipe, stderr=pipe
        )
        try:
            async for line in process.stderr:
                said += line.decode()
                if line.startswith(b"  https://"):
                    await self._visit(line.decode().strip())
            out, _ = await process.communicate()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        return Ran(process.returncode, out.decode(), said)

    async def login(self, **variables: str) -> Ran:
        return await self.run(*VEIL, "login", self.server, "--fingerprint", fingerprint_of(self.authority), **variables)

    async def _visit(self, url: str) -> None:
        if (back := await agree(url, self.oidc)).startswith("http://127.0.0.1:"):
            async with aiohttp.request("GET", back) as answer:
                assert "close this page" in await answer.text()


@asynccontextmanager
async def open_office(directory: Path, oidc: OidcSettings) -> AsyncIterator[Office]:
    office = Office(directory)
    await office.start(oidc)
    try:
        yield office
    finally:
        await office.close()
