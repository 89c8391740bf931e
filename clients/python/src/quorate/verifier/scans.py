"""Which statements are scans, and how they are cut into tasks."""

import math
import re
from typing import NamedTuple

from .constants import Folded, Unknown, fold, is_integer, values_of
from .encoding import Fault, demand
from .grammar import (
    ANALYSIS,
    STOPPING_REDUCERS,
    Dialect,
    Head,
    Parser,
    Reducer,
    Term,
    Unanswerable,
    Variable,
)
from .scan_words import ValueCost, has_long_tests, may_be_sieved, value_cost
from .series import Task, wide
from .tokens import require

TASKS_MAX = 10**7
"""This verifier holds all tasks in memory."""
TASK_POSITIONS_MAX = 1 << 40
LONG_SCAN_TASKS = 200
NEAR_POSITIONS_MAX = LONG_SCAN_TASKS * TASK_POSITIONS_MAX
"""A longer search that one point may decide grows in stages."""
_COUNTED_POSITIONS_MAX = 1 << 60
_SIZES_MIN = {"count": 1, "product": 1 << 22, **dict.fromkeys(["sum", "min", "max", *STOPPING_REDUCERS], 1 << 14)}
_POSITION_POINTS_MAX = 1 << 20
_SMALL_VALUE_MAX = 1 << 12
_CROWDED_JOB_TASKS = 1 << 20
CUT_BY_WORK_SINCE = 10
"""The first version of answers in which the work of a long scan decides its tasks."""
_MEASURED_EXPRESSIONS_MAX = 256
_SHORT_POINTS_MAX = 1 << 30
_COSTLY_TASKS = 32
_COSTLY_POSITIONS_MIN = 128
_COSTLY_POSITIONS_MAX = 1 << 14
_MIRRORED = str.maketrans("<>", "><")


class Keys(NamedTuple):
    """The keys of a job that its scans depend on."""

    agree_digits: int
    work: int
    hits: int
    tasks: int | None
    dialect: Dialect
    answers: int
    """The version of answers."""


class Place(NamedTuple):
    """What a job has before one of its lines."""

    earlier_tasks: int
    earlier_expressions: int


class Scan(NamedTuple):
    """A statement that is cut into tasks from its text alone."""

    sides: list[range]
    form: str
    """`for`, `find`, or the name of its reducer."""
    variables: list[str]
    size: float
    """An estimate of its number of points."""
    roundings: tuple[str, ...] = ()
    """The statements for the floor and the ceiling of the value that it is compared with."""
    comparison: str | None = None
    """The sign of that comparison, with the reducer on the left."""
    reducer_side: int | None = None
    """0 if the reducer is written on the left of that comparison, and 1 if on the right."""


def scan_of(text: str, dialect: Dialect) -> Scan | None:
    """Read a statement, and return it as a scan if it is one."""
    parser = Parser(text, {}, dialect)
    head = parser.head()
    known: list[Folded] = []
    for constant in head.constants:
        known.append(fold(constant, known))
    has_far_ends = dialect >= Dialect.NINTH
    check_bounds(head.header, known, has_far_ends=has_far_ends)
    body = parser.body(head)
    has_searches = dialect >= Dialect.SEARCHES
    if has_searches and head.reducers - {ANALYSIS}:
        return None
    if head.search:
        sides = _box(head.header, known)
        if has_far_ends and _positions(sides) > (NEAR_POSITIONS_MAX if head.search == "for" else _COUNTED_POSITIONS_MAX):
            return None
        is_static = not has_searches or _is_static(head.header, parser.reducers(), known)
        return Scan(sides, head.search, [variable.name for variable in head.header], _size(head.header, known)) if is_static else None
    if body.sides is None:
        return _shared_reducer(body, head, known, has_searches=has_searches)
    left, right = body.sides
    (sign,) = body.steps[0].detail.signs
    for side, (reducer, value) in enumerate(((left, right), (right, left))):
        if (has_searches and value.reducers | head.reducers) or _reducer_of(reducer.term, "first"):
            continue
        if scan := _shared_reducer(reducer.term, head, known, has_searches=has_searches):
            name = "_" * (1 + max(map(len, re.findall("_*", value.text))))
            texts = (f"{head.definitions}sum({name} in 0..=0: {rounding}({value.text}))" for rounding in ("floor", "ceil"))
            return scan._replace(roundings=tuple(texts), comparison=sign.translate(_MIRRORED) if side else sign, reducer_side=side)
    return None


