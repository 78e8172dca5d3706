"""A fixture that starts a node returns when the node accepts work. Its API answers long before that."""

from pathlib import Path

import aiohttp

from tests.waiting import until


async def until_ready(node_directory: Path, timeout_s: float) -> None:
    """Returns once the node's ``/readyz`` passes. Raises GaveUp with what the node lacks."""

    async def is_ready() -> bool:
        connector = aiohttp.UnixConnector(str(node_directory / "api.sock"))
        async with aiohttp.ClientSession(connector=connector) as session, session.get("http://node/readyz") as answer:
            await answer.text()  # for the report
            return answer.ok

    await until(is_ready, timeout_s, what=f"{node_directory} accepts work", every_s=0.5, despite=(aiohttp.ClientError,))
