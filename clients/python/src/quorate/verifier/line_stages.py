"""The stages by which a list of expressions gets the scans that its lines request."""

import math
import re
from collections.abc import Generator
from typing import Any, NamedTuple

from .encoding import Fault, demand, encode
from .scans import (
    CUT_BY_WORK_SINCE,
    LONG_SCAN_TASKS,
    NEAR_POSITIONS_MAX,
    TASK_POSITIONS_MAX,
    Keys,
    has_end,
)
from .search import Outcome
from .series import Task, wide
from .totals import Block, added_sums, known_scan

LINE_STAGES_MAX = 4096
LOOKING_ON_SINCE = 9
"""The first version of answers in which a `for` looks on after a refusal."""
_FAR_ENDS_SINCE = 9
_STAGE_BYTES_MAX = 1 << 20
_STAGE_TASKS_MAX = 1 << 20
STEP_BYTES_MAX = 2 << 20
REQUESTS_MAX = 64
POSITIONS_MAX = 1 << 60
_SEARCH_POSITIONS_MAX = 1 << 64
_TASK_UNITS = 1 << 30
_INDEPENDENT_TASK_UNITS_MIN = 1 << 27
_TASK_UNITS_MAX = 1 << 38
_SQUARE_UNITS = 1 << 20
_SPREAD_TASKS_MAX = 1 << 14
_ORDERED_SHARES = 256
_FIRST_SEARCH_UNITS = 1 << 24
_SEARCH_TASKS_MIN = 8
_FIRST_FIND_POSITIONS = 64
_BLOCKS_MAX = 16

Action = dict[str, Any]
Steps = Generator[Action, list[Outcome], list[Block] | None]
"""Yields each step of a line, and gets the outcomes of that step's tasks."""


class LookingLine(NamedTuple):
    """A `for` that is cut from its text."""

    number: int
    tasks: range
    sides: list[range]


class Request(NamedTuple):
    """A scan that a line needs."""

    header: int | None
    captured: list[Any]
    sides: list[list[bytes]]
    hulls: int
    is_open: bool
    lead_in: bytes
    position_units: int
    summary: list[Any]

    @property
    def form(self) -> str:
        """The word with which the statement or the reducer begins."""
        return str(self.summary[0])

    @property
    def passes(self) -> str:
        """`Independent`, `RunningSums` or `InOrder`."""
        return str(self.summary[2])

    @property
    def box(self) -> list[range]:
        """The values of each side."""
        return [range(number_of(first), number_of(last) + 1) for first, last in self.sides]

    @property
    def positions(self) -> int:
        """The number of positions of its box."""
        return math.prod(side.stop - side.start for side in self.box)

    @property
    def is_too_long(self) -> bool:
        """Whether it is refused, because it has too many positions and needs them all."""
        return self.positions > POSITIONS_MAX and not self.may_end_early

    @property
    def may_end_early(self) -> bool:
        """Whether it ends at a counterexample, at its first hit, or once it has enough hits."""
        return self.form in ("for", "first", "exists", "all") or (self.form == "find" and self.is_open)


class Span(NamedTuple):
    """The positions of some tasks of a scan, which all have one length except the last."""

    request: Request
    first: int
    last: int
    length: int

    @classmethod
    def read(cls, fields: list[Any]) -> "Span":
        """Decode one."""
        request, first, last, length = fields
        span = cls(Request(*request), number_of(first), number_of(last), length)
        demand(span.first <= span.last < span.first + _STAGE_TASKS_MAX * length, "a stage has no tasks, or too many")
        return span

    def written(self) -> list[Any]:
        """Encode it."""
        return [list(self.request), wide(self.first), wide(self.last), self.length]

    def parts(self) -> list[range]:
        """Return the positions of each task."""
        return [range(start, min(start + self.length, self.last + 1)) for start in range(self.first, self.last + 1, self.length)]


def number_of(encoded: bytes) -> int:
    """Read a value or a position, which has 16 bytes."""
    return int.from_bytes(encoded, "big", signed=True)


def has_header(text: str) -> bool:
    """Say whether a text has the word `in`. No other may request a scan."""
    return re.search(r"\bin\b", text, re.ASCII) is not None


