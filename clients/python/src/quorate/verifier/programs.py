"""The tasks of a program."""

import re
from typing import Any

from .digests import derive
from .encoding import demand
from .history import earlier_program_rules
from .series import Task

_FIRST_VERSION_WITH_SETUP = 5
_RULES_OF_VERSIONS = {5: 3, 6: 4}


def program_tasks(
    table: dict[str, Any], file: bytes | None, version: int
) -> list[Task]:
    """Cut the runs of a program into tasks, and add the tasks that fold their outputs."""
    demand(file is not None, "the job's file is missing")
    assert file is not None
    lines = file.split(b"\n")
    numbers = None
    long = [line for line in lines if line.startswith(b"#")]
    runs = max(1, len(lines) - len(long) - 3)
    if long and long[-1].startswith(b"#lengths"):
        runs = long[-1].count(b" ")
    if "first" in table:
        first, last, step = table["first"], table["last"], table.get("step", 1)
        numbers = [first, last, step]
        runs = -(-(last - first + 1) // step)
    chain = [True] if table.get("chain") else []
    batch = 1 if chain else table.get("batch", min(max(-(-runs // 1000), 1), 1024))
    has_runtime = any(line.startswith(b"#interpreter ") for line in long)
    setup: int | list[Any]
    if version >= _FIRST_VERSION_WITH_SETUP:
        setup = _setup(table, _RULES_OF_VERSIONS[version])
        has_script = any(_script_name(table.get(key, "")) for key in ("file", "check"))
        demand(has_runtime == has_script, "the job's file is not that of its text")
    else:
        setup = earlier_program_rules(table, lines, version)
    folds = table.get("fold", False)
    stage = -(-runs // batch)
    count = stage
    if folds and runs > 1:
        while True:
            stage = -(-stage // 256)
            count += stage
            if stage == 1:
                break
    common = [
        setup,
        derive("expression file", file),
        table.get("arguments", []),
        numbers,
        [
            table.get("instructions", 10**10 if version == 1 else 3 * 10**11),
            table.get("memory_mib", 512 if has_runtime else 256),
            table.get("output_kib", 64),
        ],
        "check" in table,
        [runs, batch, folds, *chain],
    ]
    return [{"Program": [*common, index]} for index in range(count)]


def inputs_of(task: Task) -> range:
    """Return the numbers of the tasks whose outcomes a task reads."""
    if "Program" not in task:
        return range(0)
    *_, (runs, batch, _, *chain), index = task["Program"]
    stage = range(-(-runs // batch))
    if index in stage:
        return range(max(index - 1, 0), index) if chain else range(0)
    while True:
        folds = range(stage.stop, stage.stop - (-len(stage) // 256))
        if index in folds:
            first = stage.start + 256 * (index - folds.start)
            return range(first, min(first + 256, stage.stop))
        stage = folds


def _script_name(path: str) -> str | None:
    return path.rsplit("/", 1)[-1] if path.lower().endswith(".py") else None


def _setup(table: dict[str, Any], rules: int) -> list[Any]:
    variables = sorted(table.get("environment", {}).items())
    outputs = [re.sub(r"^(\./)*|/$", "", path) for path in table.get("outputs", [])]
    sandbox = [
        rules,
        [f"{name}={value}" for name, value in variables],
        sorted(outputs),
        sorted(set(table.get("exit_codes", [0]))),
        table.get("scratch_mib", 64),
    ]
    function = None
    if "function" in table:
        function = [table["function"], table.get("unpack", False)]
    return [
        sandbox,
        table.get("placeholders", False),
        _script_name(table["file"]),
        _script_name(table.get("check", "")),
        function,
    ]
