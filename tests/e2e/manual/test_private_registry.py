"""The guide's workload runs on another organisation's node, from a registry that asks for a login."""

import base64
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.permissions import Permission
from tests.e2e.manual.sessions import Session
from tests.integration.signatures.signing import signing_site
from tests.unit.docs.pages import DOCS
from tests.waiting import eventually
from veil.host.runtime.images.busybox import build_busybox

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.timeout(300), pytest.mark.permitted(Permission.LOCAL_REGISTRY)]


def test_a_workload_brings_its_login(cluster: Cluster, tmp_path: Path) -> None:
    session, before = Session(cluster, tmp_path), cluster.all_containers()
    with signing_site(tmp_path) as site:
        build_busybox(archive := tmp_path / "busybox.tar")
        site.push(archive, "1")
        site.wants_basic = f"Basic {base64.b64encode(b'puller:okapi').decode()}"
        replacements = {"/shop/web:": "/a/b:", "registry.example.org": site.address, "$PASSWORD": "okapi"}
        session.follow((DOCS / "how-to/pull-from-a-private-registry.md").read_text(), replacements)
    cluster.veil("delete", "workload/shop", "secret/registry")
    eventually(lambda: cluster.all_containers() == before, what="all containers are gone")
