"""Images that the cluster does not allow."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from veil.base.types import Secret
from veil.errors import RuntimeUnavailable
from veil.host.agent.agent import RESYNC_S
from veil.host.agent.machine.image_pulls import EveryImage, Refusal
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.status import IMAGE_LIST_MISSING, IMAGE_NOT_ALLOWED, IMAGE_PULL, INVALID_TEMPLATE
from veil.host.runtime.images.credentials import RegistryLogin

pytestmark = pytest.mark.looptime


class Policy(EveryImage):
    """What a test lets the registry say: the manifests that are allowed, or None while the list is not here."""

    restricts = True

    def __init__(self, *manifests: str) -> None:
        self.manifests: tuple[str, ...] | None = manifests

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        if self.manifests is None:
            return Refusal(IMAGE_LIST_MISSING, "not here yet")
        return None if manifest in self.manifests else Refusal(IMAGE_NOT_ALLOWED, f"{image} is not allowed")


@pytest.fixture
def policy(host: Any) -> Policy:
    """What the agent asks; nothing is allowed at first."""
    host.agent._images._policy = made = Policy()
    return made


async def test_an_image_that_the_registry_does_not_allow_never_starts(host: Any, policy: Policy) -> None:
    host.want(host.instance())
    await host.until(lambda: host.status().reason == IMAGE_NOT_ALLOWED)
    assert (host.status().phase, host.status().message) == ("Pending", "app:1 is not allowed")
    await asyncio.sleep(60)
    assert (host.count("create"), host.count("start")) == (0, 0)
    policy.manifests = (await host.runtime.pull("app:1"),)
    await host.until(lambda: host.status().phase == "Running", 6)


async def test_its_broken_twin_asks_nobody(host: Any, policy: Policy) -> None:
    host.agent._images._policy = EveryImage()
    host.want(host.instance())
    await host.until(lambda: host.status().phase == "Running")
    assert policy.manifests == ()


async def test_nothing_starts_until_the_list_is_here(host: Any, policy: Policy) -> None:
    policy.manifests = None
    host.want(host.instance())
    await host.until(lambda: host.status().reason == IMAGE_LIST_MISSING)
    assert host.count("create") == 0
    policy.manifests = (await host.runtime.pull("app:1"),)
    await host.until(lambda: host.status().phase == "Running", 6)


async def test_what_is_not_allowed_any_more_runs_on_and_is_not_started_again(host: Any, policy: Policy) -> None:
    policy.manifests = (await host.runtime.pull("app:1"),)
    host.want(host.instance())
    await host.until(lambda: host.status().phase == "Running")
    policy.manifests = ()
    await asyncio.sleep(60)
    assert host.status().phase == "Running"
    await host.restart_agent()
    host.agent._images._policy = policy
    host.want(host.instance())
    starts = host.count("start")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == IMAGE_NOT_ALLOWED)
    assert host.count("start") == starts
    policy.manifests = (await host.runtime.pull("app:1"),)
    await host.until(lambda: host.status().phase == "Running", 30)


def with_login(host: Any, number: int, password: str) -> DesiredInstance:
    text = json.dumps({"auths": {"docker.io": {"username": "ann", "password": password}}})
    secret = {"name": "login", "secret": {"files": {"config.json": text}}}
    wanted: DesiredInstance = host.instance(number, volumes=[secret], imagePullSecrets=[{"name": "login"}])
    return wanted


async def test_a_private_image_is_for_those_who_bring_the_login(host: Any) -> None:
    host.machine.private_images["app:1"] = RegistryLogin("ann", Secret(b"sesame"), sealed=True)
    wanted = [with_login(host, 1, "sesame"), with_login(host, 2, "wrong"), host.instance(3)]
    host.want(*wanted)
    await host.until(lambda: host.status(1).phase == "Running")
    await host.until(lambda: {host.status(2).reason, host.status(3).reason} == {IMAGE_PULL})
    assert host.running() == {host.id(1)}
    assert host.in_memory == [], "a login that no container mounts is in no volume"


@pytest.mark.parametrize("secret", [{"config": {"files": {"config.json": "{}"}}}, {"secret": {"files": {"other": "{}"}}}])
async def test_logins_that_are_no_secret(host: Any, secret: dict[str, Any]) -> None:
    host.want(host.instance(1, volumes=[{"name": "login", **secret}], imagePullSecrets=[{"name": "login"}]))
    await host.until(lambda: host.status().reason == INVALID_TEMPLATE)


async def test_a_runtime_that_is_away_is_not_asked_for_an_image_again_and_again(host: Any) -> None:
    host.want(host.instance(1))
    await host.until(lambda: host.running() == {host.id(1)})
    host.machine.away()
    host.machine.calls.clear()
    host.want(host.instance(1), host.instance(2), host.instance(3))
    await host.until(lambda: host.status(2).reason == host.status(3).reason == "RuntimeUnavailable")
    await asyncio.sleep(60)
    assert host.count("pull") <= 4
    host.machine.back()
    await host.until(lambda: len(host.running()) == 3)


async def test_an_image_that_cannot_be_read_is_tried_again_with_pauses(host: Any, caplog: pytest.LogCaptureFixture) -> None:
    """A runtime that raises what nobody foresaw was asked without end."""
    host.machine.fail_next("pull", KeyError("config"), times=3)
    host.want(host.instance())
    await host.until(lambda: host.status().reason == IMAGE_PULL)
    assert host.status().message == "image app:1 cannot be read: KeyError"
    assert await host.until(lambda: host.status().phase == "Running", 90) >= 69  # 10 s, 20 s, 40 s
    assert [record.exc_info is not None for record in caplog.records if record.levelname == "ERROR"] == [True] * 3


OLD, NEW = "sha256:" + "1" * 64, "sha256:" + "2" * 64


def of(host: Any, generation: int = 1, image: str = "app", number: int = 1, **said: str) -> DesiredInstance:
    """An Instance whose container names ``image``, with what its author ``said`` besides."""
    made: DesiredInstance = host.instance(number, generation=generation)
    (container,) = made.spec["containers"]
    return replace(made, spec={**made.spec, "containers": [{**container, "image": image, **said}]})


def made_from(host: Any, generation: int = 1, number: int = 1) -> str:
    manifest: str = host.machine.records[host.id(number, generation)].view.manifest
    return manifest


async def runs(host: Any, generation: int = 1, number: int = 1) -> None:
    await host.until(lambda: host.status(number, generation).phase == "Running", 5)


@pytest.mark.parametrize(
    ("image", "said", "second"),
    [
        ("app", {}, NEW),
        ("app:latest", {}, NEW),
        ("app:1", {}, OLD),
        ("app:1", {"imagePullPolicy": "Always"}, NEW),
        ("app", {"imagePullPolicy": "IfNotPresent"}, OLD),
        ("app", {"imagePullPolicy": "Never"}, OLD),
    ],
)
async def test_the_build_of_the_next_template(host: Any, image: str, said: dict[str, str], second: str) -> None:
    """A push and a new template right after it: no answer that was given to the template before counts."""
    host.machine.builds[image] = OLD
    host.want(of(host, 1, image))
    await runs(host)
    host.machine.builds[image] = NEW
    host.want(of(host, 1, image), of(host, 2, image, **said))
    await runs(host, 2)
    assert (made_from(host, 1), made_from(host, 2)) == (OLD, second)


async def test_a_loaded_image_is_used_as_it_is_unless_its_author_says_always(host: Any, tmp_path: Path) -> None:
    archive = tmp_path / "archive"
    archive.write_text("loaded")
    loaded, host.machine.builds["app"] = await host.runtime.import_image("app", archive), NEW
    host.want(of(host))
    await runs(host)
    host.want(of(host), of(host, 2, imagePullPolicy="Always"))
    await runs(host, 2)
    assert (made_from(host, 1), made_from(host, 2)) == (loaded, NEW)


async def test_without_its_registry_a_node_uses_what_it_has_unless_the_author_says_always(host: Any) -> None:
    host.want(of(host))
    await runs(host)
    host.machine.missing_images.add("app")
    host.want(of(host), of(host, 2), of(host, 3, imagePullPolicy="Always"))
    await runs(host, 2)
    await host.until(lambda: host.status(1, 3).reason == IMAGE_PULL)
    host.machine.missing_images.clear()
    await host.until(lambda: host.status(1, 3).phase == "Running", 11)


async def test_never_waits_for_somebody_to_load_the_image(host: Any, tmp_path: Path) -> None:
    host.want(of(host, imagePullPolicy="Never"))
    await host.until(lambda: host.status().reason == IMAGE_PULL)
    assert "imagePullPolicy is Never" in host.status().message
    assert host.machine.images == {}
    (tmp_path / "archive").write_text("loaded")
    await host.runtime.import_image("app", tmp_path / "archive")
    await host.until(lambda: host.status().phase == "Running", 11)


async def test_an_image_that_is_loaded_ends_the_pause_of_those_that_wait_for_it(host: Any, tmp_path: Path) -> None:
    host.machine.missing_images.add("app")
    host.want(of(host), of(host, 2, imagePullPolicy="Always"))
    await host.until(lambda: {host.status().reason, host.status(1, 2).reason} == {IMAGE_PULL})
    await asyncio.sleep(320)  # the next try is minutes away
    (tmp_path / "archive").write_text("loaded")
    await host.runtime.import_image("app", tmp_path / "archive")
    await host.until(lambda: host.status().phase == "Running", RESYNC_S + 1)
    assert host.status(1, 2).reason == IMAGE_PULL


async def test_what_has_run_starts_again_without_its_registry(host: Any) -> None:
    """Also where its container is lost, and after a restart of the node."""
    host.want(of(host, imagePullPolicy="Always"))
    await runs(host)
    host.machine.builds["app"] = NEW
    before = made_from(host)
    await host.restart_agent()
    host.machine.forget_end(host.id())
    host.want(of(host, imagePullPolicy="Always"))
    await host.until(lambda: host.status().restarts == 1 and host.status().phase == "Running", 60)
    assert made_from(host) == before


async def test_a_tag_that_moved_on_changes_nothing_for_what_is_allowed(host: Any, policy: Policy) -> None:
    """Another template fetched a build that may not run: the container of the one before is started again all the same."""
    policy.manifests, host.machine.builds["app"] = (OLD,), OLD
    host.want(of(host))
    await runs(host)
    host.machine.builds["app"] = NEW
    host.want(of(host), of(host, 2))
    await host.until(lambda: host.status(1, 2).reason == IMAGE_NOT_ALLOWED)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 1 and host.status().phase == "Running", 30)
    policy.manifests = (NEW,)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == IMAGE_NOT_ALLOWED, 60)


async def test_a_pull_that_the_runtime_never_ends_is_tried_again_with_pauses(host: Any) -> None:
    """It answers everything else, so that nothing but the pull is away."""
    host.machine.fail_next("pull", RuntimeUnavailable("no answer to diff.Apply"), times=1000)
    host.want(host.instance())
    await asyncio.sleep(300)
    assert 2 <= host.count("pull") < 10, "once more at once, then after 10 s, 20 s, 40 s and so on"
    assert host.status().reason == IMAGE_PULL
