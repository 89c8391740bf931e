"""Follows one job to its result: once, for both clients."""

from __future__ import annotations

import json
import math
import re
import shutil
import tempfile
import threading
import time
import warnings
import weakref
from collections.abc import AsyncGenerator, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from . import _history
from ._answers.digits import Digits
from ._answers.reading import MAY_BE_PRESUMED
from ._calls import Calls
from ._errors import QuorateError
from ._outcome import (
    Conclusion,
    LongValue,
    ProgramFacts,
    Returned,
    Run,
    has_expressions,
)
from ._progress import REDRAW_S, Bar, Progress, Search, is_interactive
from ._rules import FILES, OVER, REPORT_PAGE, SILENCE_S, Gateway, is_away, path_of
from ._run_outputs import may_have_outputs, write_outputs, write_runs
from ._warnings import JobWarnings, warn

#: Seconds for which a job may wait for workers before a warning says why.
_WAITING_NOTICE_S = 10.0
_DECIMALS = re.compile(r"-?[0-9]+\.[0-9]+\n?")


@dataclass(frozen=True)
class Ending:
    """All that a result holds."""

    value: Any
    report: dict[str, Any]
    returned: Returned | None = None
    #: The numbers of the lines that are not proven, but count as true.
    presumed: frozenset[int] = frozenset()


