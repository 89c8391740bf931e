"""The client that waits for each answer."""

from __future__ import annotations

import threading
from collections.abc import (
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Mapping,
)
from concurrent import futures
from dataclasses import InitVar, dataclass, field
from functools import wraps
from pathlib import Path
from typing import Any, TypeVar

from ._answers.answer import Answers
from ._calls import Calls, Options
from ._expressions import Expression, SymbolValues
from ._following import Ending, Follower, Wait
from ._outcome import Outcome, Run
from ._overview import ShownCluster, ShownJob
from ._participation.locks import Lock
from ._participation.participants import Participant
from ._progress import Search
from ._questions import Reply
from ._rules import (
    Change,
    Deletion,
    Gateway,
    Snapshot,
    Value,
    checks_with,
)
from ._session import Session
from ._tracebacks import short_tracebacks
from ._waiting import BlockingConnection, complete, iterate

T = TypeVar("T")


def _in_background(rule: Coroutine[Any, Any, T]) -> futures.Future[T]:
    """Runs a rule in a thread that does not keep the process alive."""
    future: futures.Future[T] = futures.Future()

    def run() -> None:
        try:
            future.set_result(complete(rule))
        except Exception as error:  # noqa: BLE001
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


@short_tracebacks
@dataclass(frozen=True, repr=False)
class Result(Outcome):
    """What came out of a job."""

    job: Job

    def runs(self) -> list[Run]:
        """Of a program: each run with its output, exit code and files."""
        return list(iterate(self.job._follower.runs()))

    def save(self, folder: str | Path) -> Path:
        """Writes value, reports, ballots and certificate to a folder, and returns it.

        For a function it adds the source, the inputs, the packages and the job file, and for a program its `outputs`.
        """
        return complete(self.job._follower.save(folder))

    def save_report(self, path: str | Path = "report.html") -> Path:
        """Writes only the page that can be published, which carries the certificate, and returns its path."""
        return complete(self.job._follower.save_report(path))


@short_tracebacks
@dataclass(frozen=True, repr=False)
class Job(ShownJob):
    """A job of the cluster."""

    gateway: Gateway = field(repr=False)
    id: str
    _known: InitVar[Follower | None] = None
    _follower: Follower = field(init=False, compare=False, repr=False)
    #: The wait that goes on after a timeout.
    _waits: list[futures.Future[Ending]] = field(default_factory=list, compare=False, repr=False)

    def __post_init__(self, _known: Follower | None) -> None:
        object.__setattr__(self, "_follower", _known or Follower(self.gateway, self.id))

    @property
    def source(self) -> str | None:
        """Of a function: the module that the workers run."""
        return self._follower.source

    def status(self) -> dict[str, Any]:
        """How far it is."""
        return complete(self._follower.status())

    def search(self) -> Search | None:
        """What its running search has found so far. None before the search's first verdict, and after its end."""
        return complete(self._follower.search())

    def done(self) -> bool:
        """Whether it is over, with a result or without."""
        return complete(self._follower.is_done())

    def events(self) -> Iterator[dict[str, Any]]:
        """Its progress as it changes, until it is over."""
        return iterate(self._follower.events())

    def __iter__(self) -> Iterator[Any]:
        """The values of a function, or each `Run` of another program: in order, as they are accepted."""
        with self._follower.explaining(KeyboardInterrupt):
            for items in iterate(self._follower.items()):
                yield from items

    def result(self, timeout: float | None = None, *, progress: bool | None = None) -> Result:
        """Waits until it is over, and returns what came out.

        After `timeout` seconds it raises `TimeoutError`, and the job goes on. A progress bar shows in terminals and notebooks, or as
        `progress` says.
        """
        follower = self._follower
        with follower.explaining(KeyboardInterrupt):
            ending = self._wait(Wait(follower, timeout, progress))
        follower.emit_warnings(ending)
        return Result(ending.value, ending.report, self, ending.returned, ending.presumed)

    def _wait(self, wait: Wait) -> Ending:
        if wait.is_plain and not self._waits:
            return complete(self._follower.result())
        if not self._waits:
            self._waits.append(_in_background(self._follower.result()))
        future = self._waits[0]
        with wait:
            while not futures.wait([future], wait.next_pause_s()).done:
                wait.go_on()
        self._waits.clear()
        return future.result()

    def file(self, name: str) -> bytes:
        """One of its files: value.txt, report.html, report.json, ballots.json or certificate.quorate."""
        return complete(self._follower.file(name))

    def stop(self) -> None:
        """Stops it."""
        complete(self._follower.stop())


