"""Runs the tests of all Rust test programs and Python folders side by side, and lists the ten slowest.

`cargo test` runs one program after the other, so the processor idles while cluster tests wait. Here all tests share one
pool of processes.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

# Test programs whose tests share an expensive fixture (kernels, parsed sources, a verifier), and so share a process.
ONE_PROCESS = {"kernels", "house", "certificate"}
# Suites with long tests start first, in this order, so that none of them runs alone at the end.
LONG_SUITES = ["kernels", "simulation", "end_to_end", "house", "certificate", "group", "python", "coordinator", "job"]
# Cluster tests wait most of the time.
PROCESSES_PER_CORE = 3
# A process that runs longer is taken to hang, and killed.
TIMEOUT_S = 20 * 60
SLOWEST_LISTED = 10
# Some versions of Python exit with this code when the only test is skipped.
UNITTEST_RAN_NOTHING = 5

RUST_RESULT = re.compile(r"test (\S+)(?: - should panic)? \.\.\. ")


@dataclass(frozen=True)
class Batch:
    """Tests that one process runs, one after the other."""

    suite: str
    tests: list[str]
    command: list[str]
    folder: Path


@dataclass(frozen=True)
class Result:
    """How a batch ended. If its process fails, all of its tests count as failed."""

    batch: Batch
    exit_code: int
    output: str
    seconds: dict[str, float]


def listed_tests(program: str, *flags: str) -> list[str]:
    listing = subprocess.run([program, "--list", *flags], check=True, stdout=subprocess.PIPE, text=True).stdout
    return [line.removesuffix(": test") for line in listing.splitlines() if line.endswith(": test")]


def rust_batches(cargo_messages: Path) -> Iterator[Batch]:
    """Yields the tests of every test program that cargo built, except those marked `#[ignore]`."""
    for message in map(json.loads, cargo_messages.read_text(encoding="utf-8").splitlines()):
        program = message.get("executable")
        if not program or not message["profile"]["test"] or "bench" in message["target"]["kind"]:
            continue
        suite, folder = message["target"]["name"], Path(message["manifest_path"]).parent
        ignored = set(listed_tests(program, "--ignored"))
        tests = [test for test in listed_tests(program) if test not in ignored]
        for names in [tests] if tests and suite in ONE_PROCESS else [[test] for test in tests]:
            command = [program, "--test-threads=1", "--show-output", "--exact", *names]
            yield Batch(suite, names, command, folder)


def python_names(tests: unittest.TestSuite | unittest.TestCase) -> list[str]:
    if isinstance(tests, unittest.TestCase):
        return [tests.id()]
    return [name for test in tests for name in python_names(test)]


def python_batches(folder: Path) -> Iterator[Batch]:
    loader = unittest.TestLoader()
    names = python_names(loader.discover(str(folder)))
    if loader.errors:
        sys.exit("\n".join(map(str, loader.errors)))
    for name in names:
        yield Batch("python", [name], [sys.executable, "-m", "unittest", name], folder)


def run(batch: Batch) -> Result:
    lines: list[str] = []
    seconds: dict[str, float] = {}
    start = time.monotonic()
    # Standard error stays apart, because a driver's messages would break the lines that mark the end of each test.
    with tempfile.TemporaryFile("w+", errors="replace") as errors:
        with subprocess.Popen(
            batch.command,
            cwd=batch.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
            errors="replace",
        ) as process:
            watchdog = threading.Timer(TIMEOUT_S, process.kill)
            watchdog.start()
            for line in process.stdout or ():
                lines.append(line)
                if ended := RUST_RESULT.match(line):
                    seconds[ended[1]] = time.monotonic() - start - sum(seconds.values())
        watchdog.cancel()
        errors.seek(0)
        lines.extend(errors)
    if len(batch.tests) == 1:
        seconds = {batch.tests[0]: time.monotonic() - start}
    output = "".join(lines)
    skipped = batch.suite == "python" and process.returncode in (0, UNITTEST_RAN_NOTHING) and "(skipped=" in output
    return Result(batch, 0 if skipped else process.returncode, output, seconds)


def print_result(result: Result) -> None:
    for test, seconds in result.seconds.items():
        print(f"{'FAILED' if result.exit_code else 'ok':6} {seconds:6.1f} s  {result.batch.suite} {test}")
    for notice in re.findall("(?:SKIPPED|NOTICE): .*", result.output):
        print(notice)
    sys.stdout.flush()


def run_all(batches: list[Batch]) -> list[Result]:
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    pool = ThreadPoolExecutor(PROCESSES_PER_CORE * cores)
    rank = {suite: position for position, suite in enumerate(LONG_SUITES)}
    ordered = sorted(batches, key=lambda batch: (rank.get(batch.suite, len(rank)), batch.suite))
    results: list[Result] = []
    try:
        for ended in as_completed(pool.submit(run, batch) for batch in ordered):
            results.append(ended.result())
            print_result(results[-1])
    finally:
        # After Ctrl-C no further test starts.
        pool.shutdown(cancel_futures=True)
    return results


def print_summary(results: list[Result]) -> None:
    times = [(seconds, result.batch.suite, test) for result in results for test, seconds in result.seconds.items()]
    print("\nslowest tests, by the clock:")
    for seconds, suite, test in sorted(times, reverse=True)[:SLOWEST_LISTED]:
        print(f"{seconds:8.1f} s  {suite} {test}")
    failures = [result for result in results if result.exit_code]
    for result in failures:
        print(f"\n---- {result.batch.suite} failed with exit code {result.exit_code} ----\n{result.output}")
    failed = sum(len(result.batch.tests) for result in failures)
    print(f"\n{sum(len(result.batch.tests) for result in results) - failed} passed, {failed} failed")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rust", type=Path, help="the output of `cargo build --tests --message-format=json`")
    parser.add_argument("--python", type=Path, nargs="*", default=[], help="folders with unittest modules")
    arguments = parser.parse_args()
    batches = list(rust_batches(arguments.rust)) if arguments.rust else []
    batches += [batch for folder in arguments.python for batch in python_batches(folder)]
    if not batches:
        sys.exit("no test was found")
    results = run_all(batches)
    print_summary(results)
    return int(any(result.exit_code for result in results))


if __name__ == "__main__":
    sys.exit(main())
