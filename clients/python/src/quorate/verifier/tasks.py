"""From the text of a job file to the job's tasks, and the ways to compute each."""

import re
from base64 import b64decode
from typing import Any

from .claims import Claim
from .digests import derive
from .encoding import Fault, demand
from .expressions import expression_tasks
from .kernels import has_kernel
from .series import Task, hex_tasks, series_task

FORMULAS = {
    "Pi": ["chudnovsky", "gauss-legendre", "ramanujan", "arc-tangents"],
    "E": ["factorial-series", "continued-fraction"],
    "Sqrt": ["integer-root", "pell-series"],
    "GoldenRatio": ["integer-root", "pell-series"],
    "Ln2": ["zuniga", "machin-three-term", "machin-small"],
    "Ln": ["machin-four-term", "machin-small"],
    "Zeta3": ["zuniga", "wedeniwski", "amdeberhan-zeilberger"],
    "Catalan": ["pilehrood", "guillera"],
    "EulerGamma": ["brent-mc-millan", "sweeney"],
    "Lemniscate": ["gauss-mean", "lemniscate-arcs"],
    "GammaThird": ["gauss-mean", "brown"],
    "GammaQuarter": ["gauss-mean", "brown"],
    "Series": ["first-series", "second-series"],
}
"""By which formulas a constant, or a job's own series, can be computed."""
KNOWN_FORMULAS = {name for names in FORMULAS.values() for name in names}
KNOWN_FORMULAS |= {"direct", "audit"}

_CONSTANTS = {
    "pi": "Pi",
    "e": "E",
    "golden-ratio": "GoldenRatio",
    "phi": "GoldenRatio",
    "ln2": "Ln2",
    "ln(2)": "Ln2",
    "zeta(3)": "Zeta3",
    "catalan": "Catalan",
    "euler-gamma": "EulerGamma",
    "lemniscate": "Lemniscate",
    "gamma(1/3)": "GammaThird",
    "gamma(1/4)": "GammaQuarter",
}


def tasks_of(
    job: dict[str, Any], file: bytes | None, answers: list[int]
) -> list[Task]:
    """Make the tasks of a job, in order; those of expressions end with the version."""
    kind = job["kind"]
    table = job[kind]
    match kind:
        case "digits" if "claim" in table:
            return Claim(table, _constant_of, file).tasks
        case "digits":
            return [{"Digits": [_constant_of(table["constant"]), table["decimals"]]}]
        case "series":
            return [series_task(table)]
        case "hex-digits":
            return hex_tasks(table)
        case "expressions":
            return expression_tasks(table, file, answers)
        case "program":
            return _program_tasks(table, file, is_first_version=not answers)
    raise Fault(f"jobs of the kind {kind} are unknown")


def searching_claim(
    job: dict[str, Any], file: bytes | None, answers: list[int]
) -> Claim | None:
    """Return the job's claim, if a search may add stages to it."""
    if answers < [3] or job["kind"] != "digits" or "claim" not in job["digits"]:
        return None
    claim = Claim(job["digits"], _constant_of, file)
    return claim if claim.window_decimals else None


def ways_of(task: Task) -> tuple[int, int]:
    """Count the formulas and the engines that can compute a task."""
    match task:
        case (
            {"Digits": [constant, *_]}
            | {"Comparison": [constant, *_]}
            | {"RadixComparison": [constant, *_]}
            | {"Excerpts": [constant, *_]}
        ):
            name = next(iter(constant)) if isinstance(constant, dict) else constant
            return len(FORMULAS[name]), 1
        case {"Series": _}:
            return len(FORMULAS["Series"]), 1
        case {"Range": [_, variable, body, *_]}:
            return 1, 2 if has_kernel(body, variable) else 1
        # A verdict records fewer engines where a scan has no kernel.
        case {"HexTerms": _} | {"Scan": _}:
            return 1, 2
    return 1, 1


def _program_tasks(
    table: dict[str, Any], file: bytes | None, *, is_first_version: bool
) -> list[Task]:
    """Cut the runs of a program into tasks, and add those that fold their outputs."""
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
    prepares = not is_first_version and any(
        name in b64decode(line)
        for line in lines[:2]
        for name in (b"\x07prepare\0", b'"prepare"')
    )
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
        2 if long or chain or prepares else 1,
        derive("expression file", file),
        table.get("arguments", []),
        numbers,
        [
            table.get("instructions", 10**10 if is_first_version else 3 * 10**11),
            table.get("memory_mib", 256),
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


def _constant_of(name: str) -> Any:
    name = re.sub(r"^log\(", "ln(", "".join(name.split()))
    name = re.sub(r"^sqrt(\d+)$", r"sqrt(\1)", name)
    if name in _CONSTANTS:
        return _CONSTANTS[name]
    found = re.fullmatch(r"(sqrt|ln)\((\d+)\)", name)
    demand(found, f"the constant {name} is unknown")
    assert found
    return {found[1].capitalize(): int(found[2])}
