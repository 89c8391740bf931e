"""The client for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Mapping,
)
from contextlib import asynccontextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse
from io import BytesIO
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlsplit
from urllib.request import Request

from ._rules import (
    SILENCE_S,
    Answer,
    Change,
    Deletion,
    Gateway,
    Outcome,
    Snapshot,
    Value,
)

T = TypeVar("T")
PIECE_BYTES = 1 << 16


class _Written(HTTPConnection):
    """Has the standard library write a request, and keeps what it would send."""

    def __init__(self, request: Request) -> None:
        super().__init__(request.host)
        self.bytes = b""
        headers = {**dict(request.header_items()), "Host": request.host, "Connection": "close"}
        self.request(request.get_method(), request.selector, request.data, headers)

    def send(self, data: Any) -> None:
        self.bytes += data


class _Head:
    """Has the standard library read the head of an answer."""

    def __init__(self, head: bytes) -> None:
        self._head = head

    def makefile(self, _mode: str) -> BytesIO:
        return BytesIO(self._head)


async def _heard(step: Awaitable[T]) -> T:
    """Waits for a word of the other side."""
    try:
        return await asyncio.wait_for(step, SILENCE_S)
    except asyncio.TimeoutError:
        raise TimeoutError("the gateway is silent") from None
    except EOFError:
        raise ConnectionResetError("the answer broke off") from None


class _Streams:
    @asynccontextmanager
    async def open(self, request: Request) -> AsyncIterator[Answer]:
        target = urlsplit(request.full_url)
        is_safe = target.scheme == "https"
        port = target.port or (443 if is_safe else 80)
        reader, writer = await _heard(asyncio.open_connection(target.hostname, port, ssl=is_safe or None))
        try:
            writer.write(_Written(request).bytes)
            head = HTTPResponse(_Head(await _heard(reader.readuntil(b"\r\n\r\n"))))  # type: ignore[arg-type]
            head.begin()
            yield Answer(head.status, head.reason, _pieces(reader, head))
        finally:
            writer.close()

    async def pause(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


async def _pieces(reader: asyncio.StreamReader, head: HTTPResponse) -> AsyncIterator[bytes]:
    if head.chunked:
        while size := int((await _heard(reader.readuntil(b"\r\n"))).split(b";")[0], 16):
            yield await _heard(reader.readexactly(size))
            await _heard(reader.readexactly(2))
        return
    left = head.length
    while left != 0:
        piece = await _heard(reader.read(PIECE_BYTES))
        if not piece and left:
            raise ConnectionResetError("the answer broke off")
        if not piece:
            return
        left = left and left - len(piece)
        yield piece


@dataclass(frozen=True, repr=False)
class AsyncResult(Outcome):
    """What came out of a job."""

    job: AsyncJob

    async def save(self, folder: str | Path) -> Path:
        """Writes value, report, ballots and certificate to a folder, and returns it."""
        return await self.job.gateway.save(self.job.id, folder)


@dataclass(frozen=True)
class AsyncJob:
    """A job of the cluster."""

    gateway: Gateway
    id: str

    async def status(self) -> dict[str, Any]:
        """How far it is."""
        return await self.gateway.status(self.id)

    def events(self) -> AsyncGenerator[dict[str, Any], None]:
        """Its progress as it changes, until it is over."""
        return self.gateway.events(self.id)

    async def result(self) -> AsyncResult:
        """Waits until it is over, and returns what came out."""
        outcome = await self.gateway.result(self.id)
        return AsyncResult(outcome.value, outcome.report, self)

    async def file(self, name: str) -> bytes:
        """One of its files: value.txt, report.json, ballots.json or certificate.quorate."""
        return await self.gateway.file(self.id, name)

    async def stop(self) -> None:
        """Stops it."""
        await self.gateway.stop(self.id)


class AsyncCluster:
    """A cluster, by the address that quorate-gateway printed. Its methods are those of `Cluster`, to be awaited."""

    def __init__(self, address: str, key: str | None = None) -> None:
        self._gateway = Gateway(_Streams(), address, key)

    async def submit(
        self,
        name: str | None = None,
        *,
        job: str | None = None,
        expressions: str | Iterable[str] | None = None,
        files: Mapping[str, bytes] | None = None,
    ) -> AsyncJob:
        """Submits a ready-made job by its name, the text of a job file, or expressions: the text of their file, or one by one.

        `files` has other files that a job file names, by their paths there.
        """
        return AsyncJob(self._gateway, await self._gateway.submit(name, job, expressions, files))

    async def check(self, expressions: Iterable[str]) -> list[dict[str, str]]:
        """Has expressions checked: a dictionary with `expression` and `answer` for each, in their order."""
        return (await (await self.submit(expressions=expressions)).result()).answers

    async def jobs(self) -> list[dict[str, Any]]:
        """Every job that the cluster knows."""
        return await self._gateway.list("jobs")

    async def workers(self) -> list[dict[str, Any]]:
        """Every worker that the cluster knows."""
        return await self._gateway.list("workers")

    async def job(self, name: str) -> AsyncJob:
        """Finds an earlier job by its id, or the newest with this name."""
        return AsyncJob(self._gateway, (await self._gateway.status(name))["job"])

    async def ask(self, expression: str, *, work: int | None = None) -> dict[str, Any]:
        """Answers an expression at once: a dictionary with `answer`, `conclusion`, `ballots` and `worth`. `work` multiplies its budgets."""
        return await self._gateway.ask(expression, work)

    async def propose(self, key: str, value: str, if_version: int | None = None) -> Value:
        """Writes an agreed value. With `if_version` the key must have that version, where 0 means no value.

        If it has another, the `QuorateError` has the status 412.
        """
        return await self._gateway.propose(key, value, if_version)

    async def delete(self, key: str, if_version: int | None = None) -> Deletion:
        """Deletes a key. With `if_version` the key must have that version.

        The `QuorateError` has the status 404 if the key has no value, and 412 if it has another version.
        """
        return await self._gateway.delete(key, if_version)

    async def get(self, key: str) -> Value | None:
        """The value of a key with its proof, or None."""
        return await self._gateway.get(key)

    async def values(self, prefix: str = "") -> list[Value]:
        """The values of all keys that begin with `prefix`."""
        return await self._gateway.values(prefix)

    def watch(self, prefix: str) -> AsyncGenerator[Change, None]:
        """The values under `prefix`, and then their changes, without end. A value that is replaced at once may be skipped."""
        return self._gateway.changes(prefix, None)

    async def replicate(
        self,
        prefix: str,
        apply: Callable[[Change], Any],
        snapshot: Snapshot | None = None,
        until: Callable[[Change], bool] | None = None,
    ) -> Snapshot:
        """Calls `apply` for every change under `prefix`, in the same order on every machine, and skips none.

        It begins with the first change ever, or after `snapshot`. It returns once `until` is true of a change that it has applied.
        """
        return await self._gateway.replicate(prefix, apply, snapshot, until)
