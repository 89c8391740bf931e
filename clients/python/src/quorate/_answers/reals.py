"""Reads the real and complex numbers of docs/reference/language.md, and converts them without Python's limit on digits."""

from __future__ import annotations

import decimal
import importlib
import numbers
import re
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from typing import Any

#: No setting makes Python refuse an integer with this number of digits.
PLAIN_DIGITS_MAX = 640
#: A larger power of ten is not written out.
EXPONENT_MAX = 10**7
#: `0…` is nearer to zero than 2^-256.
_NEAR_ZERO = Decimal("1e-77")
#: A rounded power of ten has so many bits more than the product that it enters.
_GUARD_BITS = 64
#: mpmath gets more digits than these only if its precision asks for them, because their division is slow.
_LOSSLESS_DIGITS_MAX = 100_000
_EXACT = re.compile(r"-?[0-9]+(\.[0-9]+|/[1-9][0-9]*)?")
_TRUNCATED = re.compile(r"(-?[0-9]+\.[0-9]*)…(e-?[0-9]+)?")
_ROUNDED = re.compile(r"≈(-?[0-9]+\.[0-9]*(e-?[0-9]+)?)")
_COMPLEX = re.compile(r"(\S+) ([+-]) (≈?)(\S+)\*i")


class Accuracy(Enum):
    EXACT = "exact"
    #: The digits are the first ones of the value.
    TRUNCATED = "truncated"
    #: The value could not be told from this round number, and may lie on either side of it.
    ROUNDED = "rounded"


def integer_of(text: str) -> int:
    """Like `int`, for any number of digits."""
    if len(text) <= PLAIN_DIGITS_MAX:
        return int(text)
    if text[0] == "-":
        return -integer_of(text[1:])
    low = len(text) // 2
    return int(integer_of(text[:-low]) * 5**low << low) + integer_of(text[-low:])


@dataclass(frozen=True)
class _LowestTerms:
    """`Fraction` copies these without looking for a common factor, which would take minutes for millions of digits."""

    numerator: int
    denominator: int


numbers.Rational.register(_LowestTerms)


def _decimal_fraction(mantissa: int, places: int) -> Fraction:
    if not mantissa:
        return Fraction(0)
    twos = min(places, (mantissa & -mantissa).bit_length() - 1)
    mantissa >>= twos
    if mantissa % 5 == 0:
        return Fraction(mantissa, 5**places << (places - twos))
    lowest: Any = _LowestTerms(mantissa, 5**places << (places - twos))
    return Fraction(lowest)