class Follower:
    """What the client knows of a job. A job without an id is a `map` without inputs, of which the cluster has not heard."""

    #: Whether the job is a question of `ask`, which is over although no result was fetched.
    is_answered = False

    def __init__(self, gateway: Gateway, job: str, calls: Calls | None = None) -> None:
        self._gateway = gateway
        self.id = job
        self.calls = calls
        self.source = calls.source if calls else None
        self.progress = Progress(calls.name, calls.count, "calls") if calls else Progress("", 0, "tasks")
        self.is_over = not job
        self.ending = _without_inputs(calls) if calls and not job else None
        self._lock = threading.Lock()
        self._values: list[Any] = []
        self._runs_read = 0
        self._waits_since: float | None = None
        self._has_warned = False
        self._warnings = calls.warnings if calls else JobWarnings("the function")
        #: The runs of a function that have reported effects, without their values.
        self._runs_with_effects: list[Run] = []
        #: Copies for the time after a local cluster has ended.
        self._kept_files: dict[str, bytes] = {}
        self._kept_runs: list[Run] | None = None
        #: Has the files in place of `_kept_files` if the value is too long for memory.
        self._kept_folder: Path | None = None

    def __getstate__(self) -> dict[str, Any]:
        """Jobs and results can be copied and pickled, and a lock cannot."""
        return {name: value for name, value in vars(self).items() if name != "_lock"}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update({"_kept_folder": None, "_warnings": JobWarnings("the function"), "_runs_with_effects": [], **state})
        self._lock = threading.Lock()

    @classmethod
    async def submit(cls, gateway: Gateway, calls: Calls) -> Follower:
        if not calls.count:
            return cls(gateway, "", calls)
        local = gateway.local
        workers = local.workers if local else len(await gateway.list("workers")) if calls.depends_on_workers else 0
        text, files = calls.plan(workers, local.policy if local else {})
        try:
            return cls(gateway, await gateway.submit(None, text, None, files), calls)
        except QuorateError as error:
            if not _history.knows_no_functions(str(error)):
                raise
            raise QuorateError("this gateway is too old to run Python functions; upgrade it and its cluster", error.status) from None

    async def status(self) -> dict[str, Any]:
        self._demand_job()
        status = await self._gateway.status(self.id)
        self.note_status(status)
        return status

    def note_status(self, status: dict[str, Any]) -> None:
        self.progress.name = self.progress.name or status.get("name", "")
        self._note(status["progress"])

    async def search(self) -> Search | None:
        return Search.of((await self.status())["progress"])

    async def is_done(self) -> bool:
        if not self.is_over:
            await self.status()
        return self.is_over

    def events(self) -> AsyncGenerator[dict[str, Any], None]:
        self._demand_job()
        return self._gateway.events(self.id)

    def _note(self, progress: dict[str, Any]) -> None:
        self.is_over = progress["state"] in OVER
        self.progress.note(progress, counts_tasks=self.calls is None)

    async def stop(self) -> None:
        if self.id:
            await self._gateway.stop(self.id)

    def _demand_job(self) -> None:
        if not self.id:
            raise QuorateError("there were no inputs, so no job ran and nothing is certified")

    async def runs(self, first: int = 1) -> AsyncGenerator[Run, None]:
        """The runs of a program in order, as they are decided. Gateway and coordinator may be started again meanwhile."""
        if self._kept_runs is not None or not self.id:
            for run in (self._kept_runs or [])[first - 1 :]:
                yield run
            return
        while True:
            page = await self._page(first)
            for run in map(Run.of, page["runs"]):
                if run.number != first:
                    raise QuorateError(f"the gateway sent run {run.number} of job {self.id} in place of run {first}")
                first += 1
                self.progress.waiting = None
                yield run
            if first > page["total"]:
                return
            if not page["runs"]:
                if page["is_over"]:
                    raise QuorateError(f"the job {self.id} has ended without its run {first}")
                await self._tell_why_it_waits()

    async def _page(self, first: int) -> dict[str, Any]:
        asked = time.monotonic()
        while True:
            try:
                return dict(json.loads(await self._gateway.read(f"{path_of(self.id)}/runs?from={first}")))
            except (OSError, QuorateError) as error:
                if isinstance(error, QuorateError) and error.status == 404 and error.code != "unknown_job":
                    raise QuorateError(f"this gateway may be too old to give single runs: {error}", error.status) from None
                if not is_away(error) or time.monotonic() - asked > SILENCE_S:
                    raise
            await self._gateway.pause()

    async def _tell_why_it_waits(self) -> None:
        with suppress(OSError, QuorateError):
            await self.status()
        if self.progress.waiting is None:
            self._waits_since = None
        elif self._waits_since is None:
            self._waits_since = time.monotonic()
        elif time.monotonic() - self._waits_since > _WAITING_NOTICE_S and not self._has_warned:
            self._has_warned = True
            warnings.warn(f"the job {self.id} waits: {self.progress.waiting}", RuntimeWarning, stacklevel=1)

    async def items(self) -> AsyncGenerator[list[Any], None]:
        """What iterating the job yields, in portions: the values of a function, or else runs."""
        if self.ending is not None and self.ending.returned is not None:
            self._warnings.emit()
            yield self._values
            return
        read = 0
        async for run in self.runs():
            if self.calls is None:
                yield [run]
                continue
            try:
                values = self.calls.values_of(run)
            except QuorateError:
                await self._give_up()
                yield self.calls.values_before_failure(run)
                raise
            read += 1
            self._warnings.emit()
            yield values
        self._check_count(read)

    def _check_count(self, runs: int) -> None:
        if self.calls is not None and runs != self.calls.runs:
            raise QuorateError(f"the job {self.id} has {runs:,} runs instead of {self.calls.runs:,}")

    async def _give_up(self) -> None:
        """After a failed call nobody can read the later values, so the workers need not compute them."""
        with suppress(OSError, QuorateError):
            if self.calls is not None and self.calls.runs > 1:
                await self.stop()

    async def result(self) -> Ending:
        """Waits until the job is over. It may be called again after it was interrupted."""
        if self.ending is None:
            self.ending = await (self._read_text() if self.calls is None else self._read_values(self.calls))
        return self.ending

    @property
    def how_to_stop(self) -> str:
        return f"`cluster.job({self.id!r}).stop()` stops it"

    @contextmanager
    def explaining(self, interruption: type[BaseException]) -> Iterator[None]:
        """Has an interruption of a wait say that the job goes on. Its caller may have no variable for the job."""
        try:
            yield
        except interruption as interrupt:
            if not self.is_over and not interrupt.args:
                interrupt.args = (f"the job goes on, and keeps the workers busy; {self.how_to_stop}",)
            raise

    def emit_warnings(self, ending: Ending) -> None:
        self._warnings.emit()
        if refused := ending.report.get("first_refused"):
            first = f"{refused[0]['run']}: {refused[0]['reason']}"
            warn(f"refused runs in job {self.id}: {ending.report['refused_runs']}; {first}")

    async def _read_text(self) -> Ending:
        report = await self._report()
        if ProgramFacts.of(report).has_effects:
            async for run in self.runs():
                self._warnings.read_run(run)
        value = await self._gateway.value(self.id)
        if isinstance(value, LongValue):
            return Ending(value, report)
        if has_expressions(report, value):
            is_open = MAY_BE_PRESUMED.search(value) is not None
            return Ending(value, report, presumed=await self._gateway.presumed_lines(self.id, value) if is_open else frozenset())
        is_decimals = "program" not in report.get("conclusion", {}) and _DECIMALS.fullmatch(value)
        return Ending(Digits(value) if is_decimals else value, report)

    async def _read_values(self, calls: Calls) -> Ending:
        async for run in self.runs(self._runs_read + 1):
            try:
                values = calls.values_of(run)
            except QuorateError:
                await self._give_up()
                raise
            with self._lock:
                # Another caller may have read this run.
                if run.number == self._runs_read + 1:
                    self._values += values
                    self._runs_read += 1
                    if run.files:
                        self._runs_with_effects.append(replace(run, output=b""))
                    self.progress.done = len(self._values)
        self._check_count(self._runs_read)
        report = await self._report()
        values = list(self._values)
        return Ending(values[0] if calls.is_single else values, report, Returned(values, calls.source))

    async def _report(self) -> dict[str, Any]:
        """Waits for the job's end, and raises an error unless every needed task was accepted."""
        state = ""
        heard = time.monotonic()
        while True:
            try:
                async for progress in self.events():
                    self._note(progress)
                    state = progress["state"]
                    heard = time.monotonic()
            except (OSError, QuorateError) as error:
                if not is_away(error) or time.monotonic() - heard > SILENCE_S:
                    raise
            if state in OVER:
                break
            await self._gateway.pause()
        report = dict(json.loads(await self.file("report.json")))
        if state != "reconciled":
            needed = (task for task in report.get("verdicts", []) if task.get("verdict") != "superfluous")
            reasons = (f"{task['summary']}: {task['reason']}" for task in needed if task.get("reason"))
            answer = f"{Conclusion.of(report)}; " if "conclusion" in report else ""
            reason = next(reasons, report.get("worth", "nothing was accepted"))
            raise QuorateError(f"{answer}the job {self.id} is {state}: {reason}")
        return report

    async def file(self, name: str) -> bytes:
        self._demand_job()
        if self._kept_folder is not None and name in FILES:
            return (self._kept_folder / name).read_bytes()
        return self._kept_files[name] if name in self._kept_files else await self._gateway.file(self.id, name)

    async def save(self, folder: str | Path) -> Path:
        self._demand_job()
        if self._kept_folder is not None:
            return _copy_files(self._kept_folder, Path(folder))
        await self._save_outputs(Path(folder))
        target = Path(folder) if self._kept_files else await self._gateway.save(self.id, folder)
        _write(target, {**self._kept_files, **(self.calls.files if self.calls else {})})
        return target

    async def save_report(self, path: str | Path) -> Path:
        """`path` may also be a folder that exists."""
        self._demand_job()
        target = Path(path, REPORT_PAGE) if Path(path).is_dir() else Path(path)
        target.parent.mkdir(parents=True, exist_ok=True)
        try:
            if self._kept_folder is None and not self._kept_files:
                await self._gateway.download(self.id, REPORT_PAGE, target)
            else:
                target.write_bytes(await self.file(REPORT_PAGE))
        except QuorateError as error:
            if error.code != "not_found":
                raise
            raise QuorateError(f"the gateway has no {REPORT_PAGE} of this job; it may be too old, so upgrade it", error.status, error.code) from None
        return target

    async def _save_outputs(self, folder: Path) -> None:
        if self._runs_with_effects:
            write_runs(folder, self._runs_with_effects)
        has_no_runs = bool(self._kept_files) and self._kept_runs is None
        if self.calls is not None or self.ending is None or has_no_runs or not may_have_outputs(self.ending.report):
            return
        try:
            runs = [run async for run in self.runs()]
        except QuorateError as error:
            # The gateway is older than `outputs`, or the job has no program.
            if error.status in (404, 409):
                return
            raise
        write_outputs(folder, runs, self.ending.report)

    async def keep(self, gateway: Gateway) -> None:
        """Copies what a result may still ask of a local cluster that is about to end."""
        if not self.id or (self.ending is None and not self.is_answered) or self._kept_files or self._kept_folder:
            return
        if self.ending is not None and isinstance(self.ending.value, LongValue):
            folder = tempfile.mkdtemp(prefix="quorate-result-")
            weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
            self._kept_folder = await gateway.save(self.id, folder)
            return
        copy = Follower(gateway, self.id)
        files = {}
        for name in FILES:
            try:
                files[name] = await copy.file(name)
            except QuorateError as error:
                if error.status != 404:
                    raise
        self._kept_files = files
        if self.calls is None and not self.is_answered:
            self._kept_runs = [run async for run in copy.runs()]


