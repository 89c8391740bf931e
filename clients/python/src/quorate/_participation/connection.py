"""A connection to the gateway that stays open between the requests of one thread."""

from __future__ import annotations

import socket
import time
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit
from urllib.request import Request, getproxies, proxy_bypass

from .._rules import Answer
from .._waiting import BlockingConnection, is_local, pieces_of
from .monitor import now

#: The gateway closes a connection that is idle for ten seconds. A request that met the closing would have an unknown fate.
_IDLE_S_MAX = 5.0


class KeptConnection:
    """Through a proxy, each request has a connection of its own."""

    def __init__(self, silence_s: float) -> None:
        self._silence_s = silence_s
        self._http: HTTPConnection | None = None
        self._used = 0.0
        #: Whether the last request may have reached the gateway.
        self.was_sent = False

    def open(self, request: Request) -> AbstractAsyncContextManager[Answer]:
        if self._http is None and _needs_proxy(request):
            self.was_sent = True
            return BlockingConnection(self._silence_s).open(request)
        return self._exchange(request)

    @asynccontextmanager
    async def _exchange(self, request: Request) -> AsyncIterator[Answer]:
        if self._http is None:
            kind = HTTPSConnection if request.type == "https" else HTTPConnection
            self._http = kind(request.host, timeout=self._silence_s)
        http = self._http
        if now() - self._used > _IDLE_S_MAX:
            http.close()
        is_reusable = False
        self.was_sent = False
        try:
            if http.sock is None:
                http.connect()
            self.was_sent = True
            http.request(request.get_method(), request.selector, request.data, dict(request.header_items()))
            with http.getresponse() as answer:
                yield Answer(answer.status, answer.reason, pieces_of(answer), answer.length)
                is_reusable = answer.length == 0
        except HTTPException as error:
            raise ConnectionResetError(f"the answer broke off: {error!r}") from None
        finally:
            self._used = now()
            if not is_reusable:
                http.close()

    async def pause(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251

    def interrupt(self) -> None:
        """Breaks the request that another thread is making."""
        if self._http is not None and (open_socket := self._http.sock) is not None:
            with suppress(OSError):
                socket.socket.shutdown(open_socket, socket.SHUT_RDWR)

    def close(self) -> None:
        if self._http is not None:
            self._http.close()


def _needs_proxy(request: Request) -> bool:
    is_remote = not is_local(urlsplit(request.full_url).hostname or "")
    return is_remote and request.type in getproxies() and not proxy_bypass(request.host)
