"""The hooks by which `bool`, `int`, `float`, `Fraction`, mpmath and SymPy take an answer."""

from __future__ import annotations

import importlib
import numbers
import sys
from decimal import Decimal
from fractions import Fraction
from types import FrameType
from typing import Any

from .._display import visible
from .._errors import AnswerError
from .._tracebacks import is_own, module_of, short_traceback
from .reading import Hit, Kind, Reading

#: These modules test a dictionary or a list to learn whether it is empty. `json.dump` would write a false answer as `{}`.
_TESTING_FOR_EMPTINESS = frozenset({"json.encoder", "simplejson.encoder", "logging", "plistlib", "pandas.io.json._normalize"})


def calling_module() -> str:
    """The name of the module that has called this package."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and is_own(frame):
        frame = frame.f_back
    return "" if frame is None else module_of(frame)


def is_test_for_emptiness() -> bool:
    """Whether the caller of `__bool__` is one that takes an answer for a mere container."""
    return calling_module() in _TESTING_FOR_EMPTINESS


class Convertible:
    """Converts to numbers."""

    def _read(self) -> Reading:
        raise NotImplementedError

    @short_traceback
    def __int__(self) -> int:
        return self._read().integer()

    @short_traceback
    def __float__(self) -> float:
        reading = self._read()
        return reading.float_of(reading.real())

    @short_traceback
    def __complex__(self) -> complex:
        reading = self._read()
        return complex(*map(reading.float_of, reading.number().parts))

    @property
    @short_traceback
    def numerator(self) -> int:
        """Of the exact value, or of its proven digits."""
        if calling_module() == "mpmath.ctx_mp_python":
            # Up to version 1.3, mpmath would cut a fraction off at its precision. After this error it calls `_mpmath_`.
            raise AttributeError("numerator")
        return self._read().fraction.numerator

    @property
    @short_traceback
    def denominator(self) -> int:
        """Of the exact value, or of its proven digits."""
        return self._read().fraction.denominator

    @short_traceback
    def _mpmath_(self, bits: int, rounding: str) -> Any:
        context = importlib.import_module("mpmath").mp
        number = self._read().number()
        real, imaginary = (part.for_mpmath(bits, rounding) for part in number.parts)
        return context.make_mpf(real) if number.is_real else context.make_mpc((real, imaginary))

    @property
    def _mpc_(self) -> Any:
        """`mpc` takes a complex number only from this attribute, which nothing else may have."""
        try:
            is_complex = not self._read().number().is_real
        except AnswerError:
            is_complex = False
        if not is_complex or "mpmath" not in sys.modules:
            raise AttributeError("_mpc_")
        return self._mpmath_(sys.modules["mpmath"].mp.prec, "n")._mpc_

    @short_traceback
    def _sympy_(self) -> Any:
        sympy = importlib.import_module("sympy")
        reading = self._read()
        if reading.kind in (Kind.TRUE, Kind.FALSE):
            return sympy.sympify(reading.truth())
        if reading.kind is Kind.HITS:
            return sympy.Tuple(*reading.hits())
        number = reading.number()
        return number.real.for_sympy() if number.is_real else number.real.for_sympy() + number.imaginary.for_sympy() * sympy.I

    @property
    def __sympy__(self) -> None:
        """`sympify` reads this first. Without a converter, it would then take that of `dict` and never call `_sympy_`."""
        if module := sys.modules.get("sympy.core.sympify"):
            module.converter.setdefault(Convertible, Convertible._sympy_)


# Before Python 3.14, `Fraction` takes no other object.
numbers.Rational.register(Convertible)


class Testable(Convertible):
    """The answer to one expression: a truth, a number or a list of hits."""

    @short_traceback
    def __bool__(self) -> bool:
        return is_test_for_emptiness() or self._truth()

    def _is_readable(self) -> bool:
        """A program may have removed the keys of a dictionary, and must still be able to print the rest."""
        return True

    def _truth(self) -> bool:
        return self._read().truth()

    @short_traceback
    def __index__(self) -> int:
        reading = self._read()
        if reading.kind is not Kind.NUMBER or not reading.number().is_exact or reading.fraction.denominator != 1:
            raise TypeError("the answer is no exact integer")
        return reading.integer()

    @short_traceback
    def __eq__(self, other: object) -> bool:
        if isinstance(other, (int, float, complex, Fraction, Decimal, list)):
            return self._read().equals(other)
        return super().__eq__(other)

    @short_traceback
    def __ne__(self, other: object) -> bool:
        is_equal = self.__eq__(other)
        return is_equal if is_equal is NotImplemented else not is_equal

    @property
    def proven(self) -> bool:
        """Whether the statement is proven true, all digits of the number are proven, or the list of hits is complete."""
        return self._read().is_proven

    @property
    @short_traceback
    def value(self) -> Any:
        """A `bool`, an `int`, a `Fraction`, a `Decimal` with the proven digits of an inexact number, or the list of hits."""
        return self._read().value()

    @property
    @short_traceback
    def hits(self) -> list[Hit]:
        """Of a `find`: all its hits. Raises `AnswerError` if the list is cut off, or has a hit that is not proven."""
        return self._read().hits()

    @property
    @short_traceback
    def proven_hits(self) -> list[Hit]:
        """Of a `find`: the proven hits that the answer lists. There may be more."""
        return self._read().proven_hits()

    @property
    @short_traceback
    def probable_hits(self) -> list[Hit]:
        """Of a `find`: the listed hits that depend on a probable prime."""
        return self._read().probable_hits()

    @property
    def notes(self) -> list[str]:
        """What stands beside the answer, such as the last value of a range."""
        return list(self._read().notes)

    def __str__(self) -> str:
        return visible(self._read().lead) if self._is_readable() else repr(self)
