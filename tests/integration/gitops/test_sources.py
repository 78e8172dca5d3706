"""A repository as the spec of a GitSource names it."""

from pathlib import Path

import msgspec
import pytest

from tests.integration.gitops.git_servers import PASSWORD, USER, HttpsServer, SshServer, Work, names
from veil.base.outbound.hosts import Hosts
from veil.base.types import Obj
from veil.errors import Forbidden, SignatureRefused
from veil.features.gitops.fetch.refs import Ref, ResolvedRef
from veil.features.gitops.fetch.remote import resolve
from veil.features.gitops.fetch.repositories import Repositories


def a_source(spec: Obj) -> Obj:
    return {"metadata": {"name": "shop", "namespace": "default"}, "spec": spec}


async def test_a_repository_of_this_machine_needs_its_operators_word(work: Work, tmp_path: Path) -> None:
    work.push(a="1")
    source = a_source({"url": f"file://{work.bare}", "ref": {"branch": "main"}})
    with pytest.raises(Forbidden, match="lets no GitSource read"):
        await Repositories(tmp_path / "fetched", local=[tmp_path / "elsewhere"]).resolve(source)
    link = tmp_path / "link"
    link.symlink_to(work.bare)
    linked = a_source({**source["spec"], "url": f"file://{link}"})
    with pytest.raises(Forbidden):
        await Repositories(tmp_path / "fetched", local=[link.parent / "link-elsewhere"]).resolve(linked)
    repositories = Repositories(tmp_path / "fetched", local=[work.bare.parent])
    try:
        assert (await repositories.resolve(source)).commit
    finally:
        await repositories.close()


async def test_a_spec_with_credentials_and_keys(work: Work, https: HttpsServer, tmp_path: Path) -> None:
    work.push(deploy__a="1", ci__b="2")
    spec = {
        "url": https.remote().url,
        "ref": {"branch": "main"},
        "ignore": ["ci/"],
        "credentials": {"username": USER, "password": PASSWORD, "ca": https.ca},
    }
    repositories = Repositories(tmp_path / "fetched", hosts=["localhost"])
    try:
        resolved = await repositories.resolve(a_source(spec))
        assert names(await repositories.read(a_source(spec), resolved)) == {"deploy/a.yaml": "1"}
        signed = {**spec, "verify": {"keys": ["ssh-ed25519 AAAA ann"]}}
        with pytest.raises(SignatureRefused, match="is not signed"):
            await repositories.read(a_source(signed), resolved)
    finally:
        await repositories.close()


@pytest.mark.parametrize("server", ["localhost", "127.0.0.1"])
async def test_a_server_of_this_machine_needs_its_operators_word(
    work: Work, https: HttpsServer, tmp_path: Path, server: str
) -> None:
    """By name and by address, for the question as well as for the fetch. The server is not even connected to."""
    commit = work.push(a="1")
    met: list[object] = []
    https.verify_request = lambda _, address: not met.append(address)  # type: ignore[method-assign, func-returns-value]
    spec = {"url": https.remote().url.replace("localhost", server), "ref": {"branch": "main"}, "credentials": {"ca": https.ca}}
    repositories = Repositories(tmp_path / "fetched")
    try:
        with pytest.raises(Forbidden, match=f"^{server} is not a public server"):
            await repositories.resolve(a_source(spec))
        with pytest.raises(Forbidden):
            await repositories.read(a_source(spec), ResolvedRef(commit))
    finally:
        await repositories.close()
    assert met == []


async def test_an_ssh_server_of_this_machine_needs_its_operators_word(work: Work, sshd: SshServer, fetched) -> None:
    commit = work.push(a="1")
    refused = msgspec.structs.replace(sshd.remote(), hosts=Hosts())
    with pytest.raises(Forbidden):
        await resolve(refused, Ref(branch="main"))
    with pytest.raises(Forbidden):
        await fetched(refused, ResolvedRef(commit))
    allowed = msgspec.structs.replace(sshd.remote(), hosts=Hosts(("127.0.0.0/8", "::1")))
    assert names(await fetched(allowed, await resolve(allowed, Ref(branch="main")))) == {"a.yaml": "1"}
