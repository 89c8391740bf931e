"""Turns what a user gives as an expression into its text. SymPy is imported only for an object of SymPy."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from typing import Any, Optional

from ._answers.convertible import Testable
from ._errors import CannotSendError
from ._sympy.refusals import already_decided

#: Earlier versions define some functions otherwise, or lack them.
_SYMPY_VERSION_MIN = (1, 13)
#: A text, an object of SymPy, or an answer of `ask`.
Expression = Any
#: Numbers for free symbols. A key is a symbol or its name.
SymbolValues = Optional[Mapping[Any, Any]]


def from_sympy(expression: Expression, values: SymbolValues = None) -> str:
    """The text that a cluster is asked for an object of SymPy. What has no exact counterpart raises `CannotSendError`."""
    if not _is_from_sympy(expression):
        raise TypeError(f"the expression is of the type `{type(expression).__name__}`, and must be an object of SymPy")
    return _printed(expression, values, must_be_real=False)


def texts_of(expressions: Iterable[Expression], values: SymbolValues, *, must_be_real: bool = False) -> list[Any]:
    """Writes each object of SymPy as a text, and leaves the others as they are."""
    texts = [_question_of(each) if isinstance(each, Testable) else each for each in expressions]
    positions = [position for position, text in enumerate(texts) if _is_from_sympy(text)]
    if values and texts and not positions:
        raise TypeError("`values` is only for the symbols of SymPy; in a text, write `let a = 2: …`")
    for position in positions:
        try:
            texts[position] = _printed(texts[position], values, must_be_real=must_be_real)
        except CannotSendError as error:
            place = f"expression {position + 1}: " if len(texts) > 1 else ""
            raise CannotSendError(f"{place}{error}") from None
    return texts


def file_of(expressions: Expression | Iterable[Expression], values: SymbolValues) -> str | None:
    """The text of an expression file, from that text, one expression or several. None stays None."""
    if isinstance(expressions, (str, Testable)) or not isinstance(expressions, Iterable):
        text: str | None = texts_of([expressions], values)[0]
        return text
    return "".join(" ".join(line.split()) + "\n" for line in texts_of(expressions, values))


def _question_of(answer: Testable) -> str:
    """An answer stands for its question, which has all digits and not only the shown ones."""
    reading = answer._read()
    if not reading.stands_alone:
        raise CannotSendError('a line of a job may use the definitions of earlier lines; give its `["expression"]`, with any of them in front')
    return reading.expression


def _is_from_sympy(expression: Expression) -> bool:
    """A `bool` is what `==` makes of two objects of SymPy."""
    return isinstance(expression, bool) or any(str(base.__module__).startswith("sympy.") for base in type(expression).__mro__)


def _printed(expression: Expression, values: SymbolValues, *, must_be_real: bool) -> str:
    if isinstance(expression, bool):
        raise already_decided(expression)
    version = sys.modules["sympy"].__version__
    if tuple(map(int, re.findall(r"\d+", version)[:2])) < _SYMPY_VERSION_MIN:
        raise CannotSendError(f"SymPy {version} is too old; run `pip install --upgrade sympy`")
    from ._sympy.printer import QuoratePrinter

    return QuoratePrinter(values or {}, must_be_real=must_be_real).doprint(expression)
