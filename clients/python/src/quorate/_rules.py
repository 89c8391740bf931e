"""What is asked of a gateway, and what is made of its answers: once, for both clients.

The rules wait for a `Connection`. That of `AsyncCluster` waits in asyncio's loop. That of `Cluster` blocks, so that its answers are
there at once, and the rules run without any loop.
"""

from __future__ import annotations

import base64
import builtins
import copy
import inspect
import json
import operator
import secrets
import time
import warnings
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any, Protocol, Union
from urllib.parse import quote, urldefrag
from urllib.request import Request

from . import _history
from ._errors import QuorateError
from ._expressions import Expression, SymbolValues, file_of, texts_of
from ._local import LocalCluster
from ._outcome import LongValue

#: Seconds without a word after which a connection counts as broken, and a cluster as gone. The files of very many tasks take their time.
SILENCE_S = 600.0
#: Seconds until a connection that broke is tried again.
PAUSE_S = 0.5
#: Seconds after which a stream of changes says why it waits.
NOTICE_S = 5.0
OVER = ("reconciled", "incomplete", "abandoned")
REPORT_PAGE = "report.html"
FILES = ("value.txt", "report.json", "ballots.json", "certificate.quorate", REPORT_PAGE)
#: A longer value is not read into memory.
HELD_VALUE_BYTES_MAX = 1 << 30
#: A `LongValue` has this many of its first bytes.
_BEGINNING_BYTES = 1000
#: The job that has expressions checked.
CHECKS = 'name = "checks"\nkind = "expressions"\n[expressions]\nfile = "expressions.txt"\n'


def checks_with(hits: int | None) -> str:
    """The job file of `check`."""
    return CHECKS if hits is None else f"{CHECKS}hits = {operator.index(hits)}\n"


@dataclass(frozen=True)
class Answer:
    """An answer whose body comes in pieces."""

    status: int
    reason: str
    body: AsyncIterator[bytes]
    #: None unless the answer states it.
    length_bytes: int | None = None


class Connection(Protocol):
    """A way to a gateway. What breaks it is an `OSError`."""

    def open(self, request: Request) -> AbstractAsyncContextManager[Answer]:
        """Sends a request, whatever status the answer has."""

    async def pause(self, seconds: float) -> None:
        """Waits."""


@dataclass(frozen=True)
class Value:
    """An agreed value."""

    key: str
    value: str
    #: Higher than every version that the key has had, also before a deletion.
    version: int
    #: The key of the client that proposed it.
    by: str
    #: When it was agreed, in milliseconds since 1970.
    at_ms: int
    #: The position of its entry in the ledger. Changes are ordered by it.
    position: int
    #: From `get`: the proof that the ledger has it.
    proof: dict[str, Any] | None = field(default=None, compare=False, repr=False)

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Value:
        return cls(**{known.name: answer[known.name] for known in fields(cls) if known.name in answer})


@dataclass(frozen=True)
class Deletion:
    """The removal of a key. It has no `value`, so that it cannot be taken for one."""

    key: str
    #: The version of the value that was deleted.
    version: int
    #: The key of the client that deleted it.
    by: str
    #: When it was agreed, in milliseconds since 1970.
    at_ms: int
    #: The position of its entry in the ledger.
    position: int

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Deletion:
        return cls(**{known.name: answer[known.name] for known in fields(cls)})


#: What `watch` and `replicate` deliver.
Change = Union[Value, Deletion]


@dataclass(frozen=True)
class Snapshot:
    """How far a replicated state machine is."""

    #: The position of the last change that was applied.
    position: int
    #: What `apply` returned for that change.
    state: Any = None
    #: When that change was agreed. It tells the change from another one at the same position of a restored ledger.
    at_ms: int | None = field(default=None, compare=False)


def refusal_in(content: bytes, status: int, phrase: str) -> QuorateError:
    """The error that an answer with this body and status line stands for."""
    try:
        refusal = json.loads(content)
        reason = refusal["error"]
        code = refusal.get("code") or _history.refusal_code(str(reason))
    except (ValueError, KeyError, TypeError):
        reason = f"{status} {phrase}"
        code = "other"
    return QuorateError(reason, status, code)


