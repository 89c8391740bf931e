"""Keeps a participant of a prefix up to date: it follows the prefix, notices its own end, and may join again."""

from __future__ import annotations

import json
import time
import warnings
from collections.abc import Generator
from contextlib import closing
from typing import Any
from urllib.parse import quote

from .._errors import NotOwnerError, QuorateError
from .._rules import NOTICE_S, PAUSE_S, Gateway
from .connection import Failure, KeptConnection, is_transient
from .monitor import Monitor, now, start_thread
from .outbox import Outbox
from .prefix import Ownership, PrefixCopy, locate
from .seat import ANSWER_S, RETRY_S, Seat, has_ended

#: The gateway sends a comment every second.
_FEED_SILENCE_S = 5.0


class Membership:
    """The monitor guards all of it."""

    def __init__(self, gateway: Gateway, prefix: str, application: dict[str, object], *, rejoins: bool) -> None:
        self.prefix = prefix
        self.monitor = Monitor()
        self.copy = PrefixCopy()
        self.ownership = Ownership()
        self.outbox = Outbox(self.copy, self.monitor, self._reconcile)
        #: Whether it has ever had its shard and the whole state.
        self.has_begun = False
        #: Why it has ended for good.
        self.error: Exception | None = None
        self._query = f"prefix={quote(prefix, safe='')}"
        self._gateway = gateway
        self._application = application
        self._rejoins = rejoins
        self._is_closed = False
        self._is_rejoining = False
        #: Set when the participant may have lost and regained keys unseen. It then owns none until its writes are answered.
        self._awaits_answers = False
        self._feed: KeptConnection | None = None
        #: Since when the gateway has sent an older state than the copy.
        self._behind_since: float | None = None
        #: Set once it leaves, so that it takes no further write.
        self.is_leaving = False
        self.seat = Seat(gateway, application, self.monitor, self._reconcile)

    def start(self) -> None:
        start_thread("writes", self.outbox.run)
        self.seat.start()

    def owns(self, key: str) -> bool:
        shard = self.ownership.shard
        return shard is not None and locate(self.prefix, key) in shard.hashes and now() < self.seat.lease_end

    def write(self, key: str, value: str | None, epoch: int | None) -> bool:
        """Queues a write whose value was checked. Returns whether there is room for more."""
        key_hash = locate(self.prefix, key)
        shard = self.ownership.shard
        if shard is None or not shard.hashes.start <= key_hash < shard.hashes.stop or self.is_leaving:
            raise self._refusal(key, key_hash)
        return self.outbox.add(self.seat, (key, value, shard.epoch if epoch is None else epoch))

    def _refusal(self, key: str, key_hash: int) -> NotOwnerError:
        if key_hash < 0:
            return NotOwnerError(f"`{key}` is not under the prefix `{self.prefix}`", 409, "not_owner")
        if self.ownership.shard is None or self.is_leaving:
            cause = self.seat.error or f"the participant is {'leaving' if self.is_leaving else 'catching up'}"
            return NotOwnerError(f"the write of `{key}` is refused: {cause}", 409, "participant_ended")
        return NotOwnerError(f"`{key}` belongs to {self.owner_of(key)}, and not to {self._application['name']}", 409, "not_owner")

    def owner_of(self, key: str) -> str | None:
        key_hash = locate(self.prefix, key)
        return next((shard.owner for shard in self.copy.shards.values() if key_hash in shard.hashes), None)

    def close(self) -> None:
        self._is_closed = True
        self.seat.end(QuorateError("the participant has left"))
        self.outbox.close()
        self._reconcile()
        if self._feed is not None:
            self._feed.interrupt()

    def _reconcile(self) -> None:
        """Derives the own shard from the seat and the copy. The copy counts only once it has the seat's arrival."""
        seat = self.seat
        if seat.admission is not None and self._feed is None and not self._is_closed:
            self._feed = KeptConnection(self._gateway, _FEED_SILENCE_S)
            start_thread("updates", self._follow)
        shard = None
        if seat.error is None and seat.admission is not None and self.copy.ledger_size > seat.admission.number:
            shard = self.copy.shards.get(seat.admission.key)
            if shard is None:
                seat.end(QuorateError("the leader has ended the participant, because its heartbeats were missing", 409, "participant_ended"))
        self.has_begun |= shard is not None
        self._awaits_answers &= not self.outbox.is_idle()
        self.ownership.set(None if self._awaits_answers else shard)
        if seat.error is not None and self.error is None and not self._is_rejoining:
            may_rejoin = has_ended(seat.error) or is_transient(seat.error)
            if self._rejoins and self.has_begun and may_rejoin and not self._is_closed:
                self._is_rejoining = True
                start_thread("joining again", self._rejoin)
            else:
                self._end(seat.error)
        self.monitor.changed()

    def _end(self, error: Exception) -> None:
        self.error = error
        self.seat.end(error)
        self.ownership.set(None)
        if self.has_begun and not self._is_closed:
            # A filter may turn the warning into an exception, which must not leave this state half changed.
            message = f"{self._application['name']} owns no keys of `{self.prefix}` any more: {error}"
            start_thread("warning", lambda: warnings.warn(message, RuntimeWarning, stacklevel=1))

    def _rejoin(self) -> None:
        """Joins again, unless the prefix was freed, which joining would undo."""
        refusal = None
        with closing(KeptConnection(self._gateway, ANSWER_S)) as connection:
            while not self._is_closed:
                try:
                    connection.request("GET", f"/api/v1/shards?{self._query}")
                    break
                except Failure as error:
                    if not is_transient(error):
                        refusal = error
                        break
                    time.sleep(PAUSE_S)
        self.monitor.wait_for(self.outbox.is_idle)
        with self.monitor.lock:
            self._is_rejoining = False
            if refusal is not None and self.error is None:
                self._end(refusal)
            elif not self._is_closed and self.error is None:
                self.seat = Seat(self._gateway, self._application, self.monitor, self._reconcile)
                self.seat.start()
            self._reconcile()

    def _follow(self) -> None:
        """Follows the prefix until the participant is closed, also after it has lost its shard."""
        assert self._feed is not None
        with closing(self._feed) as connection:
            while not self._is_closed:
                try:
                    with closing(self._updates(connection)) as updates:
                        for update in updates:
                            with self.monitor.lock:
                                if self._is_closed or not self._take(update):
                                    break
                except (*Failure, ValueError) as error:
                    if not self._may_follow_after(error):
                        return
                time.sleep(RETRY_S)

    def _may_follow_after(self, error: Exception) -> bool:
        with self.monitor.lock:
            if is_transient(error):
                return True
            # The gateway may have read this just before the prefix was sharded. If it is free, the heartbeats are refused too.
            if getattr(error, "code", None) == "not_found" and self.error is None:
                return True
            if self.error is None:
                self._end(error)
            return False

    def _updates(self, connection: KeptConnection) -> Generator[dict[str, Any], None, None]:
        """Joins the parts of each update."""
        values: dict[str, str | None] = {}
        begun = b""
        with closing(connection.stream(f"/api/v1/shards/updates?{self._query}")) as pieces:
            for piece in pieces:
                if self._is_closed:
                    return
                *lines, begun = (begun + piece).split(b"\n")
                for event in [json.loads(line[5:].decode()) for line in lines if line.startswith(b"data:")]:
                    if values or event["more"]:
                        values.update(event["values"])
                        event["values"] = values
                    if not event["more"]:
                        values = {}
                        yield event

    def _take(self, update: dict[str, Any]) -> bool:
        """Applies an update. Returns False if it is older than the copy, and the gateway may yet catch up."""
        if update["ledger_size"] < self.copy.ledger_size:
            self._behind_since = self._behind_since or now()
            if update["kind"] == "whole" and now() - self._behind_since < NOTICE_S:
                return False
            self.copy.forget_own()
            if self.error is None:
                self._end(QuorateError("the ledger lacks changes that this participant has seen: it was restored from an older backup"))
        self._behind_since = None
        own_key = self.seat.admission.key if self.seat.admission else ""
        before = self.copy.shards.get(own_key)
        self.copy.apply(update)
        after = self.copy.shards.get(own_key)
        if before is not None and after != before:
            self.copy.keep_own_in(self.prefix, after.hashes if after else range(0))
            if update["kind"] != "next" and after is not None and after.epoch != before.epoch:
                self.ownership.set(None)
                self._awaits_answers = True
        if update["shards"] or update["departed"] or update["kind"] != "next":
            self._reconcile()
        else:
            self.monitor.changed()
        return True
