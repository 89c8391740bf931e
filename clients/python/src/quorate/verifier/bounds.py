"""How far the unfinished searches of a job are settled without a gap."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from .encoding import decode, encode
from .expressions import Lines
from .line_stages import (
    Action,
    Request,
    Span,
    block_positions,
    blocks_of,
    line_steps,
    next_step,
    number_of,
    steps_by_line,
)
from .points import bare, named, point_at, point_of
from .scans import Keys, is_whole_reducer, scan_of
from .search import Outcome
from .superfluous import positions_of
from .wording import counted

_SOUGHT = {"for": "counterexample", "all": "counterexample", "first": "hit", "exists": "hit", "find": "hit", "count": "hit"}
"""What each form of a search looks for."""


@dataclass
class _Prefix:
    """The settled blocks at the beginning of a scan."""

    form: str
    variables: list[str]
    sides: list[range]
    part: int | None
    """Its number among the scans of its line, unless it is the whole statement."""
    listed_max: int
    lead_in: int = 0
    ends_at_last_hit: bool = False
    last: int = -1
    """The last settled position."""
    hits: int = 0
    listed: list[list[bytes]] = field(default_factory=list)
    all_hits: int = 0
    """With the probable ones, and those after the prefix."""
    is_stopped: bool = False
    has_ended: bool = False
    lacks_task: bool = False

    def add(self, positions: range, outcome: Outcome) -> None:
        """Take the next task that scans points."""
        found = blocks_of([positions], [outcome])
        if found is None:
            self.add_missing()
            return
        for block, own in zip(found[0], block_positions(positions), strict=False):
            self.all_hits += block.hits + block.probable_hits
            self.has_ended |= block.end is not None or (self.ends_at_last_hit and self.all_hits >= self.listed_max)
            self.is_stopped |= block.end is not None or block.unsettled is not None
            if not self.is_stopped:
                self.last = own[-1]
                self.hits += block.hits
                self.listed += block.listed[: self.listed_max - len(self.listed)]

    def add_missing(self) -> None:
        """Note that the next task has no outcome."""
        self.is_stopped = True
        self.lacks_task |= not self.has_ended

    def finding(self) -> str | None:
        """Say what is settled, if anything is."""
        if self.form not in _SOUGHT or not self.sides or self.last < self.lead_in:
            return None
        found = counted(self.hits, "hit") if self.hits else f"no {_SOUGHT[self.form]}"
        part = "" if self.part is None else f" in one `{self.form}` within the statement"
        hits = [bare(point_of(point)) for point in self.listed] + ["..."] * (len(self.listed) < self.hits)
        listed = f" (hits: {', '.join(hits)})" if self.form == "find" and self.listed else ""
        return f"{found} up to {self._name(self.last)}{part}, from {self._name(self.lead_in)} on{listed}"

    def _name(self, at: int) -> str:
        return named(self.variables, point_at(self.sides, at))


def describe_bounds(lines: Lines, stages: list[tuple[int, Any]], held: dict[int, bytes]) -> str:
    """Say what each unfinished search has settled, with its statement."""
    return "".join(
        f"{finding}, and unfinished beyond: expression {line + 1}, `{' '.join(lines.texts[line].split())}`; "
        for line, finding in bounds_of(lines, stages, held).items()
    )


def bounds_of(lines: Lines, stages: list[tuple[int, Any]], held: dict[int, bytes]) -> dict[int, str]:
    """Say by line what each unfinished search has settled. Each of `stages` follows the number of its first task."""

    def outcome(index: int) -> Outcome:
        return decode(held[index]) if index in held else None

    prefixes = dict(_cut_prefixes(lines, outcome)) if lines.has_scans else {}
    steps = steps_by_line(stages)
    for index, requesting in lines.requesting.items():
        answers = (outcome(index) or {}).get("Answers", [])
        for place, line in requesting:
            if place < len(answers) and "Needs" in answers[place]:
                recorded = ((action, list(map(outcome, own))) for action, own in steps.get(line, []))
                if prefix := _requested_prefix(answers[place]["Needs"], recorded, lines.texts[line], lines.keys):
                    prefixes[line] = prefix
    return {line: finding for line in sorted(prefixes) if (finding := prefixes[line].finding())}


def _cut_prefixes(lines: Lines, outcome: Callable[[int], Outcome]) -> Iterator[tuple[int, _Prefix]]:
    """Yield each unfinished line that is cut from its text."""
    for line, tasks in lines.scanning.items():
        scan = scan_of(lines.texts[line], lines.keys.dialect)
        assert scan is not None
        prefix = _Prefix(scan.form, scan.variables, scan.sides, 1 if scan.roundings else None, lines.keys.hits)
        for index in tasks:
            if index < tasks.stop - len(scan.roundings):
                prefix.add(positions_of(lines.tasks[index]), outcome(index))
            elif outcome(index) is None:
                prefix.add_missing()
        if prefix.lacks_task:
            yield line, prefix


def _requested_prefix(request: list[Any], recorded: Iterator[tuple[Action, list[Outcome]]], text: str, keys: Keys) -> _Prefix | None:
    """Follow the recorded steps of a line as long as they are the derived ones. Return its last scan if it is unfinished."""
    steps = line_steps(request, text, keys)
    derived = next_step(steps, None)
    prefix = None
    part = 1
    for action, outcomes in recorded:
        if encode(action) != encode(derived):
            break
        match action:
            case {"Resume": _} if outcomes == [None]:
                return prefix
            case {"Points": [fields, _]}:
                span = Span.read(fields)
                prefix = prefix or _begin(span.request, part, text, keys)
                for positions, outcome in zip(span.parts(), outcomes, strict=True):
                    prefix.add(positions, outcome)
            case {"Terms": fields}:
                if prefix and blocks_of(Span.read(fields).parts(), outcomes) is None:
                    prefix.add_missing()
            case _:
                prefix = None
                part += 1
        derived = next_step(steps, outcomes)
    has_next_step = derived is not None and "LookOn" not in derived
    return prefix if prefix and (prefix.lacks_task or has_next_step) else None


def _begin(request: Request, part: int, text: str, keys: Keys) -> _Prefix:
    is_whole = request.header is None or (request.header == 0 and is_whole_reducer(text, request.form, keys.dialect))
    return _Prefix(
        request.form,
        request.summary[1],
        request.box,
        None if is_whole else part,
        keys.hits,
        lead_in=number_of(request.lead_in),
        ends_at_last_hit=request.form == "find" and request.is_open,
    )
