"""A participant's copy of a sharded prefix: the agreed values, its own writes that are under way, and who owns what."""

from __future__ import annotations

import functools
import hashlib
import re
from collections import deque
from collections.abc import ItemsView, Iterable, Iterator, KeysView, Mapping, ValuesView
from dataclasses import dataclass
from typing import Any, Optional

from .._errors import NotOwnerError, QuorateError
from .monitor import Monitor

_KEY_BYTES_MAX = 256
_VALUE_BYTES_MAX = 16 * 1024
_NOT_IN_KEYS = re.compile(r"[\s\x00-\x1f\x7f-\x9f]")
_NOT_IN_VALUES = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]|\r(?!\n)")
_NO_HASHES = range(0)

#: A key, its value or None for a deletion, and an epoch. It is sent as it is.
Write = tuple[str, Optional[str], int]


@functools.lru_cache(maxsize=1 << 16)
def locate(prefix: str, key: str) -> int:
    """Checks a key, and returns the hash that places it in a shard. The hash is -1 if the key is not under the prefix."""
    if not 0 < len(key.encode()) <= _KEY_BYTES_MAX or _NOT_IN_KEYS.search(key):
        raise QuorateError(f"a key has from 1 to {_KEY_BYTES_MAX} bytes, and no space or control character", 400, "invalid")
    if not key.startswith(prefix):
        return -1
    segment = key[len(prefix) :].partition("/")[0]
    return int.from_bytes(hashlib.sha256(segment.encode()).digest()[:4], "big")


def check_value(value: object) -> None:
    """Checks a value here, because the gateway would refuse its whole batch."""
    if not isinstance(value, str):
        raise TypeError(f"a value is a string, and not {type(value).__name__}; `json.dumps` makes one")
    # A character has at most four bytes.
    if len(value) <= _VALUE_BYTES_MAX // 4 and value.isprintable():
        return
    if len(value.encode()) > _VALUE_BYTES_MAX or _NOT_IN_VALUES.search(value):
        raise QuorateError(f"a value has at most {_VALUE_BYTES_MAX} bytes, and no control character but line ends and tabs", 400, "invalid")


@dataclass(frozen=True)
class Shard:
    owner: str
    hashes: range
    epoch: int


@dataclass(frozen=True)
class RefusedWrite:
    """A write that was not agreed, or with the code `unknown` one whose answer was lost."""

    key: str
    #: None for a deletion.
    value: str | None
    #: `not_owner`, `no_value`, `over_limit`, `no_room`, `participant_ended`, `unknown`, or the code of another refusal.
    code: str
    reason: str

    def error(self) -> QuorateError:
        if self.code == "unknown":
            return QuorateError(f"the write of `{self.key}` may have been agreed: {self.reason}", 503, self.code)
        kind = NotOwnerError if self.code in ("not_owner", "participant_ended") else QuorateError
        return kind(f"the write of `{self.key}` is refused: {self.reason}", 409, self.code)


class Keys:
    """The keys of a part of a prefix. `in` tests any key, and iterating gives those that had a value."""

    def __init__(self, prefix: str, hashes: Iterable[range], existing: Iterable[str]) -> None:
        self._prefix = prefix
        self._hashes = [part for part in hashes if part]
        self._existing = sorted(filter(self.__contains__, existing)) if self._hashes else []

    def __contains__(self, key: str) -> bool:
        return any(locate(self._prefix, key) in part for part in self._hashes)

    def __iter__(self) -> Iterator[str]:
        return iter(self._existing)

    def __bool__(self) -> bool:
        return bool(self._hashes)

    def __repr__(self) -> str:
        share = sum(part.stop - part.start for part in self._hashes) / 2**32
        return f"<{share:.1%} of `{self._prefix}`, with {len(self._existing)} values>"


@dataclass(frozen=True)
class OwnershipChange:
    """How a participant's shard has changed. A key that another participant may have owned in between is both lost and gained."""

    gained: Keys
    lost: Keys


