"""The dictionaries and lists of answers."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, SupportsIndex, TypeVar, overload

from .._display import Shown, card, cell, escaped, grid, shortened, visible
from .._tracebacks import short_traceback
from .convertible import Testable, is_test_for_emptiness
from .reading import UNDECIDED, Kind, Reading, are_proven, joint_truth

Item = TypeVar("Item", bound=Testable)
Line = TypeVar("Line", bound="Answer")

#: An answer shows whole at this length, which a complex number of 1,000 digits does not reach.
_SHOWN_CHARACTERS = 2100
#: The length of an expression or an answer in a list.
_LISTED_CHARACTERS = 120
#: A long list shows so many items at each end.
_END_ITEMS = 10
#: A long list also shows so many of the items between its ends that are bad news.
_BAD_ITEMS = 5
_BAD_NEWS = (Kind.FALSE, Kind.REFUSED, Kind.UNDECIDED)


class Answer(Testable, Shown, dict[str, Any]):
    """A dictionary with `expression` and `answer`, which also is the truth, the number or the hits that the answer states.

    A false statement is false. A proven one is true, and so are an equation that agrees to all digits that were asked for and a
    probable prime; `proven` tells these from a proof. Testing any other statement raises `AnswerError`.
    """

    _is_presumed = False
    #: Of the only line of a job, or of a question.
    _conclusion: Mapping[str, Any] = {}

    @classmethod
    def _of_line(cls, line: str, *, is_presumed: bool) -> Answer:
        """Reads a line of value.txt."""
        text, expression, *note = line.split("\t", 2)
        answer = cls(expression=expression, answer=text)
        if note:
            answer["note"] = note[0]
        if is_presumed:
            answer._is_presumed = True
        return answer

    def _notes(self) -> Iterable[str]:
        return dict.fromkeys(filter(None, [self.get("note"), *self._conclusion.get("remarks", ())]))

    def _read(self) -> Reading:
        conclusion = self._conclusion
        # The sentence of an earlier gateway says of any two sides that they agree.
        has_reason = "lead" in conclusion or self["answer"] == UNDECIDED
        reason = conclusion.get("sentence", "").removeprefix(f"{UNDECIDED}: ") if has_reason else None
        return Reading(self["expression"], self["answer"], tuple(self._notes()), self._is_presumed, conclusion.get("lead"), reason or None)

    def copy(self: Line) -> Line:  # noqa: PYI019
        """A plain dictionary would count as true."""
        return copy.copy(self)

    def _facts(self) -> list[tuple[str, str]]:
        reading = self._read()
        facts = [("answer", shortened(reading.lead, _SHOWN_CHARACTERS)), ("question", shortened(reading.expression, _SHOWN_CHARACTERS))]
        if reading.caveat is not None:
            facts.append(("caveat", reading.caveat))
        return facts + [("note", note) for note in reading.notes]

    def _is_readable(self) -> bool:
        return isinstance(self.get("expression"), str) and isinstance(self.get("answer"), str)

    def __repr__(self) -> str:
        return self._read().summary(_SHOWN_CHARACTERS) if self._is_readable() else dict.__repr__(self)

    def _repr_html_(self) -> str | None:
        return card(self._facts(), {"answer": self._read().conclusion_kind}) if self._is_readable() else None


class Items(Shown, list[Item]):
    """A list of answers. It is false if a statement in it is false, and testing it raises `AnswerError` if one is open or refused."""

    def _readings(self) -> list[Reading]:
        return [item._read() for item in self]

    @short_traceback
    def __bool__(self) -> bool:
        return len(self) > 0 if is_test_for_emptiness() else joint_truth(self._readings())

    @property
    def proven(self) -> bool:
        """Whether each of them is `proven`."""
        return are_proven(self._readings())

    @overload
    def __getitem__(self, index: SupportsIndex, /) -> Item: ...

    @overload
    def __getitem__(self, index: slice, /) -> list[Item]: ...

    def __getitem__(self, index: SupportsIndex | slice, /) -> Item | list[Item]:
        return type(self)(super().__getitem__(index)) if isinstance(index, slice) else super().__getitem__(index)

    def __add__(self, other: list[Any], /) -> list[Any]:
        return type(self)(super().__add__(other)) if type(other) is type(self) else super().__add__(other)

    def copy(self) -> list[Item]:
        return self[:]

    def _is_readable(self) -> bool:
        """A program may have put anything into the list."""
        return len(self) > 0 and all(isinstance(item, Testable) and item._is_readable() for item in self)


def shown_positions(readings: Sequence[Reading]) -> list[int | range]:
    """The positions that a display has, and the ranges that it leaves out between them."""
    count = len(readings)
    middle = range(_END_ITEMS, count - _END_ITEMS)
    bad = [position for position in middle if readings[position].kind in _BAD_NEWS][:_BAD_ITEMS]
    shown: list[int | range] = []
    following = 0
    for position in sorted({*range(count)[:_END_ITEMS], *bad, *range(count)[-_END_ITEMS:]}):
        if position > following:
            shown.append(range(following, position))
        shown.append(position)
        following = position + 1
    return shown


def omission(readings: Sequence[Reading], left_out: range) -> str:
    """Says how many items a display leaves out, and how many of them are no proven truths or values."""
    kinds = [readings[position].kind for position in left_out]
    counts = (f"{kinds.count(kind):,} {kind.value}" for kind in (*_BAD_NEWS, Kind.PRESUMED) if kind in kinds)
    among = ", ".join(counts)
    return f"… {len(left_out):,} more" + (f", of them {among}" if among else "")


def html_of_list(heads: Sequence[str], readings: Sequence[Reading], labels: Sequence[str]) -> str:
    """A row for each answer that is shown: its label, its lead, and its remarks."""
    positions = shown_positions(readings)
    has_remarks = any(readings[position].remarks for position in positions if isinstance(position, int))
    rows = []
    for position in positions:
        if isinstance(position, range):
            rows.append([f'<td colspan="{2 + has_remarks}" style="text-align: left">{escaped(omission(readings, position))}</td>'])
            continue
        reading = readings[position]
        kind = None if reading.conclusion_kind == "value" else reading.conclusion_kind
        cells = [cell(shortened(labels[position], _LISTED_CHARACTERS)), cell(shortened(reading.lead, _LISTED_CHARACTERS), kind)]
        rows.append(cells + [cell("; ".join(reading.remarks))] * has_remarks)
    return grid([*heads, *["remarks"] * has_remarks], rows)


class Answers(Items[Answer]):
    """The answers to several expressions, in their order."""

    #: What the job's conclusion remarks beside the notes of single answers, such as the last value of a range.
    notes: Sequence[str] = ()

    def __repr__(self) -> str:
        if not self._is_readable():
            return list.__repr__(self)
        readings = self._readings()
        positions = shown_positions(readings)
        lines = (omission(readings, each) if isinstance(each, range) else readings[each].summary(_LISTED_CHARACTERS) for each in positions)
        return "\n".join(["[" + ",\n ".join(lines) + "]", *(f"note: {visible(note)}" for note in self.notes)])

    def _repr_html_(self) -> str | None:
        if not self._is_readable():
            return None
        readings = self._readings()
        listed = html_of_list(["question", "answer"], readings, [reading.expression for reading in readings])
        return listed + card([("note", note) for note in self.notes], {}) if self.notes else listed
