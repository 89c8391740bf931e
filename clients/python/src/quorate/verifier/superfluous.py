"""Which tasks a search no longer needs once it is decided."""

from typing import Any

STATEMENT = 1
FIRST = 2
LAST = 3
END = 5
"""The places of these fields in a scan's task, and of the end in a block."""


def continues(task: dict[str, Any], following: dict[str, Any]) -> bool:
    """Whether a task scans the positions that come directly after those of another."""
    if "Scan" not in task or "Scan" not in following:
        return False
    one, other = task["Scan"], following["Scan"]
    return bool(one[STATEMENT] == other[STATEMENT] and position(one[LAST]) + 1 == position(other[FIRST]))


def position(encoded: bytes) -> int:
    """Read a position, which has 16 bytes."""
    return int.from_bytes(encoded, "big")


def positions_of(task: dict[str, Any]) -> range:
    """Return the positions that a task scans."""
    fields = task["Scan"]
    return range(position(fields[FIRST]), position(fields[LAST]) + 1)


def ends_search(outcome: Any) -> bool:
    """Whether the last block of a scan's outcome has an end."""
    match outcome:
        case {"Scan": [*_, [*fields]]}:
            return len(fields) > END and fields[END] is not None
        case _:
            return False
