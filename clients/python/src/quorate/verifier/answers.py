"""An answer with its notes, and the words for the answers of a batch and of a range."""

from collections.abc import Iterable
from enum import Enum
from typing import Any, NamedTuple

from .encoding import NotCompared
from .line_stages import number_of
from .refusals import message_text
from .search import Outcome

_EMPTY_RANGE = "its range is empty, or nothing passes its filter"


class Kind(Enum):
    """What an answer claims."""

    TRUE = "true"
    FALSE = "false"
    VALUE = "computed"
    CLOSE = "with sides that were not told apart"
    PROBABLE = "resting on a probable prime"
    REFUSED = "refused"
    UNDECIDED = "undecided"


class Answer(NamedTuple):
    """The first column of a line of the value, and the notes in its third."""

    kind: Kind
    text: str
    notes: tuple[str, ...] = ()

    def noted(self, *notes: str) -> "Answer":
        """Append notes."""
        return self._replace(notes=(*self.notes, *notes))

    def followed_by(self, text: str) -> "Answer":
        """Append to the text."""
        return self._replace(text=self.text + text)


TRUE = Answer(Kind.TRUE, "true")
FALSE = Answer(Kind.FALSE, "false")
PROBABLY_PRIME = Answer(Kind.PROBABLE, "probably prime")
UNDECIDED = Answer(Kind.UNDECIDED, "undecided")


def refused(reason: str, place: str = "") -> Answer:
    """Write a refusal. `place` is empty, or as in ` (at 5)`."""
    return Answer(Kind.REFUSED, f"refused{place}: {reason}")


def refusal_text(refusal: list[Any]) -> str:
    """Write the message of an encoded refusal."""
    _, message = refusal
    return message_text(message)


def counterexample(point: str, *, is_smallest: bool) -> Answer:
    """Answer a false `for`."""
    if is_smallest:
        return FALSE.followed_by(f" (smallest counterexample {point})")
    return FALSE.followed_by(f" (counterexample {point}; not every smaller value is settled)")


def counterexample_of_all(point: str, *, is_smallest: bool) -> str:
    """Write the note beside a false `all`."""
    if is_smallest:
        return f"the smallest counterexample to `all` is {point}"
    return f"a counterexample to `all` is {point}; not every smaller value is settled"


def unsettled_answer(reason: object, agree_digits: int) -> Answer:
    """Say why a point is neither proven nor disproven."""
    match reason:
        case "SidesAgree":
            return _agrees(agree_digits)
        case "ProbablePrime":
            return PROBABLY_PRIME
        case {"FewerDigits": int(digits)} | {"WideDigits": int(digits)}:
            return _agrees(digits)
        case {"NearZero": int(exponent)}:
            return _near_zero(exponent)
    raise NotCompared("an unsettled point of an unknown form")


def _agrees(digits: int) -> Answer:
    return Answer(Kind.CLOSE, f"agrees to {digits} digits")


def _near_zero(exponent: int) -> Answer:
    return Answer(Kind.CLOSE, f"both sides are within 1e{exponent} of zero")


def batch_answer(answer: object) -> Answer:
    """Write an answer in the outcome of a batch, other than a request."""
    match answer:
        case {"Noted": [plain, list(notes)]}:
            return batch_answer(plain)._replace(notes=tuple(map(note_text, notes)))
        case {"True": _}:
            return TRUE
        case {"False": [int(digits), _]} if digits > 0:
            return FALSE.followed_by(f" (the sides part after {digits} significant digits)")
        case {"False": _}:
            return FALSE
        case {"FalseOfReducer": [str(noun), str(text), _]}:
            return FALSE.followed_by(f" (the {noun} is {text})")
        case {"Agrees": [int(digits), _]}:
            return _agrees(digits)
        case {"NearZero": [int(exponent), _]}:
            return _near_zero(exponent)
        case {"Value": [str(text), _]}:
            return Answer(Kind.VALUE, text)
        case {"Refused": list(refusal)}:
            return refused(refusal_text(refusal))
        case {"ProbablePrime": _}:
            return PROBABLY_PRIME
    raise NotCompared("an answer of an unknown form")


def note_text(note: object) -> str:
    """Write an encoded note."""
    match note:
        case {"NothingChecked": str(form)}:
            return f"`{form}` checked no value: {_EMPTY_RANGE}"
        case {"NoTerm": str(form)}:
            return f"`{form}` had no term: {_EMPTY_RANGE}"
        case {"FewDigits": int(digits)}:
            return f"proven to only {digits} of the digits asked for, because the bound on a tail falls too slowly"
        case "FractionRemainder":
            return (
                "`%` of a fraction is the real remainder, so `(1/2) % 7` is 1/2; "
                "for a congruence modulo m, write `a/b` as `a * powmod(b, -1, m)`"
            )
    raise NotCompared("a note of an unknown form")


def range_answer(outcomes: Iterable[Outcome]) -> Answer:
    """Combine the tasks of a range, which the versions 1 to 3 of answers have in place of a scan."""
    gaps: list[Answer] = []
    for outcome in outcomes:
        match (outcome or {}).get("Range"):
            case {"AllTrue": _}:
                pass
            case {"Counterexample": [value, _]}:
                return counterexample(str(number_of(value)), is_smallest=not gaps)
            case {"Unsettled": [value, digits, _]}:
                gaps.append(_agrees(digits).followed_by(f" (at {number_of(value)})"))
            case {"ProbablePrime": [value, _]}:
                gaps.append(PROBABLY_PRIME.followed_by(f" (at {number_of(value)})"))
            case {"Refused": [value, refusal]}:
                gaps.append(refused(refusal_text(refusal), f" (at {number_of(value)})"))
            case _:
                gaps.append(UNDECIDED)
    return gaps[0] if gaps else TRUE
