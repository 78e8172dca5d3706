"""Makes a client's methods from the functions of :mod:`veil.client.requests`, so that each verb is written once.

A method has the parameters and the docstring of its function, and sends the request that the function builds.
"""

import inspect
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from contextlib import aclosing
from typing import Any, Concatenate, ParamSpec

from veil.base.types import Obj
from veil.client.requests import Call

P = ParamSpec("P")


def blocking_verb(build: Callable[P, Call]) -> Callable[Concatenate[Any, P], Obj]:
    def verb(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> Obj:
        answer: Obj = self.send(build(*args, **kwargs))
        return answer

    _describe(verb, build)
    return verb


def async_verb(build: Callable[P, Call]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, Obj]]:
    async def verb(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> Obj:
        answer: Obj = await self.send(build(*args, **kwargs))
        return answer

    _describe(verb, build)
    return verb


def blocking_stream(build: Callable[P, Call]) -> Callable[Concatenate[Any, P], Iterator[bytes]]:
    def verb(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[bytes]:
        yield from self._pieces(build(*args, **kwargs))

    _describe(verb, build)
    return verb


def async_stream(build: Callable[P, Call]) -> Callable[Concatenate[Any, P], AsyncGenerator[bytes]]:
    async def verb(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[bytes]:
        async with aclosing(self._pieces(build(*args, **kwargs))) as pieces:
            async for piece in pieces:
                yield piece

    _describe(verb, build)
    return verb


def _describe(verb: Any, build: Callable[..., Call]) -> None:
    """Gives ``verb`` the name, docstring and parameters of ``build``, for ``help()`` and ``inspect``."""
    signature = inspect.signature(verb)
    parameters = [signature.parameters["self"], *inspect.signature(build).parameters.values()]
    verb.__signature__ = signature.replace(parameters=parameters)
    verb.__name__ = build.__name__
    verb.__qualname__ = verb.__name__
    verb.__doc__ = build.__doc__
