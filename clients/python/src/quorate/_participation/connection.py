"""A connection to the gateway that stays open between the requests of one thread."""

from __future__ import annotations

import socket
from collections.abc import Generator, Mapping
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from io import BufferedReader
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass

from .._errors import QuorateError
from .._rules import Gateway, is_away, refusal_in
from .._waiting import PIECE_BYTES, BlockingConnection, complete, is_local, iterate
from .monitor import now

#: The gateway closes a connection that is idle for ten seconds. A request that met the closing would have an unknown fate.
_IDLE_S_MAX = 5.0
_LINE_BYTES_MAX = 64 * 1024

#: What a request may raise.
Failure = (OSError, QuorateError)


def is_transient(error: BaseException | None) -> bool:
    """Whether the same request may succeed later. A proxy answers 502 or 504 while the gateway restarts."""
    return isinstance(error, Failure) and (is_away(error) or getattr(error, "status", None) in (502, 504))


class KeptConnection:
    """`http.client` connects, and the few headers of an answer are read here. Its parser would take as long as a commit.

    Through a proxy, each request has a connection of its own, which `urllib` makes.
    """

    def __init__(self, gateway: Gateway, silence_s: float, headers: Mapping[str, str] | None = None) -> None:
        self._gateway = gateway
        self._headers = dict(headers or {})
        self.silence_s = silence_s
        self._target = urlsplit(gateway.address)
        is_remote = not is_local(self._target.hostname or "")
        self._needs_proxy = is_remote and self._target.scheme in getproxies() and not proxy_bypass(self._target.netloc)
        all_headers = {"Host": self._target.netloc, **gateway.headers(), **self._headers}
        self._head = "".join(f"{name}: {value}\r\n" for name, value in all_headers.items())
        self._socket: socket.socket | None = None
        self._reader: BufferedReader | None = None
        self._used = 0.0
        #: Whether the last request may have reached the gateway.
        self.was_sent = False

    def request(self, method: str, path: str, body: bytes = b"") -> bytes:
        """Returns the body of the answer. A refusal is a `QuorateError`."""
        if self._needs_proxy:
            self.was_sent = True
            return complete(self._through_proxy().read(path, body or None, self._headers, method))
        return b"".join(self._exchange(method, path, body))

    def stream(self, path: str) -> Generator[bytes, None, None]:
        """Yields the body of the answer as it arrives."""
        return iterate(self._through_proxy().pieces(path)) if self._needs_proxy else self._exchange("GET", path, b"")

    def _through_proxy(self) -> Gateway:
        return self._gateway.over(BlockingConnection(self.silence_s))

    def _exchange(self, method: str, path: str, body: bytes) -> Generator[bytes, None, None]:
        self.was_sent = False
        if self._gateway.local is not None:
            self._gateway.local.check()
        if now() - self._used > _IDLE_S_MAX:
            self.close()
        is_reusable = False
        try:
            open_socket, reader = self._connect()
            self.was_sent = True
            open_socket.sendall(f"{method} {self._target.path}{path} HTTP/1.1\r\n{self._head}Content-Length: {len(body)}\r\n\r\n".encode() + body)
            _, status, reason = _line(reader).decode("latin-1").split(" ", 2)
            headers = {}
            while (line := _line(reader)) != b"\r\n":
                name, _, value = line.lower().partition(b":")
                headers[name] = value.strip()
            with closing(_body(reader, int(status), headers)) as pieces:
                if int(status) >= 300:
                    raise refusal_in(b"".join(pieces), int(status), reason.strip())
                yield from pieces
            is_reusable = headers.get(b"connection") != b"close"
        except (ValueError, HTTPException) as error:
            raise ConnectionResetError(f"the answer is no HTTP: {error!r}") from None
        finally:
            self._used = now()
            if not is_reusable:
                self.close()

    def _connect(self) -> tuple[socket.socket, BufferedReader]:
        if self._socket is None or self._reader is None:
            kind = HTTPSConnection if self._target.scheme == "https" else HTTPConnection
            http = kind(self._target.netloc, timeout=self.silence_s)
            http.connect()
            connected: socket.socket = http.sock
            self._socket = connected
            self._reader = connected.makefile("rb")
        if self._socket.gettimeout() != self.silence_s:
            self._socket.settimeout(self.silence_s)
        return self._socket, self._reader

    def interrupt(self) -> None:
        """Breaks the request that another thread is making."""
        if (open_socket := self._socket) is not None:
            with suppress(OSError):
                socket.socket.shutdown(open_socket, socket.SHUT_RDWR)

    def close(self) -> None:
        for part in (self._reader, self._socket):
            if part is not None:
                part.close()
        self._reader = None
        self._socket = None


def _line(reader: BufferedReader) -> bytes:
    line = reader.readline(_LINE_BYTES_MAX)
    if not line.endswith(b"\r\n"):
        raise ConnectionResetError("the answer broke off")
    return line


def _exactly(reader: BufferedReader, count: int) -> Generator[bytes, None, None]:
    while count > 0:
        piece = reader.read1(min(count, PIECE_BYTES))
        if not piece:
            raise ConnectionResetError("the answer broke off")
        count -= len(piece)
        yield piece


def _body(reader: BufferedReader, status: int, headers: dict[bytes, bytes]) -> Generator[bytes, None, None]:
    """The ways in which RFC 9112, section 6.3, ends a body."""
    if status == 204:
        return
    if headers.get(b"transfer-encoding") == b"chunked":
        while size := int(_line(reader).partition(b";")[0], 16):
            yield from _exactly(reader, size)
            _line(reader)
        while _line(reader) != b"\r\n":
            pass
    elif b"content-length" in headers:
        yield from _exactly(reader, int(headers[b"content-length"]))
    else:
        headers[b"connection"] = b"close"
        yield from iter(lambda: reader.read1(PIECE_BYTES), b"")
