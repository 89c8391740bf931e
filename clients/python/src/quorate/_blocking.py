"""The client that waits for each answer."""

from __future__ import annotations

import time
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Mapping,
)
from contextlib import asynccontextmanager
from dataclasses import dataclass
from http.client import HTTPException
from ipaddress import ip_address
from pathlib import Path
from typing import Any, TypeVar
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, Request, build_opener, urlopen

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


def _iterate(items: AsyncGenerator[T, None]) -> Iterator[T]:
    try:
        while True:
            yield _run(items.__anext__())
    except StopAsyncIteration:
        return
    finally:
        _run(items.aclose())


@dataclass(frozen=True, repr=False)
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
        return _iterate(self.gateway.events(self.id))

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

    def job(self, name: str) -> Job:
        """Finds an earlier job by its id, or the newest with this name."""
        return Job(self._gateway, _run(self._gateway.status(name))["job"])

    def ask(self, expression: str, *, work: int | None = None) -> dict[str, Any]:
        """Answers an expression at once: a dictionary with `answer`, `conclusion`, `ballots` and `worth`. `work` multiplies its budgets."""
        return _run(self._gateway.ask(expression, work))

    def propose(self, key: str, value: str, if_version: int | None = None) -> Value:
        """Writes an agreed value. With `if_version` the key must have that version, where 0 means no value.

        If it has another, the `QuorateError` has the status 412.
        """
        return _run(self._gateway.propose(key, value, if_version))

    def delete(self, key: str, if_version: int | None = None) -> Deletion:
        """Deletes a key. With `if_version` the key must have that version.

        The `QuorateError` has the status 404 if the key has no value, and 412 if it has another version.
        """
        return _run(self._gateway.delete(key, if_version))

    def get(self, key: str) -> Value | None:
        """The value of a key with its proof, or None."""
        return _run(self._gateway.get(key))

    def values(self, prefix: str = "") -> list[Value]:
        """The values of all keys that begin with `prefix`."""
        return _run(self._gateway.values(prefix))

    def watch(self, prefix: str) -> Iterator[Change]:
        """The values under `prefix`, and then their changes, without end. A value that is replaced at once may be skipped."""
        return _iterate(self._gateway.changes(prefix, None))

    def replicate(
        self,
        prefix: str,
        apply: Callable[[Change], Any],
        snapshot: Snapshot | None = None,
        until: Callable[[Change], bool] | None = None,
    ) -> Snapshot:
        """Calls `apply` for every change under `prefix`, in the same order on every machine, and skips none.

        It begins with the first change ever, or after `snapshot`. It returns once `until` is true of a change that it has applied.
        """
        return _run(self._gateway.replicate(prefix, apply, snapshot, until))
