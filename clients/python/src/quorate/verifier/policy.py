"""From the table `[policy]` of a job file to the policy in the ledger."""

import re
from fractions import Fraction
from typing import Any

from .encoding import demand

_UNITS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "day": 86_400_000}


def policy_of(table: dict[str, Any], *, has_equals: bool = False) -> list[Any]:
    """Fill in what was left out. A job of digits with `equals` compares its two formulas."""
    if table.get("adaptive", False):
        return _adaptive_policy_of(table)
    match table:
        case {"tolerate": tolerate}:
            pass
        case {"quorum": quorum, "replicas": replicas}:
            tolerate = min(quorum - 1, replicas - quorum)
        case {"quorum": quorum}:
            tolerate = quorum - 1
        case {"replicas": replicas}:
            tolerate = (replicas - 1) // 2
        case _:
            tolerate = 1
    majority = table["replicas"] // 2 + 1 if "replicas" in table else 1
    quorum = table.get("quorum", max(tolerate + 1, majority))
    replicas = table.get("replicas", max(2 * tolerate + 1, quorum))
    auditing = [table.get("mode", "replicated"), table.get("audit", 0)]
    distinct = table.get("distinct", [])
    if has_equals and quorum > 1 and auditing[0] == "replicated" and "formula" not in distinct:
        distinct = [*distinct, "formula"]
    return [
        tolerate,
        quorum,
        replicas,
        table.get("max_replicas", max(replicas, quorum + tolerate, 9)),
        distinct,
        table.get("electorate", "sample"),
        table.get("sealed", False),
        _lease_of(table),
        *([] if auditing == ["replicated", 0] else [auditing]),
    ]


def as_run_today(policy: list[Any]) -> list[Any]:
    """Give the ordinary vote that stands in for `sealed` and `adaptive`."""
    today = [*policy[:6], False, *policy[7:]]
    match policy[8:]:
        case [[_, _, [faulty, error]]]:
            workers = 1 + _checkers_of(faulty, error)
            today[1:4] = [workers, workers, max(policy[3], workers)]
    return today


def _checkers_of(faulty: int, error: int) -> int:
    """Work out how many workers check an answer. Every division rounds up."""
    caught = -(-faulty * 10**19 // (faulty * 10**7 + 9 * error)) * 10**6
    all_faulty = 10**18
    for checkers in range(1, 64):
        all_faulty = -(-all_faulty * faulty // 10**6)
        if 10**18 - all_faulty >= caught:
            return checkers
    return 64


def lead_of(faulty: int, error: int) -> int:
    """Work out by how many ballots one side of a dispute had to lead.

    Both bounds stand in the policy's last array, of a job with adaptive replication.
    """
    odds, bound = Fraction(faulty, 10**6 - faulty), Fraction(error, 10**13)
    lead = 0
    while odds**lead > bound and lead < 256:
        lead += 1
    return lead


def _lease_of(table: dict[str, Any]) -> int:
    """Read the lease, in milliseconds."""
    return milliseconds_of(table.get("lease", "60s"))


def milliseconds_of(duration: str) -> int:
    """Read a duration as Quorate writes it, such as `1m 30s`."""
    parts = [re.fullmatch(r"([0-9]+)(ms|s|m|h|day)(?:(?<=day)s)?", part) for part in duration.split(" ")]
    demand(all(parts), "this example reads durations such as 90s or 1m 30s only")
    return sum(int(part[1]) * _UNITS[part[2]] for part in parts if part)


def _adaptive_policy_of(table: dict[str, Any]) -> list[Any]:
    """One worker answered, and the policy said within which bounds."""
    faulty = round(table.get("faulty", 0.35) * 10**6)
    error = round(table.get("error", 1e-6) * 10**12)
    most = table.get("max_replicas", min(max(4 * lead_of(faulty, error), 9), 1000))
    auditing = ["replicated", 0, [faulty, error]]
    return [0, 1, 1, most, [], "sample", False, _lease_of(table), auditing]
