"""The client for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Iterable,
    Mapping,
)
from concurrent.futures import Executor
from dataclasses import InitVar, dataclass, field
from functools import wraps
from http.client import HTTPConnection, HTTPResponse
from io import BytesIO
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlsplit
from urllib.request import Request

from ._answers.answer import Answers
from ._calls import Calls, Options
from ._expressions import Expression, SymbolValues
from ._following import Ending, Follower, Wait
from ._outcome import Outcome, Run
from ._overview import ShownCluster, ShownJob
from ._participation.locks import AsyncLock
from ._participation.participants import AsyncParticipant
from ._progress import Search
from ._questions import AsyncReply
from ._rules import (
    SILENCE_S,
    Answer,
    Change,
    Deletion,
    Gateway,
    Snapshot,
    Value,
    checks_with,
)
from ._session import Session
from ._tracebacks import short_tracebacks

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


class _Stream:
    """The connection of one request. It is no generator, which a loop that ends might close before its user."""

    def __init__(self, request: Request) -> None:
        self._request = request

    async def __aenter__(self) -> Answer:
        target = urlsplit(self._request.full_url)
        is_safe = target.scheme == "https"
        port = target.port or (443 if is_safe else 80)
        reader, self._writer = await _heard(asyncio.open_connection(target.hostname, port, ssl=is_safe or None))
        try:
            self._writer.write(_Written(self._request).bytes)
            head = HTTPResponse(_Head(await _heard(reader.readuntil(b"\r\n\r\n"))))  # type: ignore[arg-type]
            head.begin()
        except BaseException:
            self._writer.close()
            raise
        return Answer(head.status, head.reason, _pieces(reader, head), head.length)

    async def __aexit__(self, *_: object) -> None:
        self._writer.close()


class _Streams:
    def open(self, request: Request) -> _Stream:
        return _Stream(request)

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


@short_tracebacks
@dataclass(frozen=True, repr=False)
class AsyncResult(Outcome):
    """What came out of a job."""

    job: AsyncJob

    async def runs(self) -> list[Run]:
        """Of a program: each run with its output, exit code and files."""
        return [run async for run in self.job._follower.runs()]

    async def save(self, folder: str | Path) -> Path:
        """Writes value, reports, ballots and certificate to a folder, and returns it.

        For a function it adds the source, the inputs, the packages and the job file, and for a program its `outputs`.
        """
        return await self.job._follower.save(folder)

    async def save_report(self, path: str | Path = "report.html") -> Path:
        """Writes only the page that can be published, which carries the certificate, and returns its path."""
        return await self.job._follower.save_report(path)


@short_tracebacks
@dataclass(frozen=True, repr=False)
class AsyncJob(ShownJob):
    """A job of the cluster."""

    gateway: Gateway = field(repr=False)
    id: str
    _known: InitVar[Follower | None] = None
    _follower: Follower = field(init=False, compare=False, repr=False)

    def __post_init__(self, _known: Follower | None) -> None:
        object.__setattr__(self, "_follower", _known or Follower(self.gateway, self.id))

    @property
    def source(self) -> str | None:
        """Of a function: the module that the workers run."""
        return self._follower.source

    async def status(self) -> dict[str, Any]:
        """How far it is."""
        return await self._follower.status()

    async def search(self) -> Search | None:
        """What its running search has found so far. None before the search's first verdict, and after its end."""
        return await self._follower.search()

    async def done(self) -> bool:
        """Whether it is over, with a result or without."""
        return await self._follower.is_done()

    def events(self) -> AsyncGenerator[dict[str, Any], None]:
        """Its progress as it changes, until it is over."""
        return self._follower.events()

    async def __aiter__(self) -> AsyncIterator[Any]:
        """The values of a function, or each `Run` of another program: in order, as they are accepted."""
        with self._follower.explaining(asyncio.CancelledError):
            async for items in self._follower.items():
                for item in items:
                    yield item

    async def result(self, timeout: float | None = None, *, progress: bool | None = None) -> AsyncResult:
        """Waits until it is over, and returns what came out.

        After `timeout` seconds it raises `TimeoutError`, and the job goes on. A progress bar shows in terminals and notebooks, or as
        `progress` says.
        """
        follower = self._follower
        with follower.explaining(asyncio.CancelledError):
            ending = await self._wait(Wait(follower, timeout, progress))
        follower.emit_warnings(ending)
        return AsyncResult(ending.value, ending.report, self, ending.returned, ending.presumed)

    async def _wait(self, wait: Wait) -> Ending:
        if wait.is_plain:
            return await self._follower.result()
        task = asyncio.ensure_future(self._follower.result())
        try:
            with wait:
                while not (await asyncio.wait([task], timeout=wait.next_pause_s()))[0]:
                    wait.go_on()
        finally:
            task.cancel()
        return task.result()

    async def file(self, name: str) -> bytes:
        """One of its files: value.txt, report.html, report.json, ballots.json or certificate.quorate."""
        return await self._follower.file(name)

    async def stop(self) -> None:
        """Stops it."""
        await self._follower.stop()


def _also_for_functions(submit_job: Callable[..., Coroutine[Any, Any, AsyncJob]]) -> Callable[..., Coroutine[Any, Any, AsyncJob]]:
    """Gives `submit` its second form, `submit(f, *arguments, **keywords)`. Its signature stays that of the first."""

    @wraps(submit_job)
    async def submit(self: AsyncCluster, name: str | Callable[..., Any] | None = None, *arguments: Any, **keywords: Any) -> AsyncJob:
        if callable(name):
            return self._job(await self._session.call(Calls.of_submit(name, arguments, keywords)))
        return await submit_job(self, name, *arguments, **keywords)

    return submit


