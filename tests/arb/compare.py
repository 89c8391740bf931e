"""Compares every digit of random values from `worker compute` with Arb's balls. A refusal fails too.

Usage: compare.py WORKER. The variable PROPTEST_RNG_SEED chooses the cases.
"""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from decimal import Decimal
from fractions import Fraction
from itertools import islice
from pathlib import Path

from cases import Case, Draw
from flint import arb, ctx, fmpq
from functions import cuts, elementary_functions, special_functions
from integrals import bounded_integrals, infinite_ranges, singular_ends
from library import library_cuts, library_values
from series import products, sums

CASES = 3000
DIGITS = 100
# A value that matches a round number in so many further digits may be printed as that number, after `≈`.
BOUNDARY_DIGITS = 10
ARB_BITS = (512, 1024, 2048, 4096, 8192, 16384)
ACCURATE_BITS = 400
JOB = f"""
name = "arb"
kind = "expressions"

[expressions]
agree_digits = {DIGITS}
file = "cases.txt"
"""
FAMILIES = (
    elementary_functions,
    cuts,
    special_functions,
    library_values,
    library_cuts,
    bounded_integrals,
    singular_ends,
    infinite_ranges,
    sums,
    products,
)


def random_cases(seed: int) -> Iterator[Case]:
    draw = Draw(seed)
    while True:
        for family in FAMILIES:
            yield from family(draw)


def answers(worker: str, cases: list[Case]) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        job = Path(folder, "arb.toml")
        value = Path(folder, "value.txt")
        Path(folder, "cases.txt").write_text("".join(f"{case.expression}\n" for case in cases), encoding="utf-8")
        job.write_text(JOB, encoding="utf-8")
        subprocess.run([worker, "compute", job, "--out", value, "--config", ""], check=True)
        return [line.split("\t")[0] for line in value.read_text(encoding="utf-8").splitlines()]


def agrees(printed: str, ball: arb) -> bool:
    """Returns whether the ball fits an exact number, digits that are truncated towards zero, or a rounded number."""
    if "≈" in printed:
        rounded = arb(printed.replace("≈", ""))
        return abs(ball / rounded - 1) < arb(10) ** (1 - DIGITS - BOUNDARY_DIGITS)
    if "…" not in printed or printed == "0…":
        exact = Fraction(printed.removesuffix("…"))
        return ball.overlaps(arb(fmpq(exact.numerator, exact.denominator)))
    is_negative, digits, exponent = Decimal(printed.replace("…", "")).as_tuple()
    scaled = (-ball if is_negative else ball) / arb(10) ** exponent
    remainder = scaled - int("".join(map(str, digits)))
    return len(digits) >= DIGITS and not remainder < 0 and remainder < 1


def fault(case: Case, answer: str) -> str | None:
    """Returns what is wrong with the answer. Arb's precision rises until it confirms the digits."""
    if not answer.removeprefix("≈").removeprefix("-")[:1].isdigit():
        return "a value is expected"
    real, _, imaginary = answer.removesuffix("*i").replace(" - ", " + -").partition(" + ")
    for bits in ARB_BITS:
        with ctx.workprec(bits):
            ball = case.in_arb()
            is_zero = bits == ARB_BITS[-1] and abs(ball) * 2 ** (bits // 2) < 1
            if not ball.is_finite() or (ball.rel_accuracy_bits() < ACCURATE_BITS and not is_zero):
                continue
            parts = ((real, ball.real), (imaginary or "0", ball.imag))
            if all(agrees(printed, part) for printed, part in parts):
                return None
    return f"Arb has {ball.str(DIGITS + BOUNDARY_DIGITS)}"


def main(worker: str) -> int:
    seed = int(os.environ.get("PROPTEST_RNG_SEED", "1"))
    cases = list(islice(random_cases(seed), CASES))
    failures = 0
    for case, answer in zip(cases, answers(worker, cases), strict=True):
        if reason := fault(case, answer):
            failures += 1
            print(f"{case.expression}\n  {answer}\n  {reason}")
    print(f"{failures} of {len(cases)} answers differ from Arb's; seed {seed}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
