"""What a certificate that holds has accepted."""

from dataclasses import dataclass
from typing import Any

from .encoding import decode
from .expressions import Lines
from .search import Outcome
from .series import Task


@dataclass(frozen=True)
class Accepted:
    """A job with its verdicts and outcomes."""

    kind: str
    table: dict[str, Any]
    """The table of the job file that is named after the kind."""
    file: bytes | None
    lines: Lines | None
    """Set for a job of expressions."""
    tasks: list[Task]
    stages: list[tuple[int, Any]]
    """Each stage, after the number of its first task."""
    digests: dict[int, bytes]
    outcomes: dict[int, bytes]
    dropped: set[int]
    state: str | None
    """How the job has ended, or None if it was still running."""

    def outcome(self, index: int) -> Outcome:
        """Decode the outcome of a task, or return None if the certificate has none."""
        return decode(self.outcomes[index]) if index in self.outcomes else None

    def lacking_outcomes(self) -> list[int]:
        """Return the needed tasks that were accepted, and whose outcomes are not in the certificate."""
        return sorted(self.digests.keys() - self.outcomes.keys() - self.dropped)