@short_tracebacks
class AsyncCluster(ShownCluster):
    """A cluster, as for `Cluster`. Its methods are the same, to be awaited. The start of a local cluster blocks for a moment."""

    def __init__(self, address: str | None = None, key: str | None = None, *, workers: int | None = None, liar: bool = False) -> None:
        self._session = Session(_Streams(), address, key, workers, liar=liar)
        self._gateway = self._session.gateway

    @property
    def address(self) -> str:
        """Its address, as it was given. That of a local cluster has the key, and opens its page in a browser."""
        return self._session.address

    async def close(self) -> None:
        """Ends a local cluster. Any other cluster, and its jobs, go on."""
        await asyncio.to_thread(self._session.close)

    async def __aenter__(self) -> AsyncCluster:  # noqa: PYI034
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _job(self, follower: Follower) -> AsyncJob:
        return AsyncJob(self._gateway, follower.id, follower)

    @_also_for_functions
    async def submit(
        self,
        name: str | None = None,
        *,
        job: str | None = None,
        expressions: Expression | Iterable[Expression] | None = None,
        files: Mapping[str, bytes] | None = None,
        values: SymbolValues = None,
    ) -> AsyncJob:
        """Submits one call of a function, a ready-made job by its name, a job file or expressions, as `Cluster.submit` does."""
        return self._job(self._session.follow(await self._gateway.submit(name, job, expressions, files, values)))

    async def map(self, function: Callable[..., Any], /, *iterables: Iterable[Any], **keywords: Any) -> AsyncJob:
        """Has a function called on each input, as `Cluster.map` does."""
        return self._job(await self._session.call(Calls.of_map(function, iterables, keywords)))

    def executor(self, **options: Any) -> Executor:
        """The executor of `Cluster.executor`, for a loop's `run_in_executor`."""
        return self._session.executor(Options(**options))

    async def check(self, expressions: Iterable[Expression], *, values: SymbolValues = None, hits: int | None = None) -> Answers:
        """Has expressions checked: a dictionary with `expression` and `answer` for each, in their order.

        Each is a value, as the answer of `ask` is. The list is false if a statement in it is. `hits` is the most hits that a `find` lists.
        """
        return (await (await self.submit(job=checks_with(hits), expressions=expressions, values=values)).result()).answers

    async def digits(
        self, constant: Expression, decimals: float, *, equals: Expression | None = None, values: SymbolValues = None, progress: bool | None = None
    ) -> AsyncResult:
        """Computes the decimals of a constant, such as `"exp(pi)"`, and waits for them. The result's `value` is their text.

        Two formulas must agree, unless there is only one; then `worth` says so. `equals` is a second formula of your own. Unless the
        digits are accepted, there is a `QuorateError`.
        """
        job = await self._gateway.submit_digits(constant, decimals, equals, values)
        return await self._job(self._session.follow(job)).result(progress=progress)

    async def jobs(self) -> list[dict[str, Any]]:
        """Every job that the cluster knows."""
        return await self._gateway.list("jobs")

    async def workers(self) -> list[dict[str, Any]]:
        """Every worker that the cluster knows."""
        return await self._gateway.list("workers")

    async def peers(self) -> list[dict[str, Any]]:
        """Every peer with its `role`, the `role_reason`, and its round trip and traffic; none in a cluster without peers."""
        return await self._gateway.list("peers")

    async def worker(self, name: str) -> dict[str, Any]:
        """Finds a worker by its key or name, with the records of its `units`, its ballots by `hours`, and its `jobs`."""
        return await self._gateway.worker(name)

    async def units(self) -> list[dict[str, Any]]:
        """The cores and cards of each worker: the records of the `faulty` ones, and the others as `pass`, `unknown` or `unscreened`."""
        return await self._gateway.units()

    async def job(self, name: str) -> AsyncJob:
        """Finds an earlier job by its id, or the newest with this name."""
        return self._job(self._session.follow((await self._gateway.status(name))["job"]))

    async def ask(self, expression: Expression, *, work: int | None = None, digits: int | None = None, values: SymbolValues = None) -> AsyncReply:
        """Answers an expression at once: a dictionary with `expression`, `answer`, `conclusion`, `ballots` and `worth`.

        It also is a value, which `if`, `int`, `float`, `Fraction`, mpmath and SymPy take. A `find` has `hits`, and a table `rows`.

        `digits` is the number of significant digits to compare, by default 100. `work` multiplies the budgets. Here and in `check`,
        `submit` and `digits`, an expression is a text or an object of SymPy, whose free symbols get their numbers from `values`.
        """
        return await self._session.ask(AsyncReply, expression, work, digits, values)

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

    def lock(self, key: str, *, name: str | None = None, ttl: float | None = None, timeout: float | None = None, interrupt: bool = True) -> AsyncLock:
        """A lock for an `async with` block, as for `Cluster.lock`. The block is cancelled if the lock is lost."""
        return AsyncLock(self._gateway, key, name=name, ttl=ttl, timeout=timeout, interrupt=interrupt)

    def join(self, prefix: str, *, name: str | None = None, ttl: float | None = None, rejoin: bool = False) -> AsyncParticipant:
        """A participant as for `Cluster.join`. It joins in `async with`, or when it is awaited."""
        return AsyncParticipant(self._gateway, prefix, name=name, ttl=ttl, rejoin=rejoin)

    async def shards(self, prefix: str | None = None) -> list[dict[str, Any]]:
        """The shards of a prefix, or of all, each with `owner`, `backup`, `epoch`, `keys` and `writes_per_second`."""
        return await self._gateway.shards(prefix)