def is_whole_reducer(text: str, name: str, dialect: Dialect) -> bool:
    """Say whether the first header of a statement is that of a reducer of this name, which is all of the statement."""
    parser = Parser(text, {}, dialect)
    head = parser.head()
    return not head.search and not head.reducers and _reducer_of(parser.body(head), name) is not None


def is_whole_statement(text: str, form: str, variables: list[str], dialect: Dialect) -> bool:
    """Say whether a statement is a `for`, a `find` or a whole reducer, of this form and with these variables."""
    parser = Parser(text, {}, dialect)
    head = parser.head()
    reducer = _reducer_of(parser.body(head), *(_SIZES_MIN if dialect >= Dialect.TENTH else ["count"]))
    own_form, header = (reducer.name, reducer.header) if reducer else (head.search, head.header)
    return own_form == form and [variable.name for variable in header if not variable.is_carried] == variables


def has_end(text: str, dialect: Dialect) -> bool:
    """Say whether each range in the header of a `for` has an end."""
    return all(variable.end or not variable.first for variable in Parser(text, {}, dialect).head().header)


def check_bounds(header: list[Variable], known: list[Folded], *, has_far_ends: bool = False) -> None:
    """Refuse a `for` or a `find` with a constant bound that is too large, or with an empty constant range."""
    bounds = [bound for variable in header for bound in (variable.first, None if has_far_ends else variable.end) if bound]
    require(all(fold(bound, known) != Unknown.OVERFLOW for bound in bounds))
    require(not _has_empty_range(header, known))


def _has_empty_range(header: list[Variable], known: list[Folded]) -> bool:
    return any(values is not None and not values for values in (values_of(variable, known) for variable in header))


def _box(header: list[Variable], known: list[Folded]) -> list[range]:
    sides = []
    for variable in header:
        values = values_of(variable, known)
        if not values:
            break
        sides.append(values)
    return sides


def _positions(sides: list[range]) -> int:
    return math.prod(side.stop - side.start for side in sides)


def _reducer_of(term: Term, *names: str) -> Reducer | None:
    """Return the reducer that is the whole term, if it has one of these names."""
    detail = term.steps[0].detail if len(term.steps) == 1 else None
    return detail if isinstance(detail, Reducer) and detail.name in names else None


def _shared_reducer(term: Term, head: Head, known: list[Folded], *, has_searches: bool) -> Scan | None:
    """Return the scan if the term is a reducer that is cut from the text."""
    reducer = _reducer_of(term, *_SIZES_MIN)
    if reducer is None or (reducer.name in STOPPING_REDUCERS and not has_searches):
        return None
    name, header, body, inner = reducer
    sides = _box(header, known)
    size = _size(header, known)
    is_one_term = name == "sum" and size == 1 and len(sides) == len(header)
    is_shared = (
        (size >= _SIZES_MIN[name] or is_one_term)
        and not _has_empty_range(header, known)
        and (not has_searches or _is_static(header, inner, known))
        and (name not in STOPPING_REDUCERS or _positions(sides) <= NEAR_POSITIONS_MAX)
        and (body.is_truth or is_integer(body, header, head.constants, known))
    )
    return Scan(sides, name, [variable.name for variable in header], size) if is_shared and sides else None


