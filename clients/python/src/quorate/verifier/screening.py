"""The tasks of a screening: one for each listed worker that is ready."""

import re
from typing import Any

from .encoding import demand
from .policy import milliseconds_of
from .series import Task

_TEXT = r"[^\x00-\x1f\x7f-\x9f]*"
_NUMBER = r"(?:0|[1-9][0-9]*)"
_CORE = rf"{_NUMBER}(?::{_NUMBER})?"
_WORKER = re.compile(rf"worker\t([0-9a-f]{{64}})\t{_TEXT}\t(ready|disconnected|too-old)\t(?:{_CORE}(?: {_CORE})*)?")
_DIGESTS = r"[0-9a-f]{64}(?: [0-9a-f]{64})*"
_JOB = re.compile(rf"job\t({_TEXT})\t({_DIGESTS})\t({_DIGESTS})")
_CARD = re.compile(rf"gpu\t{_NUMBER}(?:\t{_TEXT}){{3}}")


def _workload_of(line: str) -> list[Any] | None:
    found = _JOB.fullmatch(line)
    if not found:
        return None
    job = [bytes.fromhex(digest) for digest in found[2].split()]
    pieces = {*job, *map(bytes.fromhex, found[3].split())}
    return [found[1], job, sorted(pieces)]


def screening_tasks(table: dict[str, Any], file: bytes | None) -> list[Task]:
    """Make the tasks from the table `[screening]` and the list of workers."""
    *lines, rest = (file or b"").decode().split("\n")
    workload = _workload_of(lines[0]) if lines else None
    lines = lines[1:] if workload else lines
    workers = [found for found in map(_WORKER.fullmatch, lines) if found]
    cards = sum(1 for line in lines[1:] if _CARD.fullmatch(line))
    demand(not rest and len(workers) + cards == len(lines), "the job's list of workers is malformed")
    demand(len({worker[1] for worker in workers}) == len(workers), "the job lists a worker twice")
    period = [milliseconds_of(table.get("for", "10m")), milliseconds_of(table.get("wait", "30s")), table.get("idle", False)]
    ready = [bytes.fromhex(worker[1]) for worker in workers if worker[2] == "ready"]
    demand(ready, "the job lists no worker that is ready")
    return [{"Screening": [key, table["seed"], period, workload]} for key in ready]


def addressee_of(task: Task) -> bytes | None:
    """Return the key of the only worker that may sign the task, if there is one."""
    return task["Screening"][0] if "Screening" in task else None
