"""An `Executor` that gathers calls into jobs."""

from __future__ import annotations

import functools
import random
import sys
import threading
import time
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from concurrent import futures
from contextlib import suppress
from dataclasses import dataclass, field
from types import FunctionType, TracebackType
from typing import Any

from ._calls import Batch, Calls, Options, Raised
from ._errors import CannotSendError, QuorateError
from ._following import Follower
from ._rules import Gateway
from ._sending import apply, name_of, send
from ._waiting import complete, iterate

#: A batch is sent once no call has come for so long, or once it has been open for so long.
_QUIET_S = 0.02
_OPEN_S_MAX = 1.0
#: Further batches wait, and so grow.
_OPEN_JOBS_MAX = 16


@dataclass(frozen=True)
class _Call:
    function: Callable[..., Any]
    arguments: tuple[Any, ...]
    keywords: Mapping[str, Any]
    future: futures.Future[Any] = field(default_factory=futures.Future)

    @property
    def batch_key(self) -> Hashable:
        """Closures of one function, and one method of many objects, share a job."""
        function = getattr(self.function, "__func__", self.function)
        return id(function.__code__) if isinstance(function, FunctionType) else name_of(function)

    def settle(self, value: object) -> None:
        # The future may have been cancelled.
        with suppress(futures.InvalidStateError):
            if isinstance(value, Raised):
                self.future.set_exception(value.error)
            else:
                self.future.set_result(value)


