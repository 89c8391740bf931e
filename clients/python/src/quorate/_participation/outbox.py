"""Sends an owner's writes in batches. One batch is under way at a time, and the next takes all that has queued meanwhile."""

from __future__ import annotations

import json
import time
from collections import deque
from collections.abc import Callable
from contextlib import closing
from typing import Any

from .._errors import QuorateError
from .._rules import is_away
from .connection import KeptConnection
from .monitor import Monitor, start_thread
from .prefix import PrefixCopy, RefusedWrite, Write
from .seat import ANSWER_S, RETRY_S, Failure, Seat

#: A batch has at most this many writes, and its keys and values about this size.
_BATCH_WRITES_MAX = 1024
_BATCH_BYTES = 512 * 1024
#: A further write waits while this much is queued.
_QUEUED_WRITES_MAX = 4 * _BATCH_WRITES_MAX
_QUEUED_BYTES_MAX = 8 * _BATCH_BYTES
_REASONS = {
    "not_owner": "the key has had another owner since the write's epoch",
    "no_value": "the key has no value",
    "over_limit": "the agreed values would exceed their total size; delete keys, or write shorter values",
}
_encode = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


class Outbox:
    """The writes are numbered from 1, and answered in that order. Except in its own thread, the caller holds the monitor."""

    def __init__(self, copy: PrefixCopy, monitor: Monitor, on_answer: Callable[[], None]) -> None:
        self._copy = copy
        self._monitor = monitor
        #: Wakes all waiters.
        self._on_answer = on_answer
        self._queue: deque[Write] = deque()
        self._queued_bytes = 0
        #: The participant that has made the queued writes.
        self._seat: Seat | None = None
        self._under_way: list[Write] = []
        self._sequence = 0
        self._is_running = False
        self._is_closed = False
        self.count = 0
        self.answered = 0
        #: By their numbers, until the user has taken them.
        self.refused: dict[int, RefusedWrite] = {}

    def has_room(self) -> bool:
        return len(self._queue) < _QUEUED_WRITES_MAX and self._queued_bytes < _QUEUED_BYTES_MAX

    def is_idle(self) -> bool:
        return self.answered == self.count

    def add(self, seat: Seat, write: Write) -> int:
        """Queues a write, and returns its number. A new seat may write only once the outbox is idle."""
        if not self._is_running:
            self._is_running = True
            start_thread("writes", self._run)
        elif not self._queue and not self._under_way:
            self._monitor.notify_all()
        self._seat = seat
        self._queue.append(write)
        self._queued_bytes += write[3]
        self._copy.own[write[0]] = write
        self.count += 1
        return self.count

    def close(self) -> None:
        """Gives up the writes that have no answer yet."""
        self._is_closed = True
        reason = "the participant left before the cluster answered"
        self._answer(self._under_way, dict.fromkeys(range(len(self._under_way)), ("unknown", reason)), 0)
        unsent = list(self._queue)
        self._queue.clear()
        self._answer(unsent, dict.fromkeys(range(len(unsent)), ("participant_ended", reason)), 0)

    def _run(self) -> None:
        with closing(KeptConnection(ANSWER_S)) as connection:
            while True:
                with self._monitor:
                    self._monitor.wait_for(lambda: self._queue or self._is_closed)
                    if self._is_closed or self._seat is None:
                        return
                    seat = self._seat
                    batch = self._under_way = self._take_batch()
                faults, ledger_size = self._send(connection, seat, batch)
                with self._monitor:
                    if not self._is_closed:
                        self._answer(batch, faults, ledger_size)

    def _take_batch(self) -> list[Write]:
        was_full = not self.has_room()
        queue = self._queue
        batch: list[Write] = []
        size = 0
        while queue and len(batch) < _BATCH_WRITES_MAX and size < _BATCH_BYTES:
            write = queue.popleft()
            batch.append(write)
            size += write[3]
        self._queued_bytes -= size
        if was_full:
            self._monitor.changed()
        return batch

    def _send(self, connection: KeptConnection, seat: Seat, batch: list[Write]) -> tuple[dict[int, tuple[str, str]], int]:
        """Repeats a batch until it is answered. Returns the code and reason of each refused write by its index, and the ledger's size."""
        self._sequence += 1
        writes = [{"key": key, "value": value, "epoch": epoch} for key, value, epoch, _ in batch]
        body = _encode({"sequence": self._sequence, "writes": writes}).encode()
        may_have_arrived = False
        while (failure := seat.error) is None:
            try:
                return _read_receipt(seat.request(connection, "POST", "/writes", body))
            except Failure as error:
                is_refusal = isinstance(error, QuorateError) and 400 <= error.status < 500
                may_have_arrived |= connection.was_sent and not is_refusal
                if not is_away(error):
                    failure = error
                    break
                time.sleep(RETRY_S)
        code = "unknown" if may_have_arrived else "participant_ended" if failure is seat.error else getattr(failure, "code", "other")
        return dict.fromkeys(range(len(batch)), (code, str(failure))), 0

    def _answer(self, batch: list[Write], faults: dict[int, tuple[str, str]], ledger_size: int) -> None:
        self._under_way = []
        for index, (code, reason) in faults.items():
            key, value, _, _ = batch[index]
            self.refused[self.answered + 1 + index] = RefusedWrite(key, value, code, reason)
        self.answered += len(batch)
        self._copy.acknowledge(ledger_size, [write for index, write in enumerate(batch) if index not in faults] if faults else batch)
        if faults:
            self._copy.take_back_refused(self._queue)
        self._on_answer()


def _read_receipt(receipt: Any) -> tuple[dict[int, tuple[str, str]], int]:
    try:
        faults = {refused["index"]: (refused["code"], _REASONS.get(refused["code"], "it was not agreed")) for refused in receipt["refused"]}
        return faults, receipt["ledger_size"]
    except (KeyError, TypeError):
        raise QuorateError("the gateway's answer is no receipt") from None
