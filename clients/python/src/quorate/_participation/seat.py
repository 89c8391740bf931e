"""One participant as the cluster knows it: a secret that joins, sends heartbeats, and leaves."""

from __future__ import annotations

import json
import math
import os
import secrets
import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from .._errors import QuorateError
from .._rules import SILENCE_S, Gateway, is_away
from .._waiting import complete
from .connection import KeptConnection
from .monitor import Monitor, now, start_thread

#: The pause before a request is repeated.
RETRY_S = 0.1
#: How long a request may stay unanswered. The gateway looks for a leader for ten seconds, and waits as long for a lock.
ANSWER_S = 15.0
#: How long a participant tries to tell the leader that it leaves. Otherwise it ends with its time to live.
LEAVE_S = 3.0
_HOST_CHARACTERS_MAX = 64

Failure = (OSError, QuorateError)


def application(subject: dict[str, str], name: str | None, ttl: float | None) -> dict[str, object]:
    """What a participant says of itself when it joins. The gateway checks it."""
    if ttl is not None and not (math.isfinite(ttl) and ttl > 0):
        raise ValueError(f"`ttl` is {ttl!r}, and must be a positive number of seconds")
    default_name = f"{socket.gethostname()[:_HOST_CHARACTERS_MAX]}-{os.getpid()}"
    return {**subject, "name": default_name if name is None else name, "ttl_ms": None if ttl is None else round(ttl * 1000)}


def has_ended(error: BaseException | None) -> bool:
    """Whether the cluster has ended the participant, so that a new one may join."""
    return isinstance(error, QuorateError) and error.code == "participant_ended"


@dataclass(frozen=True)
class Place:
    key: str
    number: int
    heartbeat_s: float
    lease_s: float
    #: The name of the lock's holder, if the participant has to wait.
    holder: str | None

    @classmethod
    def of(cls, answer: dict[str, Any]) -> Place:
        holder = answer["waits_for"]["holder"] if answer["waits_for"] else None
        return cls(answer["key"], answer["number"], answer["heartbeat_ms"] / 1000, answer["lease_ms"] / 1000, holder)


class Seat:
    """Joins at once, in a thread of its own. The monitor guards its attributes, and `on_change` is called with the monitor held."""

    def __init__(self, gateway: Gateway, application: dict[str, object], monitor: Monitor, on_change: Callable[[], None]) -> None:
        self._gateway = gateway
        self._application = application
        self._monitor = monitor
        self._on_change = on_change
        self._headers = {"Quorate-Participant": secrets.token_hex(32)}
        #: Wakes the thread. The monitor would wake it at every write.
        self._stop = threading.Condition()
        self.place: Place | None = None
        #: No other participant takes over before this time.
        self.lease_end = -math.inf
        #: Why it has ended, or could not join.
        self.error: Exception | None = None
        #: False while a block that has lost its lock still runs. The lock then passes on only with its time to live.
        self.may_leave = True
        #: Whether its thread has ended.
        self.is_gone = False
        start_thread("heartbeats", self._run)

    def request(self, connection: KeptConnection, method: str, path: str, body: object = None) -> Any:
        """Returns the answer's JSON, or None if it has no body."""
        answer = complete(self._gateway.over(connection).read(f"/api/v1/participant{path}", body, self._headers, method))
        try:
            return json.loads(answer) if answer else None
        except ValueError:
            raise QuorateError("the gateway's answer is not JSON") from None

    def end(self, error: Exception) -> None:
        """Stops the heartbeats, and leaves. The caller holds the monitor, and the first error counts."""
        self.error = self.error or error
        self.lease_end = -math.inf
        with self._stop:
            self._stop.notify()
        self._monitor.changed()

    def _run(self) -> None:
        try:
            with closing(KeptConnection(ANSWER_S)) as connection:
                place, sent = self._join(connection)
            # A connection that has hung must be replaced while the lease lasts.
            with closing(KeptConnection(min(max(place.lease_s / 2, 2.0), ANSWER_S))) as connection:
                self._send_heartbeats(connection, place, sent)
        except Exception as error:  # noqa: BLE001
            with self._monitor:
                self.end(error)
                self._on_change()
        if self.place is not None and not has_ended(self.error):
            with self._monitor:
                self._monitor.wait_for(lambda: self.may_leave, self.place.lease_s)
                may_leave = self.may_leave
            if may_leave:
                self._leave()
        with self._monitor:
            self.is_gone = True
            self._on_change()
            self._monitor.changed()

    def _join(self, connection: KeptConnection) -> tuple[Place, float]:
        began = now()
        while True:
            sent = now()
            try:
                place = Place.of(self.request(connection, "PUT", "", self._application))
            except Failure as error:
                is_unreachable = isinstance(error, OSError) and not connection.was_sent
                if is_unreachable or not is_away(error) or self.error or now() - began > ANSWER_S:
                    raise
                time.sleep(RETRY_S)
            else:
                self._renew(place, sent)
                return place, sent

    def _send_heartbeats(self, connection: KeptConnection, place: Place, confirmed: float) -> None:
        due = confirmed + place.heartbeat_s
        while not self._is_ended_before(due):
            sent = now()
            try:
                self.request(connection, "POST", "/heartbeat")
            except Failure as error:
                if not is_away(error) or sent - confirmed > SILENCE_S + place.lease_s:
                    raise
                due = now() + RETRY_S
            else:
                self._renew(place, sent)
                confirmed = sent
                due = sent + place.heartbeat_s

    def _is_ended_before(self, due: float) -> bool:
        with self._stop:
            return self._stop.wait_for(lambda: self.error is not None, due - now())

    def _renew(self, place: Place, sent: float) -> None:
        with self._monitor:
            # The owner must see a lease that has run out, also if this heartbeat renews it.
            self._on_change()
            self.place = place
            if self.error is None:
                self.lease_end = sent + place.lease_s
            self._on_change()
            self._monitor.changed()

    def _leave(self) -> None:
        deadline = now() + LEAVE_S
        with closing(KeptConnection(LEAVE_S)) as connection:
            while now() < deadline:
                try:
                    self.request(connection, "DELETE", "")
                except Failure as error:
                    if is_away(error):
                        time.sleep(RETRY_S)
                        continue
                return
