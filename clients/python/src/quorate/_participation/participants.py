"""The participant of a sharded prefix, as the user of either client sees it."""

from __future__ import annotations

import atexit
import warnings
from collections.abc import Callable, Generator
from typing import Any

from .._errors import QuorateError
from .._rules import Gateway
from .._waiting import complete
from .membership import Membership
from .monitor import Forks, Monitor, Waiter, block
from .prefix import OwnershipChange, RefusedWrite, SharedState, check_value
from .seat import ANSWER_S, LEAVE_S, application

#: How long joining may take. The whole state may come over a slow link.
_JOIN_S = 120.0


class _ParticipantRules:
    def __init__(self, gateway: Gateway, prefix: str, *, name: str | None, ttl: float | None, rejoin: bool) -> None:
        self.prefix = prefix
        self._gateway = gateway
        self._application = application({"prefix": prefix}, name, ttl)
        self.name = str(self._application["name"])
        self._rejoins = rejoin
        self._joined: Membership | None = None
        self._forks = Forks.count
        #: The numbers of the writes for which a caller waits, and whose refusal is therefore raised.
        self._awaited: set[int] = set()

    @property
    def _membership(self) -> Membership:
        if self._joined is None:
            raise RuntimeError("the participant has not joined yet; await it, or use it in `async with`")
        if Forks.count != self._forks:
            raise RuntimeError("this participant belongs to the parent process; a child must join for itself")
        return self._joined

    @property
    def state(self) -> SharedState:
        """All values under the prefix, with this participant's writes that are still under way."""
        return SharedState(self._membership.copy, self._membership.monitor)

    @property
    def epoch(self) -> int:
        """Grows whenever the participant gains keys. While it has no shard it is 0, with which every write is refused."""
        shard = self._membership.ownership.shard
        return shard.epoch if shard else 0

    @property
    def has_ended(self) -> bool:
        """Whether it has left, or has lost its shard for good."""
        return self._membership.error is not None

    def owns(self, key: str) -> bool:
        """Whether the key is in its shard, as far as it knows. False while no leader confirms its heartbeats."""
        with self._membership.monitor.lock:
            return self._membership.owns(key)

    def owner_of(self, key: str) -> str | None:
        """The name of the participant that owns a key."""
        with self._membership.monitor.lock:
            return self._membership.owner_of(key)

    def take_refused(self) -> list[RefusedWrite]:
        """The writes with `wait=False` that were refused since the last call or `flush`. `state` no longer shows them."""
        with self._membership.monitor.lock:
            refused = self._membership.outbox.refused
            return [refused.pop(number) for number in sorted(refused.keys() - self._awaited)]

    async def _join(self, wait: Waiter) -> None:
        if self._joined is not None:
            return
        membership = self._joined = Membership(self._gateway, self.prefix, self._application, rejoins=self._rejoins)
        try:
            membership.start()
            await wait(membership.monitor, lambda: membership.has_begun or membership.error, _JOIN_S)
            if not membership.has_begun:
                raise membership.error or QuorateError(f"the gateway has not sent the state of `{self.prefix}`", 503, "unavailable")
        except BaseException:
            await self._leave(wait)
            self._joined = None
            raise
        atexit.register(self._leave_at_exit)

    def _queue(self, key: str, value: str | None, epoch: int | None) -> bool:
        """Queues a write for which nobody waits. Returns whether there is room for more."""
        membership = self._membership
        if epoch is not None:
            _check_epoch(epoch)
        with membership.monitor.lock:
            return membership.write(key, value, epoch)

    async def _write(self, key: str, value: str | None, epoch: int | None, wait: Waiter) -> None:
        """Queues a write, and waits for its answer."""
        monitor = self._membership.monitor
        outbox = self._membership.outbox
        number = 0
        try:
            with monitor.lock:
                self._queue(key, value, epoch)
                number = outbox.count()
                self._awaited.add(number)
            await wait(monitor, lambda: outbox.answered >= number)
            with monitor.lock:
                refused = outbox.refused.pop(number, None)
        finally:
            with monitor.lock:
                self._awaited.discard(number)
        if refused is not None:
            raise refused.error()

    async def _wait_for_room(self, wait: Waiter) -> None:
        await wait(self._membership.monitor, self._membership.outbox.has_room)

    async def _flush(self, wait: Waiter, timeout: float | None) -> list[RefusedWrite]:
        outbox = self._membership.outbox
        with self._membership.monitor.lock:
            count = outbox.count()
        if not await wait(self._membership.monitor, lambda: outbox.answered >= count, timeout):
            raise TimeoutError(f"{count - outbox.answered} writes have no answer after {timeout} seconds, and are still under way")
        return self.take_refused()

    async def _next_change(self, wait: Waiter, timeout: float | None) -> OwnershipChange | None:
        membership = self._membership
        await wait(membership.monitor, lambda: membership.ownership.has_changed() or membership.error, timeout)
        with membership.monitor.lock:
            if membership.ownership.has_changed():
                return membership.ownership.take_change(self.prefix, list(membership.copy.values()))
            if membership.error is not None:
                raise membership.error
        return None

    async def _leave(self, wait: Waiter) -> None:
        atexit.unregister(self._leave_at_exit)
        if Forks.count != self._forks:
            return
        membership = self._membership
        outbox = membership.outbox
        try:
            membership.is_leaving = True
            # It waits as long as answers arrive.
            answered = -1
            while outbox.answered > answered:
                answered = outbox.answered
                if await wait(membership.monitor, outbox.is_idle, ANSWER_S):
                    break
        finally:
            with membership.monitor.lock:
                membership.close()
        await wait(membership.monitor, lambda: membership.seat.is_gone, LEAVE_S)
        with membership.monitor.lock:
            unread = [refused for number, refused in outbox.refused.items() if number not in self._awaited]
        if unread:
            warnings.warn(f"{self.name} leaves with {len(unread)} failed writes that it has not taken; {unread[0].error()}", RuntimeWarning, 4)

    def _leave_at_exit(self) -> None:
        complete(self._leave(block))