def _is_static(header: list[Variable], inner: frozenset[str], known: list[Folded]) -> bool:
    """Say whether versions from 7 on cut a statement from its text. `inner` names the reducers in its header and body."""
    sides = _box(header, known)
    is_complete = len(sides) == len(header)
    # An estimate stops at the greatest number of 128 bits.
    size = min(_size(header, known), (1 << 128) - 1)
    is_fine = bool(sides) and size <= _positions(sides) * _POSITION_POINTS_MAX
    is_small = is_complete and all(max(-side.start, side.stop - 1) <= _SMALL_VALUE_MAX for side in sides)
    is_closed = all(variable.end for variable in header)
    return is_closed and (is_complete or is_fine) and (is_small or inner.isdisjoint({"sum", "count"}))


def _size(header: list[Variable], known: list[Folded]) -> float:
    """Multiply the lengths of the ranges, with each earlier variable at the middle of its own."""
    size = 1
    for variable in header:
        values = values_of(variable, known)
        if values is None:
            return math.inf
        length = max(1, values.stop - values.start)
        size *= length
        known = [*known, values.start + (length - 1) // 2]
    return size


def _is_scan(text: str, dialect: Dialect) -> bool:
    try:
        return scan_of(text, dialect) is not None
    except (Unanswerable, Fault):
        return False


def _tasks_by_length(text: str, scan: Scan, weighted_positions: int, dialect: Dialect) -> int:
    def tasks_of(length: int) -> int:
        return -(-weighted_positions // length)

    words = re.findall(r"\w+", text, re.ASCII)
    if words.count("in") > len(scan.sides):
        return max(tasks_of(1 << 10), 16)
    if "iterate" in words or "steps" in words:
        return max(tasks_of(1 << 18), 16)
    if dialect >= Dialect.SEARCHES and may_be_sieved(words):
        return max(min(tasks_of(1 << 18), 16), tasks_of(1 << 26 if "is_prime" in words else 1 << 22))
    return tasks_of(1 << 18)


def _is_long(text: str, scan: Scan, keys: Keys) -> bool:
    """Say whether the workers measure a scan, and request it."""
    positions = _positions(scan.sides)
    weighted_positions = positions * keys.work
    is_much = (
        _tasks_by_length(text, scan, weighted_positions, keys.dialect) > LONG_SCAN_TASKS
        or scan.size > _SHORT_POINTS_MAX
        or (weighted_positions > _COSTLY_POSITIONS_MAX and value_cost(text) != ValueCost.LOW)
    )
    is_worth_measuring = (is_much and positions > LONG_SCAN_TASKS) or (positions > 1 and has_long_tests(text))
    return is_worth_measuring and scan.form != "product" and positions <= _COUNTED_POSITIONS_MAX


def scan_tasks(text: str, scan: Scan, keys: Keys, place: Place) -> list[Task]:
    """Make the tasks of a scan, without their version. There are none if it is long, or if its compared value cannot be rounded."""
    positions = _positions(scan.sides)
    earlier_tasks = place.earlier_tasks
    if keys.tasks is not None:
        wanted = keys.tasks
    elif earlier_tasks >= _CROWDED_JOB_TASKS:
        wanted = 1
    else:
        wanted = min(_tasks_by_length(text, scan, positions * keys.work, keys.dialect), LONG_SCAN_TASKS)
        if keys.answers >= CUT_BY_WORK_SINCE and place.earlier_expressions < _MEASURED_EXPRESSIONS_MAX:
            if _is_long(text, scan, keys):
                return []
            if positions * keys.work >= _COSTLY_POSITIONS_MIN and value_cost(text) == ValueCost.HIGH:
                wanted = max(wanted, _COSTLY_TASKS)
    wanted = max(wanted, -(-positions // TASK_POSITIONS_MAX))
    demand(earlier_tasks + min(wanted, positions) <= TASKS_MAX, f"this verifier takes at most {TASKS_MAX} tasks")
    if not all(_is_scan(rounding, keys.dialect) for rounding in scan.roundings):
        return []
    length = -(-positions // wanted)
    parts = [(text, first, min(first + length, positions) - 1) for first in range(0, positions, length)]
    parts += [(rounding, 0, 0) for rounding in scan.roundings]
    hits = keys.hits if scan.form == "find" else 0
    return [{"Scan": [keys.agree_digits, part, wide(first), wide(last), keys.work, hits]} for part, first, last in parts]