def _also_for_functions(submit_job: Callable[..., Job]) -> Callable[..., Job]:
    """Gives `submit` its second form, `submit(f, *arguments, **keywords)`. Its signature stays that of the first."""

    @wraps(submit_job)
    def submit(self: Cluster, name: str | Callable[..., Any] | None = None, *arguments: Any, **keywords: Any) -> Job:
        if callable(name):
            return self._job(complete(self._session.call(Calls.of_submit(name, arguments, keywords))))
        return submit_job(self, name, *arguments, **keywords)

    return submit


@short_tracebacks
class Cluster(ShownCluster):
    """A cluster, by the address that quorate-gateway printed.

    Without an address it starts one on this machine, with `workers` workers, by default three. `liar` adds one that is always wrong.
    That cluster ends with `close`, with the `with` block, or with this process.
    """

    def __init__(self, address: str | None = None, key: str | None = None, *, workers: int | None = None, liar: bool = False) -> None:
        self._session = Session(BlockingConnection(), address, key, workers, liar=liar)
        self._gateway = self._session.gateway

    @property
    def address(self) -> str:
        """Its address, as it was given. That of a local cluster has the key, and opens its page in a browser."""
        return self._session.address

    def close(self) -> None:
        """Ends a local cluster. Any other cluster, and its jobs, go on."""
        self._session.close()

    def __enter__(self) -> Cluster:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _job(self, follower: Follower) -> Job:
        return Job(self._gateway, follower.id, follower)

    @_also_for_functions
    def submit(
        self,
        name: str | None = None,
        *,
        job: str | None = None,
        expressions: Expression | Iterable[Expression] | None = None,
        files: Mapping[str, bytes] | None = None,
        values: SymbolValues = None,
    ) -> Job:
        """Submits one call of a function, a ready-made job by its name, the text of a job file as `job`, or `expressions`.

        `submit(f, *arguments, **keywords)` calls `f`, and the result's `value` is what it returns. The options of `map` count too,
        unless `f` takes a keyword of that name.

        `expressions` is the text of their file, or a list. `files` has other files that a job file names, by their paths there.
        """
        return self._job(self._session.follow(complete(self._gateway.submit(name, job, expressions, files, values))))

    def map(self, function: Callable[..., Any], /, *iterables: Iterable[Any], **keywords: Any) -> Job:
        """Has a function called on each input, as the builtin `map` does. The result's `values` is the list.

        The function goes to the workers as source, with the functions, classes and values that it uses. What cannot go raises
        `CannotSendError`. A warning says what a run did that a local call would have done otherwise.

        These keywords are options, and any other is passed to the function:

        - `step`: the number of calls in one run. Each run starts from the values that were sent.
        - `packages`: wheels, folders or names of installed packages, beside the pure-Python ones that the function imports.
        - `data`: files and folders that appear in `/data`; or a dictionary of names with paths or bytes.
        - `instructions`, `memory_mib`, `output_kib`, `scratch_mib`: the limits of one run.
        - `compare`: the number of calls that are also made here. A warning shows each value that differs.
        - `name`, `environment`, `policy`: as in a job file.
        """
        return self._job(complete(self._session.call(Calls.of_map(function, iterables, keywords))))

    def executor(self, **options: Any) -> futures.Executor:
        """An executor that gathers the calls of each function into jobs. It takes the options of `map`, except `compare`."""
        return self._session.executor(Options(**options))

    def check(self, expressions: Iterable[Expression], *, values: SymbolValues = None, hits: int | None = None) -> Answers:
        """Has expressions checked: a dictionary with `expression` and `answer` for each, in their order.

        Each is a value, as the answer of `ask` is. The list is false if a statement in it is. `hits` is the most hits that a `find` lists.
        """
        return self.submit(job=checks_with(hits), expressions=expressions, values=values).result().answers

    def digits(
        self, constant: Expression, decimals: float, *, equals: Expression | None = None, values: SymbolValues = None, progress: bool | None = None
    ) -> Result:
        """Computes the decimals of a constant, such as `"exp(pi)"`, and waits for them. The result's `value` is their text.

        Two formulas must agree, unless there is only one; then `worth` says so. `equals` is a second formula of your own. Unless the
        digits are accepted, there is a `QuorateError`.
        """
        job = complete(self._gateway.submit_digits(constant, decimals, equals, values))
        return self._job(self._session.follow(job)).result(progress=progress)

    def jobs(self) -> list[dict[str, Any]]:
        """Every job that the cluster knows."""
        return complete(self._gateway.list("jobs"))

    def workers(self) -> list[dict[str, Any]]:
        """Every worker that the cluster knows."""
        return complete(self._gateway.list("workers"))

    def peers(self) -> list[dict[str, Any]]:
        """Every peer with its `role`, the `role_reason`, and its round trip and traffic; none in a cluster without peers."""
        return complete(self._gateway.list("peers"))

    def worker(self, name: str) -> dict[str, Any]:
        """Finds a worker by its key or name, with the records of its `units`, its ballots by `hours`, and its `jobs`."""
        return complete(self._gateway.worker(name))

    def units(self) -> list[dict[str, Any]]:
        """The cores and cards of each worker: the records of the `faulty` ones, and the others as `pass`, `unknown` or `unscreened`."""
        return complete(self._gateway.units())

    def job(self, name: str) -> Job:
        """Finds an earlier job by its id, or the newest with this name."""
        return self._job(self._session.follow(complete(self._gateway.status(name))["job"]))

    def ask(self, expression: Expression, *, work: int | None = None, digits: int | None = None, values: SymbolValues = None) -> Reply:
        """Answers an expression at once: a dictionary with `expression`, `answer`, `conclusion`, `ballots` and `worth`.

        It also is a value, which `if`, `int`, `float`, `Fraction`, mpmath and SymPy take. A `find` has `hits`, and a table `rows`.

        `digits` is the number of significant digits to compare, by default 100. `work` multiplies the budgets. Here and in `check`,
        `submit` and `digits`, an expression is a text or an object of SymPy, whose free symbols get their numbers from `values`.
        """
        return complete(self._session.ask(Reply, expression, work, digits, values))

    def propose(self, key: str, value: str, if_version: int | None = None) -> Value:
        """Writes an agreed value. With `if_version` the key must have that version, where 0 means no value.

        If it has another, the `QuorateError` has the status 412.
        """
        return complete(self._gateway.propose(key, value, if_version))

    def delete(self, key: str, if_version: int | None = None) -> Deletion:
        """Deletes a key. With `if_version` the key must have that version.

        The `QuorateError` has the status 404 if the key has no value, and 412 if it has another version.
        """
        return complete(self._gateway.delete(key, if_version))

    def get(self, key: str) -> Value | None:
        """The value of a key with its proof, or None."""
        return complete(self._gateway.get(key))

    def values(self, prefix: str = "") -> list[Value]:
        """The values of all keys that begin with `prefix`."""
        return complete(self._gateway.values(prefix))

    def watch(self, prefix: str) -> Iterator[Change]:
        """The values under `prefix`, and then their changes, without end. A value that is replaced at once may be skipped."""
        return iterate(self._gateway.changes(prefix, None))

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
        return complete(self._gateway.replicate(prefix, apply, snapshot, until))

    def lock(self, key: str, *, name: str | None = None, ttl: float | None = None, timeout: float | None = None, interrupt: bool = True) -> Lock:
        """A lock for a `with` block. Those that wait for it get it in the order in which they asked.

        The lock passes on `ttl` seconds after its holder's last heartbeat, by default 10. Before that, the block is interrupted, unless
        `interrupt` is false, and ends with `LockLostError`. If the lock is not free within `timeout` seconds, there is a `TimeoutError`.
        """
        return Lock(self._gateway, key, name=name, ttl=ttl, timeout=timeout, interrupt=interrupt)

    def join(self, prefix: str, *, name: str | None = None, ttl: float | None = None, rejoin: bool = False) -> Participant:
        """Becomes the owner of a shard of the keys under `prefix`, and gets a copy of all their values.

        The shard passes to its backup at the end of the `with` block, or `ttl` seconds after the last heartbeat, by default 3. With
        `rejoin`, a participant whose heartbeats were missing joins again.
        """
        return Participant(self._gateway, prefix, name=name, ttl=ttl, rejoin=rejoin)

    def shards(self, prefix: str | None = None) -> list[dict[str, Any]]:
        """The shards of a prefix, or of all, each with `owner`, `backup`, `epoch`, `keys` and `writes_per_second`."""
        return complete(self._gateway.shards(prefix))
