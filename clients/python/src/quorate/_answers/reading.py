"""What the text of an answer means. Nothing here returns a truth, a number or a list that the text does not settle."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import cached_property
from typing import Union

from .._display import shortened, visible
from .._errors import AnswerError, OtherKindError
from .reals import EXPONENT_MAX, Accuracy, Number, Real

#: The value of a `find`'s variable, or those of its variables.
Hit = Union[int, tuple[int, ...]]
PlainNumber = Union[int, float, complex, Fraction, Decimal]

UNDECIDED = "undecided"
#: The answers to statements whose sides could not be told apart.
_SIDES = ("agrees to ", "both sides ")
#: Finds the answers that may be presumed.
MAY_BE_PRESUMED = re.compile("^(agrees to |probably )", re.MULTILINE)
#: The length of an expression or an answer within a message.
_QUOTED_CHARACTERS = 160
#: Advice repeats an expression of up to this length.
_ADVISED_CHARACTERS = 500
#: A job of decimals takes a constant with at most so many digits before the point.
_WHOLE_DIGITS_MAX = 1_000_000
_FIND = re.compile(r"\bfind\s+\w+\s+in\b")
_LIST = r"[-0-9(), ]+"
_HITS = re.compile(f"none|{_LIST}…?")
_PROVEN_HITS = re.compile(f"(?:^|; proven hits: )({_LIST})")
_PROBABLE_HITS = re.compile(f"(?:^probably |; probably also |; probable hits: )({_LIST})")
_POINT = re.compile(r"\([^)]*\)|-?[0-9]+")
_PLACE = re.compile(r" \(at [^)]*\)")


class Kind(Enum):
    TRUE = "true"
    FALSE = "false"
    #: Not proven, but it counts as true: an equation that agrees to all digits that were asked for, or a probable prime.
    PRESUMED = "presumed"
    UNDECIDED = "undecided"
    REFUSED = "refused"
    NUMBER = "number"
    HITS = "hits"


_CONCLUSION_KINDS = {Kind.TRUE: "holds", Kind.FALSE: "does_not_hold", Kind.UNDECIDED: "undecided", Kind.REFUSED: "partly_failed"}


def hit_of(text: str) -> Hit:
    return tuple(map(int, text.strip("()").split(","))) if text.startswith("(") else int(text)


def _quoted(text: str) -> str:
    return f"`{visible(shortened(text, _QUOTED_CHARACTERS))}`"


@dataclass
class Reading:
    """It never changes. It is not frozen only because a table makes a million of them."""

    expression: str
    #: The answer, as value.txt has it.
    text: str
    notes: tuple[str, ...] = ()
    #: The gateway decides this.
    is_presumed: bool = False
    #: The gateway's words to lead with, if it has sent them.
    given_lead: str | None = None
    #: The gateway's reason why the answer is undecided, if it has sent one.
    given_reason: str | None = None
    #: Whether the expression has all its definitions. A line of a file may use those of earlier lines.
    stands_alone: bool = False
    #: Stands for the number in `text`, if that has another form.
    given_number: Number | None = None

    @property
    def _is_find(self) -> bool:
        """The text of a single hit is that of a number."""
        return "find" in self.expression and _FIND.search(self.expression) is not None

    @cached_property
    def _number(self) -> Number | None:
        return self.given_number or (None if self._is_find else Number.of(self.text))

    @property
    def kind(self) -> Kind:
        text = self.text
        if text == "true":
            return Kind.TRUE
        if text.startswith("false"):
            return Kind.FALSE
        if text.startswith("refused"):
            return Kind.REFUSED
        if self._is_find:
            return Kind.HITS if _HITS.fullmatch(text) else Kind.UNDECIDED
        if text.isdigit() or self._number is not None:
            return Kind.NUMBER
        return Kind.PRESUMED if self.is_presumed else Kind.UNDECIDED

    @property
    def conclusion_kind(self) -> str:
        """It chooses the colour. A presumed statement is no warning."""
        return _CONCLUSION_KINDS.get(self.kind, "value")

    @property
    def lead(self) -> str:
        """The answer for people. Only an equation is said to agree, and only the gateway knows which statement is one."""
        if self.kind is not Kind.UNDECIDED:
            return self.text
        if self.given_lead is not None:
            return self.given_lead
        return UNDECIDED if self.text.startswith((*_SIDES, "probably prime")) else self.text

    @property
    def caveat(self) -> str | None:
        """Why the answer is no proof."""
        if self.kind is Kind.PRESUMED:
            return "this is not proven, but counts as true"
        if self.kind is not Kind.UNDECIDED:
            return None
        if self.given_reason is not None:
            return self.given_reason
        if self.text.startswith(_SIDES):
            place = _PLACE.search(self.text)
            return f"the sides of a comparison could not be told apart{place[0] if place else ''}, which proves nothing"
        return "it depends on a prime that is only probable" if "probably " in self.text else "the vote accepted no answer"

    @property
    def is_proven(self) -> bool:
        if self._number is not None:
            return all(part.accuracy is not Accuracy.ROUNDED for part in self._number.parts)
        return self.kind is Kind.TRUE or (self.kind is Kind.HITS and not self.text.endswith("…"))

    def _error(self, why: str, kind: type[AnswerError] = AnswerError) -> AnswerError:
        return kind(f"{_quoted(self.expression)} is {_quoted(self.lead)}, {why}")

    def demand_answer(self) -> None:
        """Raises if it is refused or undecided."""
        if self.kind is Kind.REFUSED:
            raise AnswerError(f"{_quoted(self.expression)} was {visible(self.text)}")
        if self.kind is Kind.UNDECIDED:
            lead = "" if self.lead == UNDECIDED else f" ({_quoted(self.lead)})"
            hits = "; `proven_hits` and `probable_hits` have what is known" if self._is_find else ""
            raise AnswerError(f"{_quoted(self.expression)} is undecided{lead}: {visible(str(self.caveat))}{hits}")

    def truth(self) -> bool:
        self.demand_answer()
        if self._number is None:
            return self.kind is not Kind.FALSE and self.text != "none"
        is_zero = all(part.shows_zero for part in self._number.parts)
        if is_zero and not self._number.is_exact:
            raise self._error("which could not be told from zero, so it is neither true nor false")
        return not is_zero

    def number(self) -> Number:
        self.demand_answer()
        if self._number is None:
            raise self._error("which is a list; `hits` has it" if self._is_find else "which is no number", OtherKindError)
        return self._number

    def real(self) -> Real:
        number = self.number()
        if not number.is_real:
            raise self._error("which is complex; `complex`, mpmath's `mpc` and SymPy's `S` take it")
        return number.real

    def _abbreviated(self) -> AnswerError:
        real = self.real()
        exponent = real.last_exponent + real.significant_digits - 1
        if exponent < _WHOLE_DIGITS_MAX:
            advice = f"`int(cluster.digits({self._as_argument('{}')}, 1))` gives all digits before the point"
        else:
            scaled = self._as_argument(f"({{}}) / 10^{exponent}")
            advice = f"`cluster.digits({scaled}, {exponent}).value.replace('.', '')` gives all digits before the point"
        return self._error(f"which is abbreviated; {advice}{self._about_definitions()}")

    def _as_argument(self, form: str) -> str:
        """The expression in a form, as code."""
        if len(self.expression) <= _ADVISED_CHARACTERS:
            return repr(form.format(self.expression))
        return "EXPRESSION" if form == "{}" else f"f{form.format('{EXPRESSION}')!r}"

    def _about_definitions(self) -> str:
        return "" if self.stands_alone else ", if any definitions that it uses stand in front"

    def _rounded(self) -> AnswerError:
        return self._error("so it may lie just above or below that round number; `float`, mpmath and SymPy take it as an approximation")

    def integer(self) -> int:
        real = self.real()
        whole = real.whole_part()
        if whole is None:
            raise self._rounded() if real.accuracy is Accuracy.ROUNDED else self._abbreviated()
        return whole

    def _with_own_digits(self) -> Real:
        """A real number whose digits are proven, and reach the point."""
        real = self.real()
        if real.accuracy is Accuracy.ROUNDED:
            raise self._rounded()
        if real.accuracy is Accuracy.TRUNCATED and real.last_exponent > 0:
            raise self._abbreviated()
        return real

    @cached_property
    def fraction(self) -> Fraction:
        real = self._with_own_digits()
        if "e" in real.text and real.last_exponent < -EXPONENT_MAX:
            raise self._error("which is too small for a fraction; mpmath and SymPy take it")
        return real.fraction()

    def float_of(self, part: Real) -> float:
        nearest = part.nearest_float()
        if math.isinf(nearest) or (nearest == 0 and not part.shows_zero):
            raise self._error("which is beyond the range of a float; mpmath and SymPy take it")
        return nearest

    def value(self) -> bool | int | Fraction | Decimal | list[Hit]:
        if self._is_find:
            return self.hits()
        if self._number is None:
            return self.truth()
        real = self._with_own_digits()
        return real.exact() if real.accuracy is Accuracy.EXACT else Decimal(real.text)

    def equals(self, other: PlainNumber | list[Hit]) -> bool:
        """Raises if the answer leaves that open."""
        self.demand_answer()
        if isinstance(other, list):
            return self._is_find and self.hits() == other
        if self._number is None:
            return not self._is_find and self.truth() == other
        findings = (self._number.real.equals(other.real), self._number.imaginary.equals(other.imag))
        if False not in findings and None in findings:
            raise self._error("and these digits do not say whether it equals that number; ask the cluster for the equation")
        return False not in findings

    def _listed(self, pattern: re.Pattern[str]) -> list[Hit]:
        if not self._is_find:
            raise OtherKindError(f"{_quoted(self.expression)} is no `find`, so it has no hits")
        found = pattern.search(self.text)
        return list(map(hit_of, _POINT.findall(found[1]))) if found else []

    def proven_hits(self) -> list[Hit]:
        return self._listed(_PROVEN_HITS)

    def probable_hits(self) -> list[Hit]:
        return self._listed(_PROBABLE_HITS)

    def hits(self) -> list[Hit]:
        hits = self.proven_hits()
        self.demand_answer()
        if not self.is_proven:
            notes = f" ({visible('; '.join(self.notes))})" if self.notes else ""
            more = f"`cluster.check([{self._as_argument('{}')}], hits=N)[0].hits` lists up to N"
            advice = f"`proven_hits` has these, and {more}{self._about_definitions()}"
            raise AnswerError(f"the list of {_quoted(self.expression)} is cut off after {len(hits):,} hits{notes}; {advice}")
        return hits

    @property
    def remarks(self) -> list[str]:
        return [*filter(None, [self.caveat]), *(f"note: {note}" for note in self.notes)]

    def summary(self, characters_max: int) -> str:
        """One line, which begins with the lead."""
        lead, _, reason = self.lead.partition(": ") if self.kind is Kind.REFUSED else (self.lead, "", "")
        statement = f"{shortened(lead, characters_max)}: `{shortened(self.expression, characters_max)}`"
        return visible("; ".join([statement, *filter(None, [reason]), *self.remarks]))


def joint_truth(readings: Sequence[Reading]) -> bool:
    """Of several answers: whether all statements among them hold. A false one decides, whatever the others are."""
    if len(readings) <= 1:
        return any(reading.truth() for reading in readings)
    if any(reading.kind is Kind.FALSE for reading in readings):
        return False
    for reading in readings:
        reading.demand_answer()
    return True


def are_proven(readings: Iterable[Reading]) -> bool:
    return {reading.is_proven for reading in readings} == {True}
