"""The client of one namespace, and its mirrors."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest

from tests.kubernetes.given import GivenNamespace, eventually
from veil.base.types import Obj
from veil.client import requests
from veil.client.kinds import CORE_NODES
from veil.client.mirror import Mirror
from veil.errors import AlreadyExists, Conflict, Forbidden, RuntimeUnavailable
from veil.features.kubernetes_member.kinds import CLAIMS, SECRETS
from veil.features.kubernetes_member.marks import OWNER_NAME
from veil.features.kubernetes_member.namespace import KubernetesNamespace

LARGE = "x" * 700_000


def secret(name: str, text: str = "", **labels: str) -> Obj:
    return {"metadata": {"name": name, "labels": labels}, "stringData": {"text": text}}


@pytest.mark.short
async def test_a_mirror_follows_what_its_labels_choose(namespace: KubernetesNamespace) -> None:
    await namespace.create(SECRETS, secret("before", mine="yes"))
    mirror = Mirror(namespace, SECRETS, "mine=yes")
    running = asyncio.create_task(mirror.run())
    await eventually("the list", lambda: mirror.is_current)
    assert set(mirror.objects) == {"before"}

    await namespace.create(SECRETS, secret("other"))
    await namespace.apply(SECRETS, secret("large", LARGE, mine="yes"))
    await namespace.delete(SECRETS, "before")
    await eventually("the changes", lambda: set(mirror.objects) == {"large"})
    running.cancel()
    await asyncio.wait([running])


async def test_refusals_have_their_class(namespace: KubernetesNamespace) -> None:
    first = await namespace.create(SECRETS, secret("one"))
    await namespace.apply(SECRETS, secret("one", "changed"))
    with pytest.raises(AlreadyExists):
        await namespace.create(SECRETS, secret("one"))
    with pytest.raises(Conflict):
        await namespace.patch(SECRETS, "one", {"metadata": {"resourceVersion": first["metadata"]["resourceVersion"]}})
    with pytest.raises(Forbidden):
        await namespace.send(requests.listing(CORE_NODES))
    await namespace.delete(SECRETS, "none")


@pytest.mark.short
async def test_a_token_that_is_replaced_is_read_again(given: GivenNamespace, tmp_path: Path) -> None:
    assert given.config.token_file is not None
    token = tmp_path / "token"
    token.write_text("expired")
    namespace = KubernetesNamespace(replace(given.config, token_file=token))
    with pytest.raises(Forbidden):
        await namespace.list(SECRETS)
    token.write_text(given.config.token_file.read_text())
    assert (await namespace.list(SECRETS))["items"] == []
    await namespace.close()


async def test_a_server_that_is_away_is_not_named(given: GivenNamespace) -> None:
    namespace = KubernetesNamespace(replace(given.config, server=given.config.server.replace(":6443", ":6444")))
    with pytest.raises(RuntimeUnavailable) as raised:
        await namespace.version()
    assert given.cluster.control.wire.address not in str(raised.value)
    await namespace.close()


async def test_what_a_node_makes_ends_with_the_chart_but_for_claims(
    given: GivenNamespace, namespace: KubernetesNamespace
) -> None:
    with pytest.raises(RuntimeUnavailable, match=OWNER_NAME):
        await namespace.start_driver()
    given.kubectl("create", "configmap", OWNER_NAME)
    await namespace.start_driver()
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    await namespace.create(CLAIMS, {"metadata": {"name": "data"}, "spec": claim})
    await namespace.apply(SECRETS, secret("one"))

    given.kubectl("delete", "configmap", OWNER_NAME)
    await eventually("the secret to go", lambda: not given.kubectl("get", "secrets", "--output=name"))
    assert given.kubectl("get", "persistentvolumeclaim", "data", "--output=jsonpath={.metadata.ownerReferences}") == ""
