"""Starts the program of main.rs, and asks it."""

import os
import subprocess
from pathlib import Path

Program = subprocess.Popen[str]


def start(command: list[str]) -> Program:
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")


def ask(program: Program, line: str) -> tuple[float, str]:
    """Returns the processor time in milliseconds, and the answer."""
    assert program.stdin and program.stdout
    print(line, file=program.stdin, flush=True)
    reply = program.stdout.readline()
    if not reply:
        raise SystemExit(f"the program ended without answering {line}")
    time_ms, answer, *_ = reply.split("\t")
    return float(time_ms), answer


def baseline_command() -> list[str] | None:
    """`QUORATE_BASELINE` names another version's `coordinator`. Cargo puts that version's benchmark below its folder."""
    coordinator = os.environ.get("QUORATE_BASELINE")
    if not coordinator:
        return None
    folder = Path(coordinator).parent
    # The place depends on the version of Cargo that built it.
    places = ["build/quorate-benches/*/out", "deps"]
    programs = [path for place in places for path in folder.glob(f"{place}/analysis-*") if not path.suffix]
    if not programs:
        raise SystemExit(f"{folder} has no benchmark; in that version, run `cargo bench -p quorate-benches --bench analysis --no-run`")
    return [str(max(programs, key=os.path.getmtime))]
