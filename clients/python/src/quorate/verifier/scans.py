"""Which statements are scans, and how they are cut into tasks."""

import math
import re
from typing import NamedTuple

from .constants import Folded, Unknown, fold, is_integer, values_of
from .encoding import Fault, demand
from .grammar import Head, Parser, Term, Unanswerable, Variable
from .series import Task, wide
from .tokens import require

TASKS_MAX = 10**7
"""This verifier holds all tasks in memory."""
_SIZES_MIN = {"count": 1, "sum": 1 << 14, "min": 1 << 14, "max": 1 << 14, "product": 1 << 22}
_TASK_POSITIONS_MAX = 1 << 40
_LONG_SCAN_TASKS = 200
_CROWDED_JOB_TASKS = 1 << 20


class Keys(NamedTuple):
    """The keys of a job that its scans depend on."""

    agree_digits: int
    work: int
    hits: int
    tasks: int | None


class Scan(NamedTuple):
    """A statement that a cluster shares."""

    sides: list[range]
    is_find: bool = False
    roundings: tuple[str, ...] = ()
    """The statements for the floor and the ceiling of the value that it is compared with."""


def scan_of(text: str) -> Scan | None:
    """Read a statement, and return it as a scan if it is one."""
    parser = Parser(text, {})
    head = parser.head()
    known: list[Folded] = []
    for constant in head.constants:
        known.append(fold(constant, known))
    check_bounds(head.header, known)
    body = parser.body(head)
    if head.search:
        return Scan(_box(head.header, known), is_find=head.search == "find")
    if body.sides is None:
        sides = _shared_box(body, head, known)
        return Scan(sides) if sides else None
    left, right = body.sides
    for reducer, value in ((left, right), (right, left)):
        if sides := _shared_box(reducer.term, head, known):
            name = "_" * (1 + max(map(len, re.findall("_*", value.text))))
            texts = (f"{head.definitions}sum({name} in 0..=0: {rounding}({value.text}))" for rounding in ("floor", "ceil"))
            return Scan(sides, roundings=tuple(texts))
    return None


def check_bounds(header: list[Variable], known: list[Folded]) -> None:
    """Refuse a `for` or a `find` with a constant bound that is too large, or with an empty constant range."""
    bounds = [bound for variable in header for bound in (variable.first, variable.end)]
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


def _shared_box(term: Term, head: Head, known: list[Folded]) -> list[range]:
    """Return the sides of the box if the term is a reducer that a cluster shares, and none otherwise."""
    if term.is_truth or len(term.steps) != 1 or term.steps[0].name != "reducer":
        return []
    name, header, body = term.steps[0].detail
    sides = _box(header, known)
    size = _size(header, known)
    is_one_term = name == "sum" and size == 1 and len(sides) == len(header)
    is_large = size >= _SIZES_MIN[name] or is_one_term
    is_integral = name == "count" or is_integer(body, header, head.constants, known)
    return sides if is_large and is_integral and not _has_empty_range(header, known) else []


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


def _is_scan(text: str) -> bool:
    try:
        return scan_of(text) is not None
    except (Unanswerable, Fault):
        return False


def scan_tasks(text: str, scan: Scan, keys: Keys, earlier_tasks: int) -> list[Task]:
    """Make the tasks of a scan, without their version. There are none if its compared value cannot be rounded."""
    positions = math.prod(side.stop - side.start for side in scan.sides)
    words = re.findall(r"\w+", text, re.ASCII)
    has_inner_ranges = words.count("in") > len(scan.sides)
    has_loops = has_inner_ranges or "iterate" in words or "steps" in words
    if keys.tasks is not None:
        wanted = keys.tasks
    elif earlier_tasks >= _CROWDED_JOB_TASKS:
        wanted = 1
    else:
        length = 1 << 10 if has_inner_ranges else 1 << 18
        least = 16 if has_loops else 1
        wanted = min(max(-(-positions * keys.work // length), least), _LONG_SCAN_TASKS)
    wanted = max(wanted, -(-positions // _TASK_POSITIONS_MAX))
    demand(earlier_tasks + min(wanted, positions) <= TASKS_MAX, f"this verifier takes at most {TASKS_MAX} tasks")
    if not all(map(_is_scan, scan.roundings)):
        return []
    length = -(-positions // wanted)
    parts = [(text, first, min(first + length, positions) - 1) for first in range(0, positions, length)]
    parts += [(rounding, 0, 0) for rounding in scan.roundings]
    hits = keys.hits if scan.is_find else 0
    return [{"Scan": [keys.agree_digits, part, wide(first), wide(last), keys.work, hits]} for part, first, last in parts]
