"""Locks that end with their holder."""

from __future__ import annotations

import asyncio
import math
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import closing
from typing import Any

from .._errors import LockLostError, QuorateError
from .._rules import Gateway
from .._waiting import complete
from .connection import Failure, is_transient
from .interruption import ByCancellation, Interruption, LockInterrupt, of_this_thread
from .monitor import Forks, Monitor, Waiter, block, now, start_thread
from .programs import Command, Program
from .seat import (
    ANSWER_S,
    LEAVE_S,
    RETRY_S,
    Admission,
    Seat,
    application,
    has_ended,
    request,
)

#: The holder gives up with this share of its lease left, so that its block has time to end.
_GIVING_UP_SHARE = 0.2
#: A block begins only with this share left, so that the next heartbeat has time to arrive.
_BEGINNING_SHARE = 0.4
#: Even with a shorter timeout, the cluster has this long to say whether the lock is free.
_FIRST_ANSWER_S = 3.0
#: A wait does not count the time in which the machine is suspended, so the clock is read this often.
#: A block that outlasts its lease is interrupted as often.
_LOOK_S = 0.05
#: Even a holder that wakes after the end of its lease has this long for its `finally`.
_NOTICE_S_MIN = 0.1


class _Attempt:
    """One place in the queue of a lock, from joining to leaving. The monitor guards it."""

    def __init__(self, gateway: Gateway, application: dict[str, object]) -> None:
        self.monitor = Monitor()
        self.seat = Seat(gateway, application, self.monitor, self._on_change)
        self.granted: Admission | None = None
        self.is_in_block = False
        self.lost: LockLostError | None = None
        self.interrupt: type[LockInterrupt] = type("LockInterrupt", (LockInterrupt,), {})
        self.forks = Forks.count
        self._key = application["lock"]
        self._interruption: Interruption | None = None
        self._connection = self.seat.connection()
        self._is_watching = False
        self._thread = threading.current_thread()
        #: The end of the last lease, which the seat forgets when it ends.
        self._lease_end = -math.inf
        self._interrupts_again_at = math.inf
        self.programs: list[Program] = []

    def _on_change(self) -> None:
        admission = self.seat.admission
        if admission is not None and not self._is_watching:
            self._is_watching = True
            self.granted = admission if admission.holder is None else None
            start_thread("lock", self._watch)
        self.check_lease()
        if self.seat.lease_end > self._lease_end:
            self._lease_end = self.seat.lease_end
            for program in self.programs:
                self._renew(program)

    def _watch(self) -> None:
        with closing(self._connection):
            while self.seat.error is None and self.granted is None:
                self._await_grant()
        while not self.monitor.wait_for(lambda: self.seat.error, _LOOK_S):
            with self.monitor.lock:
                self.check_lease()
        while not self.monitor.wait_for(lambda: self._interruption is None, _LOOK_S):
            with self.monitor.lock:
                self._interrupt_again()

    def _interrupt_again(self) -> None:
        if self._has_missed_exit():
            self.leave()
        elif not self._thread.is_alive():
            # Another thread may get its id.
            self._interruption = None
        elif self._interruption is not None and now() >= self._interrupts_again_at:
            self._interruption.fire(self.interrupt)

    def _has_missed_exit(self) -> bool:
        """Whether the last interruption has hit `__exit__` before its first line, so that the block has ended unnoticed."""
        latest = self.interrupt.latest
        frames = [frame for frame, _ in traceback.walk_tb(latest.__traceback__)] if latest else []
        return any(frame.f_code is Lock.__exit__.__code__ and getattr(frame.f_locals.get("self"), "key", None) == self._key for frame in frames)

    def _await_grant(self) -> None:
        try:
            answer = request(self._connection, "GET", "/lock")
            with self.monitor.lock:
                self.granted = Admission.of(answer) if answer else None
                self.monitor.changed()
        except Failure as error:
            if is_transient(error):
                time.sleep(RETRY_S)
            else:
                with self.monitor.lock:
                    self.seat.end(error)

    def lease_share_left(self) -> float:
        return -math.inf if self.granted is None else (self.seat.lease_end - now()) / self.granted.lease_s

    @property
    def notice_s(self) -> float:
        """How long a block or a program has to end by itself."""
        return 0 if self.granted is None else self.granted.lease_s * _GIVING_UP_SHARE

    def check_lease(self) -> None:
        """Gives the lock up for good if its lease is nearly over."""
        if self.lease_share_left() <= _GIVING_UP_SHARE:
            self.lose(self.seat.error or "no leader has confirmed it in time")

    def lose(self, cause: object) -> None:
        if not self.is_in_block or self.lost is not None:
            return
        self.lost = LockLostError(f"the lock `{self._key}` is lost: {cause}")
        self.seat.end(self.lost)
        for program in self.programs:
            program.stop(self.notice_s)
        self._interrupts_again_at = now() + max(min(self.notice_s, self._lease_end - now()), _NOTICE_S_MIN)
        if self._interruption is not None:
            self._interruption.fire(self.interrupt)

    def start(self, program: Program) -> None:
        with self.monitor.lock:
            self.check_lease()
            if self.lost is not None:
                raise self.lost
            self._renew(program)
            program.start()
            self.programs.append(program)

    def _renew(self, program: Program) -> None:
        program.renew(self._lease_end - self.notice_s, self._lease_end)

    def note_ends(self) -> None:
        """The lock passes on early only once the block and all its programs have ended."""
        self.programs = [program for program in self.programs if program.has_escaped or not program.is_gone]
        self.seat.may_leave = not self.is_in_block and not self.programs

    def enter(self, interruption: Interruption | None) -> bool:
        """Begins the block, unless the lease has run low again."""
        with self.monitor.lock:
            self._interruption = interruption
            self.is_in_block = self.lease_share_left() > _GIVING_UP_SHARE
            self.seat.may_leave = not self.is_in_block
            return self.is_in_block

    def leave(self) -> None:
        with self.monitor.lock:
            try:
                interruption = self._interruption
                self._interruption = None
                if interruption is not None:
                    interruption.disarm()
                self.check_lease()
            finally:
                self.is_in_block = False
                for program in self.programs:
                    # A program that was killed did not mean to leave its children behind.
                    if program.code is None or program.code < 0 or program.is_stopping:
                        program.stop(self.notice_s)
                    else:
                        program.release()
                self.note_ends()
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
            raise RuntimeError("a lock has no number before its `with` block")
        return self._attempt.granted.number

    @property
    def is_held(self) -> bool:
        """Whether no other holder can have the lock now. Once it is false inside the block, it stays so."""
        attempt = self._attempt
        if attempt is None:
            return False
        with attempt.monitor.lock:
            attempt.check_lease()
            return attempt.is_in_block and attempt.lost is None

    async def _acquire(self, wait: Waiter, make_interruption: Callable[[], Interruption]) -> None:
        if self._attempt is not None and self._attempt.is_in_block:
            raise RuntimeError(f"this object holds the lock `{self.key}` already; call `lock` again for each block")
        deadline = math.inf if self._timeout is None else now() + self._timeout
        while True:
            attempt = _Attempt(self._gateway, self._application)
            try:
                attempt.seat.start()
                if await self._is_granted(attempt, wait, deadline):
                    self._attempt = attempt
                    if attempt.enter(make_interruption() if self._interrupts else None):
                        return
            except BaseException:
                await self._leave(attempt, wait)
                raise
            attempt.leave()

    async def _is_granted(self, attempt: _Attempt, wait: Waiter, deadline: float) -> bool:
        """Returns False if the leader has missed the heartbeats, so that the lock must be asked for again."""
        seat = attempt.seat
        await wait(attempt.monitor, lambda: seat.admission or seat.error, max(deadline - now(), _FIRST_ANSWER_S))
        if not await wait(attempt.monitor, lambda: attempt.granted or seat.error, deadline - now()):
            cause = f"{seat.admission.holder} held it" if seat.admission else "no leader answered"
            raise TimeoutError(f"the lock `{self.key}` was not free within {self._timeout} seconds: {cause}")
        if not await wait(attempt.monitor, lambda: attempt.lease_share_left() > _BEGINNING_SHARE or seat.error, ANSWER_S):
            raise QuorateError(f"no heartbeat for the lock `{self.key}` is answered in time; a slow link needs a longer `ttl`", 503, "unavailable")
        if seat.error is not None and not has_ended(seat.error):
            raise seat.error
        return seat.error is None

    async def _leave(self, attempt: _Attempt, wait: Waiter) -> None:
        if attempt.forks == Forks.count:
            attempt.leave()
            await wait(attempt.monitor, lambda: all(program.is_gone for program in attempt.programs), attempt.notice_s + LEAVE_S)
            await wait(attempt.monitor, lambda: attempt.seat.is_gone, LEAVE_S)

    async def _run(self, command: Command, options: dict[str, Any], wait: Waiter) -> subprocess.CompletedProcess[Any]:
        attempt = self._attempt
        if attempt is None or not attempt.is_in_block or attempt.forks != Forks.count:
            raise RuntimeError(f"`run` works only inside the block that holds the lock `{self.key}`")
        timeout = options.pop("timeout", None)
        checks = options.pop("check", False)
        monitor = attempt.monitor
        program = Program(command, options, self.number, monitor, attempt.note_ends)
        try:
            attempt.start(program)
            is_in_time = await wait(monitor, lambda: program.is_gone or program.code is not None, timeout)
        except BaseException:
            await _stop(attempt, program, attempt.notice_s, wait)
            raise
        if not is_in_time:
            await _stop(attempt, program, 0, wait)
            raise subprocess.TimeoutExpired(command, timeout, *program.output)
        if program.error is not None:
            raise program.error
        if program.code is None or program.is_stopping:
            with monitor.lock:
                attempt.lose("the guard of its program has failed" if program.has_escaped else "no leader has confirmed it in time")
            raise attempt.lost or QuorateError(f"the program was stopped, because the block of the lock `{self.key}` has ended")
        completed = subprocess.CompletedProcess(command, program.code, *program.output)
        if checks:
            completed.check_returncode()
        return completed


