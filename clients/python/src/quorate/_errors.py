"""The errors of the client."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ._display import visible_lines


class QuorateError(Exception):
    """The cluster said no, in its own words."""

    def __init__(self, reason: str, status: int = 0, code: str = "other") -> None:
        super().__init__(visible_lines(str(reason)))
        #: The status of the answer, as 404; 0 where there was none.
        self.status = status
        #: The cause, as `no_value`. docs/reference/http.md lists the codes.
        self.code = code


class CannotSendError(QuorateError):
    """A function, something that it uses, an input, or an object of SymPy cannot go to the workers. Nothing has run."""


class NotOwnerError(QuorateError):
    """A write was refused, because the participant does not own its key, or has not owned it ever since the write was made."""


class LockLostError(QuorateError):
    """No leader has confirmed a lock in time, so another holder may get it."""


class CallError(QuorateError):
    """The workers agree that a function raised an exception, or that its run was stopped."""

    def __init__(self, reason: str, inputs: Sequence[Any] = (), traceback: str | None = None) -> None:
        super().__init__(reason)
        #: The input of the call that raised, or all inputs of the run that was stopped. Several arguments are a tuple.
        self.inputs = inputs
        #: The traceback on the workers. Its lines are those of the job's `source`.
        self.traceback = traceback

    @property
    def input(self) -> Any:
        """The input of the call that failed, or None if it is not known which one did."""
        return self.inputs[0] if len(self.inputs[:2]) == 1 else None


class AnswerError(QuorateError, ValueError):
    """An answer does not say what was asked of it: its statement is undecided or refused, or its number or list is not all known."""


class OtherKindError(AnswerError, AttributeError):
    """An answer is no number, no list of hits or no table. `hasattr` and `inspect` take that for a missing attribute."""
