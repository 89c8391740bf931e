"""The connection that blocks, and how the rules run over it."""

from __future__ import annotations

import functools
import time
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Coroutine,
    Generator,
)
from contextlib import asynccontextmanager
from http.client import HTTPException
from ipaddress import ip_address
from typing import Any, TypeVar
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import OpenerDirector, ProxyHandler, Request, build_opener, urlopen

from ._rules import (
    SILENCE_S,
    Answer,
)

T = TypeVar("T")
PIECE_BYTES = 1 << 16


def is_local(host: str) -> bool:
    """Whether a host is this machine, which a proxy would take for itself."""
    try:
        address = ip_address(host.removeprefix("::ffff:"))
    except ValueError:
        return host.rstrip(".").rpartition(".")[2] == "localhost"
    return address.is_loopback or address.is_unspecified


@functools.cache
def _direct_opener() -> OpenerDirector:
    """Making one may load all trusted certificates."""
    return build_opener(ProxyHandler({}))


class BlockingConnection:
    #: A connection that an earlier release has pickled has no attribute of its own.
    _silence_s = SILENCE_S

    def __init__(self, silence_s: float = SILENCE_S) -> None:
        self._silence_s = silence_s

    @asynccontextmanager
    async def open(self, request: Request) -> AsyncIterator[Answer]:
        try:
            if is_local(urlsplit(request.full_url).hostname or ""):
                answer = _direct_opener().open(request, timeout=self._silence_s)
            else:
                answer = urlopen(request, timeout=self._silence_s)
        except HTTPError as error:
            answer = error
        with answer:
            yield Answer(answer.status, answer.reason, _pieces(answer), getattr(answer, "length", None))

    async def pause(self, seconds: float) -> None:
        time.sleep(seconds)


async def _pieces(answer: Any) -> AsyncIterator[bytes]:
    try:
        while piece := answer.read1(PIECE_BYTES):
            yield piece
    except HTTPException as error:
        raise ConnectionResetError(f"the answer broke off: {error!r}") from None
    # `read1` ends in silence if the connection closes before Content-Length is reached.
    if answer.length:
        raise ConnectionResetError(f"the answer broke off: {answer.length} bytes are missing")


def complete(rule: Coroutine[Any, Any, T]) -> T:
    """Runs a rule to its end: over a connection that blocks it never waits."""
    try:
        rule.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    raise RuntimeError("a rule waits for something else than its connection")


def iterate(items: AsyncGenerator[T, None]) -> Generator[T, None, None]:
    try:
        while True:
            yield complete(items.__anext__())
    except StopAsyncIteration:
        return
    finally:
        complete(items.aclose())
