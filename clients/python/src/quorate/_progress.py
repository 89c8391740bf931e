"""A progress bar for terminals and notebooks."""

from __future__ import annotations

import shutil
import sys
import time
from dataclasses import dataclass
from typing import Any

from ._answers.reading import hit_of
from ._display import NO_FORMULAS, escaped, visible

#: Seconds between two drawings.
REDRAW_S = 0.1
#: A shorter wait shows no bar.
_DELAY_S = 0.5
_CELLS = 12
#: A longer name would push the time left off a terminal's line.
_NAME_CHARACTERS = 16


@dataclass(frozen=True)
class Search:
    """What the accepted tasks of a running search have found."""

    #: The statement. A long one is shortened.
    statement: str
    #: The point up to which every point is settled, such as "n = 5000".
    settled: str | None
    #: The number of hits so far. None if the statement counts none.
    count: int | None
    #: The first hits of a `find`: integers, or tuples of them if it has several variables.
    hits: tuple[int | tuple[int, ...], ...]
    #: The refusal of a `for` that now looks on for a counterexample.
    refusal: str | None = None

    @classmethod
    def of(cls, progress: dict[str, Any]) -> Search | None:
        """Reads the search in a job's progress, if one is running."""
        search = progress.get("search")
        if not search:
            return None
        hits = tuple(map(hit_of, search["hits"]))
        return cls(search["statement"], search["settled"], search["count"], hits, search.get("refusal"))

    def __str__(self) -> str:
        parts = [] if self.count is None else [f"hits so far: {self.count:,}"]
        if self.settled:
            parts.append(f"settled up to {self.settled}")
        if self.refusal:
            parts.append(f"{self.refusal}; looking on for a counterexample")
        if self.hits:
            parts.append(f"first hits: {', '.join(map(str, self.hits))}")
        return "; ".join(parts)


@dataclass
class Progress:
    """How far a job is."""

    name: str
    total: int
    unit: str
    done: int = 0
    #: Why it waits, if it does.
    waiting: str | None = None
    search: Search | None = None
    #: The gateway's measure, which also counts the tasks that are running. None where `done` is the measure.
    permille: int | None = None
    #: Whether the job gets its tasks stage by stage, so that nobody knows how much is left.
    is_open_ended: bool = False
    is_paused: bool = False

    def note(self, progress: dict[str, Any], *, counts_tasks: bool) -> None:
        """Takes the progress that the gateway reports."""
        self.waiting = progress.get("waiting")
        self.search = Search.of(progress)
        self.is_paused = progress.get("paused", False)
        if counts_tasks:
            self.total = progress["tasks"] - progress.get("superfluous", 0)
            self.done = progress["accepted"] + progress["unaccepted"]
            self.permille = progress.get("permille")
            self.is_open_ended = progress.get("open_ended", False)

    @property
    def done_permille(self) -> int | None:
        if self.is_open_ended:
            return None
        return 1000 * self.done // max(self.total, 1) if self.permille is None else self.permille

    def describe(self, elapsed_s: float | None = None, left_s: float | None = None) -> str:
        parts = [f"{self.done:,} of {self.total:,} {self.unit}"]
        if elapsed_s is not None:
            parts.append(_duration(elapsed_s))
        if self.done_permille is not None:
            parts.append(f"{self.done_permille // 10}%")
        if left_s is not None:
            parts.append(f"about {_duration(max(left_s, 1))} left")
        remarks = [f"waits: {self.waiting}" if self.waiting else "", str(self.search or "")]
        return "; ".join([", ".join(parts), *filter(None, remarks)])


def _duration(seconds: float) -> str:
    for unit, unit_s in (("days", 86_400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * unit_s:
            return f"{seconds / unit_s:.0f} {unit}"
    return f"{seconds:.0f} s"


class _Pace:
    """Estimates the time left from the rate since the job was first seen running."""

    def __init__(self) -> None:
        #: A time, and the thousandths that were done then.
        self._first: tuple[float, int] | None = None

    def left_s(self, progress: Progress, now: float) -> float | None:
        permille = progress.done_permille
        if permille is None or progress.waiting or progress.is_paused:
            self._first = None
            return None
        if self._first is None or permille < self._first[1]:
            self._first = (now, permille)
        since, earlier = self._first
        return (now - since) * (1000 - permille) / (permille - earlier) if earlier < permille < 1000 else None


def _is_notebook() -> bool:
    ipython = sys.modules.get("IPython")
    return ipython is not None and hasattr(ipython.get_ipython(), "kernel")


def is_interactive() -> bool:
    """Whether a person sees what this process shows."""
    return _is_notebook() or (sys.stderr is not None and sys.stderr.isatty())


class Bar:
    """Shows a job's progress while a caller waits, and disappears afterwards."""

    _on_the_line: Bar | None = None

    def __init__(self, progress: Progress, *, is_shown: bool) -> None:
        self._progress = progress
        self._is_shown = is_shown
        self._started = time.monotonic()
        self._pace = _Pace()
        self._drawn = ""
        self._display: Any = None

    def draw(self) -> None:
        progress = self._progress
        now = time.monotonic()
        left_s = self._pace.left_s(progress, now)
        elapsed_s = now - self._started
        if not self._is_shown or elapsed_s < _DELAY_S:
            return
        text = progress.describe(elapsed_s, left_s)
        permille = progress.done_permille
        if _is_notebook():
            bar = "<progress></progress>" if permille is None else f'<progress value="{permille}" max="1000"></progress>'
            self._show(f"<div {NO_FORMULAS}>{escaped(progress.name)} {bar} {escaped(text)}</div>")
        else:
            cells = "#" * (_CELLS * (permille or 0) // 1000)
            bar = "" if permille is None else f"[{cells:.<{_CELLS}}]"
            line = " ".join(filter(None, [progress.name[:_NAME_CHARACTERS], bar, text]))
            self._show(visible(line)[: shutil.get_terminal_size().columns - 1])

    def clear(self) -> None:
        self._show("")

    def _show(self, text: str) -> None:
        if text == self._drawn:
            return
        if not _is_notebook():
            # The line of a terminal belongs to one bar, even if many jobs are awaited.
            if Bar._on_the_line not in (None, self):
                return
            Bar._on_the_line = self if text else None
            print(f"\r{text:<{len(self._drawn)}}", end="" if text else "\r", file=sys.stderr, flush=True)
        elif self._display is None:
            self._display = sys.modules["IPython.display"].display({"text/html": text}, raw=True, display_id=True)
        else:
            self._display.update({"text/html": text}, raw=True)
        self._drawn = text