def step_tasks(action: Action, text: str, keys: Keys) -> list[Task]:
    """Make the tasks of one step of the line `text`."""
    answers = keys.answers
    match action:
        case {"Resume": known}:
            return [{"Expressions": [keys.agree_digits, [text], answers, keys.work, known]}]
        case {"LookOn": [request, first, last]}:
            requested: list[Any] | None = None if request is None else [request, {"Points": []}]
            return [{"Scan": [keys.agree_digits, text, first, last, keys.work, 0, answers, requested, True]}]
        case {"Terms": fields}:
            span = Span.read(fields)
            passes: list[Any] = ["Terms" for _ in span.parts()]
        case {"Points": [fields, starts]}:
            span = Span.read(fields)
            passes = [{"Points": start} for start in starts or [[] for _ in span.parts()]]
        case _:
            raise Fault("a stage has a step of an unknown kind")
    hits = keys.hits if span.request.form == "find" else 0
    return [
        {"Scan": [keys.agree_digits, text, wide(part[0]), wide(part[-1]), keys.work, hits, answers, [list(span.request), own]]}
        for part, own in zip(span.parts(), passes, strict=True)
    ]


def task_count(action: Action) -> int:
    """Count the tasks of a step."""
    if "Resume" in action or "LookOn" in action:
        return 1
    span = Span.read(action["Terms"] if "Terms" in action else action["Points"][0])
    return (span.last - span.first) // span.length + 1


def is_too_long(line: int, action: Action) -> bool:
    """Say whether a step has so many bytes that its line is refused instead."""
    return len(encode([line, action])) > STEP_BYTES_MAX


def steps_by_line(stages: list[tuple[int, Any]]) -> dict[int, list[tuple[Action, range]]]:
    """Return the recorded steps of each line, each with its tasks. Each of `stages` follows the number of its first task."""
    steps: dict[int, list[tuple[Action, range]]] = {}
    for first_task, stage in stages:
        tasks = range(first_task)
        for line, action in stage["Lines"]:
            tasks = range(tasks.stop, tasks.stop + task_count(action))
            steps.setdefault(line, []).append((action, tasks))
    return steps


def next_step(steps: Steps, outcomes: list[Outcome] | None) -> Action | None:
    """Give a line the outcomes of its last step, or None at first. Return its next step, if it has one."""
    try:
        return next(steps) if outcomes is None else steps.send(outcomes)
    except StopIteration:
        return None


class WaitingLines:
    """The lines that have requested a scan or look on after a refusal, and have no answer yet."""

    def __init__(self, keys: Keys, texts: list[str], requesting: dict[int, list[tuple[int, int]]], looking: list[LookingLine]) -> None:
        """`requesting` has, by task, the place in that batch and the number in the job of each line that may request."""
        self._keys = keys
        self._texts = texts
        self._requesting = requesting
        self._looking = looking
        self._lines: dict[int, Steps] = {}
        self._actions: dict[int, Action] = {}
        """The next step of each line, by the lines' ascending numbers."""
        self._stages = 0

    def stage_after(self, stage: dict[str, Any] | None, outcomes: list[Outcome]) -> dict[str, Any] | None:
        """Take the outcomes of the last stage that was returned, or at first of the job's first tasks. Return the next."""
        if stage is None:
            self._take_batches(outcomes)
            self._take_scans(outcomes)
        start = 0
        for line, action in stage["Lines"] if stage else []:
            end = start + task_count(action)
            self._advance(line, outcomes[start:end])
            start = end
        self._stages += 1
        return self._next_stage() if self._stages <= LINE_STAGES_MAX else None

    def _take_batches(self, outcomes: list[Outcome]) -> None:
        for index, lines in self._requesting.items():
            answers = (outcomes[index] or {}).get("Answers", [])
            for place, line in lines:
                if place < len(answers) and "Needs" in answers[place]:
                    self._lines[line] = line_steps(answers[place]["Needs"], self._texts[line], self._keys)
                    self._advance(line, None)

    def _take_scans(self, outcomes: list[Outcome]) -> None:
        for line in self._looking:
            scanned = ((outcomes[index] or {}).get("Scan") for index in line.tasks)
            ends = (Block(*blocks[-1]).end for blocks in scanned if blocks)
            self._lines[line.number] = look_on_steps(None, line.sides, next(filter(None, ends), None))
            self._advance(line.number, None)
        self._actions = dict(sorted(self._actions.items()))

    def _next_stage(self) -> dict[str, Any] | None:
        """Take the steps of the first lines, as many as a stage has room for."""
        steps: list[list[Any]] = []
        size = tasks = 0
        for line, action in self._actions.items():
            size += len(encode([line, action]))
            tasks += task_count(action)
            if steps and (size > _STAGE_BYTES_MAX or tasks > _STAGE_TASKS_MAX):
                break
            steps.append([line, action])
        return {"Lines": steps} if steps else None

    def _advance(self, line: int, outcomes: list[Outcome] | None) -> None:
        action = next_step(self._lines[line], outcomes)
        if action is None or is_too_long(line, action):
            self._actions.pop(line, None)
        else:
            self._actions[line] = action


