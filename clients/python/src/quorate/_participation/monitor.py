"""Guards the state that a caller shares with the threads, and lets the caller wait for it, blocking or in asyncio.

`threading.Condition` is Python code, which a `KeyboardInterrupt` can leave locked. The lock and the queue here are not.
"""

from __future__ import annotations

import asyncio
import math
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Protocol

#: The monotonic clock of Linux and of macOS stands still while the machine is suspended. These clocks go on.
CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))

Condition = Callable[[], object]


def now() -> float:
    """The seconds by which a lease runs out."""
    return time.monotonic() if CLOCK is None else time.clock_gettime(CLOCK)


class Monitor:
    """A condition is tested with `lock` held. Nobody waits while holding it."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self._wakers: set[Callable[[], object]] = set()

    def changed(self) -> None:
        """Wakes all waiters. The caller holds the lock."""
        for wake in list(self._wakers):
            wake()
        self._wakers.clear()

    def _holds(self, condition: Condition, wake: Callable[[], object]) -> bool:
        """Tests a condition. If it is false, the next change calls `wake`."""
        with self.lock:
            if condition():
                return True
            self._wakers.add(wake)
            return False

    def _forget(self, wake: Callable[[], object]) -> None:
        with self.lock:
            self._wakers.discard(wake)

    def wait_for(self, condition: Condition, timeout: float | None = None) -> bool:
        """Blocks until the condition is true. Returns False after `timeout` seconds."""
        woken: SimpleQueue[None] = SimpleQueue()
        deadline = math.inf if timeout is None else time.monotonic() + timeout

        def wake() -> None:
            woken.put(None)

        try:
            while not self._holds(condition, wake):
                left = deadline - time.monotonic()
                if left <= 0:
                    return False
                with suppress(Empty):
                    woken.get(timeout=None if left == math.inf else left)
            return True
        finally:
            self._forget(wake)

    async def wait_in_loop(self, condition: Condition, timeout: float | None = None) -> bool:
        """The same in asyncio."""
        loop = asyncio.get_running_loop()
        woken = asyncio.Event()
        deadline = math.inf if timeout is None else loop.time() + timeout

        def wake() -> None:
            # The loop may be closed.
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(woken.set)

        try:
            while not self._holds(condition, wake):
                if loop.time() >= deadline:
                    return False
                timer = loop.call_at(deadline, woken.set) if deadline < math.inf else None
                await woken.wait()
                woken.clear()
                if timer is not None:
                    timer.cancel()
            return True
        finally:
            self._forget(wake)


class Waiter(Protocol):
    """Either `block` or `Monitor.wait_in_loop`, so that each rule is written once."""

    async def __call__(self, monitor: Monitor, condition: Condition, timeout: float | None = None, /) -> bool: ...


async def block(monitor: Monitor, condition: Condition, timeout: float | None = None) -> bool:
    return monitor.wait_for(condition, timeout)


def start_thread(name: str, run: Callable[[], None]) -> None:
    """Starts a thread that does not keep the process alive."""
    threading.Thread(target=run, name=f"quorate {name}", daemon=True).start()


class Forks:
    """Tells a child of `os.fork`, which has none of the threads, from its parent. `os.getpid` would cost each write a system call."""

    #: It is higher in a child than in its parent.
    count = 0

    @classmethod
    def _note(cls) -> None:
        cls.count += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=Forks._note)
