"""A progress bar for terminals and notebooks."""

from __future__ import annotations

import html
import shutil
import sys
import time
from dataclasses import dataclass
from typing import Any

#: Seconds between two drawings.
REDRAW_S = 0.1
#: A shorter wait shows no bar.
_DELAY_S = 0.5
_CELLS = 20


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
        hits = tuple(map(_point, search["hits"]))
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


def _point(text: str) -> int | tuple[int, ...]:
    return tuple(map(int, text.strip("()").split(","))) if text.startswith("(") else int(text)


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
        self._drawn = ""
        self._display: Any = None

    def draw(self) -> None:
        progress = self._progress
        elapsed_s = time.monotonic() - self._started
        if not self._is_shown or elapsed_s < _DELAY_S:
            return
        text = f"{progress.done:,} of {progress.total:,} {progress.unit}, {elapsed_s:.0f} s"
        if progress.waiting:
            text += f"; waits: {progress.waiting}"
        if progress.search and str(progress.search):
            text += f"; {progress.search}"
        if _is_notebook():
            bar = f'<progress value="{progress.done}" max="{max(progress.total, 1)}"></progress>'
            self._show(f"{html.escape(progress.name)} {bar} {html.escape(text)}")
        else:
            cells = "#" * (_CELLS * progress.done // max(progress.total, 1))
            self._show(f"{progress.name} [{cells:.<{_CELLS}}] {text}".lstrip()[: shutil.get_terminal_size().columns - 1])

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
