"""Following repositories of hosted services, each with its own rules."""

import pytest

from tests.integration.gitops.git_hosts import HOSTS, Host
from tests.integration.gitops.git_servers import HttpsServer, Work, names
from veil.features.gitops.fetch.fetchd import AppliedCommit, BuildScope
from veil.features.gitops.fetch.refs import Ref
from veil.features.gitops.fetch.remote import resolve

MAIN = Ref(branch="main")


@pytest.mark.parametrize(
    ("host", "path"), [pytest.param(host, path, id=f"{host.name} {path}") for host in HOSTS for path in host.paths]
)
async def test_each_host_shows_its_repositories(work: Work, https: HttpsServer, session, fetched, host: Host, path: str) -> None:
    """Also the next commit, of which the host is told what was applied."""
    host.play(https, work)
    first = work.push(a="1", deploy__b="2")
    resolved = await resolve(https.remote(path), MAIN, session=session)
    assert resolved.commit == first
    assert names(await fetched(https.remote(path), resolved, scope=BuildScope(path="deploy"))) == {"deploy/b.yaml": "2"}
    work.push(deploy__b="3")
    resolved = await resolve(https.remote(path), MAIN, session=session)
    answer = await fetched(
        https.remote(path), resolved, scope=BuildScope(path="deploy"), applied=AppliedCommit(commit=first, ref=resolved.ref)
    )
    assert (names(answer), answer.history_rewritten) == ({"deploy/b.yaml": "3"}, False)
