"""What is asked of a gateway, and what is made of its answers: once, for both clients.

The rules wait for a `Connection`. That of `AsyncCluster` waits in asyncio's loop. That of `Cluster` blocks, so that its answers are
there at once, and the rules run without any loop.
"""

from __future__ import annotations

import base64
import json
import secrets
import time
import warnings
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import quote, urldefrag
from urllib.request import Request

#: Seconds without a word after which a connection counts as broken, and a cluster as gone. The files of very many tasks take their time.
SILENCE_S = 600.0
#: Seconds until a connection that broke is tried again.
PAUSE_S = 0.5
OVER = ("reconciled", "incomplete", "abandoned")
FILES = ("value.txt", "report.json", "ballots.json", "certificate.quorate")
#: The job that has expressions checked.
CHECKS = 'name = "checks"\nkind = "expressions"\n[expressions]\nfile = "expressions.txt"\n'


class QuorateError(Exception):
    """The cluster said no, in its own words."""

    def __init__(self, reason: str, status: int = 0) -> None:
        super().__init__(reason)
        #: The status of the answer, as 404; 0 where there was none.
        self.status = status


@dataclass(frozen=True)
class Answer:
    """An answer whose body comes in pieces."""

    status: int
    reason: str
    body: AsyncIterator[bytes]


class Connection(Protocol):
    """A way to a gateway. What breaks it is an `OSError`."""

    def open(self, request: Request) -> AbstractAsyncContextManager[Answer]:
        """Sends a request, whatever status the answer has."""

    async def pause(self, seconds: float) -> None:
        """Waits."""


@dataclass(frozen=True)
class Outcome:
    """What came out of a job."""

    #: The accepted value: decimals, or a line for each expression.
    value: str
    #: Who voted what.
    report: dict[str, Any]

    @property
    def worth(self) -> str:
        """What the agreement is worth, in a sentence."""
        return str(self.report["worth"])

    @property
    def answers(self) -> list[dict[str, str]]:
        """Of a job with expressions: a dictionary with `expression` and `answer` for each, in their order."""
        lines = (line.split("\t", 1) for line in self.value.splitlines())
        return [{"expression": expression, "answer": answer} for answer, expression in lines]


class Gateway:
    """The rules, by the address that quorate-gateway printed."""

    def __init__(self, connection: Connection, address: str, key: str | None) -> None:
        base, fragment = urldefrag(address)
        self._connection = connection
        self._address = base.rstrip("/")
        self._key = key or fragment
        # The users of one gateway take turns.
        self._user = secrets.token_hex(8)

    @asynccontextmanager
    async def open(self, path: str, body: object | None = None) -> AsyncIterator[AsyncIterator[bytes]]:
        """The body of an answer; with one of its own the request is a POST."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {self._key}", "Content-Type": "application/json", "Quorate-User": self._user}
        async with self._connection.open(Request(self._address + path, data, headers)) as answer:
            if answer.status >= 300:
                content = b"".join([piece async for piece in answer.body])
                try:
                    reason = json.loads(content)["error"]
                except (ValueError, KeyError, TypeError):
                    reason = f"{answer.status} {answer.reason}"
                raise QuorateError(reason, answer.status)
            yield answer.body

    async def read(self, path: str, body: object | None = None) -> bytes:
        """A whole answer."""
        async with self.open(path, body) as pieces:
            return b"".join([piece async for piece in pieces])

    async def list(self, what: str) -> list[dict[str, Any]]:
        return list(json.loads(await self.read(f"/api/v1/{what}")))

    async def submit(
        self,
        name: str | None,
        job: str | None,
        expressions: str | Iterable[str] | None,
        files: Mapping[str, bytes] | None,
    ) -> str:
        """Submits a ready-made job or one's own, and returns its id."""
        if (name is None) == (job is None and expressions is None):
            raise ValueError("give either the name of a ready-made job, or the text of a job file, expressions or both")
        if expressions is not None and not isinstance(expressions, str):
            # Each is a line of the expression file.
            expressions = "".join(" ".join(expression.split()) + "\n" for expression in expressions)
        encoded = {path: base64.b64encode(content).decode() for path, content in (files or {}).items()}
        own = {"job": CHECKS if job is None else job, "expressions": expressions, "files": encoded}
        body = {"name": name} if name is not None else own
        return str(json.loads(await self.read("/api/v1/jobs", body))["job"])

    async def status(self, job: str) -> dict[str, Any]:
        return dict(json.loads(await self.read(path_of(job))))

    async def events(self, job: str) -> AsyncGenerator[dict[str, Any], None]:
        """A job's progress as it changes, until it is over or the connection ends."""
        async with self.open(f"{path_of(job)}/events") as pieces:
            begun = b""
            async for piece in pieces:
                *lines, begun = (begun + piece).split(b"\n")
                for line in lines:
                    if line.startswith(b"data:"):
                        yield json.loads(line[5:])

    async def result(self, job: str) -> Outcome:
        """Waits until a job is over. Gateway and coordinator may be started again meanwhile."""
        state, heard = "", time.monotonic()
        while True:
            try:
                async for progress in self.events(job):
                    state, heard = progress["state"], time.monotonic()
            except (OSError, QuorateError) as error:
                is_away = isinstance(error, OSError) or error.status == 503
                if not is_away or time.monotonic() - heard > SILENCE_S:
                    raise
            if state in OVER:
                break
            await self._connection.pause(PAUSE_S)
        report = json.loads(await self.file(job, "report.json"))
        if state != "reconciled":
            raise QuorateError(f"the job {job} is {state}: {report.get('worth', 'nothing was accepted')}")
        if refused := report.get("first_refused"):
            first = f"{refused[0]['run']}: {refused[0]['reason']}"
            warnings.warn(f"refused runs in job {job}: {report['refused_runs']}; {first}", RuntimeWarning, stacklevel=4)
        return Outcome((await self.file(job, "value.txt")).decode(), report)

    async def file(self, job: str, name: str) -> bytes:
        return await self.read(f"{path_of(job)}/files/{quote(name)}")

    async def save(self, job: str, folder: str | Path) -> Path:
        """Writes the files of a job to a folder as they come, and returns it."""
        target = Path(folder)
        target.mkdir(parents=True, exist_ok=True)
        for name in FILES:
            partial = target / f".{name}.partial"
            try:
                async with self.open(f"{path_of(job)}/files/{name}") as pieces:
                    with partial.open("wb") as file:
                        async for piece in pieces:
                            file.write(piece)
                partial.replace(target / name)
            except QuorateError as error:
                # Of very many tasks there are no ballots beside the certificate.
                if error.status != 404:
                    raise
            finally:
                partial.unlink(missing_ok=True)
        return target

    async def stop(self, job: str) -> None:
        await self.read(f"{path_of(job)}/stop", {})


def path_of(job: str) -> str:
    return f"/api/v1/jobs/{quote(job, safe='')}"
