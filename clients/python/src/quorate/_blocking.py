"""The client that waits for each answer."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Coroutine, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from http.client import HTTPException
from ipaddress import ip_address
from pathlib import Path
from typing import Any, TypeVar
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, Request, build_opener, urlopen

from ._rules import SILENCE_S, Answer, Gateway, Outcome

T = TypeVar("T")
PIECE_BYTES = 1 << 16


def _is_local(host: str) -> bool:
    """Whether a host is this machine, which a proxy would take for itself."""
    try:
        address = ip_address(host.removeprefix("::ffff:"))
    except ValueError:
        return host.rstrip(".").rpartition(".")[2] == "localhost"
    return address.is_loopback or address.is_unspecified


class _Blocking:
    @asynccontextmanager
    async def open(self, request: Request) -> AsyncIterator[Answer]:
        try:
            if _is_local(urlsplit(request.full_url).hostname or ""):
                answer = build_opener(ProxyHandler({})).open(request, timeout=SILENCE_S)
            else:
                answer = urlopen(request, timeout=SILENCE_S)
        except HTTPError as error:
            answer = error
        with answer:
            yield Answer(answer.status, answer.reason, _pieces(answer))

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


def _run(rule: Coroutine[Any, Any, T]) -> T:
    """Runs a rule to its end: over a connection that blocks it never waits."""
    try:
        rule.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    raise RuntimeError("a rule waits for something else than its connection")


@dataclass(frozen=True)
class Result(Outcome):
    """What came out of a job."""

    job: Job

    def save(self, folder: str | Path) -> Path:
        """Writes value, report, ballots and certificate to a folder, and returns it."""
        return _run(self.job.gateway.save(self.job.id, folder))


@dataclass(frozen=True)
class Job:
    """A job of the cluster."""

    gateway: Gateway
    id: str

    def status(self) -> dict[str, Any]:
        """How far it is."""
        return _run(self.gateway.status(self.id))

    def events(self) -> Iterator[dict[str, Any]]:
        """Its progress as it changes, until it is over."""
        events = self.gateway.events(self.id)
        try:
            while True:
                yield _run(events.__anext__())
        except StopAsyncIteration:
            return
        finally:
            _run(events.aclose())

    def result(self) -> Result:
        """Waits until it is over, and returns what came out."""
        outcome = _run(self.gateway.result(self.id))
        return Result(outcome.value, outcome.report, self)

    def file(self, name: str) -> bytes:
        """One of its files: value.txt, report.json, ballots.json or certificate.quorate."""
        return _run(self.gateway.file(self.id, name))

    def stop(self) -> None:
        """Stops it."""
        _run(self.gateway.stop(self.id))


class Cluster:
    """A cluster, by the address that quorate-gateway printed."""

    def __init__(self, address: str, key: str | None = None) -> None:
        self._gateway = Gateway(_Blocking(), address, key)

    def submit(
        self,
        name: str | None = None,
        *,
        job: str | None = None,
        expressions: str | Iterable[str] | None = None,
        files: Mapping[str, bytes] | None = None,
    ) -> Job:
        """Submits a ready-made job by its name, the text of a job file, or expressions: the text of their file, or one by one.

        `files` has other files that a job file names, by their paths there.
        """
        return Job(self._gateway, _run(self._gateway.submit(name, job, expressions, files)))

    def check(self, expressions: Iterable[str]) -> list[dict[str, str]]:
        """Has expressions checked: a dictionary with `expression` and `answer` for each, in their order."""
        return self.submit(expressions=expressions).result().answers

    def jobs(self) -> list[dict[str, Any]]:
        """Every job that the cluster knows."""
        return _run(self._gateway.list("jobs"))

    def workers(self) -> list[dict[str, Any]]:
        """Every worker that the cluster knows."""
        return _run(self._gateway.list("workers"))
