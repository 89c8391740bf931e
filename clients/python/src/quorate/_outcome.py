"""What comes out of a job, and how it is shown."""

from __future__ import annotations

import base64
import reprlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from . import _history
from ._answers.answer import Answer, Answers
from ._answers.convertible import Convertible
from ._answers.digits import Digits
from ._answers.reading import UNDECIDED, Hit, Reading
from ._display import card, visible
from ._errors import AnswerError, OtherKindError, QuorateError
from ._objects.codec import decode_lines
from ._objects.result_names import ResultNames
from ._tracebacks import short_traceback

#: The length of the beginning of a value that a result shows.
SHOWN_CHARACTERS = 40
#: Python may refuse to write the decimals of a longer integer.
_SHOWN_BITS_MAX = 2000
#: A result lists its answers in a notebook unless reading them all would keep the user waiting.
_LISTED_ANSWERS_MAX = 100_000


@dataclass(frozen=True)
class Conclusion:
    """The answer to what a job asked. That workers agreed on it does not make it good news."""

    #: `holds`, `does_not_hold`, `value`, `partly_failed` or `undecided`.
    kind: str
    sentence: str
    #: What was skipped, cut off or not checked.
    remarks: tuple[str, ...] = ()
    #: Of expressions that are undecided: what is known, such as `agrees to 100 digits`.
    lead: str | None = None
    #: Whether every statement that is not proven counts as true: an equation that agrees to all digits, or a probable prime.
    presumed: bool = False

    @classmethod
    def of(cls, report: Mapping[str, Any]) -> Conclusion:
        if found := report.get("conclusion"):
            return cls(found["kind"], found["sentence"], tuple(found["remarks"]), found.get("lead"), found.get("presumed", False))
        if failed := report.get("refused_runs"):
            return cls("partly_failed", f"failed runs: {failed:,}")
        return cls("undecided", "unknown: this gateway is too old to give a conclusion, so read the value")

    def __str__(self) -> str:
        return "; ".join((self.sentence, *self.remarks))

    def _headline(self) -> str:
        """The sentence, which leads with what is known."""
        if self.lead is None:
            return self.sentence
        reason = self.sentence.removeprefix(f"{UNDECIDED}: ").removesuffix(f": {self.lead}")
        return f"{self.lead}: {reason}"

    def _colour_kind(self) -> str:
        """A presumed statement is no warning."""
        return "value" if self.presumed else self.kind


def has_expressions(report: Mapping[str, Any], value: object) -> bool:
    """Whether a value has a line for each expression. The oldest gateways give no conclusion."""
    if not isinstance(value, str):
        return False
    return bool(report["conclusion"].get("answers")) if report.get("conclusion") else _history.has_answers(value)


@dataclass(frozen=True)
class ProgramFacts:
    """What the conclusion of a program says about its runs. All is false for another kind of job."""

    is_function: bool
    is_fold: bool
    #: Whether runs have left files among their `outputs`.
    has_files: bool
    #: Whether runs of a function have left the file of their effects.
    has_effects: bool

    @classmethod
    def of(cls, report: Mapping[str, Any]) -> ProgramFacts:
        if facts := (report.get("conclusion") or {}).get("program"):
            return cls(facts["is_function"], facts["is_fold"], facts["output_files"] > 0, facts["runs_with_effects"] > 0)
        conclusion = Conclusion.of(report)
        return cls(**_history.program_facts(conclusion.sentence, conclusion.remarks))


@dataclass(frozen=True)
class Dissenter:
    """A worker that was outvoted."""

    name: str
    #: The number of tasks on which it was.
    dissents: int
    #: Where its answer first differs, as in `f(27): 112 instead of 111`. None if the coordinator did not get its answer.
    difference: str | None

    @classmethod
    def of(cls, report: Mapping[str, Any]) -> Dissenter:
        dissents = sorted(report["where_first"], key=lambda dissent: dissent["task_index"])
        return cls(report["name"], report["dissents"], next((dissent["place"] for dissent in dissents if dissent["place"]), None))

    def __str__(self) -> str:
        return f"{self.name} at {self.difference}" if self.difference else self.name


