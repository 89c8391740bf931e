"""Says what a job has asked, and what its certificate answers."""

import json
from collections import Counter
from collections.abc import Iterator
from itertools import groupby, islice
from typing import Any

from .accepted import Accepted
from .answers import Answer, Kind
from .bounds import bounds_of
from .digests import derive
from .encoding import NotCompared
from .expressions import Lines
from .leads import led
from .line_answers import answers_of
from .tokens import BLANKS
from .values import hex_digits, output_of, valued_runs
from .wording import counted

_LINES_MAX = 1000
_OUTPUT_LINE_BYTES_MAX = 10_000
_ENDINGS = {
    None: "unfinished: the job was still running when this certificate was made",
    "abandoned": "unfinished: the job was abandoned",
    "incomplete": "unfinished: the job has ended incomplete, with tasks that have no accepted outcome",
}
_AS_BLANKS = str.maketrans(BLANKS, " " * len(BLANKS))
_PROGRAM_KEYS = ("function", "arguments", "environment", "first", "last", "step", "lines", "folder", "data", "packages", "chain", "fold")


def describe_findings(accepted: Accepted) -> Iterator[str]:
    """Yield the lines that follow the verdict. They may have any characters of a user's."""
    if accepted.state in _ENDINGS:
        yield _ENDINGS[accepted.state]
    table = accepted.table
    match accepted.kind:
        case "digits" if "claim" in table:
            yield f"question: whether the file `{table['claim']}` has the digits of {_constant(table)}"
            yield _not_derived("the verdict on a file of digits")
        case "digits":
            yield f"question: {counted(table['decimals'], 'decimal')} of {_constant(table)}"
            yield from _digest(accepted)
        case "series":
            yield f"question: {counted(table['decimals'], 'decimal')} of the number that these two formulas give"
            yield from (f"formula: {_written(table[name])}" for name in ("first", "second"))
            yield from _digest(accepted)
        case "screening":
            yield f"question: whether the machines of {counted(len(accepted.tasks), 'worker')} compute correctly"
            yield _not_derived("the verdicts of a screening")
        case _:
            yield from _from_outcomes(accepted)


def _from_outcomes(accepted: Accepted) -> Iterator[str]:
    if lacking := accepted.lacking_outcomes():
        yield f"not checked: the certificate lacks the outcomes of {counted(len(lacking), 'accepted task')}, which count as undecided"
    if accepted.lines is not None:
        yield from _expressions(accepted, accepted.lines)
    elif accepted.kind == "program":
        yield from _program(accepted)
    else:
        table = accepted.table
        yield f"question: {counted(table['digits'], 'hexadecimal digit')} of {table['constant']}, after the first {table['after']:,}"
        yield f"answer: {hex_digits(accepted) or 'undecided: a partial sum is missing, or the total is too close to a carry'}"


def _not_derived(what: str) -> str:
    return f"not checked: this verifier does not derive {what}, so it confirms no answer to this question; `coordinator verify` does"


def _written(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, default=str)


def _constant(table: dict[str, Any]) -> str:
    equals = f", which must equal {table['equals']}" if "equals" in table else ""
    return f"{table['constant']}{equals}"


def _digest(accepted: Accepted) -> Iterator[str]:
    if 0 in accepted.digests:
        yield f"digest: {accepted.digests[0].hex()}"
        yield "note: the certificate holds this digest, and not the digits; `--value FILE` compares a file of digits with it"
    else:
        yield "answer: undecided: no digits were accepted"


def _expressions(accepted: Accepted, lines: Lines) -> Iterator[str]:
    bounds = bounds_of(lines, accepted.stages, accepted.outcomes)
    answers = answers_of(accepted)
    for line, answer in enumerate(islice(answers, _LINES_MAX)):
        text = lines.texts[line]
        yield f"question: {text.translate(_AS_BLANKS)}"
        if isinstance(answer, NotCompared):
            yield _not_derived(answer.what)
            continue
        shown = led(answer, text, lines.keys.dialect)
        yield f"answer: {shown.text}"
        if line in bounds:
            yield f"bound: {bounds[line]}, and unfinished beyond"
        yield from (f"note: {note}" for note in shown.notes)
    if kinds := Counter(answer.kind.value if isinstance(answer, Answer) else "not derived" for answer in answers):
        names = [*(kind.value for kind in Kind), "not derived"]
        shares = ", ".join(f"{kinds[name]:,} {name}" for name in names if name in kinds)
        yield f"not shown: {counted(kinds.total(), 'more line')} ({shares}); `--value FILE` compares all lines"


def _program(accepted: Accepted) -> Iterator[str]:
    table = accepted.table
    runs, *_ = accepted.tasks[0]["Program"][6]
    keys = "".join(f", {key} = {_written(table[key])}" for key in _PROGRAM_KEYS if key in table)
    yield f"question: the output of the program `{table['file']}` in {counted(runs, 'run')}{keys}"
    digest = derive("expression file", accepted.file or b"").hex()
    yield f"note: a name says nothing of what a program does; the job's file, with the program and its inputs, has the digest {digest}"
    lines = _output_lines(accepted)
    shown = list(islice(lines, _LINES_MAX))
    yield from shown or ["note: the output is empty"]
    if more := sum(1 for _ in lines):
        yield f"not shown: {counted(more, 'more line')}; `--value FILE` compares all lines"
    if failed := sum(run is not None and output_of(run) is None for run in valued_runs(accepted)):
        yield f"failed: the value lacks the output of {counted(failed, 'run')}"
    if table.get("outputs"):
        yield "not shown: the files that the runs wrote; `coordinator verify` compares them"


def _output_lines(accepted: Accepted) -> Iterator[str]:
    """Yield the lines of the value. A line that the program has not written does not begin with `answer`."""
    for has_output, runs in groupby(valued_runs(accepted), lambda run: run is not None and output_of(run) is not None):
        if not has_output:
            yield from map(_failure, runs)
            continue
        output = b"".join(output_of(run) or b"" for run in runs if run)
        for line in output.removesuffix(b"\n").split(b"\n") if output else []:
            rest = len(line) - _OUTPUT_LINE_BYTES_MAX
            cut = f"… ({counted(rest, 'more byte')} not shown)" if rest > 0 else ""
            yield f"answer: {line[:_OUTPUT_LINE_BYTES_MAX].decode(errors='backslashreplace')}{cut}"


def _failure(run: dict[str, Any] | None) -> str:
    match run:
        case None:
            return "undecided: a task has no accepted outcome"
        case {"Ended": [code, *_]} | {"Finished": [code, *_]}:
            return f"failed: a run exited with the code {code}"
    return "failed: the sandbox stopped a run"