class _Exchange:
    """A request whose refusal is a `QuorateError`.

    It is no generator: a loop that ends closes all generators in any order, and the one that uses it would find it closed.
    """

    def __init__(self, opening: AbstractAsyncContextManager[Answer]) -> None:
        self._opening = opening
        self._stack = AsyncExitStack()
        #: Of the answer's body, once the answer has begun and if it states one.
        self.length_bytes: int | None = None

    async def __aenter__(self) -> AsyncIterator[bytes]:
        async with AsyncExitStack() as stack:
            answer = await stack.enter_async_context(self._opening)
            if answer.status >= 300:
                raise refusal_in(b"".join([piece async for piece in answer.body]), answer.status, answer.reason)
            self._stack = stack.pop_all()
        self.length_bytes = answer.length_bytes
        return answer.body

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()


class Gateway:
    """The rules, by the address that quorate-gateway printed."""

    def __init__(self, connection: Connection, address: str, key: str | None, local: LocalCluster | None = None) -> None:
        #: The cluster behind it, if this process has started it. That lives as long as a job or a result refers to it.
        self.local = local
        base, fragment = urldefrag(address)
        self._connection = connection
        self._address = (base if "://" in base else f"http://{base}").rstrip("/")
        self._key = key or fragment
        # The users of one gateway take turns.
        self._user = secrets.token_hex(8)

    def over(self, connection: Connection) -> Gateway:
        """The same gateway and user, by another connection."""
        gateway = copy.copy(self)
        gateway._connection = connection
        return gateway

    @property
    def address(self) -> str:
        """Without the key."""
        return self._address

    def headers(self) -> dict[str, str]:
        """Those of every request."""
        headers = {"Authorization": f"Bearer {self._key}", "Content-Type": "application/json", "Quorate-User": self._user}
        # Without this header, a gateway that finds no leader answers from a survivor's state.
        headers["Quorate-Current"] = "required"
        return headers

    def open(
        self, path: str, body: object | None = None, more_headers: Mapping[str, str] | None = None, method: str | None = None
    ) -> _Exchange:
        """Gives the body of the answer. A body is sent as JSON unless it is bytes. The default method is POST with a body, else GET."""
        if self.local is not None:
            self.local.check()
        headers = {**self.headers(), **(more_headers or {})}
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        return _Exchange(self._connection.open(Request(self._address + path, data, headers, method=method)))

    async def read(
        self, path: str, body: object | None = None, more_headers: Mapping[str, str] | None = None, method: str | None = None
    ) -> bytes:
        """A whole answer."""
        async with self.open(path, body, more_headers, method) as pieces:
            return b"".join([piece async for piece in pieces])

    async def pieces(self, path: str) -> AsyncGenerator[bytes, None]:
        """An answer as it arrives."""
        async with self.open(path) as pieces:
            async for piece in pieces:
                yield piece

    async def list(self, what: str) -> list[dict[str, Any]]:
        return list(json.loads(await self.read(f"/api/v1/{what}")))

    async def worker(self, name: str) -> dict[str, Any]:
        return dict(json.loads(await self.read(f"/api/v1/workers/{quote(name, safe='')}")))

    async def units(self) -> builtins.list[dict[str, Any]]:
        """Raises if the coordinator lists no units, because an empty list would say that none is faulty."""
        fleet = json.loads(await self.read("/api/v1/units"))
        if fleet["unavailable"] is not None:
            raise QuorateError(fleet["unavailable"])
        return list(fleet["workers"])

    async def submit(
        self,
        name: str | None,
        job: str | None,
        expressions: Expression | Iterable[Expression] | None,
        files: Mapping[str, bytes] | None,
        values: SymbolValues = None,
    ) -> str:
        """Submits a ready-made job or one's own, and returns its id."""
        if (name is None) == (job is None and expressions is None):
            raise ValueError("give either the name of a ready-made job, or the text of a job file, expressions or both")
        encoded = {path: base64.b64encode(content).decode() for path, content in (files or {}).items()}
        own = {"job": CHECKS if job is None else job, "expressions": file_of(expressions, values), "files": encoded}
        body = {"name": name} if name is not None else own
        return str(json.loads(await self.read("/api/v1/jobs", body))["job"])

    async def submit_digits(self, constant: Expression, decimals: float, equals: Expression | None, values: SymbolValues) -> str:
        """Submits the job that computes the decimals of a constant, and returns its id."""
        if equals is None:
            (constant,) = texts_of([constant], values, must_be_real=True)
        else:
            constant, equals = texts_of([constant, equals], values, must_be_real=True)
        if not isinstance(constant, str):
            raise TypeError(f'the constant is {constant!r}, and must be the text of an expression, such as "exp(pi)", or an object of SymPy')
        try:
            answer = await self.read("/api/v1/jobs", {"constant": constant, "decimals": decimals, "equals": equals})
        except QuorateError as error:
            if _history.knows_no_constants(str(error)):
                raise QuorateError("the gateway is too old for `digits`; upgrade it", error.status, error.code) from None
            raise
        return str(json.loads(answer)["job"])

    async def status(self, job: str) -> dict[str, Any]:
        return dict(json.loads(await self.read(path_of(job))))

    def events(self, job: str) -> AsyncGenerator[dict[str, Any], None]:
        """A job's progress as it changes, until it is over or the connection ends."""
        return self._events(f"{path_of(job)}/events")

    async def _events(
        self, path: str, on_open: Callable[[], None] = lambda: None, last_id: int | None = None
    ) -> AsyncGenerator[dict[str, Any], None]:
        headers = {"Accept": "text/event-stream"}
        if last_id is not None:
            headers["Last-Event-ID"] = str(last_id)
        async with self.open(path, None, headers) as pieces:
            on_open()
            begun = b""
            async for piece in pieces:
                *lines, begun = (begun + piece).split(b"\n")
                for line in lines:
                    if line.startswith(b"data:"):
                        yield json.loads(line[5:])

    async def pause(self) -> None:
        """Waits before a request is repeated."""
        await self._connection.pause(PAUSE_S)

    async def file(self, job: str, name: str) -> bytes:
        return await self.read(f"{path_of(job)}/files/{quote(name)}")

    async def value(self, job: str) -> str | LongValue:
        """The value of a job, or only its beginning if it is too long for memory."""
        exchange = self.open(f"{path_of(job)}/files/value.txt")
        async with exchange as pieces:
            if exchange.length_bytes is None or exchange.length_bytes <= HELD_VALUE_BYTES_MAX:
                return b"".join([piece async for piece in pieces]).decode(errors="surrogateescape")
            beginning = b""
            async for piece in pieces:
                beginning += piece
                if len(beginning) >= _BEGINNING_BYTES:
                    break
            return LongValue(exchange.length_bytes, beginning[:_BEGINNING_BYTES].decode(errors="surrogateescape"))

    async def save(self, job: str, folder: str | Path) -> Path:
        """Writes the files of a job to a folder as they come, and returns it."""
        target = Path(folder)
        target.mkdir(parents=True, exist_ok=True)
        for name in FILES:
            try:
                await self.download(job, name, target / name)
            except QuorateError as error:
                # Of very many tasks there are no ballots beside the certificate, and an older gateway makes no page.
                if error.status != 404:
                    raise
        return target

    async def download(self, job: str, name: str, path: Path) -> None:
        """The file gets its name only when it is complete."""
        partial = path.with_name(f".{path.name}.partial")
        try:
            async with self.open(f"{path_of(job)}/files/{name}") as pieces:
                with partial.open("wb") as file:
                    async for piece in pieces:
                        file.write(piece)
            partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)

    async def presumed_lines(self, job: str, value: str) -> frozenset[int]:
        """The numbers, from 1, of the lines of a job's value that are not proven but count as true."""
        try:
            runs = json.loads(await self.read(f"{path_of(job)}/presumed"))["presumed"]
        except QuorateError as error:
            if error.status != 404 or error.code == "unknown_job":
                raise
            return _history.presumed_lines(value, await self._job_file(job))
        return frozenset(number for first, last in runs for number in range(first, last + 1))

    async def _job_file(self, job: str) -> str | None:
        try:
            return (await self.file(job, "job.toml")).decode(errors="replace")
        except QuorateError:
            return None

    async def stop(self, job: str) -> None:
        await self.read(f"{path_of(job)}/stop", {})

    async def ask(self, expression: Expression, work: int | None, digits: int | None, values: SymbolValues) -> dict[str, Any]:
        (text,) = texts_of([expression], values)
        # An older gateway refuses these keys.
        more = {key: number for key, number in (("work", work), ("digits", digits)) if number is not None}
        return dict(json.loads(await self.read("/api/v1/ask", {"expression": text, **more})))

    async def propose(self, key: str, value: str, if_version: int | None) -> Value:
        headers = {"Content-Type": "text/plain; charset=utf-8", **condition_on(if_version)}
        return Value.of(json.loads(await self.read(path_of_value(key), value.encode(), headers, "PUT")))

    async def delete(self, key: str, if_version: int | None) -> Deletion:
        return Deletion.of(json.loads(await self.read(path_of_value(key), None, condition_on(if_version), "DELETE")))

    async def get(self, key: str) -> Value | None:
        try:
            return Value.of(json.loads(await self.read(path_of_value(key))))
        except QuorateError as error:
            if error.code != "no_value":
                raise
            return None

    async def values(self, prefix: str) -> builtins.list[Value]:
        return [Value.of(value) for value in await self.list(f"values?prefix={quote(prefix, safe='')}")]

    async def shards(self, prefix: str | None) -> builtins.list[dict[str, Any]]:
        return await self.list("shards" if prefix is None else f"shards?prefix={quote(prefix, safe='')}")

    async def _last_entry(self) -> Snapshot:
        found = json.loads(await self.read("/api/v1/ledger/last"))
        return Snapshot(found["position"], at_ms=found["entry"]["at_ms"])

    async def _has_change(self, change: Snapshot) -> bool:
        """Whether the ledger still has a change. An entry that is in a missing archive counts as there."""
        if (await self._last_entry()).position < change.position:
            return False
        try:
            found = json.loads(await self.read(f"/api/v1/ledger/{change.position}"))
        except QuorateError as error:
            if is_away(error):
                raise
            return True
        return change.at_ms in (None, found["entry"]["at_ms"])

    async def _check_history(self, prefix: str, change: Snapshot) -> None:
        """Raises an error if the ledger was rolled back to before a change."""
        if await self._has_change(change):
            return
        # A replaced leader has a short ledger too. It fails this read, which a majority must confirm.
        await self.values(prefix)
        if not await self._has_change(change):
            raise QuorateError(
                f"the ledger lacks the change at position {change.position} that this client has seen: the coordinator was "
                "restored from an older backup; discard the state that follows from the changes, and begin again"
            )

    async def changes(self, prefix: str, start: int | None, seen: Snapshot | None = None) -> AsyncGenerator[Change, None]:
        """Every change from position `start` on; without one, the current values and their changes. Survives broken connections.

        `seen` is the change before `start`. Before each connection, the last change that was seen must still be in the ledger.
        The current values also tell which keys have none, so they count as seeing the ledger's last entry.
        """
        last = -1 if start is None else start - 1
        failed: float | None = None
        has_warned = False

        def on_open() -> None:
            nonlocal failed, has_warned
            failed = None
            has_warned = False

        while True:
            query = f"prefix={quote(prefix, safe='')}" + ("" if start is None else f"&from={last + 1}")
            events = None
            try:
                if seen is not None:
                    await self._check_history(prefix, seen)
                elif start is None:
                    seen = await self._last_entry()
                events = self._events(f"/api/v1/values?{query}", on_open, seen.position if seen else None)
                async for event in events:
                    if "error" in event:
                        raise QuorateError(event["error"], code=event.get("code", "other"))
                    # A new connection begins with the current values, of which some are known.
                    if event["position"] > last:
                        last = event["position"]
                        if seen is None or last > seen.position:
                            seen = Snapshot(last, at_ms=event["at_ms"])
                        yield Deletion.of(event) if event.get("deleted") else Value.of(event)
            except (OSError, QuorateError) as error:
                failed = failed or time.monotonic()
                if not is_away(error) or time.monotonic() - failed > SILENCE_S:
                    raise
                if not has_warned and time.monotonic() - failed > NOTICE_S:
                    has_warned = True
                    warnings.warn(f"waiting for the changes under `{prefix}`: {error}", RuntimeWarning, stacklevel=1)
            finally:
                if events is not None:
                    await events.aclose()
            await self._connection.pause(PAUSE_S)

    async def replicate(
        self, prefix: str, apply: Callable[[Change], Any], snapshot: Snapshot | None, until: Callable[[Change], bool] | None
    ) -> Snapshot:
        changes = self.changes(prefix, 0 if snapshot is None else snapshot.position + 1, snapshot)
        try:
            while True:
                change = await changes.__anext__()
                state = apply(change)
                if inspect.isawaitable(state):
                    state = await state
                if until and until(change):
                    return Snapshot(change.position, state, change.at_ms)
        finally:
            await changes.aclose()


def is_away(error: OSError | QuorateError) -> bool:
    """Whether the gateway or the coordinator may be back later."""
    return isinstance(error, OSError) or error.status == 503


def condition_on(version: int | None) -> dict[str, str]:
    """The header that demands a version of a key."""
    return {} if version is None else {"If-Match": f'"{version}"'}


def path_of_value(key: str) -> str:
    return f"/api/v1/values/{quote(key, safe='')}"


def path_of(job: str) -> str:
    return f"/api/v1/jobs/{quote(job, safe='')}"
