"""Combines the blocks of a statement's scan into its answer."""

import operator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from .answers import (
    FALSE,
    TRUE,
    UNDECIDED,
    Answer,
    Kind,
    counterexample,
    counterexample_of_all,
    refusal_text,
    refused,
    unsettled_answer,
)
from .coverage import coverage_notes
from .points import Point, bare, named, point_of
from .refusals import TEMPLATES
from .scans import Keys
from .totals import Block, coverage_of, integer_total, integers_of, unsettled_of
from .wording import counted

_REFUSAL_ENDS_SINCE = 7
"""The first version of answers in which no point after a refusal counts."""
_PRODUCT_BITS_MAX = 1 << 25
_DIGITS_MAX = 1000
_DIGITS_PER_GIGABIT = 301_029_995
"""log10(2), rounded down, in units of 10^-9."""
_NOUNS = {"count": "count", "sum": "sum", "product": "product", "min": "minimum", "max": "maximum"}
_COMPARISONS = {"==": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


class Statement(NamedTuple):
    """What the answer of a scan needs to know of its statement."""

    form: str
    variables: list[str]
    sides: list[range]
    header_notes: list[Any]
    """The encoded note that each header would get."""
    is_open: bool = False
    comparison: str | None = None


@dataclass
class _Hits:
    """The proven hits of a scan, or the probable ones."""

    count: int = 0
    listed: list[Point] = field(default_factory=list)

    def add(self, count: int, listed: list[Any], listed_max: int) -> None:
        self.count += count
        self.listed += map(point_of, listed[: listed_max - len(self.listed)])

    def written(self, *, is_cut: bool) -> str:
        dots = ", …" if is_cut or len(self.listed) < self.count else ""
        return ", ".join(map(bare, self.listed)) + dots


@dataclass
class _Gaps:
    """What is not known of some points."""

    refusal: list[Any] | None = None
    """The first refused point, and its refusal."""
    has_missing_task: bool = False
    unsettled: list[Any] | None = None
    """The number of unsettled points, the first with the weakest reason, and that reason."""

    def add(self, block: Block) -> None:
        self.refusal = self.refusal or (block.end or {}).get("Refused")
        self.unsettled = unsettled_of([block._replace(unsettled=self.unsettled), block])

    @property
    def is_partial(self) -> bool:
        """Whether some points were not evaluated."""
        return self.refusal is not None or self.has_missing_task


class ScanJoin:
    """The blocks of a scan so far."""

    def __init__(self, statement: Statement, keys: Keys) -> None:
        """Begin without a block."""
        self.statement = statement
        self._keys = keys
        self._ends_at_last_hit = statement.form == "find" and statement.is_open
        self._blocks: list[Block] = []
        self._gaps = _Gaps()
        self._counterexample: Point | None = None
        self._proven = _Hits()
        self._probable = _Hits()
        self._later_notes: list[str] = []
        """What looking on after a refusal adds to the answer."""
        self._roundings: list[Block] = []
        """The blocks of the floor and the ceiling of the compared value."""
        self._rounding_gaps = _Gaps()
        self._rounding_notes: list[str] = []

    @property
    def has_ended(self) -> bool:
        """Whether no later point counts."""
        is_refused = self._gaps.refusal is not None and self._keys.answers >= _REFUSAL_ENDS_SINCE
        return self._counterexample is not None or is_refused or self._has_last_hit

    @property
    def _has_last_hit(self) -> bool:
        return self._ends_at_last_hit and self._all_hits >= self._keys.hits

    @property
    def _all_hits(self) -> int:
        return self._proven.count + self._probable.count

    @property
    def _is_only_probable(self) -> bool:
        return self._gaps.unsettled is not None and self._gaps.unsettled[0] == self._probable.count

    @property
    def _lacks_only_proofs(self) -> bool:
        return self._is_only_probable and not self._gaps.is_partial

    def add_missing(self) -> None:
        """Note that a task has no outcome."""
        self._gaps.has_missing_task = True

    def add(self, block: Block) -> None:
        """Take the next block of the scan's points."""
        if self.has_ended:
            return
        self._blocks.append(block)
        self._gaps.add(block)
        if block.end and "Counterexample" in block.end:
            self._counterexample = point_of(block.end["Counterexample"])
        self._proven.add(block.hits, block.listed, self._keys.hits)
        self._probable.add(block.probable_hits, block.probable_listed, self._keys.hits)
        if self._has_last_hit:
            self._forget_after_last_hit()

    def _forget_after_last_hit(self) -> None:
        is_only_probable = self._is_only_probable
        while len(self._proven.listed) + len(self._probable.listed) > self._keys.hits:
            later = self._proven if self._proven.listed[-1:] > self._probable.listed[-1:] else self._probable
            later.listed.pop()
        for hits in (self._proven, self._probable):
            hits.count = len(hits.listed)
        self._gaps.refusal = None
        if is_only_probable:
            # The answer lists these points, so no gap names the first.
            self._gaps.unsettled = [self._probable.count, [], "ProbablePrime"] if self._probable.count else None

    def add_rounding(self, block: Block, header_notes: list[Any]) -> None:
        """Take the block of the compared value's floor, and then that of its ceiling."""
        self._roundings.append(block)
        self._rounding_gaps.add(block)
        if block.end is None:
            self._rounding_notes = coverage_notes(block.coverage, header_notes)

    def add_later_end(self, end: dict[str, Any]) -> None:
        """Take the end of the task that has looked on after a refusal."""
        if "Counterexample" in end:
            self._counterexample = point_of(end["Counterexample"])
            gap = self._gap()
            self._later_notes = [gap.text] if gap else []
        else:
            self._later_notes = [refusal_text(end["Refused"][1])]

    def answer(self) -> Answer:
        """Return the answer with all its notes."""
        match self.statement.form:
            case "find":
                answer = self._found()
            case "for" | "all" | "exists" | "first":
                answer = self._searched().noted(*self._later_notes)
            case _:
                answer = self._reduced()
        # A header may have values at the points that were not evaluated.
        header_notes = [] if self._gaps.is_partial else self.statement.header_notes
        notes = [note for note in coverage_notes(coverage_of(self._blocks), header_notes) if note not in self._rounding_notes]
        return answer.noted(*notes, *self._rounding_notes)

    def _name(self, point: Point) -> str:
        variables = self.statement.variables
        return bare(point) if len(variables) == 1 else named(variables, point)

    def _gap(self) -> Answer | None:
        return self._worst(self._gaps, names_point=True)

    def _worst(self, gaps: _Gaps, *, names_point: bool) -> Answer | None:
        def place(point: list[bytes]) -> str:
            return f" (at {self._name(point_of(point))})" if point and names_point else ""

        if gaps.refusal is not None:
            point, refusal = gaps.refusal
            return refused(refusal_text(refusal), place(point))
        if gaps.has_missing_task:
            return UNDECIDED
        if gaps.unsettled is not None:
            _, point, reason = gaps.unsettled
            return unsettled_answer(reason, self._keys.agree_digits).followed_by(place(point))
        return None

    def _searched(self) -> Answer:
        """Answer a form that one point decides."""
        form = self.statement.form
        point = self._counterexample
        gap = self._gap()
        if point is None:
            return gap or {"exists": FALSE, "first": refused(TEMPLATES["no-hit"])}.get(form, TRUE)
        match form:
            case "for":
                return counterexample(self._name(point), is_smallest=gap is None)
            case "all":
                return FALSE.noted(counterexample_of_all(named(self.statement.variables, point), is_smallest=gap is None))
            case "exists":
                return TRUE
        return gap.noted(f"the first proven hit is {self._name(point)}") if gap else Answer(Kind.VALUE, str(point[0]))

    def _shares(self) -> str:
        return f"{self._proven.count:,} proven, {self._probable.count:,} probable"

    def _partial_count(self) -> str:
        probable = f", {self._probable.count:,} probable" if self._probable.count else ""
        unsettled = f"; {counted(self._gaps.unsettled[0], 'value')} not settled" if self._gaps.unsettled else ""
        return f"{counted(self._proven.count, 'hit')} proven{probable}, and there may be more{unsettled}"

    def _found(self) -> Answer:
        gap = self._gap()
        if gap and not self._lacks_only_proofs:
            for name, hits in (("proven", self._proven), ("probable", self._probable)):
                if hits.listed:
                    gap = gap.followed_by(f"; {name} hits: {hits.written(is_cut=True)}")
            return gap.noted(self._partial_count())
        proven = self._proven.written(is_cut=self._ends_at_last_hit)
        probable = self._probable.written(is_cut=self._ends_at_last_hit)
        if self._probable.count:
            answer = Answer(Kind.PROBABLE, f"{proven}; probably also {probable}" if self._proven.count else f"probably {probable}")
        else:
            answer = Answer(Kind.VALUE, proven if self._proven.count else "none")
        return answer.noted(self._count_note())

    def _count_note(self) -> str:
        hits = counted(self._all_hits, "hit")
        shares = f" ({self._shares()})" if self._probable.count else ""
        listed = len(self._proven.listed) + len(self._probable.listed)
        if self._ends_at_last_hit:
            return f"the search has ended after {hits}{shares}, and the key `hits` allows more"
        if listed < self._all_hits:
            return f"{hits} in all{shares}; the answer lists {listed:,}, and the key `hits` allows more"
        return f"{hits} in all{shares}"

    def _reduced(self) -> Answer:
        form = self.statement.form
        comparison = self.statement.comparison
        if self._lacks_only_proofs and comparison is None:
            return Answer(Kind.PROBABLE, f"probably {self._all_hits} ({self._shares()})")
        if gap := self._gap():
            return gap.noted(self._partial_count()) if form == "count" else gap
        values = [self._proven.count] if form == "count" else integers_of(self._blocks)
        if not values and form in ("min", "max"):
            return refused(f"`{form}` of an empty range is not defined")
        total = integer_total(form, values, _PRODUCT_BITS_MAX)
        if total is None:
            return refused(f"the product has more than the limit of {_PRODUCT_BITS_MAX} bits; make the numbers smaller")
        text = _integer_text(total, self._keys.agree_digits)
        return Answer(Kind.VALUE, text) if comparison is None else self._compared(total, comparison, f"the {_NOUNS[form]} is {text}")

    def _compared(self, total: int, comparison: str, told: str) -> Answer:
        if gap := self._worst(self._rounding_gaps, names_point=False):
            return gap.noted(told)
        match integers_of(self._roundings):
            case [floor, ceiling] if ceiling - floor in (0, 1):
                holds = _COMPARISONS[comparison](total, floor if total > floor else ceiling)
                return TRUE if holds else FALSE.followed_by(f" ({told})")
        return UNDECIDED.noted(told)


def _integer_text(value: int, leading_digits: int) -> str:
    """Write an integer in full, or a long one as in `1.23…e1500`."""
    sign = "-" if value < 0 else ""
    digits_min = max(value.bit_length() - 1, 0) * _DIGITS_PER_GIGABIT // 10**9 + 1
    # The quotient keeps more digits than any answer shows.
    dropped = max(digits_min - _DIGITS_MAX - 1, 0)
    digits = str((abs(value) >> dropped) // 5**dropped)
    if len(digits) <= _DIGITS_MAX:
        return sign + digits
    return f"{sign}{digits[0]}.{digits[1 : min(leading_digits, _DIGITS_MAX)]}…e{dropped + len(digits) - 1}"