class BatchingExecutor(futures.Executor):
    """A future can be cancelled until it has its result. A job is stopped once no future waits for it.

    Its threads run only while calls are open, and are no daemons. So the interpreter waits for those calls before it ends.
    If Ctrl-C has ended the script, the calls are cancelled.
    """

    def __init__(self, gateway: Gateway, options: Options) -> None:
        self._gateway = gateway
        self._options = options
        if options.compare:
            raise TypeError("`compare` is an option of `map` and `submit`, and not of an executor")
        # Another thread must not draw from the caller's generator.
        self._entropy = random.Random(random.getrandbits(64))
        self._changed = threading.Condition()
        self._unsent: list[_Call] = []
        self._open: set[futures.Future[Any]] = set()
        self._last_call_s = 0.0
        self._is_sending = False
        self._jobs = 0
        self._is_shut_down = False
        _EXECUTORS.add(self)

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> futures.Future[Any]:
        if not callable(fn):
            raise TypeError("`submit` takes a function")
        if type(fn) is functools.partial:
            return self.submit(fn.func, *fn.args, *args, **{**fn.keywords, **kwargs})
        call = _Call(fn, args, kwargs)
        with self._changed:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._unsent.append(call)
            self._open.add(call.future)
            call.future.add_done_callback(self._forget)
            self._last_call_s = time.monotonic()
            if not self._is_sending:
                threading.Thread(target=self._send_batches, daemon=False).start()
                self._is_sending = True
        return call.future

    def map(self, fn: Callable[..., Any], *iterables: Iterable[Any], **keywords: Any) -> Iterator[Any]:
        """All its calls go into one job, so `chunksize` has no effect."""
        if keywords.get("buffersize") is not None:
            return super().map(fn, *iterables, **keywords)
        # An iterable may wait for this executor, so it is read before the lock is held.
        columns = list(zip(*zip(*iterables)))
        with self._changed:
            return super().map(fn, *columns, **keywords)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._changed:
            self._is_shut_down = True
            self._changed.notify_all()
            cancelled = list(self._open) if cancel_futures else []
        for future in cancelled:
            future.cancel()
        if wait:
            try:
                with self._changed:
                    self._changed.wait_for(lambda: not self._is_sending and not self._jobs)
            except KeyboardInterrupt:
                self.shutdown(wait=False, cancel_futures=True)
                raise

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.shutdown(cancel_futures=isinstance(error, KeyboardInterrupt))

    def _forget(self, future: futures.Future[Any]) -> None:
        if future.cancelled():
            # This wakes `wait` and `as_completed`.
            future.set_running_or_notify_cancel()
        with self._changed:
            self._open.discard(future)

    def _send_batches(self) -> None:
        while calls := self._take_calls():
            batches: dict[Hashable, list[_Call]] = {}
            for call in calls:
                batches.setdefault(call.batch_key, []).append(call)
            for batch in batches.values():
                self._send(batch)

    def _take_calls(self) -> list[_Call]:
        latest_s = time.monotonic() + _OPEN_S_MAX
        with self._changed:
            while not self._is_shut_down and (pause_s := min(self._last_call_s + _QUIET_S, latest_s) - time.monotonic()) > 0:
                self._changed.wait(pause_s)
            calls = self._unsent
            self._unsent = []
            self._is_sending = bool(calls)
            self._changed.notify_all()
        return calls

    def _send(self, batch: list[_Call]) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._jobs < _OPEN_JOBS_MAX)
        batch = [call for call in batch if not call.future.done()]
        if not batch:
            return
        try:
            calls = self._calls_of(batch)
            follower = complete(Follower.submit(self._gateway, calls))
        except CannotSendError as error:
            if len(batch) == 1 or not self._can_send_function(batch):
                _fail(batch, error)
                return
            # One call is at fault, or all together are too long.
            middle = len(batch) // 2
            self._send(batch[:middle])
            self._send(batch[middle:])
            return
        except BaseException as error:  # noqa: BLE001
            _fail(batch, error)
            return
        with self._changed:
            self._jobs += 1
        try:
            threading.Thread(target=self._follow, args=(follower, calls, batch), daemon=False).start()
        except RuntimeError:
            # Some versions of Python start no thread once the main one has ended.
            self._follow(follower, calls, batch)

    def _can_send_function(self, batch: list[_Call]) -> bool:
        """False if all calls have one function, and that is at fault."""
        function = batch[0].function
        try:
            send(function, self._options.package_list)
        except Exception:  # noqa: BLE001
            return any(call.function is not function for call in batch)
        return True

    def _calls_of(self, batch: list[_Call]) -> Calls:
        function = batch[0].function
        choice = Batch(name_of(function), self._entropy.getrandbits(64))
        if all(call.function is function and not call.keywords for call in batch):
            return Calls(function, [list(call.arguments) for call in batch], self._options, unpacks=True, batch=choice)
        inputs = [[call.function, call.arguments, call.keywords] for call in batch]
        return Calls(apply, inputs, self._options, unpacks=True, batch=choice)

    def _follow(self, follower: Follower, calls: Calls, batch: list[_Call]) -> None:
        try:
            _stop_when_cancelled(follower, batch)
            for run in iterate(follower.runs()):
                positions = calls.positions_of(run)
                calls_of_run = batch[positions.start : positions.stop]
                try:
                    values = calls.values_of(run)
                except QuorateError as error:
                    _fail(calls_of_run, error)
                    continue
                calls.warnings.emit()
                for call, value in zip(calls_of_run, values):
                    call.settle(value)
            _fail(batch, QuorateError(f"the job {follower.id} has ended without this call"))
        except BaseException as error:  # noqa: BLE001
            _fail(batch, error)
            _stop(follower)
        finally:
            with self._changed:
                self._jobs -= 1
                self._changed.notify_all()


def _fail(batch: list[_Call], error: BaseException) -> None:
    for call in batch:
        if not call.future.done():
            call.settle(Raised(error))


def _stop_when_cancelled(follower: Follower, batch: list[_Call]) -> None:
    waiting = {call.future for call in batch}

    def note_end(future: futures.Future[Any]) -> None:
        waiting.discard(future)
        # Runs come in order, so the last call has its value only if the whole job has.
        if not waiting and batch[-1].future.cancelled():
            _stop(follower)

    for call in batch:
        call.future.add_done_callback(note_end)


def _stop(follower: Follower) -> None:
    with suppress(OSError, QuorateError):
        complete(follower.stop())


def _cancel_after_interrupt() -> None:
    if isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
        for executor in list(_EXECUTORS):
            executor.shutdown(wait=False, cancel_futures=True)


_EXECUTORS: weakref.WeakSet[BatchingExecutor] = weakref.WeakSet()

# `atexit` would run only after the threads have ended. The standard executors use this hook too.
with suppress(AttributeError, RuntimeError):
    threading._register_atexit(_cancel_after_interrupt)  # type: ignore[attr-defined]
