"""Words an answer that proves nothing, so that it cannot mislead: only equations are said to agree.

An outcome does not say which comparison or test of its statement is open. So the statement's form must show that each part that
can be open is an equation or a test of a prime, and that the statement is true if all these parts are.
"""

import re
from enum import Flag, auto
from itertools import pairwise
from typing import NamedTuple

from .answers import PROBABLY_PRIME, Answer, Kind
from .constants import Class, Folded, Unknown, bounded_class, fold, with_variables
from .encoding import Fault
from .grammar import Dialect, Logic, Parser, Reducer, Step, Term, Unanswerable, Variable
from .scans import scan_of

_STEPS_MAX = 1 << 16
"""Calls can make a statement exponentially long, so a longer one counts as having any open part."""
_PROVEN_PRIME_MAX = 1 << 81
"""A test of a prime is always settled up to this number."""
_GROWING_STEPS = {"number", "variable", "+", "*", "^"}
_RATIONAL_STEPS = {"number", "negate", "+", "-", "*", "/"}
_AGREES = re.compile(r"agrees to (\d+) digits")


class _Open(Flag):
    """The parts of a truth that may be neither proven nor disproven."""

    NOTHING = 0
    EQUATION = auto()
    PRIME = auto()
    OTHER = auto()


class _Number(NamedTuple):
    """What the form of a term says of its value."""

    within: Class
    is_exact: bool
    magnitude_max: Folded


def led(answer: Answer, text: str, dialect: Dialect) -> Answer:
    """Return the answer to the statement `text` as a reader should see it."""
    if answer.kind == Kind.CLOSE:
        parts = _open_parts(text, dialect)
        if _Open.EQUATION in parts and _Open.OTHER not in parts:
            return answer.noted("this is not a proof: the sides may differ in a later digit")
        reason = _AGREES.sub(r"two sides share \1 digits and cannot be told apart", answer.text)
        return answer._replace(kind=Kind.UNDECIDED, text=f"undecided: {reason}")
    if answer.kind == Kind.PROBABLE:
        detail = answer.text.removeprefix(PROBABLY_PRIME.text)
        # A `find` or a `count` that lacks only proofs says itself which of its hits are probable.
        if detail == answer.text or _open_parts(text, dialect) in (_Open.PRIME, _Open.PRIME | _Open.EQUATION):
            return answer.noted("this is not a proof: a number has passed every quick test, but is not proven prime")
        return answer._replace(kind=Kind.UNDECIDED, text=f"undecided: it depends on a number that is not proven prime{detail}")
    return answer


def _open_parts(text: str, dialect: Dialect) -> _Open:
    try:
        parser = Parser(text, {}, dialect)
        head = parser.head()
        body = parser.body(head)
        scan = scan_of(text, dialect)
    except (Fault, Unanswerable):
        # Up to version 3 of answers, a statement may use names that this dialect reads otherwise.
        return _Open.OTHER
    size = body.size + sum(variable.filter.size for variable in head.header if variable.filter)
    if head.search == "find" or not body.is_truth or size > _STEPS_MAX:
        return _Open.OTHER
    # A shared reducer that is compared with a value answers with the open conditions within it.
    if scan and scan.comparison:
        return _Open.OTHER
    slots: list[_Number] = []
    for constant in head.constants:
        slots.append(_number(constant, slots))
    return _of_all(head.header, body, slots)


def _of_all(header: list[Variable], body: Term, slots: list[_Number]) -> _Open:
    """Return the open parts of a `for` or an `all`."""
    parts = _Open.NOTHING
    for variable in header:
        slots = [*slots, _variable(variable, slots)]
        if variable.filter:
            parts |= _unless_settled(_of_truth(variable.filter, slots))
    return parts | _of_truth(body, slots)


def _of_truth(truth: Term, slots: list[_Number]) -> _Open:
    """A condition of an `if` or within a number needs no look: if it is open, the statement is refused."""
    step = truth.steps[-1]
    match step.name, step.detail:
        case ("truth", Logic("chain", sides, signs)):
            return _of_chain(sides, signs, slots)
        case ("truth", Logic("and", operands)) | ("if", operands):
            return _of_each(operands, slots)
        case ("truth", Logic(_, operands)):
            return _unless_settled(_of_each(operands, slots))
        case ("is_prime", _):
            magnitude = _magnitude_max(truth.steps[:-1], slots)
            return _Open.NOTHING if isinstance(magnitude, int) and magnitude <= _PROVEN_PRIME_MAX else _Open.PRIME
        case ("is_square" | "is_power", _):
            return _Open.NOTHING
        case ("let", (value, body)):
            return _of_truth(body, [*slots, _number(value, slots)])
        case ("call", (function, arguments)):
            return _of_truth(function.body, slots[: function.captured] + [_number(argument, slots) for argument in arguments])
        case ("reducer", Reducer("all", header, body)):
            return _of_all(header, body, slots)
        case ("reducer", Reducer("exists", header, body)):
            return _unless_settled(_of_all(header, body, slots))
    return _Open.OTHER


def _of_each(truths: list[Term], slots: list[_Number]) -> _Open:
    parts = _Open.NOTHING
    for truth in truths:
        parts |= _of_truth(truth, slots)
    return parts


def _of_chain(sides: list[Term], signs: list[str], slots: list[_Number]) -> _Open:
    """Integers and fractions are compared exactly, so only other comparisons can be open."""
    parts = _Open.NOTHING
    for pair, sign in zip(pairwise(_number(side, slots).is_exact for side in sides), signs, strict=True):
        if not all(pair):
            parts |= _Open.EQUATION if sign == "==" else _Open.OTHER
    return parts


def _unless_settled(parts: _Open) -> _Open:
    return _Open.OTHER if parts else _Open.NOTHING


def _number(term: Term, slots: list[_Number]) -> _Number:
    within = bounded_class(term, [slot.within for slot in slots])
    is_fraction = all(slots[step.detail].is_exact if step.name == "variable" else step.name in _RATIONAL_STEPS for step in term.steps)
    return _Number(within, within != Class.REAL or is_fraction, _magnitude_max(term.steps, slots))


def _variable(variable: Variable, slots: list[_Number]) -> _Number:
    within = with_variables([variable], [slot.within for slot in slots], bounded_class)[-1]
    ends = [_magnitude_max(part.steps, slots) for part in variable.parts] if variable.end or variable.items else []
    known = [end for end in ends if isinstance(end, int)]
    return _Number(within, within != Class.REAL, max(known) if ends and known == ends else Unknown.NOT_CONSTANT)


def _magnitude_max(steps: list[Step], slots: list[_Number]) -> Folded:
    """Bound a term of sums, products and powers, by evaluating it without signs at the bounds of its variables."""
    unsigned = [step._replace(name="+") if step.name == "-" else step for step in steps if step.name != "negate"]
    if any(step.name not in _GROWING_STEPS for step in unsigned):
        return Unknown.NOT_CONSTANT
    return fold(Term(unsigned, len(unsigned)), [slot.magnitude_max for slot in slots])
