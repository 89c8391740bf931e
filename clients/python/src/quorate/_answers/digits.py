"""The decimals of a constant: a string that also converts beyond Python's limit on the digits of an integer."""

from __future__ import annotations

import sys
from typing import Any, SupportsIndex

from .convertible import Convertible, calling_module
from .reading import Reading
from .reals import Accuracy, Number, Real

_LIMITED_MPMATH = ("1.1.", "1.2.", "1.3.")


class Digits(Convertible, str):
    """The proven decimals of a constant. `int`, `float`, `Fraction`, mpmath and SymPy take them, however many they are."""

    def _read(self) -> Reading:
        text = str(self).rstrip()
        return Reading("the constant", text, given_number=Number(Real(text, Accuracy.TRUNCATED)))

    # SymPy's `Rational` and `Float` tidy a string by these three methods, and then give it to `Fraction` or to mpmath.

    def strip(self, characters: str | None = None, /) -> str:
        return self._or_self(super().strip(characters))

    def replace(self, old: str, new: str, /, count: SupportsIndex = -1) -> str:
        return self._or_self(super().replace(old, new, count))

    def lower(self) -> str:
        """Up to version 1.3, mpmath reads a string by this method and then by `int`, which refuses too many digits."""
        limit = getattr(sys, "get_int_max_str_digits", lambda: 0)()
        is_for_mpmath = calling_module().startswith("mpmath.libmp.")
        if is_for_mpmath and 0 < limit < len(self) and sys.modules["mpmath"].__version__.startswith(_LIMITED_MPMATH):
            return _Quotient.of(self)
        return self._or_self(super().lower())

    def _or_self(self, text: str) -> str:
        return self if text == self else text


class _Integer(str):
    """A word that `int` turns into a number."""

    number = 0

    def rstrip(self, _characters: str | None = None, /) -> str:
        return self

    def __int__(self) -> int:
        return self.number


class _Quotient(str):
    """Takes mpmath's path for `P/Q`. Its text has no digit, so a version of mpmath that reads it otherwise raises an error."""

    terms: list[Any]

    @classmethod
    def of(cls, digits: Digits) -> _Quotient:
        fraction = digits._read().fraction
        quotient = cls("the numerator/the denominator")
        quotient.terms = list(map(_Integer, str.split(quotient, "/")))
        for term, number in zip(quotient.terms, fraction.as_integer_ratio()):
            term.number = number
        return quotient

    def strip(self, _characters: str | None = None, /) -> str:
        return self

    def split(self, *_: Any, **__: Any) -> list[str]:
        return self.terms
