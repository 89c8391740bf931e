"""From the lines of a job of the kind `expressions` to its tasks."""

import re
from dataclasses import dataclass
from typing import Any

from .definitions import Definitions
from .encoding import demand
from .grammar import Dialect, Unanswerable
from .history import range_tasks
from .line_stages import LOOKING_ON_SINCE, LookingLine, has_header
from .scans import Keys, Place, scan_of, scan_tasks
from .series import Task
from .tokens import require

_SCANS_SINCE = 4
_TASK_TEXT_BYTES = 48 * 1024
_LINE_BYTES_MAX = (4 << 20) - 1024
_FILE_BYTES_MAX = 256 << 20
_JOB_BYTES_MAX = 4 << 20
_LINES_MAX = 10**7
_KEYS_MAX = {"agree_digits": 10_000, "batch": 1024}
_SCAN_KEYS_MAX = {"work": 10**6, "hits": 10**5, "tasks": 10**6}
_WHITE_SPACE = " \t\n\v\f\r\x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))


@dataclass(frozen=True)
class Lines:
    """What follows from the text of a list of expressions."""

    keys: Keys
    tasks: list[Task]
    """The tasks before any stage, in order."""
    texts: list[str]
    """Each expression, with its definitions."""
    written: list[str]
    """Each expression without them."""
    requesting: dict[int, list[tuple[int, int]]]
    """By task, the place in that batch and the number in the job of each line that may request a scan."""
    looking: list[LookingLine]
    """The lines with tasks of their own that look on if they are refused."""
    scanning: dict[int, range]
    """The tasks of each line that is cut from its text: into scans, or before version 4 into ranges."""

    @property
    def has_scans(self) -> bool:
        """Whether the lines with tasks of their own are scans, and not ranges."""
        return self.keys.answers >= _SCANS_SINCE

    @property
    def may_grow(self) -> bool:
        """Whether a stage may follow."""
        return bool(self.requesting or self.looking)

    def read_tasks(self) -> set[int]:
        """Return the tasks on whose outcomes the first stage depends."""
        return {*self.requesting, *(index for line in self.looking for index in line.tasks)}


def plan_lines(table: dict[str, Any], file: bytes | None, answers: list[int]) -> Lines:
    """Make the tasks."""
    has_scans = answers >= [_SCANS_SINCE]
    _check_keys(table, _KEYS_MAX | _SCAN_KEYS_MAX if has_scans else _KEYS_MAX)
    version = answers[0] if answers else 1
    dialect = Dialect(version) if version >= Dialect.SEARCHES else Dialect.FORMS
    agree_digits = table.get("agree_digits", 100)
    keys = Keys(agree_digits, table.get("work", 1), table.get("hits", 100), table.get("tasks"), dialect, version)
    definitions = Definitions(_FILE_BYTES_MAX if "file" in table else _JOB_BYTES_MAX, dialect)
    tasks: list[Task] = []
    texts: list[str] = []
    written: list[str] = []
    requesting: dict[int, list[tuple[int, int]]] = {}
    looking: list[LookingLine] = []
    scanning: dict[int, range] = {}
    # Of what the last task has room for, in eighths of a text and of a byte.
    texts_left = bytes_left = 0
    for line in _lines_of(table, file):
        if has_scans and definitions.take(line):
            continue
        text = definitions.complete(line)
        size = len(text.encode())
        require(size <= _LINE_BYTES_MAX)
        place = Place(len(tasks), len(texts))
        texts.append(text)
        written.append(line)
        may_request = dialect >= Dialect.SEARCHES and has_header(text)
        try:
            own = _scan_tasks(text, keys, place) if has_scans else range_tasks(text, keys.agree_digits, len(tasks))
        except Unanswerable:
            # With definitions, that is an error of the job.
            require(text == line)
            own = []
            may_request = False
        if own:
            indices = scanning[len(texts) - 1] = range(len(tasks), len(tasks) + len(own))
            looking += _looking_lines(text, keys, len(texts) - 1, indices)
            tasks += own
            texts_left = 0
            continue
        is_light = size <= 64 and re.fullmatch(r"[ %(->]*", text)
        parts = 1 if is_light and "batch" not in table else 8
        if parts > texts_left or size * parts > bytes_left:
            tasks.append({"Expressions": [keys.agree_digits, []]})
            texts_left = 8 * table.get("batch", 1024)
            bytes_left = 8 * _TASK_TEXT_BYTES
        batch = tasks[-1]["Expressions"][1]
        if may_request:
            requesting.setdefault(len(tasks) - 1, []).append((len(batch), len(texts) - 1))
        batch.append(text)
        texts_left -= parts
        bytes_left -= size * parts
    demand(tasks, "the job has no expressions")
    for task in tasks:
        ((kind, fields),) = task.items()
        fields.extend(answers)
        if kind == "Expressions" and keys.work != 1:
            fields.append(keys.work)
    return Lines(keys, tasks, texts, written, requesting, looking, scanning)


def _check_keys(table: dict[str, Any], limits: dict[str, int]) -> None:
    demand(("check" in table) != ("file" in table), "the job needs either `check` or `file`")
    for key in table.keys() - {"check", "file"}:
        is_valid = type(table[key]) is int and 1 <= table[key] <= limits.get(key, 0)
        demand(is_valid, f"the key {key} is unknown or out of bounds")


def _lines_of(table: dict[str, Any], file: bytes | None) -> list[str]:
    if "file" in table:
        demand(file is not None, "the expression file is missing")
        assert file is not None
        trimmed = (line.lstrip("\ufeff").strip(_WHITE_SPACE) for line in file.decode().split("\n"))
        lines = [line for line in trimmed if line and not line.startswith("#")]
    else:
        lines = table["check"]
        demand(isinstance(lines, list) and all(isinstance(line, str) for line in lines), "`check` is no list of texts")
    demand(len(lines) <= _LINES_MAX, "the job has too many expressions")
    return lines


def _scan_tasks(text: str, keys: Keys, place: Place) -> list[Task]:
    """Make the tasks of a statement. It has none if it belongs in a batch."""
    scan = scan_of(text, keys.dialect)
    return scan_tasks(text, scan, keys, place) if scan else []


def _looking_lines(text: str, keys: Keys, number: int, tasks: range) -> list[LookingLine]:
    """Return the line that has these tasks, if it looks on after a refusal."""
    scan = scan_of(text, keys.dialect) if keys.answers >= LOOKING_ON_SINCE else None
    return [LookingLine(number, tasks, scan.sides)] if scan and scan.form == "for" else []