@dataclass(frozen=True)
class Run:
    """One execution of a program."""

    #: Counted from 1.
    number: int
    #: None unless the program exited.
    exit_code: int | None
    #: Why the run gave no answer, or None if it gave one.
    refused: str | None
    #: Its standard output.
    output: bytes
    #: The files that the job's `outputs` name, by their paths.
    files: dict[str, bytes]
    #: False if the workers did not agree on how it ended.
    is_accepted: bool
    #: The limit that stopped the run, if one did: `instructions`, `memory_mib` or `output_kib`.
    limit: str | None = None

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> Run:
        return cls(
            number=answer["run"],
            exit_code=answer["exit_code"],
            refused=answer["refused"],
            output=base64.b64decode(answer["output"]),
            files={path: base64.b64decode(content) for path, content in answer["files"].items()},
            is_accepted=answer["is_accepted"],
            limit=answer["limit"] if "limit" in answer else _history.reached_limit(answer["refused"]),
        )


@dataclass(frozen=True, repr=False)
class LongValue:
    """Stands for a value of more than 1 GiB, which `save` writes to a file. It is no string, so that nobody takes it for the whole."""

    length_bytes: int
    beginning: str

    def __repr__(self) -> str:
        return f"<{self.length_bytes:,} bytes that `save` writes to a file: {self.beginning[:SHOWN_CHARACTERS]}…>"


@dataclass(frozen=True)
class Returned:
    """What the calls of a function have returned, and the module that was sent."""

    values: list[Any]
    source: str