def line_steps(first_request: list[Any], text: str, keys: Keys) -> Steps:
    """Yield the steps of a line that has requested a scan."""
    request = Request(*first_request)
    known: list[Any] = []
    while len(known) < REQUESTS_MAX:
        blocks = yield from _scan_steps(request, keys)
        if blocks and request.form == "for" and keys.answers >= LOOKING_ON_SINCE and has_end(text, keys.dialect):
            yield from look_on_steps(list(request), request.box, blocks[-1].end)
        if blocks is None or request.header is None:
            break
        known = [*known, known_scan(list(request), request.form, blocks, keys.agree_digits)]
        match (yield {"Resume": known}):
            case [{"Answers": [{"Needs": list(fields)}, *_]}]:
                request = Request(*fields)
            case _:
                break
    return None


def look_on_steps(request: list[Any] | None, sides: list[range], end: dict[str, Any] | None) -> Steps:
    """Yield the step that follows the end of a `for`, if that is the refusal of a point."""
    match end:
        case {"Refused": [[_, *_] as point, _]}:
            first = 0
            for place, side in enumerate(sides):
                value = number_of(point[place]) if place < len(point) else side.start
                first = first * (side.stop - side.start) + value - side.start
            yield {"LookOn": [request, wide(first), wide(math.prod(side.stop - side.start for side in sides) - 1)]}
    return None


def _scan_steps(request: Request, keys: Keys) -> Steps:
    """Yield the steps of one scan. Return the blocks of its points, or None if they give no result."""
    if request.is_too_long:
        return None
    blocks: list[Block] = []
    carried: list[Any] = []
    first = 0
    while first < _scanned_positions(request, keys):
        stretch = _stretch(request, first, keys)
        parts = stretch.parts()
        starts = [carried]
        if request.passes == "RunningSums" and len(parts) > 1:
            terms = blocks_of(parts[:-1], (yield {"Terms": stretch._replace(last=parts[-2][-1]).written()}))
            if terms is None or terms[-1][-1].end is not None:
                return None if terms is None else [*blocks, terms[-1][-1]]
            for of_task in terms:
                for block in of_task:
                    carried = added_sums(carried, block)
                starts.append(carried)
            skipped = sum(part[-1] < number_of(request.lead_in) for part in parts[:-1])
            del parts[:skipped], starts[:skipped]
        while parts:
            is_independent = request.passes == "Independent"
            count = len(parts) if is_independent else _fitting(starts)
            span = stretch._replace(first=parts[0][0], last=parts[count - 1][-1])
            points = blocks_of(parts[:count], (yield {"Points": [span.written(), [] if is_independent else starts[:count]]}))
            if points is None:
                return None
            blocks += (block for of_task in points for block in of_task)
            hits = sum(block.hits + block.probable_hits for block in blocks)
            if blocks[-1].end is not None or (request.form == "find" and request.is_open and hits >= keys.hits):
                return blocks
            carried = blocks[-1].carried
            del parts[:count], starts[:count]
        first = stretch.last + 1
    return blocks if first == request.positions and not request.is_open else None


def _scanned_positions(request: Request, keys: Keys) -> int:
    """Count the positions that are scanned at most."""
    return min(request.positions, _SEARCH_POSITIONS_MAX if keys.answers >= _FAR_ENDS_SINCE else POSITIONS_MAX)


