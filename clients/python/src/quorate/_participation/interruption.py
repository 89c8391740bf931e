"""Stops the `with` block of a lock that is lost, from another thread."""

from __future__ import annotations

import asyncio
import ctypes
import signal
import threading
from contextlib import suppress
from types import FrameType
from typing import ClassVar, Protocol


class LockInterrupt(BaseException):
    """Stops the block of a lock that is lost. As with `KeyboardInterrupt`, `except Exception` does not catch it.

    Each block has a subclass of its own, and turns only that into a `LockLostError`.
    """

    #: The one that was raised last.
    latest: ClassVar[LockInterrupt | None] = None

    def __init__(self) -> None:
        type(self).latest = self


class Interruption(Protocol):
    """Is made where the block begins. `fire` may be repeated, but is never called together with `disarm`."""

    def fire(self, interrupt: type[LockInterrupt]) -> None: ...

    def disarm(self) -> None: ...


def of_this_thread() -> Interruption:
    takes_signals = threading.current_thread() is threading.main_thread() and hasattr(signal, "SIGURG")
    return _BySignal() if takes_signals else _ByAsyncException()


class _BySignal:
    """A signal also ends a sleep, or a wait for a process. Programs hardly use SIGURG, and by default it does nothing."""

    def __init__(self) -> None:
        self._thread = threading.get_ident()
        self._interrupt: type[LockInterrupt] | None = None
        self._previous = signal.signal(signal.SIGURG, self._handle)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        interrupt = self._interrupt
        self._interrupt = None
        # The block may stand inside that of another lock.
        if callable(self._previous):
            self._previous(number, frame)
        if interrupt is not None:
            raise interrupt

    def fire(self, interrupt: type[LockInterrupt]) -> None:
        self._interrupt = interrupt
        signal.pthread_kill(self._thread, signal.SIGURG)

    def disarm(self) -> None:
        self._interrupt = None
        # Locks that are not released in the reverse order stay in the chain of handlers, and do nothing there.
        if threading.get_ident() == self._thread and signal.getsignal(signal.SIGURG) == self._handle:
            signal.signal(signal.SIGURG, signal.SIG_DFL if self._previous is None else self._previous)


class _ByAsyncException:
    """Another thread gets the exception once it runs Python code again."""

    def __init__(self) -> None:
        self._thread = ctypes.c_ulong(threading.get_ident())
        self._has_fired = False

    def fire(self, interrupt: type[LockInterrupt]) -> None:
        self._has_fired = True
        ctypes.pythonapi.PyThreadState_SetAsyncExc(self._thread, ctypes.py_object(interrupt))

    def disarm(self) -> None:
        if self._has_fired:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(self._thread, None)


class ByCancellation:
    """Cancels the current task, as `asyncio.timeout` does."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._task = asyncio.current_task()
        self._cancellations = 0
        #: Whether this was the only reason to cancel the task.
        self.was_only_cause = False

    def fire(self, _interrupt: type[LockInterrupt]) -> None:
        # The loop may be closed.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if self._task is not None and self._task.cancel():
            self._cancellations += 1

    def disarm(self) -> None:
        while self._cancellations:
            # Before Python 3.11, a task does not count the requests to cancel it.
            other_requests = self._task.uncancel() if self._task is not None and hasattr(self._task, "uncancel") else 0
            self.was_only_cause = other_requests == 0
            self._cancellations -= 1
        self._task = None
