"""Sends an owner's writes in batches. One batch is under way at a time, and the next takes all that has queued meanwhile."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from queue import SimpleQueue
from typing import Any

from .._errors import QuorateError
from .connection import Failure, KeptConnection, is_transient
from .monitor import Monitor
from .prefix import PrefixCopy, RefusedWrite, Write
from .seat import RETRY_S, Seat, request

_BATCH_WRITES_MAX = 1024
_BATCH_BYTES_MAX = 768 * 1024
#: A caller waits while this many writes are queued.
_QUEUED_WRITES_MAX = 4 * _BATCH_WRITES_MAX
_REASONS = {
    "not_owner": "the key has had another owner since the write's epoch",
    "no_value": "the key has no value",
    "over_limit": (
        "the agreed values would exceed their total size; delete keys, or write shorter values. "
        "If `coordinator status` warns that new work is refused, follow its advice instead"
    ),
}
_encode = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode

#: The code and the reason of each refused write, by its index in its batch.
Faults = dict[int, tuple[str, str]]


class Outbox:
    """The writes are numbered from 1, and answered in that order. Except in `run`, the caller holds the monitor's lock."""

    def __init__(self, copy: PrefixCopy, monitor: Monitor, on_answer: Callable[[], None]) -> None:
        self._copy = copy
        self._monitor = monitor
        #: Called after each answer, and wakes the waiters.
        self._on_answer = on_answer
        #: The writes without an answer. The first of them are under way.
        self._unanswered: list[Write] = []
        self._under_way = 0
        #: The participant that has made these writes.
        self._seat: Seat | None = None
        self._wake_ups: SimpleQueue[None] = SimpleQueue()
        self._is_closed = False
        self.answered = 0
        #: By their numbers, until the user has taken them.
        self.refused: dict[int, RefusedWrite] = {}

    def count(self) -> int:
        """The number of the last write."""
        return self.answered + len(self._unanswered)

    def has_room(self) -> bool:
        return len(self._unanswered) < _QUEUED_WRITES_MAX

    def is_idle(self) -> bool:
        return not self._unanswered

    def add(self, seat: Seat, write: Write) -> bool:
        """Queues a write, and returns `has_room`. A new seat may write only once the outbox is idle.

        An interrupt may come between any two lines, so only one of them makes the write count.
        """
        if not self._unanswered:
            self._seat = seat
            self._wake_ups.put(None)
        self._unanswered.append(write)
        key, _, _ = write
        self._copy.own[key] = write
        return len(self._unanswered) < _QUEUED_WRITES_MAX

    def close(self) -> None:
        """Gives up the writes that have no answer yet."""
        self._is_closed = True
        self._wake_ups.put(None)
        reason = "the participant left before the cluster answered"
        codes = ["unknown" if index < self._under_way else "participant_ended" for index in range(len(self._unanswered))]
        self._answer(list(self._unanswered), {index: (code, reason) for index, code in enumerate(codes)}, 0)

    def run(self) -> None:
        """Sends batches until the outbox is closed."""
        connections: dict[Seat, KeptConnection] = {}
        sequence = 0
        writes_max = _BATCH_WRITES_MAX
        while not self._is_closed:
            with self._monitor.lock:
                seat = self._seat
                batch = self._unanswered[:writes_max]
                self._under_way = len(batch)
            if seat is None or not batch:
                self._wake_ups.get()
                continue
            if seat not in connections:
                _close_all(connections)
                connections[seat] = seat.connection()
            sequence += 1
            while len(body := _encode({"sequence": sequence, "writes": batch}).encode()) > _BATCH_BYTES_MAX:
                batch = batch[: max(1, min(len(batch) * _BATCH_BYTES_MAX // len(body), len(batch) - 1))]
            # Long values are likely to be followed by long ones, of which few fit.
            writes_max = min(_BATCH_WRITES_MAX, max(1, len(batch) * _BATCH_BYTES_MAX // len(body)))
            faults, ledger_size = _send(connections[seat], seat, body, len(batch))
            with self._monitor.lock:
                if not self._is_closed:
                    self._answer(batch, faults, ledger_size)
        _close_all(connections)

    def _answer(self, batch: list[Write], faults: Faults, ledger_size: int) -> None:
        for index, (code, reason) in faults.items():
            key, value, _ = batch[index]
            self.refused[self.answered + 1 + index] = RefusedWrite(key, value, code, reason)
        self._under_way = 0
        del self._unanswered[: len(batch)]
        self.answered += len(batch)
        self._copy.acknowledge(ledger_size, [write for index, write in enumerate(batch) if index not in faults] if faults else batch)
        if faults:
            self._copy.take_back_refused(self._unanswered)
        self._on_answer()


def _close_all(connections: dict[Seat, KeptConnection]) -> None:
    while connections:
        connections.popitem()[1].close()


def _send(connection: KeptConnection, seat: Seat, body: bytes, writes: int) -> tuple[Faults, int]:
    """Repeats a batch until it is answered. Returns its faults, and the ledger's size after it."""
    may_have_arrived = False
    while (failure := seat.error) is None:
        try:
            return _read_receipt(request(connection, "POST", "/writes", body))
        except Failure as error:
            is_refusal = isinstance(error, QuorateError) and 400 <= error.status < 500
            may_have_arrived |= connection.was_sent and not is_refusal
            if not is_transient(error):
                failure = error
                break
            time.sleep(RETRY_S)
    if may_have_arrived:
        code = "unknown"
    else:
        code = "participant_ended" if failure is seat.error else getattr(failure, "code", "other")
    return dict.fromkeys(range(writes), (code, str(failure))), 0


def _read_receipt(receipt: Any) -> tuple[Faults, int]:
    try:
        faults = {refused["index"]: (refused["code"], _REASONS.get(refused["code"], "it was not agreed")) for refused in receipt["refused"]}
        return faults, receipt["ledger_size"]
    except (KeyError, TypeError):
        raise QuorateError("the gateway's answer is no receipt") from None
