"""One participant as the cluster knows it: a secret that joins, sends heartbeats, and leaves."""

from __future__ import annotations

import json
import math
import os
import secrets
import socket
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from .._errors import QuorateError
from .._rules import SILENCE_S, Gateway
from .connection import Failure, KeptConnection, is_transient
from .monitor import Monitor, now, start_thread

#: The pause before a request is repeated.
RETRY_S = 0.1
#: How long a request may stay unanswered. The gateway looks for a leader for ten seconds, and waits as long for a lock.
ANSWER_S = 15.0
#: How long a participant tries to tell the leader that it leaves. Otherwise it ends with its time to live.
LEAVE_S = 3.0
_HOST_CHARACTERS_MAX = 64


def application(subject: dict[str, str], name: str | None, ttl: float | None) -> dict[str, object]:
    """What a participant says of itself when it joins. The gateway checks it."""
    if ttl is not None and not (math.isfinite(ttl) and ttl > 0):
        raise ValueError(f"`ttl` is {ttl!r}, and must be a positive number of seconds")
    default_name = f"{socket.gethostname()[:_HOST_CHARACTERS_MAX]}-{os.getpid()}"
    return {**subject, "name": default_name if name is None else name, "ttl_ms": None if ttl is None else round(ttl * 1000)}


def has_ended(error: BaseException | None) -> bool:
    """Whether the cluster has ended the participant, so that a new one may join."""
    return isinstance(error, QuorateError) and error.code == "participant_ended"


def request(connection: KeptConnection, method: str, path: str, body: bytes = b"") -> Any:
    """Makes a request of a participant. Returns the answer's JSON, or None if it has no body."""
    answer = connection.request(method, f"/api/v1/participant{path}", body)
    try:
        return json.loads(answer.decode()) if answer else None
    except ValueError:
        raise QuorateError("the gateway's answer is not JSON") from None


@dataclass(frozen=True)
class Admission:
    """What the leader answers to a participant that has joined."""

    key: str
    number: int
    heartbeat_s: float
    lease_s: float
    #: The name of the lock's holder, if the participant has to wait.
    holder: str | None

    @classmethod
    def of(cls, answer: dict[str, Any]) -> Admission:
        holder = answer["waits_for"]["holder"] if answer["waits_for"] else None
        return cls(answer["key"], answer["number"], answer["heartbeat_ms"] / 1000, answer["lease_ms"] / 1000, holder)


class Seat:
    """Talks in a thread of its own. The monitor guards its attributes, and `on_change` is called with the monitor's lock held."""

    def __init__(self, gateway: Gateway, application: dict[str, object], monitor: Monitor, on_change: Callable[[], None]) -> None:
        self._gateway = gateway
        self._application = application
        self._monitor = monitor
        self._on_change = on_change
        self._secret = secrets.token_hex(32)
        #: Wakes the thread when the seat ends. `monitor` would wake it at every write.
        self._ending = Monitor()
        self.admission: Admission | None = None
        #: No other participant takes over before this time.
        self.lease_end = -math.inf
        #: Why it has ended, or could not join.
        self.error: Exception | None = None
        #: False while a block that has lost its lock still runs. The lock then passes on only with its time to live.
        self.may_leave = True
        #: Whether its thread has ended.
        self.is_gone = False

    def start(self) -> None:
        start_thread("heartbeats", self._run)

    def connection(self, silence_s: float = ANSWER_S) -> KeptConnection:
        return KeptConnection(self._gateway, silence_s, {"Quorate-Participant": self._secret})

    def end(self, error: Exception) -> None:
        """Stops the heartbeats, and leaves. The caller holds the monitor's lock, and the first error counts."""
        self.error = self.error or error
        self.lease_end = -math.inf
        with self._ending.lock:
            self._ending.changed()
        self._monitor.changed()

    def _run(self) -> None:
        try:
            with closing(self.connection()) as connection:
                self._send_heartbeats(connection, *self._join(connection))
        except Exception as error:  # noqa: BLE001
            with self._monitor.lock:
                self.end(error)
                self._on_change()
        # A holder that the cluster's owner has ended keeps its lock until it leaves.
        has_place = "lock" in self._application or not has_ended(self.error)
        if self.admission and has_place and self._monitor.wait_for(lambda: self.may_leave, self.admission.lease_s):
            self._leave()
        with self._monitor.lock:
            self.is_gone = True
            self._on_change()
            self._monitor.changed()

    def _join(self, connection: KeptConnection) -> tuple[Admission, float]:
        began = now()
        while True:
            sent = now()
            try:
                admission = Admission.of(request(connection, "PUT", "", json.dumps(self._application).encode()))
            except Failure as error:
                if getattr(error, "status", None) == 404:
                    raise QuorateError(f"this gateway may be too old for locks and shards: {error}", 404, "unknown_route") from None
                is_unreachable = isinstance(error, OSError) and not connection.was_sent
                if is_unreachable or not is_transient(error) or self.error or now() - began > ANSWER_S:
                    raise
                time.sleep(RETRY_S)
            else:
                self._renew(admission, sent)
                return admission, sent

    def _send_heartbeats(self, connection: KeptConnection, admission: Admission, confirmed: float) -> None:
        due = confirmed + admission.heartbeat_s
        answer_s = now() - confirmed
        while not self._ending.wait_for(lambda: self.error, due - now()):
            # A connection that has hung must be replaced while the lease lasts. A slow link gets more time.
            connection.silence_s = min(max(admission.lease_s / 3, 2 * answer_s), ANSWER_S)
            sent = now()
            try:
                request(connection, "POST", "/heartbeat")
            except Failure as error:
                if not is_transient(error) or sent - confirmed > SILENCE_S + admission.lease_s:
                    raise
                due = now() + RETRY_S
            else:
                self._renew(admission, sent)
                confirmed = sent
                due = sent + admission.heartbeat_s
            answer_s = now() - sent

    def _renew(self, admission: Admission, sent: float) -> None:
        with self._monitor.lock:
            # A lock must see a lease that has run out, also if this heartbeat renews it.
            self._on_change()
            self.admission = admission
            if self.error is None:
                self.lease_end = sent + admission.lease_s
            self._on_change()
            self._monitor.changed()

    def _leave(self) -> None:
        deadline = now() + LEAVE_S
        with closing(self.connection(LEAVE_S)) as connection:
            while now() < deadline:
                try:
                    request(connection, "DELETE", "")
                except Failure as error:
                    if is_transient(error):
                        time.sleep(RETRY_S)
                        continue
                return