class Wait:
    """The timeout and the progress bar of one call of `result`."""

    def __init__(self, follower: Follower, timeout_s: float | None, has_bar: bool | None) -> None:
        self._follower = follower
        self._timeout_s = timeout_s
        # The result of a job that is known to be over only has to be fetched.
        self._deadline = math.inf if timeout_s is None or follower.is_over else time.monotonic() + timeout_s
        has_bar = is_interactive() if has_bar is None else has_bar
        self._bar = Bar(follower.progress, is_shown=has_bar)
        #: Whether nothing has to be done while the caller waits.
        self.is_plain = follower.ending is not None or (not has_bar and self._deadline == math.inf)

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        self._bar.clear()

    def next_pause_s(self) -> float:
        return max(0.0, min(REDRAW_S, self._deadline - time.monotonic()))

    def go_on(self) -> None:
        """Draws the bar, or raises `TimeoutError`."""
        if time.monotonic() >= self._deadline:
            raise TimeoutError(f"the job {self._follower.id} has no result after {self._timeout_s} s; it goes on, and {self._follower.how_to_stop}")
        self._bar.draw()


def _write(folder: Path, files: dict[str, bytes]) -> None:
    for name, content in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def _copy_files(source: Path, target: Path) -> Path:
    """A file gets its name only when it is complete."""
    target.mkdir(parents=True, exist_ok=True)
    for file in source.iterdir():
        partial = target / f".{file.name}.partial"
        try:
            shutil.copyfile(file, partial)
            partial.replace(target / file.name)
        finally:
            partial.unlink(missing_ok=True)
    return target


def _without_inputs(calls: Calls) -> Ending:
    conclusion = {"kind": "value", "sentence": "there were no inputs", "remarks": []}
    report = {"job": calls.name, "conclusion": conclusion, "worth": "nothing was computed", "dissenters": []}
    values: list[Any] = []
    return Ending(values, report, Returned(values, calls.source))
