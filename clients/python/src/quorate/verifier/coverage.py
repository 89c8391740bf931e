"""The notes that follow from the coverage of a scan's blocks."""

from collections import deque
from collections.abc import Iterator
from typing import Any

from .answers import note_text
from .grammar import Dialect, Logic, Parser, Reducer, Step, Term, header_parts

_HEADERS_MAX = 15
_FRACTION_REMAINDER = 1 << 2 * _HEADERS_MAX
_REACHED_ONLY = 0b01
"""The two bits of a header that was reached, and whose body was never evaluated."""


def coverage_notes(coverage: int, header_notes: list[Any]) -> list[str]:
    """Write the notes, each once. `header_notes` has the encoded note that each header would get."""
    notes = [note for number, note in enumerate(header_notes[:_HEADERS_MAX]) if coverage >> 2 * number & 0b11 == _REACHED_ONLY]
    if coverage & _FRACTION_REMAINDER:
        notes.append("FractionRemainder")
    return list(dict.fromkeys(map(note_text, notes)))


def header_notes_of(text: str, dialect: Dialect, *, reducer_side: int | None = None) -> list[Any]:
    """Return the note that each header of a scan would get. In a comparison, `reducer_side` is 0 if the scan is the left side, or 1."""
    parser = Parser(text, {}, dialect)
    head = parser.head()
    body = parser.body(head)
    if head.search:
        own = Reducer(head.search, head.header, body, frozenset())
    else:
        term = body if reducer_side is None else body.steps[0].detail.operands[reducer_side]
        own = term.steps[0].detail
    parts = [*head.constants, *header_parts(own.header, has_guards=dialect >= Dialect.SEARCHES), own.body]
    return [{"NothingChecked" if reducer.body.is_truth else "NoTerm": reducer.name} for reducer in (own, *_reducers(parts))]


def _reducers(outermost: list[Term]) -> Iterator[Reducer]:
    """Yield the reducers within these expressions, breadth first. The body of a function comes once."""
    queue = deque(outermost)
    called = set()
    while queue:
        for step in _steps(queue.popleft()):
            if step.name == "reducer":
                yield step.detail
            if step.name != "call":
                queue += step.parts
                continue
            function, arguments = step.detail
            queue += arguments if id(function) in called else step.parts
            called.add(id(function))


def _steps(term: Term) -> Iterator[Step]:
    """Yield the steps of an expression outside its forms, from left to right."""
    for step in term.steps:
        if isinstance(step.detail, Logic):
            for operand in step.detail.operands:
                yield from _steps(operand)
        else:
            yield step
