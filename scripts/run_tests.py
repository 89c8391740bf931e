"""Runs the tests of Rust test programs and Python folders side by side, and lists the skipped and the slowest.

`cargo test` runs one program after the other, so the processor idles while cluster tests wait. Here the tests share pools
of processes. The tests that depend on a cluster's timers run last, so that no computation starves a heartbeat. Each process
has a session of its own, so that no signal to its group reaches another test.

An ignored Rust test runs too, unless its reason begins with `long:`.

A Rust test that cannot run prints `SKIPPED: REASON` and returns. With QUORATE_STRICT=1 a skip fails the run, unless
.ci/expected-skips lists its reason.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

# Test programs whose tests share an expensive fixture (kernels, parsed sources, a verifier), and so share a process.
ONE_PROCESS = {"kernels", "house", "certificate"}
# Suites with long tests start first, in this order, so that none of them runs alone at the end.
LONG_SUITES = ["kernels", "simulation", "certificate", "house", "python", "end_to_end"]
# The Rust test programs, and the modules of other suites, whose tests depend on the timers of a cluster.
TIMED_SUITES = {"members", "server", "sockets"}
TIMED_MODULES = {
    "end_to_end": [
        "addresses", "agreed", "failures", "groups", "histories", "hosts", "key_changes", "locks", "lost_files",
        "maintenance", "outages", "partitions", "peer_links", "peer_plans", "peer_roles", "peer_views", "peers",
        "reconnects", "recovery", "scheduled", "shard_histories", "shards", "slow_links", "tcp", "values", "ways_in",
        "full_disks", "quotas", "thin_links", "worker_status",
    ],
    "python": ["test_changes", "test_locks", "test_outage", "test_participants", "test_peers", "test_shards"],
}
PROCESSES_PER_CORE = 2
# A timed test runs several servers. With more tests at once, their heartbeats come late, and elections add to the load.
TIMED_PROCESSES_PER_CORE = 1.5
# A process that runs longer is taken to hang, and killed.
TIMEOUT_S = 30 * 60
LONG_TIMEOUT_S = 4 * 60 * 60
SLOWEST_LISTED = 10
# Some versions of Python exit with this code when the only test is skipped.
UNITTEST_RAN_NOTHING = 5

RUST_RESULT = re.compile(r"test (\S+)(?: - should panic)? \.\.\. ")
RUST_FAILURE = re.compile(RUST_RESULT.pattern + "FAILED")
RUST_PASS = re.compile(RUST_RESULT.pattern + "ok$", re.MULTILINE)
RUST_LONG_TEST = re.compile(RUST_RESULT.pattern + "ignored, long:")
CARGO_PROGRAM = re.compile(r"^ +Running .*/([^/\n]+)\)$", re.MULTILINE)
RUST_OUTPUT = re.compile(r"^---- (\S+) stdout ----$", re.MULTILINE)
SKIP = re.compile(r"SKIPPED: (.*)|(?:^|\.\.\. )skipped ['\"](.*)['\"]$", re.MULTILINE)
ROOT = Path(__file__).resolve().parents[1]
EXPECTED_SKIPS = ROOT / ".ci" / "expected-skips"

#: The process groups of the running tests.
running_groups: set[int] = set()


@dataclass(frozen=True)
class RustProgram:
    """A test program that Cargo has built."""

    suite: str
    executable: Path
    source: Path
    manifest: Path


@dataclass(frozen=True)
class Batch:
    """Tests that one process runs, one after the other."""

    suite: str
    tests: list[str]
    command: list[str]
    folder: Path
    timeout_s: int = TIMEOUT_S

    def is_timed(self) -> bool:
        module = re.split("[:.]", self.tests[0])[0]
        return self.suite in TIMED_SUITES or module in TIMED_MODULES.get(self.suite, [])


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


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def built_programs(cargo_messages: Path) -> list[RustProgram]:
    programs = []
    for message in map(json.loads, cargo_messages.read_text(encoding="utf-8").splitlines()):
        if not message.get("executable") or not message["profile"]["test"] or "bench" in message["target"]["kind"]:
            continue
        program = RustProgram(
            suite=message["target"]["name"],
            executable=Path(message["executable"]),
            source=Path(message["target"]["src_path"]),
            manifest=Path(message["manifest_path"]),
        )
        if program not in programs:
            programs.append(program)
    return programs


def require_all_programs(workspace: Path, programs: list[RustProgram]) -> None:
    cargo = os.environ.get("CARGO", "cargo")
    metadata = output_of(cargo, "metadata", "--no-deps", "--format-version=1", "--manifest-path", workspace / "Cargo.toml")
    targets = [target for package in json.loads(metadata)["packages"] for target in package["targets"]]
    sources = {Path(target["src_path"]) for target in targets if target["test"] or "test" in target["kind"]}
    if missing := sources - {program.source for program in programs}:
        sys.exit(f"these test programs were not built: {', '.join(sorted(map(str, missing)))}")


def passed_tests(cargo_log: Path) -> dict[str, set[str]]:
    """Returns the tests that have passed in an output of `cargo test`, by the file name of their program."""
    passed: dict[str, set[str]] = {}
    parts = CARGO_PROGRAM.split(cargo_log.read_text(encoding="utf-8", errors="replace"))
    for program, output in zip(parts[1::2], parts[2::2]):
        # Cargo prints `ok` for a skip too.
        if not SKIP.search(output):
            passed.setdefault(program, set()).update(RUST_PASS.findall(output))
    return passed


def listed_tests(start: list[str], *flags: str) -> list[str]:
    listing = output_of(*start, "--list", *flags)
    return [line.removesuffix(": test") for line in listing.splitlines() if line.endswith(": test")]


def long_tests(start: list[str], name_part: str) -> list[str]:
    ignored = listed_tests(start, "--ignored", name_part)
    # A listing has no reasons. This run prints them, and starts no test.
    return RUST_LONG_TEST.findall(output_of(*start, "--exact", *ignored)) if ignored else []


def rust_batches(program: RustProgram, passed: set[str], arguments: argparse.Namespace) -> Iterator[Batch]:
    """Yields the tests that are not long. A long run has the long ones, and all of a package with random tests."""
    start = [*arguments.emulator, str(program.executable)]
    command = [*start, "--test-threads=1", "--show-output", "--include-ignored", "--exact"]
    long = long_tests(start, arguments.only)
    others = [test for test in listed_tests(start, arguments.only) if test not in long and test not in passed]
    groups = [[test] for test in long] if arguments.long else []
    if others and (not arguments.long or "test_scale" in program.manifest.read_text(encoding="utf-8")):
        groups += [others] if program.suite in ONE_PROCESS else [[test] for test in others]
    timeout_s = LONG_TIMEOUT_S if arguments.long else TIMEOUT_S
    for tests in groups:
        yield Batch(program.suite, tests, [*command, *tests], program.manifest.parent, timeout_s)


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


def kill_group(group: int) -> None:
    # On macOS, a group of dead processes gives the second error.
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal.SIGKILL)


def handle_signals() -> None:
    """Makes a signal end the run in order, unless it is ignored, as in a background job.

    A test would inherit an ignored signal. It does not inherit a handler that does nothing.
    """
    for number in [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM]:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
        else:
            signal.signal(number, lambda received, _: sys.exit(128 + received))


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
            start_new_session=True,
        ) as process:
            running_groups.add(process.pid)
            watchdog = threading.Timer(batch.timeout_s, kill_group, [process.pid])
            watchdog.start()
            for line in process.stdout or ():
                lines.append(line)
                if ended := RUST_RESULT.match(line):
                    seconds[ended[1]] = time.monotonic() - start - sum(seconds.values())
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        running_groups.discard(process.pid)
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


def run_all(batches: list[Batch], processes_per_core: float) -> list[Result]:
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    pool = ThreadPoolExecutor(int(processes_per_core * cores))
    rank = {suite: position for position, suite in enumerate(LONG_SUITES)}
    ordered = sorted(batches, key=lambda batch: (rank.get(batch.suite, len(rank)), batch.suite))
    results: list[Result] = []
    try:
        for ended in as_completed(pool.submit(run, batch) for batch in ordered):
            results.append(ended.result())
            print_result(results[-1])
    finally:
        # After Ctrl-C no further test starts. The running ones are in other sessions, which the signal has not reached.
        pool.shutdown(wait=False, cancel_futures=True)
        for group in running_groups.copy():
            kill_group(group)
    return results


def print_slowest(results: list[Result], count: int) -> None:
    print("\nslowest tests, by processor time:")
    for result in sorted(results, key=lambda result: -result.processor_s)[:count]:
        tests = result.batch.tests
        print(f"{result.processor_s:8.1f} s  {result.batch.suite} {tests[0] if len(tests) == 1 else f'({len(tests)} tests)'}")


def is_expected(reason: str) -> bool:
    lines = EXPECTED_SKIPS.read_text(encoding="utf-8").splitlines()
    return any(line in reason for line in lines if line and not line.startswith("#"))


def summarise(results: list[Result], passed_earlier: int, skipped_checks: list[str]) -> bool:
    """Repeats the failures, and prints the skips and the counts. Returns whether the run has succeeded."""
    failures = [result for result in results if result.exit_code]
    for result in failures:
        print_failure(result)
    skips = [f"{result.batch.suite} {test}: {reason}" for result in results for test, reason in result.skips.items()]
    failed = sum(len(result.failed_tests) for result in failures)
    passed = passed_earlier + sum(len(result.batch.tests) for result in results) - failed - len(skips)
    skips += skipped_checks
    unexpected = [skip for skip in skips if os.environ.get("QUORATE_STRICT") == "1" and not is_expected(skip)]
    print()
    for skip in sorted(skips):
        print(f"{'UNEXPECTEDLY ' if skip in unexpected else ''}SKIPPED: {skip}")
    print(f"seed {os.environ['PROPTEST_RNG_SEED']}")
    print(f"{passed} passed, {failed} failed, {len(skips)} skipped")
    return not failures and not unexpected


def set_variables_of_cargo() -> None:
    """Gives the tests the variables that they have under `cargo test`, such as the seed."""
    settings = tomllib.loads((ROOT / ".cargo" / "config.toml").read_text(encoding="utf-8"))
    for name, value in settings["env"].items():
        os.environ.setdefault(name, value)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rust", type=Path, help="the output of `cargo build --tests --message-format=json`")
    parser.add_argument("--workspace", type=Path, help="fail unless --rust has every test program of this workspace")
    parser.add_argument("--passed", type=Path, help="an output of `cargo test`, whose passed tests count and do not run again")
    parser.add_argument("--python", type=Path, nargs="*", default=[], help="folders with unittest modules")
    parser.add_argument("--only", default="", help="run only the tests whose name contains this")
    parser.add_argument("--long", action="store_true", help="run the long tests, and the packages with random tests")
    parser.add_argument("--emulator", nargs=1, default=[], help="the program that runs the Rust tests")
    parser.add_argument("--skipped-checks", type=Path, help="a file with a line for each other check that was skipped")
    parser.add_argument("--slowest", type=int, default=SLOWEST_LISTED, help="how many of the slowest tests to list")
    arguments = parser.parse_args()
    handle_signals()
    set_variables_of_cargo()
    programs = built_programs(arguments.rust) if arguments.rust else []
    if arguments.workspace:
        require_all_programs(arguments.workspace, programs)
    logged = passed_tests(arguments.passed) if arguments.passed else {}
    passed = {program: logged.get(program.executable.name, set()) for program in programs}
    batches = [batch for program in programs for batch in rust_batches(program, passed[program], arguments)]
    batches += [batch for folder in arguments.python for batch in python_batches(folder) if arguments.only in batch.tests[0]]
    if not batches:
        sys.exit("no test was found")
    results = run_all([batch for batch in batches if not batch.is_timed()], PROCESSES_PER_CORE)
    results += run_all([batch for batch in batches if batch.is_timed()], TIMED_PROCESSES_PER_CORE)
    print_slowest(results, arguments.slowest)
    skipped_checks = re.findall("SKIPPED: (.*)", arguments.skipped_checks.read_text(encoding="utf-8")) if arguments.skipped_checks else []
    return 0 if summarise(results, sum(map(len, passed.values())), skipped_checks) else 1


if __name__ == "__main__":
    sys.exit(main())