@dataclass(frozen=True)
class Real:
    #: An integer, a fraction, or a decimal that may have an exponent. It has no mark.
    text: str
    accuracy: Accuracy

    @classmethod
    def of(cls, text: str) -> Real | None:
        if _EXACT.fullmatch(text):
            return cls(text, Accuracy.EXACT)
        if found := _TRUNCATED.fullmatch(text):
            return cls(found[1] + (found[2] or ""), Accuracy.TRUNCATED)
        if found := _ROUNDED.fullmatch(text):
            return cls(found[1], Accuracy.ROUNDED)
        return cls("0", Accuracy.ROUNDED) if text == "0…" else None

    def _scaled(self) -> tuple[str, int]:
        """Of a decimal: its digits with their sign, and the exponent of the last one."""
        mantissa, _, exponent = self.text.partition("e")
        whole, _, places = mantissa.partition(".")
        return whole + places, int(exponent or 0) - len(places)

    @property
    def last_exponent(self) -> int:
        """It is positive if digits before the point are missing."""
        return self._scaled()[1]

    @property
    def significant_digits(self) -> int:
        return max(1, len(self._scaled()[0].lstrip("-0")))

    @property
    def shows_zero(self) -> bool:
        return not self.text.strip("-0.")

    def fraction(self) -> Fraction:
        """What the text says. Its last digit must not stand before the point."""
        numerator, _, denominator = self.text.partition("/")
        if denominator:
            return Fraction(integer_of(numerator), integer_of(denominator))
        digits, exponent = self._scaled()
        return _decimal_fraction(integer_of(digits), -exponent)

    def exact(self) -> int | Fraction:
        fraction = self.fraction()
        return fraction.numerator if fraction.denominator == 1 else fraction

    def whole_part(self) -> int | None:
        """The value, rounded towards zero. None if the text does not settle that."""
        if self.accuracy is Accuracy.EXACT:
            return int(self.fraction())
        if self.shows_zero:
            return 0
        digits, exponent = self._scaled()
        unsigned = digits.lstrip("-")
        point = max(0, len(unsigned) + exponent)
        if exponent > 0 or (self.accuracy is Accuracy.ROUNDED and not unsigned[point:].strip("0")):
            return None
        size = integer_of(unsigned[:point] or "0")
        return -size if digits[0] == "-" else size

    def nearest_float(self) -> float:
        """Infinite if the number is too large."""
        if "/" not in self.text:
            return float(self.text)
        try:
            return float(self.fraction())
        except OverflowError:
            return float("inf")

    def equals(self, other: float | Fraction | Decimal) -> bool | None:
        """None if the digits leave it open."""
        if self.accuracy is Accuracy.EXACT:
            return self.fraction() == other
        if other != other:  # noqa: PLR0124
            return False
        context = decimal.Context(self.significant_digits + 1, Emin=decimal.MIN_EMIN, Emax=decimal.MAX_EMAX)
        unit = _NEAR_ZERO if self.text == "0" else Decimal(f"1e{self.last_exponent}")
        shown = Decimal(self.text)
        return None if context.subtract(shown, unit) <= other <= context.add(shown, unit) else False

    def binary(self, bits: int, rounding: str) -> Any:
        """The tuple that mpmath has for a number with this precision in bits."""
        libmp = importlib.import_module("mpmath.libmp")
        if "e" not in self.text:
            fraction = self.fraction()
            return libmp.from_rational(fraction.numerator, fraction.denominator, bits, rounding)
        digits, exponent = self._scaled()
        power = libmp.mpf_pow_int(libmp.from_int(10), exponent, bits + _GUARD_BITS)
        return libmp.mpf_mul(libmp.from_int(integer_of(digits)), power, bits, rounding)

    def for_mpmath(self, bits: int, rounding: str) -> Any:
        """Like `binary`, with more bits if the text has more digits. mpmath rounds that where it would round a long `int`."""
        own_bits = 0 if "/" in self.text else 4 * min(self.significant_digits, _LOSSLESS_DIGITS_MAX)
        return self.binary(bits if own_bits <= bits else own_bits + _GUARD_BITS, rounding)

    def for_sympy(self) -> Any:
        """A `Rational` if the number is exact, and otherwise a `Float` whose precision is the number of its digits."""
        sympy = importlib.import_module("sympy")
        if self.accuracy is Accuracy.EXACT:
            return sympy.sympify(self.fraction())
        if self.shows_zero:
            return sympy.Float(0)
        mpmath = importlib.import_module("mpmath")
        digits = self.significant_digits
        nearest = mpmath.mp.make_mpf(self.binary(mpmath.libmp.dps_to_prec(digits), "n"))
        return sympy.Float(nearest, digits)


ZERO = Real("0", Accuracy.EXACT)


@dataclass(frozen=True)
class Number:
    real: Real
    imaginary: Real = ZERO

    @classmethod
    def of(cls, text: str) -> Number | None:
        found = _COMPLEX.fullmatch(text) if text.endswith("*i") else None
        if found is None:
            real = Real.of(text)
            return cls(real) if real else None
        real = Real.of(found[1])
        imaginary = Real.of(found[3] + found[2].strip("+") + found[4])
        return cls(real, imaginary) if real and imaginary else None

    @property
    def parts(self) -> tuple[Real, Real]:
        return self.real, self.imaginary

    @property
    def is_real(self) -> bool:
        return self.imaginary == ZERO

    @property
    def is_exact(self) -> bool:
        return all(part.accuracy is Accuracy.EXACT for part in self.parts)
