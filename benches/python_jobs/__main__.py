"""Python functions on a local cluster, beside native CPython and Dask: `make bench-python`. Every value is checked."""

import argparse
import json
import logging
import operator
import os
import platform
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

import psutil  # type: ignore[import-untyped]
from quorate import Cluster

from . import workloads

_WORKERS = 3
_FIRST_RESULT_S_MAX = 1.0
_COLD_PROCESSOR_S_MAX = 20.0
_SLOWDOWN_MAX = 3.0
_RATE_FACTOR_MIN = 10.0
_POOL_FACTOR_MAX = 5.0
_SHARED_FLOATS = 20_000
_SHARING_CALLS = 1000


@dataclass(frozen=True)
class Sizes:
    """How much is measured."""

    tries: int
    small_calls: int
    workloads: dict[Callable[[int], object], int]


_FULL = Sizes(5, 100_000, {workloads.collatz: 200_000, workloads.zeta_zeros: 24, workloads.algebra: 6})
_QUICK = Sizes(1, 3_000, {workloads.collatz: 30_000, workloads.zeta_zeros: 3, workloads.algebra: 1})


@dataclass(frozen=True)
class Row:
    """One figure with its limit."""

    what: str
    figure: str
    limit: str
    is_reached: bool

    def __str__(self) -> str:
        return f"| {self.what} | {self.figure} | {self.limit} | {'yes' if self.is_reached else 'NO'} |"


