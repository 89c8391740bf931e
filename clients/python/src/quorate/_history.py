"""Reads from the sentences of earlier gateways what later ones send in fields. Nothing here changes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ._support import effects

_CODES = {"nothing was agreed on for `": "no_value", "there is no job `": "unknown_job"}
_LEFT_FILES = re.compile(r", and left [\d,]+ files? of [\d,]+ bytes?(;|$)")
_RAISE_LIMIT = re.compile("; raise `(instructions|memory_mib|output_kib)`$")
_FOLD = re.compile("computed: the fold of |failed: the fold has no value")
_FUNCTION = re.compile(r"^computed: \S+ of .+?\.py returned |failed: (.* of )?function\.py ")
_AGREE_DIGITS = re.compile(r"^\s*(?:expressions\.)?agree_digits\s*=\s*([0-9_]+)", re.MULTILINE)
_DEFAULT_AGREE_DIGITS = 100
#: With any of these, an open part of a statement may count against it.
_MAY_NEGATE = re.compile(r"!=|[<>]|\b(or|not|find|first|exists|count|iterate|steps|if)\b")
_STATEMENT_LINE = re.compile(r"(true|false|agrees to |both sides |probably |refused)[^\t\n]*\t")
_AND = re.compile(r"\band\b")
_PLACE = re.compile(r" \(at [^)]*\)$")


def presumed_lines(value: str, job_file: str | None) -> frozenset[int]:
    """Unless the job file says how many digits were asked for, no equation is presumed."""
    digits = 0 if job_file is None or "agree_digits" in job_file else None
    if found := _AGREE_DIGITS.search(job_file or ""):
        digits = int(found[1])
    lines = enumerate((line.split("\t", 2) for line in value.split("\n") if line), 1)
    return frozenset(number for number, (answer, expression, *_) in lines if is_presumed(expression, answer, digits))


def is_presumed(expression: str, answer: str, digits: int | None) -> bool:
    """Whether an open statement counts as true. It errs towards no: each part must be one equation, or one test of a prime."""
    answer = _PLACE.sub("", answer)
    if digits != 0 and answer == f"agrees to {digits or _DEFAULT_AGREE_DIGITS} digits":
        marks = (1, 0)
    elif answer == "probably prime":
        marks = (0, 1)
    else:
        return False
    parts = _AND.split(expression)
    return not _MAY_NEGATE.search(expression) and all((part.count("=="), part.count("is_prime(")) == marks for part in parts)


def refusal_code(reason: str) -> str:
    return next((code for start, code in _CODES.items() if reason.startswith(start)), "other")


def has_answers(value: str) -> bool:
    """Whether the value of a job without a conclusion begins with the answer to a statement."""
    return _STATEMENT_LINE.match(value) is not None


def reached_limit(refusal: str | None) -> str | None:
    found = _RAISE_LIMIT.search(refusal or "")
    return found[1] if found else None


def knows_no_functions(reason: str) -> bool:
    return "unknown key `function`" in reason


def knows_no_constants(reason: str) -> bool:
    return "unknown field `constant`" in reason


def program_facts(sentence: str, remarks: Sequence[str]) -> dict[str, bool]:
    return {
        "is_function": _FUNCTION.search(sentence) is not None,
        "is_fold": _FOLD.match(sentence) is not None,
        "has_files": _LEFT_FILES.search(sentence) is not None,
        "has_effects": any(effects.FILE in remark for remark in remarks),
    }