class Ownership:
    """Follows the hashes that a participant owns, and what it was last told of them."""

    def __init__(self) -> None:
        self.shard: Shard | None = None
        self._told = _NO_HASHES
        #: Those of `_told` that it has owned ever since.
        self._kept = _NO_HASHES

    @property
    def _hashes(self) -> range:
        return self.shard.hashes if self.shard else _NO_HASHES

    def set(self, shard: Shard | None) -> None:
        self.shard = shard
        self._kept = range(max(self._kept.start, self._hashes.start), min(self._kept.stop, self._hashes.stop))

    def has_changed(self) -> bool:
        return not self._told == self._kept == self._hashes

    def take_change(self, prefix: str, existing: list[str]) -> OwnershipChange:
        gained = Keys(prefix, self._beside_kept(self._hashes), existing)
        lost = Keys(prefix, self._beside_kept(self._told), existing)
        self._told = self._kept = self._hashes
        return OwnershipChange(gained, lost)

    def _beside_kept(self, hashes: range) -> list[range]:
        return [range(hashes.start, self._kept.start), range(self._kept.stop, hashes.stop)] if self._kept else [hashes]


class PrefixCopy:
    """The agreed state of a prefix, under the participant's writes that this state may lack. The caller holds the monitor's lock."""

    def __init__(self) -> None:
        #: The size of the ledger after the last entry that this copy has.
        self.ledger_size = 0
        #: By the keys of their owners.
        self.shards: dict[str, Shard] = {}
        self.agreed: dict[str, str] = {}
        #: The newest own write of each key that `agreed` may lack.
        self.own: dict[str, Write] = {}
        #: The agreed writes that have not come back yet, each batch with the ledger's size after it.
        self._acknowledged: deque[tuple[int, list[Write]]] = deque()

    def apply(self, update: dict[str, Any]) -> None:
        if update["kind"] == "whole":
            self.agreed = {}
            self.shards = {}
        values = update["values"]
        self.agreed.update(values)
        if None in values.values():
            for key in [key for key, value in values.items() if value is None]:
                del self.agreed[key]
        for departed in update["departed"]:
            self.shards.pop(departed, None)
        for shard in update["shards"]:
            hashes = range(shard["range"]["first"], shard["range"]["last"] + 1)
            self.shards[shard["owner_key"]] = Shard(shard["owner"], hashes, shard["epoch"])
        self.ledger_size = update["ledger_size"]
        self._settle()

    def acknowledge(self, ledger_size: int, writes: list[Write]) -> None:
        self._acknowledged.append((ledger_size, writes))
        self._settle()

    def _settle(self) -> None:
        own = self.own
        while self._acknowledged and self._acknowledged[0][0] <= self.ledger_size:
            _, writes = self._acknowledged.popleft()
            for write in writes:
                key, _, _ = write
                if own.get(key) is write:
                    del own[key]

    def take_back_refused(self, unanswered: Iterable[Write]) -> None:
        """Keeps only the acknowledged writes, and then these."""
        acknowledged = [write for _, writes in self._acknowledged for write in writes]
        newest = {write[0]: write for write in [*acknowledged, *unanswered]}
        self.own = {key: newest[key] for key in self.own if key in newest}

    def keep_own_in(self, prefix: str, hashes: range) -> None:
        """A write of a key that has got another owner is either in `agreed` already, or will be refused."""
        self.own = {key: write for key, write in self.own.items() if locate(prefix, key) in hashes}

    def forget_own(self) -> None:
        self._acknowledged.clear()
        self.own = {}

    def get(self, key: str) -> str | None:
        write = self.own.get(key)
        return self.agreed.get(key) if write is None else write[1]

    def values(self) -> dict[str, str]:
        values = self.agreed.copy()
        for key, value, _ in self.own.values():
            if value is None:
                values.pop(key, None)
            else:
                values[key] = value
        return values


class SharedState(Mapping[str, str]):
    """All values under a prefix, which change as their owners write. Reading asks nobody. `copy` gives those of one moment."""

    def __init__(self, copy: PrefixCopy, monitor: Monitor) -> None:
        self._copy = copy
        self._monitor = monitor

    def __getitem__(self, key: str) -> str:
        with self._monitor.lock:
            value = self._copy.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def copy(self) -> dict[str, str]:
        with self._monitor.lock:
            return self._copy.values()

    def __iter__(self) -> Iterator[str]:
        return iter(self.copy())

    def __len__(self) -> int:
        return len(self.copy())

    def keys(self) -> KeysView[str]:
        return self.copy().keys()

    def items(self) -> ItemsView[str, str]:
        return self.copy().items()

    def values(self) -> ValuesView[str]:
        return self.copy().values()

    def __repr__(self) -> str:
        return repr(self.copy())
