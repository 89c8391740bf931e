"""The answer that `ask` returns, with its table and its certificate."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

from . import _history
from ._answers.answer import Answer
from ._answers.reading import Reading
from ._answers.table import Columns, Rows, rows_of
from ._display import card, visible
from ._errors import OtherKindError, QuorateError
from ._following import Follower
from ._outcome import Conclusion
from ._tracebacks import short_traceback, short_tracebacks
from ._waiting import complete

Asked = TypeVar("Asked", bound="_Reply")


class _Reply(Answer):
    _follower: Follower | None = None

    @classmethod
    def _of(cls: type[Asked], reply: Mapping[str, Any], digits: int | None, follower: Follower | None) -> Asked:  # noqa: PYI019
        answer = cls(reply)
        conclusion = answer._conclusion = reply.get("conclusion") or {}
        if "lead" in conclusion or "table" in reply:
            answer._is_presumed = conclusion.get("presumed", False)
        else:
            answer._is_presumed = _history.is_presumed(reply["expression"], reply["answer"], digits)
        answer._follower = follower
        return answer

    def __getstate__(self) -> dict[str, Any]:
        """A pickle has neither the cluster nor its key."""
        return {**vars(self), "_follower": None}

    def __copy__(self: Asked) -> Asked:  # noqa: PYI019
        twin = type(self)(self)
        vars(twin).update(vars(self))
        return twin

    def __deepcopy__(self: Asked, memo: dict[int, Any]) -> Asked:  # noqa: PYI019
        twin = self.copy()
        twin.update(copy.deepcopy(dict(self), memo))
        return twin

    def _notes(self) -> Iterable[str]:
        return dict.fromkeys([*self.get("notes", ()), *super()._notes()])

    def _read(self) -> Reading:
        if "table" in self:
            raise OtherKindError("the answer is a table; `rows` has its values")
        return replace(super()._read(), stands_alone=True)

    @property
    @short_traceback
    def rows(self) -> Rows:
        """Of a table: a dictionary for each row, with the variable and the term as its keys, as `pandas.DataFrame` takes them.

        A value is an `int`, a `Fraction`, a `bool`, or a `Decimal` with the proven digits. Any other answer, such as a refusal, is an
        object that shows its text, and converts and tests as an answer does.
        """
        if "table" not in self:
            self._read().demand_answer()
            raise OtherKindError("the question is no table; ask one such as `table(n in 1..=10: n^2)`")
        return rows_of(Columns.of(self["expression"], self["table"]), self["table"]["rows"])

    def _truth(self) -> bool:
        return bool(self.rows) if "table" in self else super()._truth()

    @property
    def proven(self) -> bool:
        """Whether the statement is proven true, or the value is proven whole. Of a table: whether each row is."""
        return self.rows.proven if "table" in self else super().proven

    @property
    @short_traceback
    def value(self) -> Any:
        """A `bool`, an `int`, a `Fraction`, a `Decimal` with the proven digits, the list of hits, or the rows of a table."""
        return self.rows if "table" in self else super().value

    @property
    def notes(self) -> list[str]:
        """What stands beside the answer, such as the last value of a range."""
        return list(self._notes())

    def _facts(self) -> list[tuple[str, str]]:
        vote = [("worth", self["worth"])] if "worth" in self else []
        if "cards" in self:
            vote.append(("cards", self["cards"]["summary"]))
        if outvoted := [ballot["name"] for ballot in self.get("ballots", ()) if ballot.get("right") is False]:
            vote.append(("outvoted", ", ".join(dict.fromkeys(outvoted))))
        if "table" not in self:
            return super()._facts() + vote
        notes = [("note", note) for note in self._notes()]
        return [("answer", Conclusion.of(self)._headline()), ("question", self["expression"]), *notes, *vote]

    def __repr__(self) -> str:
        if "table" not in self or not self._is_readable():
            return super().__repr__()
        notes = [f"note: {note}" for note in self._notes()]
        return "\n".join([visible(Conclusion.of(self)._headline()), repr(self.rows), *map(visible, notes)])

    def __str__(self) -> str:
        return repr(self) if "table" in self else super().__str__()

    def _repr_html_(self) -> str | None:
        if "table" not in self or not self._is_readable():
            return super()._repr_html_()
        return card(self._facts(), {"answer": Conclusion.of(self)._colour_kind()}) + (self.rows._repr_html_() or "")

    def _job(self) -> Follower:
        if self._follower is not None:
            return self._follower
        if "job" in self:
            raise QuorateError(f"a pickled answer does not know its cluster; `cluster.job({self['job']!r}).result()` can be saved")
        raise QuorateError("the gateway is too old to keep a question; upgrade it, or save the result of `submit(expressions=…)`")


@short_tracebacks
class Reply(_Reply):
    """The answer to `ask`. It also has the keys `conclusion`, `ballots`, `worth`, `notes` and `job`."""

    def save(self, folder: str | Path) -> Path:
        """Writes value, reports, ballots and certificate to a folder, and returns it."""
        return complete(self._job().save(folder))

    def save_report(self, path: str | Path = "report.html") -> Path:
        """Writes only the page that can be published, which carries the certificate, and returns its path."""
        return complete(self._job().save_report(path))


@short_tracebacks
class AsyncReply(_Reply):
    """Like `Reply`, with methods to be awaited."""

    async def save(self, folder: str | Path) -> Path:
        """Writes value, reports, ballots and certificate to a folder, and returns it."""
        return await self._job().save(folder)

    async def save_report(self, path: str | Path = "report.html") -> Path:
        """Writes only the page that can be published, which carries the certificate, and returns its path."""
        return await self._job().save_report(path)
