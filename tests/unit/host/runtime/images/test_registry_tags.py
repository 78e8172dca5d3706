"""How the client pages through a repository's tags."""

from collections.abc import Callable

import pytest
from aiohttp import web

from tests.doubles.image_registry import manifest_registry
from veil.errors import ImageUnavailable
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.images.registry import TAG_PAGES_MAX, TAGS_PER_PAGE

FULL = [f"{number:04}" for number in range(TAGS_PER_PAGE)]


async def tags(answer: Callable[[web.BaseRequest], web.Response]) -> list[str]:
    async with manifest_registry() as registry:
        registry.instead = answer
        async with Registries().source(parse_reference(f"{registry.address}/a/b"), None, trusted=True) as source:
            return await source.tags()


def page(*names: str, link: str = "") -> web.Response:
    return web.json_response({"tags": names}, headers={"Link": link} if link else {})


@pytest.mark.parametrize(
    "link",
    [
        '</v2/a/b/tags/list?last=a%2Fb%3D>; rel="next"',
        "<http://HOST/v2/a/b/tags/list?last=a%2Fb%3D>;rel=next",
        '<list?n=1>; rel="prev", <list?last=a%2Fb%3D>; type="application/json"; rel="next"',
    ],
)
async def test_links_are_followed_as_they_are_written(link: str) -> None:
    def like_ecr(request: web.BaseRequest) -> web.Response:
        if "last" not in request.query:
            return page("1", link=link.replace("HOST", request.host))
        return page("2") if request.raw_path == "/v2/a/b/tags/list?last=a%2Fb%3D" else web.Response(status=405)

    assert await tags(like_ecr) == ["1", "2"]


async def test_a_short_page_without_a_link_is_the_last() -> None:
    assert await tags(lambda request: page("2") if "last" in request.query else page("1")) == ["1"]


@pytest.mark.parametrize(
    ("second", "more"), [(lambda: page("z"), ["z"]), (lambda: page(*FULL), []), (lambda: web.Response(status=405), [])]
)
async def test_a_full_page_without_a_link_may_have_a_successor(second: Callable[[], web.Response], more: list[str]) -> None:
    assert await tags(lambda request: second() if request.query.get("last") == FULL[-1] else page(*FULL)) == FULL + more


async def test_a_linked_page_that_is_refused_gives_no_partial_list() -> None:
    with pytest.raises(ImageUnavailable, match="405"):
        await tags(lambda request: web.Response(status=405) if "p" in request.query else page("1", link="<?p=2>; rel=next"))


async def test_a_link_to_another_server_is_refused() -> None:
    async with manifest_registry() as other:
        with pytest.raises(ImageUnavailable, match="continues on another server"):
            await tags(lambda _: page("1", link=f"<http://{other.address}/v2/a/b/tags/list>; rel=next"))


async def test_pages_are_bounded() -> None:
    with pytest.raises(ImageUnavailable, match=f"over {TAG_PAGES_MAX} pages"):
        await tags(lambda _: page("1", link="<?p=1>; rel=next"))
