"""From the text of a job file to the job's tasks, and the ways to compute each."""

import re
from typing import Any

from .claims import Claim
from .encoding import Fault
from .expressions import plan_lines
from .kernels import has_kernel
from .programs import program_tasks
from .screening import screening_tasks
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
    "ClosedForm": ["first-form", "second-form"],
}
"""By which formulas a constant, or a job's own series, can be computed."""
_ADDED_FORMULAS = {
    "E": (9, "reciprocal-series"),
    "Catalan": (9, "zuniga"),
    "Lemniscate": (9, "zuniga-root"),
    "EulerGamma": (10, "bessel-quotient"),
}
"""The version of answers from which a constant has a further formula, and that formula."""
KNOWN_FORMULAS = {name for names in FORMULAS.values() for name in names}
KNOWN_FORMULAS |= {"direct", "audit", *(name for _, name in _ADDED_FORMULAS.values())}

_CONSTANTS = {
    "pi": "Pi",
    "e": "E",
    "golden-ratio": "GoldenRatio",
    "golden_ratio": "GoldenRatio",
    "phi": "GoldenRatio",
    "ln2": "Ln2",
    "zeta(3)": "Zeta3",
    "catalan": "Catalan",
    "euler-gamma": "EulerGamma",
    "euler_gamma": "EulerGamma",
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
            return [_digits_task(table)]
        case "series":
            return [series_task(table)]
        case "hex-digits":
            return hex_tasks(table)
        case "expressions":
            return plan_lines(table, file, answers).tasks
        case "program":
            return program_tasks(table, file, answers[0] if answers else 1)
        case "screening":
            return screening_tasks(table, file)
    raise Fault(f"jobs of the kind {kind} are unknown")


def searching_claim(
    job: dict[str, Any], file: bytes | None, answers: list[int]
) -> Claim | None:
    """Return the job's claim, if a search may add stages to it."""
    if answers < [3] or job["kind"] != "digits" or "claim" not in job["digits"]:
        return None
    claim = Claim(job["digits"], _constant_of, file)
    return claim if claim.window_decimals else None


def ways_of(task: Task, answers: list[int]) -> tuple[int, int]:
    """Count the formulas and the engines that can compute a task."""
    match task:
        case (
            {"Digits": [constant, *_]}
            | {"Comparison": [constant, *_]}
            | {"RadixComparison": [constant, *_]}
            | {"Excerpts": [constant, *_]}
        ):
            name = next(iter(constant)) if isinstance(constant, dict) else constant
            has_added = name in _ADDED_FORMULAS and answers >= [_ADDED_FORMULAS[name][0]]
            return len(FORMULAS[name]) + has_added, 1
        case {"Series": _}:
            return len(FORMULAS["Series"]), 1
        case (
            {"ClosedForm": _}
            | {"FormComparison": _}
            | {"FormRadixComparison": _}
            | {"FormExcerpts": _}
        ):
            return len(FORMULAS["ClosedForm"]), 1
        case {"Range": [_, variable, body, *_]}:
            return 1, 2 if has_kernel(body, variable) else 1
        # A verdict records fewer engines where a scan has no kernel.
        case {"HexTerms": _} | {"Scan": _}:
            return 1, 2
    return 1, 1


def _digits_task(table: dict[str, Any]) -> Task:
    named = _named_constant(table["constant"])
    if named is None or "equals" in table:
        return {"ClosedForm": [[table["constant"], table.get("equals")], table["decimals"]]}
    return {"Digits": [named, table["decimals"]]}


def _constant_of(text: str, equals: str | None) -> Any:
    """Return a claim's constant as its tasks have it. A closed form is a list."""
    if found := re.fullmatch(r"log\((\+?[0-9]+)\)", "".join(text.split())):
        text = f"ln({found[1]})"
    return (equals is None and _named_constant(text)) or [text, equals]


def _named_constant(text: str) -> Any:
    """Return None for a closed form."""
    name = re.sub(r"^sqrt([0-9]+)$", r"sqrt(\1)", "".join(text.split()))
    found = re.fullmatch(r"(sqrt|ln)\(\+?0*([1-9][0-9]{0,9})\)", name)
    if not found:
        return _CONSTANTS.get(name)
    match found[1], int(found[2]):
        case "ln", 1:
            return None
        case "ln", 2:
            return "Ln2"
        case function, number:
            return {function.capitalize(): number} if number < 1 << 32 else None
