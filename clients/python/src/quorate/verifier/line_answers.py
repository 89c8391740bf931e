"""Derives the answer to each line of a list of expressions from the outcomes of its tasks."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from .accepted import Accepted
from .answers import (
    UNDECIDED,
    Answer,
    batch_answer,
    counterexample_of_all,
    range_answer,
    refused,
)
from .coverage import header_notes_of
from .encoding import NotCompared, encode
from .expressions import Lines
from .line_stages import (
    LINE_STAGES_MAX,
    POSITIONS_MAX,
    REQUESTS_MAX,
    STEP_BYTES_MAX,
    Action,
    Request,
    Span,
    Steps,
    blocks_of,
    is_too_long,
    line_steps,
    look_on_steps,
    next_step,
    number_of,
    positions_limit,
    steps_by_line,
)
from .points import named, point_of
from .scan_answers import ScanJoin, Statement
from .scans import Keys, Scan, is_whole_statement, scan_of
from .search import Outcome
from .shapes import check_blocks, check_end
from .superfluous import ends_search, positions_of
from .totals import Block

_LONG_STEP = f"the results of its scans need more than the limit of {STEP_BYTES_MAX:,} bytes; split it"
_NO_FURTHER_STAGE = f"the job's scans need more than {LINE_STAGES_MAX:,} stages or 1,000,000,000 tasks; split the job"


def answers_of(accepted: Accepted) -> Iterator[Answer | NotCompared]:
    """Yield the answer to each line, or the reason why this verifier cannot derive it."""
    assert accepted.lines is not None
    for derive in _Derivation(accepted, accepted.lines).lines():
        try:
            yield derive()
        except NotCompared as reason:
            yield reason


class _Derivation:
    """The lines of a job, with their tasks and their recorded steps."""

    def __init__(self, accepted: Accepted, lines: Lines) -> None:
        self._accepted = accepted
        self._lines = lines
        self._keys = lines.keys
        self._steps = steps_by_line(accepted.stages)
        self._requesting = {line for batch in lines.requesting.values() for _, line in batch}
        self._looking = {line.number for line in lines.looking}

    def lines(self) -> Iterator[Callable[[], Answer]]:
        """Yield for each line a function that derives its answer."""
        line = index = 0
        while line < len(self._lines.texts):
            if tasks := self._lines.scanning.get(line):
                yield partial(self._cut, line, tasks)
                line += 1
                index = tasks.stop
                continue
            answers = (self._accepted.outcome(index) or {}).get("Answers", [])
            for place in range(len(self._lines.tasks[index]["Expressions"][1])):
                yield partial(self._batched, line, answers[place] if place < len(answers) else None)
                line += 1
            index += 1

    def _batched(self, line: int, answer: dict[str, Any] | None) -> Answer:
        if answer is None:
            return UNDECIDED
        if "Needs" not in answer or line not in self._requesting:
            return batch_answer(answer)
        text = self._lines.texts[line]
        waiting = _WaitingLine(text, self._keys)
        waiting.begin(Request(*answer["Needs"]))
        return self._followed(line, line_steps(answer["Needs"], text, self._keys), waiting)

    def _cut(self, line: int, tasks: range) -> Answer:
        outcomes = map(self._accepted.outcome, tasks)
        if not self._lines.has_scans:
            return range_answer(outcomes)
        text = self._lines.texts[line]
        scan = scan_of(text, self._keys.dialect)
        assert scan is not None
        join = ScanJoin(self._statement(text, scan), self._keys)
        scanning = tasks[: len(tasks) - len(scan.roundings)]
        for index, outcome in zip(scanning, outcomes, strict=False):
            positions = positions_of(self._lines.tasks[index])
            if line in self._looking and not join.has_ended and ends_search(outcome):
                answer = self._looked_on(line, join.statement, positions, outcome)
                if answer is not None:
                    return answer
            _add_task(join, positions, outcome, self._keys)
        for index, rounding in zip(tasks[len(scanning) :], scan.roundings, strict=True):
            self._add_rounding(join, rounding, self._accepted.outcome(index))
        return join.answer()

    def _statement(self, text: str, scan: Scan) -> Statement:
        header_notes = header_notes_of(text, self._keys.dialect, reducer_side=scan.reducer_side)
        return Statement(scan.form, scan.variables, scan.sides, header_notes, comparison=scan.comparison)

    def _add_rounding(self, join: ScanJoin, text: str, outcome: Outcome) -> None:
        scan = scan_of(text, self._keys.dialect)
        assert scan is not None
        statement = self._statement(text, scan)
        found = blocks_of([range(1)], [outcome])
        if found is None:
            join.add_missing()
            return
        check_blocks(statement, range(1), found[0], self._keys.hits)
        join.add_rounding(found[0][0], statement.header_notes)

    def _looked_on(self, line: int, statement: Statement, positions: range, outcome: Outcome) -> Answer | None:
        """Answer a `for` that is cut from its text, if the task that has ended it makes it look on."""
        found = blocks_of([positions], [outcome])
        end = found and found[0][-1].end
        if not end or next_step(look_on_steps(None, statement.sides, end), None) is None:
            return None
        join = ScanJoin(statement, self._keys)
        _add_task(join, positions, outcome, self._keys)
        return self._followed(line, look_on_steps(None, statement.sides, end), _WaitingLine(self._lines.texts[line], self._keys, join))

    def _followed(self, line: int, steps: Steps, waiting: "_WaitingLine") -> Answer:
        """Give a line those of its recorded steps that are its next step, and return its answer."""
        action = next_step(steps, None)
        for recorded, tasks in self._steps.get(line, []):
            if action is not None and not is_too_long(line, action) and encode(recorded) == encode(action):
                outcomes = [self._accepted.outcome(index) for index in tasks]
                waiting.take(action, outcomes)
                action = next_step(steps, outcomes)
        if action is not None and is_too_long(line, action):
            return refused(_LONG_STEP)
        if action is not None and len(self._accepted.stages) >= LINE_STAGES_MAX:
            return refused(_NO_FURTHER_STAGE)
        return waiting.answer(action)


class _WaitingLine:
    """A line that gets its answer from steps."""

    def __init__(self, text: str, keys: Keys, join: ScanJoin | None = None) -> None:
        self._text = text
        self._keys = keys
        self._request: Request | None = None
        """The request whose scan has not given its result to a `Resume`."""
        self._join = join
        """Set if the current scan is the whole statement."""
        self._lacks_task = False
        self._resumed = UNDECIDED

    def begin(self, request: Request) -> None:
        """Begin the scan that a batch has requested."""
        self._request = request
        if request.header is not None:
            return
        _, variables, *_, header_notes = request.summary
        if not is_whole_statement(self._text, request.form, variables, self._keys.dialect):
            raise NotCompared("an answer from a request that does not fit its statement")
        self._join = ScanJoin(Statement(request.form, variables, request.box, header_notes, request.is_open), self._keys)

    def take(self, action: Action, outcomes: list[Outcome]) -> None:
        """Take the outcomes of the line's next step."""
        match action:
            case {"Resume": known}:
                self._resume(known, outcomes[0])
            case {"LookOn": [_, first, last]}:
                self._look_on(range(number_of(first), number_of(last) + 1), outcomes[0])
            case {"Terms": fields}:
                self._scan(Span.read(fields).parts(), outcomes, has_points=False)
            case {"Points": [fields, _]}:
                self._scan(Span.read(fields).parts(), outcomes, has_points=True)

    def _scan(self, parts: list[range], outcomes: list[Outcome], *, has_points: bool) -> None:
        self._lacks_task = blocks_of(parts, outcomes) is None
        if self._join is not None:
            for positions, outcome in zip(parts, outcomes, strict=True):
                _add_task(self._join, positions, outcome, self._keys, has_points=has_points)

    def _resume(self, known: list[Any], outcome: Outcome) -> None:
        self._request = None
        match outcome:
            case {"Answers": [{"Needs": list(fields)}, *_]}:
                if len(known) < REQUESTS_MAX:
                    self.begin(Request(*fields))
            case {"Answers": [answer, *_]}:
                resumed = batch_answer(answer)
                self._resumed = resumed._replace(notes=(*_counterexample_notes(known)[:1], *resumed.notes))

    def _look_on(self, positions: range, outcome: Outcome) -> None:
        assert self._join is not None
        match outcome:
            case {"Scan": [fields]} if end := Block(*fields).end:
                check_end(self._join.statement, positions, end)
                self._join.add_later_end(end)

    def answer(self, next_action: Action | None) -> Answer:
        """Return the answer after the last recorded step. `next_action` is the step that the line still waits for."""
        join = self._join
        if join is not None and join.has_ended:
            return join.answer()
        if self._request is None:
            return self._resumed
        if next_action is not None or self._lacks_task:
            if join is None:
                return UNDECIDED
            join.add_missing()
            return join.answer()
        if self._request.is_too_long:
            return refused(f"the ranges of `{self._request.form}` hold more than the limit of {POSITIONS_MAX:,} values; narrow them")
        limit = positions_limit(self._request, self._keys)
        if join is not None and not self._request.is_open and self._request.positions <= limit:
            return join.answer()
        return refused(f"the search has found no end within the limit of {'2^64' if limit >> 64 else f'{limit:,}'} values")


def _add_task(join: ScanJoin, positions: range, outcome: Outcome, keys: Keys, *, has_points: bool = True) -> None:
    """Add the next task of a scan. Of a task that only sums terms, only an end counts."""
    if join.has_ended:
        return
    found = blocks_of([positions], [outcome])
    if found is None:
        join.add_missing()
        return
    check_blocks(join.statement, positions, found[0], keys.hits)
    for block in found[0]:
        if has_points or block.end:
            join.add(block)


def _counterexample_notes(known: list[Any]) -> list[str]:
    """Name the counterexample of each `all` among the known results, which its truth alone does not show."""
    notes = []
    for fields, _, _, _, unsettled, end, _ in known:
        form, variables, *_ = Request(*fields).summary
        if form == "all" and end and "Counterexample" in end:
            notes.append(counterexample_of_all(named(variables, point_of(end["Counterexample"])), is_smallest=unsettled is None))
    return notes
