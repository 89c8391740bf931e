"""The rows of a table of values."""

from __future__ import annotations

import copy
import re
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

from .._display import shortened, visible
from .._errors import AnswerError
from .answer import Items, html_of_list, omission, shown_positions
from .convertible import Testable
from .reading import Kind, Reading
from .reals import Accuracy, Real

#: An integer of at most so many digits is within the range of a float.
_FLOAT_DIGITS_MAX = 308
_PRINTED_CHARACTERS = 120


@dataclass(frozen=True)
class Columns:
    variable: str
    term: str
    #: The definitions in front of the table.
    definitions: str

    @classmethod
    def of(cls, question: str, table: Mapping[str, Any]) -> Columns:
        variable = table["variable"]
        start = re.search(rf"\btable\s*\(\s*{re.escape(variable)}\s+in\b", question)
        return cls(variable, table["term"], question[: start.start()] if start else "")

    @property
    def names(self) -> tuple[str, str]:
        """They differ, even if the term is the variable."""
        return self.variable, f"({self.term})" if self.term == self.variable else self.term

    def reading(self, row: Mapping[str, Any]) -> Reading:
        question = f"{self.definitions}let {self.variable} = {row['at']}: {self.term}"
        notes = (row["note"],) if row.get("note") else ()
        return Reading(question, row["answer"], notes, row.get("presumed", False), row.get("lead"), stands_alone=True)


class Cell(Testable):
    """Stands in a row for an answer that no plain value states, such as a refusal. It converts as that answer does."""

    def __init__(self, reading: Reading) -> None:
        self._reading = reading

    def _read(self) -> Reading:
        return self._reading

    def __eq__(self, other: object) -> bool:
        return self._reading.text == other._reading.text if isinstance(other, Cell) else super().__eq__(other)

    def __hash__(self) -> int:
        return hash(self._reading.text)

    def __repr__(self) -> str:
        return visible(self._reading.lead)


class Row(Testable, dict[str, Any]):
    """A dictionary with the value of the variable and that of the term. It tests and converts as the term's answer does."""

    _columns: Columns
    #: The row as the gateway has sent it.
    _source: Mapping[str, Any]

    def _read(self) -> Reading:
        return self._columns.reading(self._source)

    def _is_readable(self) -> bool:
        return hasattr(self, "_source")

    def __str__(self) -> str:
        return repr(self)

    def copy(self) -> Row:
        return copy.copy(self)


class Rows(Items[Row]):
    """The rows of a table, as `pandas.DataFrame` takes them."""

    def _labels(self) -> list[str]:
        return [row._source["at"] for row in self]

    def __repr__(self) -> str:
        if not self._is_readable():
            return list.__repr__(self)
        readings = self._readings()
        labels = self._labels()
        variable, term = self[0]._columns.names
        positions = shown_positions(readings)
        width = max(len(variable), *(len(labels[position]) for position in positions if isinstance(position, int)))
        lines = [f"{variable:>{width}}  {term}"]
        for position in positions:
            if isinstance(position, range):
                lines.append(omission(readings, position))
                continue
            reading = readings[position]
            lines.append("; ".join([f"{labels[position]:>{width}}  {shortened(reading.lead, _PRINTED_CHARACTERS)}", *reading.remarks]))
        return "\n".join(map(visible, lines))

    def _repr_html_(self) -> str | None:
        return html_of_list(self[0]._columns.names, self._readings(), self._labels()) if self._is_readable() else None


def _is_small_integer(text: str) -> bool:
    return len(text) <= _FLOAT_DIGITS_MAX and text.isascii() and text.removeprefix("-").isdigit()


def _pandas_overflows() -> bool:
    """Whether the program uses a version of pandas that refuses an `int` beyond the range of floats."""
    try:
        if pandas := sys.modules.get("pandas"):
            pandas.DataFrame([[1 << sys.float_info.max_exp]])
    except OverflowError:
        return True
    return False


def _point(text: str) -> object:
    """An item of a list that is no plain number stays as it was written."""
    real = Real.of(text)
    return real.exact() if real is not None and real.accuracy is Accuracy.EXACT else text


def _entry(reading: Reading) -> object:
    try:
        return Cell(reading) if reading.kind is Kind.PRESUMED else reading.value()
    except AnswerError:
        return Cell(reading)


def rows_of(columns: Columns, sources: Sequence[Mapping[str, Any]]) -> Rows:
    variable, term = columns.names
    has_huge_integers = any(len(source["answer"]) > _FLOAT_DIGITS_MAX or len(source["at"]) > _FLOAT_DIGITS_MAX for source in sources)
    needs_fractions = has_huge_integers and _pandas_overflows()
    rows = Rows()
    for source in sources:
        at = source["at"]
        text = source["answer"]
        row = Row()
        row[variable] = int(at) if _is_small_integer(at) else _point(at)
        row[term] = int(text) if _is_small_integer(text) else _entry(columns.reading(source))
        if needs_fractions:
            row.update({name: Fraction(value) for name, value in row.items() if type(value) is int and abs(value) > sys.float_info.max})
        row._columns = columns
        row._source = source
        rows.append(row)
    return rows
