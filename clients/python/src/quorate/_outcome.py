"""What comes out of a job, and how it is shown."""

from __future__ import annotations

import base64
import html
import reprlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from . import _history
from ._errors import QuorateError
from ._objects.codec import decode_lines
from ._objects.result_names import ResultNames

#: The length of the beginning of a value that a result shows.
SHOWN_CHARACTERS = 40
#: Python may refuse to write the decimals of a longer integer.
_SHOWN_BITS_MAX = 2000
#: The colour of each kind of conclusion in a notebook. A value has the colour of the text.
COLOURS = {"holds": "#1a7f37", "does_not_hold": "#cf222e", "partly_failed": "#cf222e", "undecided": "#9a6700"}


@dataclass(frozen=True)
class Conclusion:
    """The answer to what a job asked. That workers agreed on it does not make it good news."""

    #: `holds`, `does_not_hold`, `value`, `partly_failed` or `undecided`.
    kind: str
    sentence: str
    #: What was skipped, cut off or not checked.
    remarks: tuple[str, ...] = ()

    @classmethod
    def of(cls, report: Mapping[str, Any]) -> Conclusion:
        if found := report.get("conclusion"):
            return cls(found["kind"], found["sentence"], tuple(found["remarks"]))
        if failed := report.get("refused_runs"):
            return cls("partly_failed", f"failed runs: {failed:,}")
        return cls("undecided", "unknown: this gateway is too old to give a conclusion, so read the value")

    def __str__(self) -> str:
        return "; ".join((self.sentence, *self.remarks))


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
class Outcome:
    """What came out of a job."""

    #: The accepted value: decimals, a line for each expression, or the output of a program, in which bytes that are not UTF-8 stand
    #: as surrogates. Of `submit(f)` it is what `f` returned, and of `map` the list. Beyond 1 GiB it is a `LongValue`.
    value: Any
    #: Who voted what.
    report: dict[str, Any]
    job: Any
    _returned: Returned | None = field(default=None, compare=False)

    @property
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
    def answers(self) -> list[dict[str, str]]:
        """Of a job with expressions: a dictionary with `expression` and `answer` for each, in their order.

        It also has `note` if the answer has one, such as the number of hits of a `find`, or that no value was checked.
        """
        lines = (line.split("\t", 2) for line in self.value.splitlines())
        return [dict(zip(("expression", "answer", "note"), (expression, answer, *note), strict=False)) for answer, expression, *note in lines]

    def _shown_value(self) -> str:
        if self._returned is not None:
            return short_repr(self.value)
        if isinstance(self.value, LongValue):
            return repr(self.value)
        first = self.value[: SHOWN_CHARACTERS + 2].rstrip().encode(errors="surrogateescape").decode(errors="replace")
        return " ".join(first[:SHOWN_CHARACTERS].split()) + ("…" if len(first) > SHOWN_CHARACTERS else "")

    def _rows(self) -> dict[str, str]:
        rows = {"job": self.report["job"], "answer": str(self.conclusion), "value": self._shown_value(), "worth": self.worth}
        if self.dissenters:
            rows["outvoted"] = "; ".join(map(str, self.dissenters))
        return rows

    def __repr__(self) -> str:
        rows = self._rows()
        outvoted = "; outvoted: {outvoted}" if "outvoted" in rows else ""
        return ("<{job}: {answer}; value: {value} ({worth})" + outvoted + ">").format_map(rows)

    def _repr_html_(self) -> str:
        """A table for notebooks."""
        rows = self._rows()
        styles = {"answer": f"; font-weight: bold; color: {COLOURS.get(self.conclusion.kind, 'inherit')}"}
        cells = (
            f'<tr><th>{name}</th><td style="text-align: left{styles.get(name, "")}">{html.escape(text)}</td></tr>'
            for name, text in rows.items()
        )
        return f"<table>{''.join(cells)}</table>"


class _ShortRepr(reprlib.Repr):
    def repr_int(self, x: int, level: int) -> str:
        return super().repr_int(x, level) if x.bit_length() <= _SHOWN_BITS_MAX else f"<an integer of {x.bit_length():,} bits>"


def short_repr(value: object) -> str:
    """A text of bounded length for any plain value."""
    return _ShortRepr().repr(value)
