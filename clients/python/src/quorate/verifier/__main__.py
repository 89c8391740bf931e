"""Judges the certificates that are named."""

import sys
from pathlib import Path

from . import Fault, verify


def judge(path: str) -> bool:
    """Verify a file, and say what came of it."""
    try:
        print(verify(Path(path).read_bytes()), flush=True)
    except (Fault, KeyError, RecursionError, TypeError, ValueError) as fault:
        # What is not built as it should be shows where it is taken apart.
        reason = fault if isinstance(fault, Fault) else f"malformed ({fault!r})"
        print(f"refused: {reason}", flush=True)
        return False
    return True


if __name__ == "__main__":
    # Each level of an expression takes up to 16 calls of the parser.
    sys.setrecursionlimit(5000)
    paths = sys.argv[1:] or (line.rstrip("\n") for line in sys.stdin)
    refused = [path for path in paths if not judge(path)]
    sys.exit(1 if refused else 0)