@dataclass(frozen=True, repr=False)
class Outcome(Convertible):
    """What came out of a job.

    As a truth, it is that of its statements, and a wrong file of digits is false. Digits and the result of a program are true. It
    converts to a number if it has digits, or one expression.
    """

    #: The accepted value: decimals, a line for each expression, or the output of a program, in which bytes that are not UTF-8 stand
    #: as surrogates. Of `submit(f)` it is what `f` returned, and of `map` the list. Beyond 1 GiB it is a `LongValue`.
    value: Any
    #: Who voted what.
    report: dict[str, Any]
    job: Any
    _returned: Returned | None = field(default=None, compare=False)
    _presumed: frozenset[int] = field(default=frozenset(), compare=False)

    def _has_expressions(self) -> bool:
        return self._returned is None and has_expressions(self.report, self.value)

    def _is_program(self) -> bool:
        conclusion = self.report.get("conclusion") or {}
        return self._returned is not None or "program" in conclusion or "failed_runs" in conclusion or bool(self.report.get("refused_runs"))

    @short_traceback
    def __bool__(self) -> bool:
        if self._has_expressions():
            return bool(self.answers)
        conclusion = self.conclusion
        if self._is_program() or not self.report.get("conclusion"):
            return True
        if conclusion.kind in ("undecided", "partly_failed"):
            raise AnswerError(visible(f"the result is neither true nor false: {conclusion}"))
        return conclusion.kind != "does_not_hold"

    @property
    def proven(self) -> bool:
        """Whether every answer is `proven`. Of another job: whether its claim holds, or its whole value was computed."""
        return self.answers.proven if self._has_expressions() else self.conclusion.kind in ("holds", "value")

    def _read(self) -> Reading:
        if isinstance(self.value, Digits):
            return self.value._read()
        if not self._has_expressions():
            raise OtherKindError("only the result of digits or of one expression converts to a number; this one has `value`")
        if self.value.count("\n") > 1:
            raise OtherKindError("the result has several answers; choose one of its `answers`")
        return self.answers[0]._read()

    @property
    @short_traceback
    def hits(self) -> list[Hit]:
        """Of a job with one `find`: all its hits, as the answer has them."""
        return self._read().hits()

    @property
    @short_traceback
    def values(self) -> list[Any]:
        """Of a function: what each call returned, in the order of the inputs."""
        if self._returned is None and ProgramFacts.of(self.report).is_function:
            if self.conclusion.kind != "value":
                raise QuorateError(f"the job has no list of values: {self.conclusion.sentence}")
            return self._decoded_values
        return self._of_function("values").values

    @cached_property
    def _decoded_values(self) -> list[Any]:
        """Of a function that `cluster.job` has found. Its `value` is the text."""
        if isinstance(self.value, LongValue):
            raise QuorateError(f"the values have {self.value.length_bytes:,} bytes; `save` writes their text to a file")
        try:
            return decode_lines(self.value, ResultNames())
        except ValueError as error:
            raise QuorateError(f"a result of the job is {error}") from None

    @property
    def source(self) -> str:
        """Of `map` and `submit(f)`: the module that the workers ran."""
        return self._of_function("source").source

    def _of_function(self, name: str) -> Returned:
        if self._returned is None:
            raise AttributeError(f"only the job that `map` or `submit(f)` returned has `{name}`; this result has `value` and `runs()`")
        return self._returned

    @property
    def dissenters(self) -> list[Dissenter]:
        """The workers that were outvoted."""
        return [Dissenter.of(dissenter) for dissenter in self.report["dissenters"]]

    @property
    def conclusion(self) -> Conclusion:
        """Whether the job's statements hold, its runs failed, and so on."""
        return Conclusion.of(self.report)

    @property
    def worth(self) -> str:
        """What the agreement is worth, in a sentence."""
        return str(self.report["worth"])

    @property
    def cards(self) -> str | None:
        """What the graphics cards did, or why they did nothing, in a sentence. `None` if there were none."""
        return str(self.report["cards"]["summary"]) if "cards" in self.report else None

    @property
    def answers(self) -> Answers:
        """Of a job with expressions: a dictionary with `expression` and `answer` for each, in their order.

        It also has `note` if the answer has one, such as the number of hits of a `find`, or that no value was checked.
        """
        lines = enumerate(filter(None, self.value.split("\n")), 1)
        answers = Answers(Answer._of_line(line, is_presumed=number in self._presumed) for number, line in lines)
        if len(answers) == 1:
            answers[0]._conclusion = self.report.get("conclusion") or {}
        elif remarks := self.conclusion.remarks:
            own = tuple({answer["note"] for answer in answers if "note" in answer})
            answers.notes = [remark for remark in remarks if not remark.endswith(own)]
        return answers

    def _beginning(self) -> str:
        """Of the value, with the lead of each answer in place of its text."""
        if not self._has_expressions():
            return str(self.value[: SHOWN_CHARACTERS + 2])
        first = replace(self, value="\n".join(self.value.split("\n", SHOWN_CHARACTERS)[:SHOWN_CHARACTERS]))
        return "\n".join(f"{answer._read().lead} {answer['expression']}" for answer in first.answers)

    def _shown_value(self) -> str:
        if self._returned is not None:
            return short_repr(self.value)
        if isinstance(self.value, LongValue):
            return repr(self.value)
        first = self._beginning().rstrip().encode(errors="surrogateescape").decode(errors="replace")
        return " ".join(first[:SHOWN_CHARACTERS].split()) + ("…" if len(first) > SHOWN_CHARACTERS else "")

    def _rows(self) -> dict[str, str]:
        conclusion = self.conclusion
        answer = "; ".join((conclusion._headline(), *conclusion.remarks))
        rows = {"job": self.report["job"], "answer": answer, "value": self._shown_value(), "worth": self.worth}
        if self.cards:
            rows["cards"] = self.cards
        if self.dissenters:
            rows["outvoted"] = "; ".join(map(str, self.dissenters))
        return rows

    def __repr__(self) -> str:
        rows = self._rows()
        outvoted = "; outvoted: {outvoted}" if "outvoted" in rows else ""
        cards = "; cards: {cards}" if "cards" in rows else ""
        return visible(("<{job}: {answer}; value: {value} ({worth})" + cards + outvoted + ">").format_map(rows))

    def _repr_html_(self) -> str:
        """A table for notebooks."""
        summary = card(list(self._rows().items()), {"answer": self.conclusion._colour_kind()})
        is_listed = self._has_expressions() and 1 < self.value.count("\n") <= _LISTED_ANSWERS_MAX
        # A new list lacks the notes, which the summary has.
        return summary + (Answers(self.answers)._repr_html_() or "") if is_listed else summary


class _ShortRepr(reprlib.Repr):
    def repr_int(self, x: int, level: int) -> str:
        return super().repr_int(x, level) if x.bit_length() <= _SHOWN_BITS_MAX else f"<an integer of {x.bit_length():,} bits>"


def short_repr(value: object) -> str:
    """A text of bounded length for any plain value."""
    return _ShortRepr().repr(value)