def _check(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: the values are wrong")


def _workers_processor_s() -> float:
    """The processor time of the local cluster's workers and their sandboxes, including sandboxes that have ended."""
    workers = [child for child in psutil.Process().children() if child.name() == "worker"]
    total_s = 0.0
    for process in (process for worker in workers for process in (worker, *worker.children(recursive=True))):
        try:
            times = process.cpu_times()
        except psutil.NoSuchProcess:
            continue
        total_s += times.user + times.system + times.children_user + times.children_system
    return total_s


def _first_result_s(cluster: Cluster, offset: int) -> float:
    """Each offset makes a module that the workers have not seen."""
    started_s = time.perf_counter()
    job = cluster.map(lambda n: n * n + offset, range(1000))
    first = next(iter(job))
    took_s = time.perf_counter() - started_s
    _check("first result", (first, job.result(progress=False).values), (offset, [n * n + offset for n in range(1000)]))
    return took_s


def cold_start() -> Iterator[Row]:
    """One worker without machine code or prepared states."""
    with Cluster(workers=1) as cluster:
        took_s = _first_result_s(cluster, 0)
        processor_s = _workers_processor_s()
    yield Row(
        "first `map` on a worker that has not seen the runtime",
        f"{processor_s:.1f} s of processor time; first result after {took_s:.1f} s",
        f"at most {_COLD_PROCESSOR_S_MAX:.0f} s",
        processor_s <= _COLD_PROCESSOR_S_MAX,
    )


def first_result(sizes: Sizes) -> Iterator[Row]:
    """From the call of `map` to its first value."""
    with Cluster(workers=_WORKERS) as cluster:
        start_s = _first_result_s(cluster, 0)
        times_s = [_first_result_s(cluster, offset + 1) for offset in range(sizes.tries)]
    median_s = statistics.median(times_s)
    yield Row(
        "first result of a `map` with a new function",
        f"{median_s:.2f} s, at worst {max(times_s):.2f} s; {start_s:.2f} s on workers that have just started",
        f"at most {_FIRST_RESULT_S_MAX:.0f} s",
        median_s <= _FIRST_RESULT_S_MAX,
    )


def against_native(sizes: Sizes) -> Iterator[Row]:
    """The least processor time of some tries on each side. Every try starts with the packages imported, and their caches empty."""
    with Cluster(workers=1) as cluster:
        for function, size in sizes.workloads.items():
            cluster.submit(function, 0).result(progress=False)
            native_s = []
            replica_s = []
            for attempt in range(sizes.tries):
                command = [sys.executable, workloads.__file__, function.__name__, str(size)]
                native = json.loads(subprocess.check_output(command))
                native_s.append(native["processor_s"])
                before_s = _workers_processor_s()
                # Another limit makes another task, of which no worker has the outcome.
                value = cluster.submit(function, size, output_kib=64 + attempt).result(progress=False).value
                replica_s.append(_workers_processor_s() - before_s)
                _check(function.__name__, value, native["value"])
            ratio = min(replica_s) / min(native_s)
            yield Row(
                f"one replica against native CPython: `{function.__name__}({size})`",
                f"{ratio:.2f} times: {min(replica_s):.2f} s against {min(native_s):.2f} s",
                f"at most {_SLOWDOWN_MAX:.0f} times",
                ratio <= _SLOWDOWN_MAX,
            )


def _calls_per_s(what: str, mapped: Callable[[range], list[int]], calls: int) -> float:
    mapped(range(-100, 0))
    started_s = time.perf_counter()
    values = mapped(range(calls))
    took_s = time.perf_counter() - started_s
    _check(what, values, [n * n for n in range(calls)])
    return calls / took_s


def against_dask(sizes: Sizes) -> Iterator[Row]:
    """From `map` to the list of all values, with three worker processes on each side. Dask computes each call once."""
    from distributed import Client, LocalCluster  # type: ignore[import-not-found]

    calls = sizes.small_calls
    with Cluster(workers=_WORKERS) as cluster:
        ours = _calls_per_s("Quorate", lambda inputs: cluster.map(workloads.square, inputs).result(progress=False).values, calls)
    loopback = {"host": "127.0.0.1", "scheduler_port": 0, "dashboard_address": "127.0.0.1:0"}
    # Its workers log errors as they are ended.
    options = {"n_workers": _WORKERS, "threads_per_worker": 1, "processes": True, "silence_logs": logging.CRITICAL}
    with LocalCluster(**options, **loopback) as local, Client(local) as client:
        theirs = _calls_per_s("Dask", lambda inputs: client.gather(client.map(workloads.square, inputs)), calls)
    yield Row(
        f"`map` of {calls:,} small calls on three replicas, against Dask's `client.map` without any",
        f"{ours / theirs:.1f} times: {ours:,.0f} against {theirs:,.0f} calls a second",
        f"at least {_RATE_FACTOR_MIN:.0f} times",
        ours / theirs >= _RATE_FACTOR_MIN,
    )


def against_pool(sizes: Sizes) -> Iterator[Row]:
    """Calls that share a long argument, on workers that are running. The pool computes each call once."""
    measurements = [1 / n for n in range(1, _SHARED_FLOATS + 1)]
    inputs = ([measurements] * _SHARING_CALLS, range(_SHARING_CALLS))

    def time_s(what: str, mapped: Callable[[], Iterable[float]]) -> float:
        started_s = time.perf_counter()
        _check(what, list(mapped()), measurements[:_SHARING_CALLS])
        return time.perf_counter() - started_s

    with ProcessPoolExecutor(_WORKERS) as pool:
        theirs_s = min(time_s("the pool", lambda: pool.map(operator.getitem, *inputs)) for _ in range(sizes.tries + 1))
    with Cluster(workers=_WORKERS) as cluster:
        ours_s = min(time_s("Quorate", lambda: cluster.map(operator.getitem, *inputs)) for _ in range(sizes.tries + 1))
    yield Row(
        f"{_SHARING_CALLS:,} calls that share {_SHARED_FLOATS:,} floats, against a `ProcessPoolExecutor`",
        f"{ours_s / theirs_s:.1f} times: {ours_s:.2f} s against {theirs_s:.2f} s",
        f"at most {_POOL_FACTOR_MAX:.0f} times",
        ours_s / theirs_s <= _POOL_FACTOR_MAX,
    )


def _conditions() -> str:
    versions = ", ".join(f"{name} {metadata.version(name)}" for name in ("distributed", "mpmath", "sympy"))
    python = f"native CPython {platform.python_version()} from {sys.base_prefix}"
    return f"{len(os.sched_getaffinity(0))} cores, load {os.getloadavg()[0]:.1f}; {python}; {versions}"


def main() -> None:
    """Prints each row as soon as it is measured."""
    parser = argparse.ArgumentParser(prog="python -m python_jobs", description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder of the executables")
    parser.add_argument("--quick", action="store_true", help="small sizes and one try, to see that it works")
    parser.add_argument("--warm", action="store_true", help="use the machine code that is cached, and skip the row that compiles it")
    arguments = parser.parse_args()
    sizes = _QUICK if arguments.quick else _FULL
    os.environ["QUORATE_PROGRAMS"] = str(arguments.programs.resolve())
    print(f"{_conditions()}\n\n| | measured | to reach | reached |\n|---|---|---|---|", flush=True)
    with tempfile.TemporaryDirectory() as code_cache:
        parts = [first_result(sizes), against_native(sizes), against_pool(sizes), against_dask(sizes)]
        if not arguments.warm:
            os.environ["QUORATE_CODE_CACHE"] = code_cache
            parts.insert(0, cold_start())
        for part in parts:
            for row in part:
                print(row, flush=True)
    if arguments.quick:
        print("\nThe limits are for the full sizes, so these figures decide nothing.")


if __name__ == "__main__":
    main()
