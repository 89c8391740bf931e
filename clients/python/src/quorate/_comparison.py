"""Calls a function here on some of its inputs, and compares the values with those of the workers."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from ._objects import codec
from ._outcome import short_repr


@dataclass(frozen=True)
class _LocalError:
    text: str


class LocalSample:
    """The calls are spread evenly from the first input to the last, and made at once, while the globals are as they were sent."""

    def __init__(self, function: Callable[..., Any], inputs: Sequence[Any], size: int, *, unpacks: bool) -> None:
        size = min(size, len(inputs))
        self._values: dict[int, object] = {}
        for number in range(size):
            position = number * (len(inputs) - 1) // max(size - 1, 1)
            try:
                value = function(*inputs[position]) if unpacks else function(inputs[position])
                self._values[position] = copy.deepcopy(value)
            except Exception as error:  # noqa: BLE001
                self._values[position] = _LocalError(repr(error))

    def differences(self, positions: range, values: list[Any]) -> Iterator[tuple[int, str]]:
        """The position of each call that differs, and how. Each call is compared once."""
        for position in filter(self._values.__contains__, positions):
            here = self._values.pop(position)
            there = values[position - positions.start]
            if isinstance(here, _LocalError):
                yield position, f"gave {short_repr(there)} on the workers, and raised {here.text} here"
            elif not _is_equal(here, there):
                yield position, f"gave {short_repr(there)} on the workers, and {short_repr(here)} here"


def _is_equal(one: object, other: object) -> bool:
    with suppress(Exception):
        if one == other:
            return True
    # A NaN, and an object without `__eq__`, equal nothing.
    with suppress(TypeError):
        return codec.encode(one, codec.Names()) == codec.encode(other, codec.Names())
    return False
