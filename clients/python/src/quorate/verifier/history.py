"""The ranges of the versions 1 to 3 of answers, and the programs of 1 to 4."""

from base64 import b64decode
from typing import Any

from .constants import values_of
from .encoding import demand
from .grammar import Dialect, Parser
from .kernels import has_kernel
from .scans import TASKS_MAX, check_bounds
from .series import Task, wide
from .tokens import require

_RANGE_VALUES, _KERNEL_RANGE_VALUES = 1 << 18, 1 << 22
_KEYS_OF_VERSION_5 = ("environment", "outputs", "exit_codes", "scratch_mib", "placeholders", "packages", "function")
_STEPS_OF_BOUNDS = {"number", "negate", "+", "-", "*", "^"}


def range_tasks(text: str, agree: int, earlier_tasks: int) -> list[Task]:
    """Make the tasks of a range, without their version. Any other statement has none."""
    parser = Parser(text, {}, Dialect.BASIC)
    head = parser.head()
    if not head.search:
        parser.body(head)
        return []
    (variable,) = head.header
    check_bounds(head.header, [])
    values = values_of(variable, [])
    assert variable.first
    assert variable.end
    require(values and all(step.name in _STEPS_OF_BOUNDS for step in variable.first.steps + variable.end.steps))
    assert values
    body = text[parser.tokens.at :].rstrip()
    parser.body(head)
    size = _KERNEL_RANGE_VALUES if has_kernel(body, variable.name) else _RANGE_VALUES
    count = -(-(values.stop - values.start) // size)
    demand(earlier_tasks + count <= TASKS_MAX, f"this verifier takes at most {TASKS_MAX} tasks")
    return [{"Range": [agree, variable.name, body, wide(start), wide(min(start + size, values.stop) - 1)]} for start in values[::size]]


def earlier_program_rules(table: dict[str, Any], lines: list[bytes], version: int) -> int:
    """Return the sandbox rules of a program, given the lines of the job's file."""
    long = [line for line in lines if line.startswith(b"#")]
    is_known = (
        all(line.startswith((b"#data ", b"#inputs ", b"#lengths ")) for line in long)
        and not any(table.get(key) for key in _KEYS_OF_VERSION_5)
        and ("lines" not in table or table.get("step", 1) == 1)
    )
    demand(is_known, "the job needs version 5 of answers")
    prepares = version > 1 and any(
        name in b64decode(line)
        for line in lines[:2]
        for name in (b"\x07prepare\0", b'"prepare"')
    )
    return 2 if long or table.get("chain") or prepares else 1
