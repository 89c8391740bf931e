"""Judges the certificates and reports that are named."""

import argparse
import io
import signal
import sys
from mmap import ACCESS_READ, mmap
from pathlib import Path

from . import Fault, NotCompared, verify
from .certificate import key_of
from .reports import NoCertificate
from .wording import visible

HOLDS = 0
DOES_NOT_HOLD = 1
NOT_CHECKED = 2


def judge(path: str, value: bytes | mmap | None = None, trust: tuple[bytes, ...] = (), *, answers: bool = False) -> int:
    """Verify a file, say what came of it, and return the exit code."""
    try:
        print(verify(Path(path).read_bytes(), value=value, trust=trust, answers=answers), flush=True)
    except (NoCertificate, NotCompared, OSError) as error:
        print(visible(f"refused: not checked: {error}"), flush=True)
        return NOT_CHECKED
    except (Fault, AttributeError, LookupError, RecursionError, TypeError, ValueError) as fault:
        # What is not built as it should be shows where it is taken apart.
        reason = fault if isinstance(fault, Fault) else f"malformed ({fault!r})"
        print(visible(f"refused: {reason}"), flush=True)
        return DOES_NOT_HOLD
    return HOLDS


def content_of(path: Path) -> bytes | mmap:
    """Map a file, which may be too long for memory. A pipe or an empty file cannot be mapped, and is read."""
    with path.open("rb") as file:
        try:
            return mmap(file.fileno(), 0, access=ACCESS_READ)
        except (OSError, ValueError):
            return file.read()


def main() -> int:
    """Read the arguments, and judge each certificate."""
    parser = argparse.ArgumentParser(
        prog="python3 -m quorate.verifier",
        description="Verify certificates offline. Exit code 0: all hold; 1: one does not; 2: a check could not be made.",
    )
    files_help = "a certificate, or a report.html that carries one; without any, their names are read from the input"
    parser.add_argument("files", metavar="FILE", nargs="*", help=files_help)
    parser.add_argument("--answers", action="store_true", help="print the questions and answers of a certificate, as for a report")
    parser.add_argument("--value", metavar="FILE", type=Path, help="compare this file with the value that the certificate proves")
    trust_help = "trusted keys of workers or of the coordinator; trusted workers must make up the quorum of each task"
    parser.add_argument("--trust", metavar="KEY", nargs="+", action="extend", default=[], help=trust_help)
    arguments = parser.parse_args()
    try:
        trust = tuple(map(key_of, arguments.trust))
        value = arguments.value and content_of(arguments.value)
    except (OSError, ValueError) as error:
        parser.error(str(error))
    # Each level of an expression takes up to 16 calls of the parser.
    sys.setrecursionlimit(5000)
    if hasattr(signal, "SIGPIPE"):
        # A reader such as `head` may leave before the last answer.
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    if isinstance(sys.stdout, io.TextIOWrapper):
        # The output's encoding may lack a character of an answer.
        sys.stdout.reconfigure(errors="backslashreplace")
    paths = arguments.files or (line.rstrip("\n") for line in sys.stdin)
    codes = {judge(path, value, trust, answers=arguments.answers) for path in paths}
    return DOES_NOT_HOLD if DOES_NOT_HOLD in codes else max(codes, default=HOLDS)


if __name__ == "__main__":
    sys.exit(main())
