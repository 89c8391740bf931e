"""Completes the function's module with the job's entropy, its shared arguments, and the code of `_support`.

The certificate thus holds all code that ran. That code stands at the end, so that the file begins with the user's own.
"""

from __future__ import annotations

import functools
import pkgutil
import sys
import time
from dataclasses import dataclass

from .._errors import CannotSendError
from .capture import SentFunction

#: In the order of their imports.
_MODULES = (
    *(f"_objects.{name}" for name in ("algebra", "instances", "standard", "codec")),
    *(f"_support.{name}" for name in ("effects", "files", "machine", "newer_sum", "state", "word_size", "generators", "job_names", "runs")),
)
#: Longer shared arguments travel as this data file, because a run keeps several copies of its source.
_SHARED_CHARACTERS_MAX = 16 << 20
_SHARED_FILE = "data/quorate-shared.txt"
_SOURCE_BYTES_MAX = 32 << 20
_SHOWN_CHARACTERS = 60

_IN_SANDBOX = 'if "_quorate" in __import__("sys").modules:'
_LOADER = """
if __name__ == "_quorate.support":
    import sys

    def load(name, source):
        module = sys.modules[name] = type(sys)(name)
        module.__package__ = name.rpartition(".")[0]
        exec(compile(source, name, "exec"), vars(module))
        return module

    load("_quorate._objects", "")
    load("_quorate._support", "")
"""


@dataclass(frozen=True)
class JobSource:
    #: The beginning of the file, with all that is the user's.
    shown: str
    whole: bytes
    #: Further data files, by their paths in the job.
    data: dict[str, bytes]


def complete_source(sent: SentFunction, entropy: int, *, returns_exceptions: bool) -> JobSource:
    """Raises `CannotSendError` if the file is too long."""
    client = {"python": sys.version_info[:2], "has_utc": time.timezone == time.altzone == 0, "own_packages": sorted(sent.own_packages)}
    support = f'{_loader()}    sys.modules["_quorate._support.runs"].start(**{client!r})\n'
    support_lines = support.count("\n")
    start = f'exec("".join(__import__("linecache").getlines(__file__)[-{support_lines}:]), {{"__name__": "_quorate.support"}})'
    head, _, body = sent.source.partition("\n")
    shown = f"{head}\n\n# Starts the code at the end of the file, which watches each run.\n{_IN_SANDBOX}\n    {start}\n{body}"
    # The random numbers of a run depend on the job's files.
    shown += f"\n# Selects the random numbers of the runs: {entropy:016x}\n"
    shared = "\n".join(sent.inputs.shared_lines)
    room = _SOURCE_BYTES_MAX - len(shown.encode()) - len(support)
    # A literal may double the length of a text.
    is_apart = len(shared) > min(_SHARED_CHARACTERS_MAX, room // 2)
    job = {
        "variables": sent.variables,
        "returns_exceptions": returns_exceptions,
        "shared_file": f"/{_SHARED_FILE}" if is_apart else None,
        "shared_text": "" if is_apart else shared,
    }
    finish = f'__import__("sys").modules["_quorate._support.runs"].finish_loading(**{job!r})'
    whole = f"{shown}\n{_IN_SANDBOX}\n    {finish}\n{support}".encode()
    if len(whole) > _SOURCE_BYTES_MAX:
        raise _too_long(sent, len(whole))
    return JobSource(shown, whole, {_SHARED_FILE: shared.encode()} if is_apart else {})


def _too_long(sent: SentFunction, length_bytes: int) -> CannotSendError:
    longest = max(sent.source.split("\n"), key=len)
    variable = longest[:_SHOWN_CHARACTERS].partition(" = ")[0].strip()
    return CannotSendError(
        f"cannot send {sent.name}: with its values it has {length_bytes:,} bytes, of at most {_SOURCE_BYTES_MAX:,}, and `{variable}` has "
        f"{len(longest):,}; pass that to each call as a positional argument, or write it to a file that `data` names"
    )


@functools.cache
def _loader() -> str:
    calls = []
    for name in _MODULES:
        source = pkgutil.get_data(__name__.rsplit(".", 2)[0], name.replace(".", "/") + ".py")
        assert source is not None and b"'''" not in source
        text = source.decode().replace("\r\n", "\n")
        calls.append(f"    load(\"_quorate.{name}\", r'''{text}''')\n")
    return _LOADER + "".join(calls)
