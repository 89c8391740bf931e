"""Runs the tests of all Rust test programs and Python folders side by side, and lists the skipped and the slowest.

`cargo test` runs one program after the other, so the processor idles while cluster tests wait. Here all tests share one
pool of processes.

A Rust test that cannot run prints `SKIPPED: REASON` and returns. With QUORATE_STRICT=1 a skip fails the run, unless
.ci/expected-skips lists its reason.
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
LONG_PROCESSES_PER_CORE = 2
# A process that runs longer is taken to hang, and killed.
TIMEOUT_S = 30 * 60
LONG_TIMEOUT_S = 4 * 60 * 60
SLOWEST_LISTED = 10
# Some versions of Python exit with this code when the only test is skipped.
UNITTEST_RAN_NOTHING = 5

RUST_RESULT = re.compile(r"test (\S+)(?: - should panic)? \.\.\. ")
RUST_FAILURE = re.compile(RUST_RESULT.pattern + "FAILED")
RUST_OUTPUT = re.compile(r"^---- (\S+) stdout ----$", re.MULTILINE)
SKIP = re.compile(r"SKIPPED: (.*)|(?:^|\.\.\. )skipped ['\"](.*)['\"]$", re.MULTILINE)
EXPECTED_SKIPS = Path(__file__).resolve().parents[1] / ".ci" / "expected-skips"


@dataclass(frozen=True)
class Batch:
    """Tests that one process runs, one after the other."""

    suite: str
    tests: list[str]
    command: list[str]
    folder: Path
    timeout_s: int = TIMEOUT_S


@dataclass(frozen=True)
class Result:
    """How a batch ended."""

    batch: Batch
    exit_code: int
    output: str
    seconds: dict[str, float]
    #: Of the process, and of the children that it has waited for.
    processor_s: float
    #: The reason of each test that was skipped.
    skips: dict[str, str]
    failed_tests: list[str]


def listed_tests(program: list[str], *flags: str) -> list[str]:
    listing = subprocess.run([*program, "--list", *flags], check=True, stdout=subprocess.PIPE, text=True).stdout
    return [line.removesuffix(": test") for line in listing.splitlines() if line.endswith(": test")]


def rust_batches(cargo_messages: Path, emulator: list[str], name_part: str, is_long: bool) -> Iterator[Batch]:
    """Yields the tests that are not marked `#[ignore]`. A long run has the marked ones, and all of a package with properties."""
    for message in map(json.loads, cargo_messages.read_text(encoding="utf-8").splitlines()):
        if not message.get("executable") or not message["profile"]["test"] or "bench" in message["target"]["kind"]:
            continue
        program = [*emulator, message["executable"]]
        command = [*program, "--test-threads=1", "--show-output", "--include-ignored", "--exact"]
        suite = message["target"]["name"]
        manifest = Path(message["manifest_path"])
        ignored = listed_tests(program, "--ignored", name_part)
        if is_long:
            yield from (Batch(suite, [test], [*command, test], manifest.parent, LONG_TIMEOUT_S) for test in ignored)
            if "proptest" not in manifest.read_text(encoding="utf-8"):
                continue
        tests = [test for test in listed_tests(program, name_part) if test not in ignored]
        for names in [tests] if tests and suite in ONE_PROCESS else [[test] for test in tests]:
            yield Batch(suite, names, [*command, *names], manifest.parent)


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
        yield Batch("python", [name], [sys.executable, "-m", "unittest", "--verbose", name], folder)


def skips_in(output: str, tests: list[str]) -> dict[str, str]:
    if len(tests) == 1:
        outputs = {tests[0]: output}
    else:
        parts = RUST_OUTPUT.split(output)
        outputs = dict(zip(parts[1::2], parts[2::2]))
    return {test: found[1] or found[2] for test, text in outputs.items() if (found := SKIP.search(text))}


def failures_in(output: str, tests: list[str]) -> list[str]:
    """Returns the tests that a failed process names. If it names none or has ended early, all count as failed."""
    named = set(RUST_FAILURE.findall(output)) if "test result: FAILED" in output else set()
    return [test for test in tests if test in named] or tests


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
            watchdog = threading.Timer(batch.timeout_s, process.kill)
            watchdog.start()
            for line in process.stdout or ():
                lines.append(line)
                if ended := RUST_RESULT.match(line):
                    seconds[ended[1]] = time.monotonic() - start - sum(seconds.values())
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        watchdog.cancel()
        errors.seek(0)
        lines.extend(errors)
    if len(batch.tests) == 1:
        seconds = {batch.tests[0]: time.monotonic() - start}
    output = "".join(lines)
    skips = skips_in(output, batch.tests)
    ran_nothing = skips and batch.suite == "python" and process.returncode == UNITTEST_RAN_NOTHING
    exit_code = 0 if ran_nothing else process.returncode
    failed_tests = failures_in(output, batch.tests) if exit_code else []
    skips = {test: reason for test, reason in skips.items() if test not in failed_tests}
    return Result(batch, exit_code, output, seconds, usage.ru_utime + usage.ru_stime, skips, failed_tests)


def print_failure(result: Result) -> None:
    print(f"\n---- {result.batch.suite} failed with exit code {result.exit_code} ----\n{result.output}")


def print_result(result: Result) -> None:
    for test, seconds in result.seconds.items():
        word = "FAILED" if test in result.failed_tests else "skip" if test in result.skips else "ok"
        print(f"{word:6} {seconds:6.1f} s  {result.batch.suite} {test}")
    for notice in re.findall("NOTICE: .*", result.output):
        print(notice)
    if result.exit_code:
        print_failure(result)
    sys.stdout.flush()


def run_all(batches: list[Batch], processes_per_core: int) -> list[Result]:
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    pool = ThreadPoolExecutor(processes_per_core * cores)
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


def print_slowest(results: list[Result], count: int) -> None:
    print("\nslowest tests, by processor time:")
    for result in sorted(results, key=lambda result: -result.processor_s)[:count]:
        tests = result.batch.tests
        print(f"{result.processor_s:8.1f} s  {result.batch.suite} {tests[0] if len(tests) == 1 else f'({len(tests)} tests)'}")


def is_expected(reason: str) -> bool:
    lines = EXPECTED_SKIPS.read_text(encoding="utf-8").splitlines()
    return any(line in reason for line in lines if line and not line.startswith("#"))


def summarise(results: list[Result], skipped_checks: list[str]) -> bool:
    """Repeats the failures, and prints the skips and the counts. Returns whether the run has succeeded."""
    failures = [result for result in results if result.exit_code]
    for result in failures:
        print_failure(result)
    skips = [f"{result.batch.suite} {test}: {reason}" for result in results for test, reason in result.skips.items()]
    failed = sum(len(result.failed_tests) for result in failures)
    passed = sum(len(result.batch.tests) for result in results) - failed - len(skips)
    skips += skipped_checks
    unexpected = [skip for skip in skips if os.environ.get("QUORATE_STRICT") == "1" and not is_expected(skip)]
    print()
    for skip in sorted(skips):
        print(f"{'UNEXPECTEDLY ' if skip in unexpected else ''}SKIPPED: {skip}")
    print(f"{passed} passed, {failed} failed, {len(skips)} skipped; seed {os.environ.get('PROPTEST_RNG_SEED', 'not fixed')}")
    return not failures and not unexpected


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rust", type=Path, help="the output of `cargo build --tests --message-format=json`")
    parser.add_argument("--python", type=Path, nargs="*", default=[], help="folders with unittest modules")
    parser.add_argument("--only", default="", help="run only the tests whose name contains this")
    parser.add_argument("--long", action="store_true", help="run the long tests, and the packages with properties")
    parser.add_argument("--emulator", nargs=1, default=[], help="the program that runs the Rust tests")
    parser.add_argument("--skipped-checks", type=Path, help="a file with a line for each other check that was skipped")
    parser.add_argument("--slowest", type=int, default=SLOWEST_LISTED, help="how many of the slowest tests to list")
    arguments = parser.parse_args()
    batches = list(rust_batches(arguments.rust, arguments.emulator, arguments.only, arguments.long)) if arguments.rust else []
    batches += [batch for folder in arguments.python for batch in python_batches(folder) if arguments.only in batch.tests[0]]
    if not batches:
        sys.exit("no test was found")
    results = run_all(batches, LONG_PROCESSES_PER_CORE if arguments.long else PROCESSES_PER_CORE)
    print_slowest(results, arguments.slowest)
    skipped_checks = re.findall("SKIPPED: (.*)", arguments.skipped_checks.read_text(encoding="utf-8")) if arguments.skipped_checks else []
    return 0 if summarise(results, skipped_checks) else 1


if __name__ == "__main__":
    sys.exit(main())
