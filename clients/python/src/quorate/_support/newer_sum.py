"""`sum` as newer Pythons compute it, with Neumaier's compensation.

From 3.12 on, a sum is compensated from its first float until an item is neither a float nor an integer of 64 bits, unless its
integers have exceeded 64 bits by then. From 3.14 on, all integers among the floats, and complex numbers, are compensated too.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from math import isfinite
from typing import Any

_WORD_END = 1 << 63
_WORD_START = -_WORD_END
_INEXACT = frozenset({float, complex})
_EXACT = frozenset({int, bool})


def compensated_sum(is_from_3_14: bool, plain_sum: Any, iterable: Iterable[Any], /, start: Any = 0) -> Any:
    total = start
    if type(total) is int and (type(iterable) is range or (type(iterable) in (list, tuple) and _EXACT.issuperset(map(type, iterable)))):
        return plain_sum(iterable, total)
    items = iter(iterable)
    if type(total) is int and _WORD_START <= total < _WORD_END:
        for item in items:
            total = total + item
            if type(item) not in _EXACT or not (_WORD_START <= total < _WORD_END and _WORD_START <= item < _WORD_END):
                break
        else:
            return total
    elif type(total) not in _INEXACT:
        return plain_sum(items, total)
    if type(total) is float:
        total = _add_floats(total, items, is_from_3_14)
    if type(total) is complex and is_from_3_14:
        total = _add_complex(total, items)
    for item in items:
        total = total + item
    return total


def _add_floats(total: float, items: Iterator[Any], compensates_integers: bool) -> Any:
    """Stops after the first item of another type."""
    error = 0.0
    for item in items:
        if type(item) is not float:
            if not isinstance(item, int) or not (compensates_integers or _WORD_START <= item < _WORD_END):
                return _corrected(total, error) + item
            item = int.__float__(item)
            if not compensates_integers:
                total += item
                continue
        total, error = _added(total, error, item)
    return _corrected(total, error)


def _add_complex(total: complex, items: Iterator[Any]) -> Any:
    """Stops after the first item of another type."""
    real = (total.real, 0.0)
    imaginary = (total.imag, 0.0)
    for item in items:
        if type(item) is complex:
            imaginary = _added(*imaginary, item.imag)
        elif not isinstance(item, (int, float)):
            return complex(_corrected(*real), _corrected(*imaginary)) + item
        real = _added(*real, float(item.real))
    return complex(_corrected(*real), _corrected(*imaginary))


def _added(total: float, error: float, item: float) -> tuple[float, float]:
    """The rounded sum, and all that rounding has lost so far."""
    rounded = total + item
    return rounded, error + ((total - rounded) + item if abs(total) >= abs(item) else (item - rounded) + total)


def _corrected(total: float, error: float) -> float:
    return total + error if error and isfinite(error) else total