async def _stop(attempt: _Attempt, program: Program, notice_s: float, wait: Waiter) -> None:
    with attempt.monitor.lock:
        program.stop(notice_s)
    await wait(attempt.monitor, lambda: program.is_gone or program not in attempt.programs, notice_s + LEAVE_S)


class Lock(_LockRules):
    """A lock of the cluster, which is held inside a `with` block. Each thread needs an object of its own."""

    def __enter__(self) -> Lock:  # noqa: PYI034
        earlier = self._attempt
        try:
            complete(self._acquire(block, of_this_thread))
        except BaseException:
            # An interrupt may come just after the lock was taken.
            if self._attempt is not None and self._attempt is not earlier:
                self._attempt.leave()
            raise
        return self

    def run(self, args: Command, **options: Any) -> subprocess.CompletedProcess[Any]:
        """Like `subprocess.run`, but all processes of the program are stopped before a lost lock passes on."""
        return complete(self._run(args, options, block))

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        attempt = self._attempt
        assert attempt is not None
        try:
            complete(self._leave(attempt, block))
        except attempt.interrupt:
            attempt.leave()
        except LockInterrupt:
            # The block of another lock, which stands around this one, is being interrupted.
            attempt.leave()
            raise
        if attempt.lost is not None and (error is None or isinstance(error, attempt.interrupt)):
            raise attempt.lost from error


class AsyncLock(_LockRules):
    """A lock of the cluster, which is held inside an `async with` block. Each task needs an object of its own."""

    async def __aenter__(self) -> AsyncLock:  # noqa: PYI034
        await self._acquire(Monitor.wait_in_loop, self._cancel_this_task)
        return self

    async def run(self, args: Command, **options: Any) -> subprocess.CompletedProcess[Any]:
        """As `Lock.run`. Cancelling it stops the program."""
        return await self._run(args, options, Monitor.wait_in_loop)

    def _cancel_this_task(self) -> Interruption:
        self._cancellation = ByCancellation()
        return self._cancellation

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        attempt = self._attempt
        assert attempt is not None
        await self._leave(attempt, Monitor.wait_in_loop)
        is_own_cancellation = isinstance(error, asyncio.CancelledError) and self._interrupts and self._cancellation.was_only_cause
        if attempt.lost is not None and (error is None or is_own_cancellation):
            raise attempt.lost from error
