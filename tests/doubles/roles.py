"""Makes roles and bindings, and asks an API as one of its users."""

import json
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp

from veil.base.types import Obj
from veil.client.kinds import RBAC_GROUP, ROLES
from veil.secrecy.access.users import ApiUser, Credential


def a_rule(verbs: str, resources: str, group: str = "", names: str = "") -> Obj:
    return {"verbs": verbs.split(), "apiGroups": [group], "resources": resources.split(), "resourceNames": names.split()}


def a_role(name: str, *rules: Obj, namespace: str = "default") -> Obj:
    """A ClusterRole if ``namespace`` is empty."""
    return _object("Role", name, namespace) | {"rules": list(rules)}


def a_binding(subject: str, role: str | Obj, *, namespace: str = "default", kind: str = "User", name: str = "") -> Obj:
    """Binds a ClusterRole by its name, or a role. It has the name of its subject."""
    named = (
        {"kind": "ClusterRole", "name": role}
        if isinstance(role, str)
        else {"kind": role["kind"], "name": role["metadata"]["name"]}
    )
    said = {"roleRef": {"apiGroup": RBAC_GROUP, **named}, "subjects": [{"kind": kind, "name": subject}]}
    return _object("RoleBinding", name or subject, namespace) | said


def _object(kind: str, name: str, namespace: str) -> Obj:
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": f"{RBAC_GROUP}/v1", "kind": kind if namespace else f"Cluster{kind}", "metadata": metadata}


def path_of(obj: Obj, *, named: bool = True) -> str:
    (resource,) = (one for one in ROLES if one.kind == obj["kind"])
    return resource.path(obj["metadata"].get("namespace", ""), obj["metadata"]["name"] if named else "")


class NamesAsTokens:
    """Implements :class:`veil.secrecy.access.users.Authenticator`: a token is its user's name."""

    def __init__(self) -> None:
        self.revoked: set[str] = set()

    async def authenticate(self, token: str) -> Credential:
        return Credential(ApiUser(token, ("staff",)), lambda: token not in self.revoked)


class Asker:
    """Sends requests with all rights, or as ``user``."""

    def __init__(self, session: aiohttp.ClientSession) -> None:
        self.session = session

    async def ask(
        self,
        method: str,
        path: str,
        body: Any = None,
        *,
        user: str = "",
        groups: Sequence[str] = (),
        token: str = "",
        form: str = "",
    ) -> tuple[int, str]:
        """Returns the code, and the text with the warnings after it."""
        headers = [("Impersonate-User", user), ("Authorization", token and f"Bearer {token}"), ("Content-Type", form)]
        headers = [one for one in headers if one[1]] + [("Impersonate-Group", group) for group in groups]
        async with self.session.request(method, path, json=body, headers=headers) as answer:
            return answer.status, await answer.text() + "".join(answer.headers.getall("Warning", ()))

    async def code(self, method: str, path: str, body: Any = None, **how: Any) -> int:
        return (await self.ask(method, path, body, **how))[0]

    async def create(self, *objects: Obj) -> None:
        for obj in objects:
            code, text = await self.ask("POST", path_of(obj, named=False), obj)
            assert code == 201, text

    async def can(self, user: str, groups: Sequence[str] = (), **action: str) -> bool:
        spec = {"nonResourceAttributes" if "path" in action else "resourceAttributes": action}
        path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
        code, text = await self.ask("POST", path, {"spec": spec}, user=user, groups=groups)
        assert code == 201, text
        return bool(json.loads(text)["status"]["allowed"])


@asynccontextmanager
async def asking(socket: Path) -> AsyncIterator[Asker]:
    async with aiohttp.ClientSession("http://node", connector=aiohttp.UnixConnector(str(socket))) as session:
        yield Asker(session)
