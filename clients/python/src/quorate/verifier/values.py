"""Compares a file with the value that a certificate proves."""

import re
from codecs import BOM_UTF8
from collections.abc import Iterator
from mmap import mmap
from typing import Any

from .accepted import Accepted
from .digests import derive_joined
from .encoding import Fault, NotCompared, demand, digits_header
from .line_answers import answers_of
from .programs import inputs_of
from .search import computed_window

_UNDECIDED = b"undecided\n"
_JOINED_BYTES_MAX = 1 << 32
"""A longer file of digits is compared only as it is, because another layout is joined in memory."""
_OTHER = "the file is not the accepted value"


def compare(file: bytes | mmap, accepted: Accepted) -> str:
    """Check that a file holds the value; say how it does."""
    match accepted.kind:
        case "digits" if "claim" in accepted.table:
            raise NotCompared("the verdict on a file of digits")
        case "screening":
            raise NotCompared("the verdicts of a screening")
        case "digits" | "series":
            return _compare_digits(file, accepted.digests.get(0))
    parts = _parts(accepted)
    file = file[:]
    remark = ", whose reasons for refused runs are not compared" if None in parts else ""
    if _rest_after(parts, file) == b"":
        return f"the file is the accepted value{remark}"
    # An editor may have changed the line ends, or the end of the file.
    rest = _rest_after(parts, file.removeprefix(BOM_UTF8).replace(b"\r", b"") + b"\n")
    demand(rest is not None and not rest.strip(), _OTHER)
    return f"the file is the accepted value in another layout{remark}"


def _parts(accepted: Accepted) -> list[bytes | None]:
    """Derive the value from the outcomes. None stands for the line of a refused run."""
    lacking = accepted.lacking_outcomes()
    if lacking:
        raise Fault(f"the certificate lacks the outcome of task {lacking[0]}, so no value can be compared")
    if accepted.kind == "expressions":
        return [*_answer_lines(accepted)]
    if accepted.kind == "program":
        return [_UNDECIDED if run is None else output_of(run) for run in valued_runs(accepted)]
    digits = hex_digits(accepted)
    if digits is None:
        raise Fault("the job has no accepted value")
    return [digits.encode()]


def _rest_after(parts: list[bytes | None], file: bytes) -> bytes | None:
    """Return what follows the parts in a file, if it begins with them. None stands for the line of a refused run."""
    at = 0
    for part in parts:
        if not file.startswith(b"refused: " if part is None else part, at):
            return None
        at = file.find(b"\n", at) + 1 if part is None else at + len(part)
        if part is None and at == 0:
            return None
    return file[at:]


def _compare_digits(file: bytes | mmap, digest: bytes | None) -> str:
    demand(digest is not None, "the job has no accepted value")

    def is_value(digits: bytes | mmap) -> bool:
        return derive_joined("outcome", digits_header(len(digits)), digits) == digest

    if is_value(file):
        return "the file is the accepted value"
    demand(not re.fullmatch(rb"(-?\d+\.\d*)?", file), _OTHER)
    if len(file) > _JOINED_BYTES_MAX:
        raise NotCompared("digits from another layout of so long a file")
    joined = b"".join(file[:].removeprefix(BOM_UTF8).split())
    if not re.fullmatch(rb"(-?\d+\.\d*)?", joined):
        raise NotCompared("digits from other layouts than blanks and line ends")
    demand(is_value(joined), _OTHER)
    return "the file is the accepted value in another layout"


def hex_digits(accepted: Accepted) -> str | None:
    """Return the value of a job of hexadecimal digits, if it has one."""
    digits = accepted.table["digits"]
    window = computed_window([(task, accepted.outcome(index)) for index, task in enumerate(accepted.tasks)], 4 * digits)
    return None if window is None else f"{window:0{digits}X}"


def _answer_lines(accepted: Accepted) -> Iterator[bytes]:
    assert accepted.lines is not None
    for written, answer in zip(accepted.lines.written, answers_of(accepted), strict=True):
        if isinstance(answer, NotCompared):
            raise answer
        columns = [answer.text, written, "; ".join(answer.notes)] if answer.notes else [answer.text, written]
        yield "\t".join(re.sub("[\0-\x1f\x7f-\x9f]", " ", column) for column in columns).encode() + b"\n"


def valued_runs(accepted: Accepted) -> Iterator[dict[str, Any] | None]:
    """Yield each run whose output belongs to a program's value, or None for a task without an outcome."""
    last = len(accepted.tasks) - 1
    # The last task of a chain or a fold has read all others.
    for index in range(last if inputs_of(accepted.tasks[last]) else 0, last + 1):
        yield from (accepted.outcome(index) or {}).get("Runs", [None])


def output_of(run: dict[str, Any]) -> bytes | None:
    """Return the output of a run, or None if the run has failed."""
    match run:
        case {"Ended": [0, bytes(output)]} | {"Finished": [_, True, bytes(output), _]}:
            return output
    return None