def positions_limit(request: Request, keys: Keys) -> int:
    """Return the number that a refusal names if a scan has run out of positions."""
    may_be_far = keys.answers >= _FAR_ENDS_SINCE and (request.may_end_early or request.form == "find")
    return _scanned_positions(request, keys) if may_be_far else POSITIONS_MAX


def _stretch(request: Request, first: int, keys: Keys) -> Span:
    """Return the positions from `first` on that are scanned before any later one, and cut them into tasks."""
    units = max(request.position_units, 1)
    task_positions = -(-_TASK_UNITS // units)
    has_far_ends = keys.answers >= _FAR_ENDS_SINCE
    is_cut_by_work = keys.answers >= CUT_BY_WORK_SINCE
    is_vast = is_cut_by_work and keys.tasks is None and request.positions * units > _SPREAD_TASKS_MAX * _TASK_UNITS_MAX
    is_endless = request.is_open or is_vast or request.positions > (NEAR_POSITIONS_MAX if has_far_ends else POSITIONS_MAX)
    growth = tasks_min = 1
    if request.may_end_early and request.form == "find":
        least = _FIRST_FIND_POSITIONS
    elif request.may_end_early and request.passes == "Independent" and is_endless:
        least = max(-(-_FIRST_SEARCH_UNITS // units), _FIRST_FIND_POSITIONS if is_cut_by_work else 1)
        growth = 3
        tasks_min = _SEARCH_TASKS_MIN
    elif request.may_end_early and request.passes == "RunningSums" and has_far_ends and (keys.tasks or 1) > 1:
        least = -(-_FIRST_SEARCH_UNITS // units)
    elif request.passes == "InOrder" or (request.may_end_early and request.passes == "RunningSums"):
        least = task_positions
    else:
        least = POSITIONS_MAX
    lead_in = number_of(request.lead_in)
    counted = max(first - lead_in, 0)
    length = min(lead_in + counted + max(least, growth * counted), _scanned_positions(request, keys), first + POSITIONS_MAX) - first
    if request.passes == "InOrder":
        length = min(length, TASK_POSITIONS_MAX)
        if is_cut_by_work:
            length = min(length, max(-(-_TASK_UNITS_MAX // units), first // _ORDERED_SHARES))
        wanted = 1
    elif is_cut_by_work:
        wanted = keys.tasks or max(_tasks_by_work(request, length), tasks_min)
    else:
        wanted = keys.tasks or min(max(-(-length // task_positions), tasks_min), LONG_SCAN_TASKS)
    return Span(request, first, first + length - 1, min(-(-length // wanted), TASK_POSITIONS_MAX))


def _tasks_by_work(request: Request, length: int) -> int:
    """Return the number of tasks for a stretch of this length."""
    units = max(request.position_units, 1)
    work = length * units
    least_positions = -(-(_INDEPENDENT_TASK_UNITS_MIN if request.passes == "Independent" else _TASK_UNITS) // units)
    spread = min(math.isqrt(work // _SQUARE_UNITS), _SPREAD_TASKS_MAX, -(-length // least_positions))
    return min(max(spread, -(-work // _TASK_UNITS_MAX)), _STAGE_TASKS_MAX)


def _fitting(starts: list[Any]) -> int:
    """Count the first starts that a stage has room for. It takes at least one."""
    size = 0
    for count, start in enumerate(starts):
        size += len(encode(start))
        if size > _STAGE_BYTES_MAX:
            return max(count, 1)
    return len(starts)


def block_positions(part: range) -> list[range]:
    """Return the positions of each block of the task that has these positions."""
    length = (len(part) - 1) // _BLOCKS_MAX + 1
    return [part[start : start + length] for start in range(0, len(part), length)]


def blocks_of(parts: list[range], outcomes: list[Outcome]) -> list[list[Block]] | None:
    """Return the blocks of each task, up to the first that has an end. Return None if one before that is missing."""
    found = []
    for part, outcome in zip(parts, outcomes, strict=True):
        blocks = [Block(*fields) for fields in (outcome or {}).get("Scan", [])]
        expected = len(block_positions(part))
        if not blocks or len(blocks) > expected or any(block.end for block in blocks[:-1]):
            return None
        found.append(blocks)
        if blocks[-1].end is not None:
            break
        if len(blocks) < expected:
            return None
    return found
