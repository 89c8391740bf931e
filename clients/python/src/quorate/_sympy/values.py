"""Reads floats, and the values that the caller gives for free symbols."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from typing import Any

import sympy  # type: ignore[import-not-found]

from .._answers.convertible import Convertible
from .._errors import CannotSendError
from .refusals import no_counterpart, no_value
from .terms import TEXT_BYTES_MAX


def rational_of(number: Any) -> Any:
    """The value of a `Float`, if it is exactly the decimal that SymPy prints. Otherwise either one might be meant."""
    shown = Decimal(str(number))
    if abs(shown.adjusted()) < TEXT_BYTES_MAX and sympy.Rational(number) == sympy.Rational(*shown.as_integer_ratio()):
        return sympy.Rational(number)
    raise no_counterpart(number, f"if it is rounded, as {number} is; write a fraction, such as `Rational(1, 3)` or `Rational('0.1')`")


class GivenValues:
    def __init__(self, values: Mapping[Any, Any]) -> None:
        for key in values:
            if not isinstance(key, (str, sympy.Symbol)):
                raise TypeError(f"a key of `values` is `{key}`, and must be a symbol or its name")
        self._given = values
        self._checked: dict[Any, Any] = {}

    def __getitem__(self, symbol: Any) -> Any:
        if symbol not in self._checked:
            self._checked[symbol] = self._check(symbol)
        return self._checked[symbol]

    def _check(self, symbol: Any) -> Any:
        given = self._given.get(symbol, self._given.get(symbol.name))
        if given is None:
            raise no_value(symbol.name)
        if isinstance(given, Convertible) and not given._read().number().is_exact:
            raise CannotSendError(f"the value of `{symbol.name}` is an answer that has only some of its digits; give its formula")
        try:
            value = sympy.sympify(given, strict=True)
        except sympy.SympifyError:
            value = None
        if not isinstance(value, sympy.Expr) or value.free_symbols:
            raise CannotSendError(f"the value of `{symbol.name}` is {given!r}, and must be a number without free symbols")
        if value.is_Float:
            value = rational_of(value)
        # SymPy may have simplified the formula by an assumption.
        for name, assumed in sorted(symbol.assumptions0.items(), key=lambda fact: (not fact[1], len(fact[0]))):
            if getattr(value, f"is_{name}", None) not in (None, assumed):
                raise CannotSendError(f"the value of `{symbol.name}` contradicts the symbol's assumption `{name}={assumed}`")
        return value
