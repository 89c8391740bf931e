"""Locks that end with their holder."""

from __future__ import annotations

import asyncio
import time
from contextlib import closing

from .._errors import LockLostError, QuorateError
from .._rules import Gateway, is_away
from .._waiting import complete
from . import interruption
from .connection import KeptConnection
from .monitor import Monitor, Waiter, block, now, start_thread, suspend
from .seat import (
    ANSWER_S,
    LEAVE_S,
    RETRY_S,
    Failure,
    Place,
    Seat,
    application,
    has_ended,
)

#: The holder gives up with this share of its lease left, so that its block has time to end.
_NOTICE_SHARE = 0.2
#: A wait does not count the time in which the machine is suspended, so the clock is read this often.
_LOOK_S = 0.1


class _Attempt:
    """One place in the queue of a lock, from joining to leaving."""

    def __init__(self, gateway: Gateway, application: dict[str, object]) -> None:
        self.monitor = Monitor()
        self.granted: Place | None = None
        self.is_in_block = False
        self.lost: LockLostError | None = None
        self._key = application["lock"]
        self._interruption: interruption.Interruption | None = None
        self._connection = KeptConnection(ANSWER_S)
        self._is_waiting = False
        with self.monitor:
            self.seat = Seat(gateway, application, self.monitor, self._on_change)

    def _on_change(self) -> None:
        place = self.seat.place
        if place is not None and self.granted is None:
            if place.holder is None:
                self.granted = place
            elif not self._is_waiting:
                self._is_waiting = True
                start_thread("wait for a lock", self._await_grant)
        self.check_lease()

    def _await_grant(self) -> None:
        with closing(self._connection):
            while self.seat.error is None and self.granted is None:
                try:
                    answer = self.seat.request(self._connection, "GET", "/lock")
                    with self.monitor:
                        self.granted = Place.of(answer) if answer else None
                        self.monitor.changed()
                except Failure as error:
                    if is_away(error):
                        time.sleep(RETRY_S)
                    else:
                        with self.monitor:
                            self.seat.end(error)

    def _spare_s(self, notices: int) -> float:
        return -1.0 if self.granted is None else self.seat.lease_end - notices * _NOTICE_SHARE * self.granted.lease_s - now()

    def is_ready(self) -> bool:
        """Whether it holds the lock, and the next heartbeat has time to arrive."""
        return self._spare_s(2) > 0

    def check_lease(self) -> None:
        """Gives the lock up for good if its lease is nearly over. The caller holds the monitor."""
        if self.is_in_block and self.lost is None and self._spare_s(1) <= 0:
            cause = self.seat.error or "no leader has confirmed it in time"
            self.lost = LockLostError(f"the lock `{self._key}` is lost: {cause}")
            self.seat.end(self.lost)
            if self._interruption is not None:
                self._interruption.fire(self.lost)

    def enter(self, stop: interruption.Interruption | None) -> None:
        with self.monitor:
            self._interruption = stop
            self.is_in_block = True
            self.seat.may_leave = False
        start_thread("lease of a lock", self._watch_lease)

    def _watch_lease(self) -> None:
        with self.monitor:
            while self.is_in_block and self.lost is None:
                self.monitor.wait(min(self._spare_s(1), _LOOK_S))
                self.check_lease()

    def leave(self) -> None:
        with self.monitor:
            stop = self._interruption
            self._interruption = None
            try:
                if stop is not None:
                    stop.disarm()
                self.check_lease()
            finally:
                self.is_in_block = False
                self.seat.may_leave = True
                self.seat.end(QuorateError(f"the lock `{self._key}` is released"))
        self._connection.interrupt()


class _LockRules:
    def __init__(self, gateway: Gateway, key: str, *, name: str | None, ttl: float | None, timeout: float | None, interrupt: bool) -> None:
        self.key = key
        self._gateway = gateway
        self._application = application({"lock": key}, name, ttl)
        self._timeout = timeout
        self._interrupts = interrupt
        self._attempt: _Attempt | None = None

    @property
    def number(self) -> int:
        """Higher than the number of every earlier holder. A resource that refuses a lower one than it has seen is safe from them."""
        if self._attempt is None or self._attempt.granted is None:
            raise RuntimeError("a lock has a number only inside its `with` block")
        return self._attempt.granted.number

    @property
    def is_held(self) -> bool:
        """Whether no other holder can have the lock now. Once it is false inside the block, it stays so."""
        attempt = self._attempt
        if attempt is None:
            return False
        with attempt.monitor:
            attempt.check_lease()
            return attempt.is_in_block and attempt.lost is None

    async def _acquire(self, wait: Waiter) -> _Attempt:
        if self._attempt is not None and self._attempt.is_in_block:
            raise RuntimeError(f"this object holds the lock `{self.key}` already; call `lock` again for each block")
        deadline = None if self._timeout is None else now() + self._timeout
        while True:
            attempt = _Attempt(self._gateway, self._application)
            try:
                if await self._is_granted(attempt, wait, deadline):
                    self._attempt = attempt
                    return attempt
            except BaseException:
                await self._leave(attempt, wait)
                raise
            attempt.leave()

    async def _is_granted(self, attempt: _Attempt, wait: Waiter, deadline: float | None) -> bool:
        """Returns False if the leader has missed the heartbeats, so that the lock must be asked for again."""
        seat = attempt.seat
        await wait(attempt.monitor, lambda: seat.place or seat.error)
        timeout = None if deadline is None else deadline - now()
        if not await wait(attempt.monitor, lambda: attempt.is_ready() or seat.error, timeout):
            cause = f"{seat.place.holder} held it" if seat.place and seat.place.holder else "no leader confirmed it"
            raise TimeoutError(f"the lock `{self.key}` was not free within {self._timeout} seconds: {cause}")
        if seat.error is not None and not has_ended(seat.error):
            raise seat.error
        return seat.error is None

    async def _leave(self, attempt: _Attempt, wait: Waiter) -> None:
        attempt.leave()
        await wait(attempt.monitor, lambda: attempt.seat.is_gone, LEAVE_S)


class Lock(_LockRules):
    """A lock of the cluster, which is held inside a `with` block. Each thread needs an object of its own."""

    def __enter__(self) -> Lock:  # noqa: PYI034
        attempt = complete(self._acquire(block))
        attempt.enter(interruption.of_this_thread() if self._interrupts else None)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        attempt = self._attempt
        assert attempt is not None
        complete(self._leave(attempt, block))
        if attempt.lost is not None and error is None:
            raise attempt.lost


class AsyncLock(_LockRules):
    """A lock of the cluster, which is held inside an `async with` block. Each task needs an object of its own."""

    async def __aenter__(self) -> AsyncLock:  # noqa: PYI034
        attempt = await self._acquire(suspend)
        self._cancellation = interruption.ByCancellation()
        attempt.enter(self._cancellation if self._interrupts else None)
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        attempt = self._attempt
        assert attempt is not None
        cancellation = self._cancellation
        await self._leave(attempt, suspend)
        is_own_cancellation = isinstance(error, asyncio.CancelledError) and cancellation.was_only_cause
        if attempt.lost is not None and (error is None or is_own_cancellation):
            raise attempt.lost