class Participant(_ParticipantRules):
    """The owner of one shard of a prefix. Several threads may use it."""

    def __init__(self, gateway: Gateway, prefix: str, *, name: str | None, ttl: float | None, rejoin: bool) -> None:
        super().__init__(gateway, prefix, name=name, ttl=ttl, rejoin=rejoin)
        complete(self._join(block))

    def __enter__(self) -> Participant:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.leave()

    def put(self, key: str, value: str, *, wait: bool = True, epoch: int | None = None) -> None:
        """Writes a key of its shard, and raises `NotOwnerError` for any other key. `state` shows the value at once.

        It waits until the write is agreed. With `wait=False` it only queues the write, and `flush` or `take_refused` reports a refusal.
        With `epoch`, the write is refused if the key has had another owner since then. The default is the current epoch.
        """
        check_value(value)
        if wait:
            complete(self._write(key, value, epoch, block))
        elif not self._queue(key, value, epoch):
            complete(self._wait_for_room(block))

    def delete(self, key: str, *, wait: bool = True, epoch: int | None = None) -> None:
        """Deletes a key of its shard, as `put` writes one. A key without a value is refused with the code `no_value`."""
        if wait:
            complete(self._write(key, None, epoch, block))
        elif not self._queue(key, None, epoch):
            complete(self._wait_for_room(block))

    def flush(self, timeout: float | None = None) -> list[RefusedWrite]:
        """Waits until all earlier writes are answered, and returns what `take_refused` returns."""
        return complete(self._flush(block, timeout))

    def next_change(self, timeout: float | None = None) -> OwnershipChange | None:
        """Waits until it has gained or lost keys since the last call, and returns them. Returns None after `timeout` seconds.

        The first call tells its first shard. After the call that tells the loss of its last shard, it raises why it has ended.
        """
        return complete(self._next_change(block, timeout))

    def wait_for(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Waits until a quick test of its state or shard is true. Returns False after `timeout` seconds."""
        return self._membership.monitor.wait_for(condition, timeout)

    def leave(self) -> None:
        """Sends the queued writes, and passes its shard on at once."""
        complete(self._leave(block))


class AsyncParticipant(_ParticipantRules):
    """The owner of one shard of a prefix. Its methods are those of `Participant`, and those that wait are awaited."""

    def __await__(self) -> Generator[Any, None, AsyncParticipant]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> AsyncParticipant:  # noqa: PYI034
        await self._join(Monitor.wait_in_loop)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.leave()

    async def put(self, key: str, value: str, *, wait: bool = True, epoch: int | None = None) -> None:
        check_value(value)
        await self._change(key, value, epoch, wait=wait)

    async def delete(self, key: str, *, wait: bool = True, epoch: int | None = None) -> None:
        await self._change(key, None, epoch, wait=wait)

    async def _change(self, key: str, value: str | None, epoch: int | None, *, wait: bool) -> None:
        if wait:
            await self._write(key, value, epoch, Monitor.wait_in_loop)
        elif not self._queue(key, value, epoch):
            await self._wait_for_room(Monitor.wait_in_loop)

    async def flush(self, timeout: float | None = None) -> list[RefusedWrite]:
        return await self._flush(Monitor.wait_in_loop, timeout)

    async def next_change(self, timeout: float | None = None) -> OwnershipChange | None:
        return await self._next_change(Monitor.wait_in_loop, timeout)

    async def wait_for(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        return await self._membership.monitor.wait_in_loop(condition, timeout)

    async def leave(self) -> None:
        await self._leave(Monitor.wait_in_loop)


def _check_epoch(epoch: int) -> None:
    if type(epoch) is not int or not 0 <= epoch < 1 << 64:
        raise ValueError(f"`epoch` is {epoch!r}, and must be an epoch that the participant has had")
