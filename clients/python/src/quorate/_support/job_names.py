"""Resolves the names in inputs, names the classes of results, and gives each call the shared arguments as they were sent."""

from __future__ import annotations

import math
from collections.abc import Container, Iterable, Iterator
from types import FunctionType
from typing import Any

from .. import _plain
from .._objects import codec
from . import effects
from .state import Snapshot


class JobNames(codec.Names):
    """Calls use the same shared objects until one changes them. From then on each call gets its own."""

    def __init__(self, named: dict[str, object], shared_lines: list[str], reseeded: Container[int]) -> None:
        self._named = named
        self._names = {id(value): name for name, value in named.items()}
        self._shared_lines = shared_lines
        #: The objects of each group that no call has changed.
        self._unchanged: dict[int, tuple[list[Any], Snapshot]] = {}
        #: The objects of each group that the present call has.
        self._in_use: dict[int, list[Any]] = {}
        for group, line in enumerate(shared_lines):
            objects = codec.decode_group(line, self)
            snapshot = Snapshot(math.inf, reseeded)
            snapshot.add("shared", objects)
            self._unchanged[group] = (objects, snapshot)

    def name_of(self, value: Any) -> str:
        if id(value) in self._names:
            return self._names[id(value)]
        if isinstance(value, type) and (value.__module__ == "__job__" or "<locals>" in value.__qualname__):
            raise codec.refusal(value, "define its class outside the function")
        if isinstance(value, FunctionType):
            raise codec.refusal(type(value), "return no function, and convert a `defaultdict` that has one with dict(...)")
        return super().name_of(value)

    def find(self, name: str) -> Any:
        return self._named[name]

    def shared(self, group: int) -> list[Any]:
        if group not in self._in_use:
            is_kept = group in self._unchanged
            self._in_use[group] = self._unchanged[group][0] if is_kept else codec.decode_group(self._shared_lines[group], self)
        return self._in_use[group]

    def decode_input(self, line: str) -> object:
        self._end_call()
        return codec.decode(line, self)

    def decode_inputs(self, text: str) -> Iterable[object]:
        return self._decode_in_turn(text) if codec.PREFIX in text else _plain.decode_lines(text)

    def _decode_in_turn(self, text: str) -> Iterator[object]:
        yield from map(self.decode_input, text.splitlines())
        self._end_call()

    def _end_call(self) -> None:
        for group in self._in_use:
            if group in self._unchanged and any(self._unchanged[group][1].changes()):
                effects.note("shared_argument", "")
                del self._unchanged[group]
        self._in_use.clear()
