"""Guards the state that a caller shares with the threads, and lets the caller wait for it, blocking or in asyncio."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

#: The monotonic clock of Linux and of macOS stands still while the machine is suspended. These clocks go on.
_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def now() -> float:
    """The seconds by which a lease runs out."""
    return time.monotonic() if _CLOCK is None else time.clock_gettime(_CLOCK)


class Monitor(threading.Condition):
    """A condition that also wakes the waiters in loops of asyncio."""

    def __init__(self) -> None:
        super().__init__()
        self.loop_waiters: dict[asyncio.Event, asyncio.AbstractEventLoop] = {}

    def changed(self) -> None:
        """Wakes all waiters. The caller holds the monitor."""
        self.notify_all()
        for event, loop in self.loop_waiters.items():
            # The loop may be closed.
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(event.set)


class Waiter(Protocol):
    async def __call__(self, monitor: Monitor, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Waits until `condition` is true, which is tested with the monitor held. Returns False after `timeout` seconds."""


async def block(monitor: Monitor, condition: Callable[[], object], timeout: float | None = None) -> bool:
    with monitor:
        return bool(monitor.wait_for(condition, timeout))


async def suspend(monitor: Monitor, condition: Callable[[], object], timeout: float | None = None) -> bool:
    loop = asyncio.get_running_loop()
    woken = asyncio.Event()
    deadline = float("inf") if timeout is None else loop.time() + timeout
    timer = None if timeout is None else loop.call_at(deadline, woken.set)
    try:
        while True:
            with monitor:
                if condition():
                    return True
                monitor.loop_waiters[woken] = loop
            # A timer may fire a little early.
            if loop.time() >= deadline - time.get_clock_info("monotonic").resolution:
                return False
            await woken.wait()
            woken.clear()
    finally:
        if timer is not None:
            timer.cancel()
        with monitor:
            monitor.loop_waiters.pop(woken, None)


def start_thread(name: str, run: Callable[[], None]) -> None:
    """Starts a thread that does not keep the process alive."""
    threading.Thread(target=run, name=f"quorate {name}", daemon=True).start()
