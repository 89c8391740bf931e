"""Collects the effects of a run: what it did that a local call would have done otherwise."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial, update_wrapper
from types import FrameType, ModuleType
from typing import Any

#: A run that had effects leaves this file: a JSON object with a list of details for each kind.
FILE = "quorate-effects.json"
#: Most variables that a run looks for are not set in the client either, so the client needs more of them.
_VARIABLES_MAX = 64
_DETAILS_MAX = 8
_DETAIL_CHARACTERS_MAX = 300
#: These libraries keep caches and ask about the machine, but their results depend on neither.
PORTABLE = frozenset({"isympy", "mpmath", "six", "sympy", "typing_extensions"})
#: These modules look at clocks, files and variables for their own purposes.
_QUIET = PORTABLE | {"_frozen_importlib", "_strptime", "gettext", "importlib", "inspect", "linecache", "logging", "tempfile", "warnings"}

found: dict[str, list[str]] = {}
#: The top-level modules of the job's packages.
packages: set[str] = set()
#: Each function that is watched, with its replacement, by its `id`.
_replacements: dict[int, tuple[object, object]] = {}


def note(kind: str, detail: str) -> None:
    details = found.setdefault(kind, [])
    detail = detail[:_DETAIL_CHARACTERS_MAX]
    if detail not in details and len(details) < (_VARIABLES_MAX if kind == "environment" else _DETAILS_MAX):
        details.append(detail)


def package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def is_watched(module: object) -> bool:
    """Whether the module of this name is the job's or one of a package, and not portable."""
    package = str(module).partition(".")[0]
    is_standard = package in sys.stdlib_module_names and package not in packages
    return not is_standard and package not in PORTABLE and package != "_quorate"


def is_asked_by_job() -> bool:
    """Whether the job's code makes the present call, by itself or through the standard library."""
    frame: FrameType | None = sys._getframe(1)
    while frame and not is_watched(package := package_of(frame)):
        if package in _QUIET:
            return False
        frame = frame.f_back
    return True


def note_call(kind: str, detail: str) -> None:
    if detail not in found.get(kind, ()) and is_asked_by_job():
        note(kind, detail)


def replace(module: ModuleType, name: str, watcher: Callable[..., Any]) -> None:
    """Has `watcher` called in place of a function, with that function as its first argument."""
    original = getattr(module, name, None)
    if original is not None:
        # Like a builtin function, a partial does not become a method in a class.
        replacement = update_wrapper(partial(watcher, original), original)
        setattr(module, name, _replacements.setdefault(id(original), (original, replacement))[1])


def watch(module: ModuleType, name: str, kind: str, applies: Callable[..., object] | None = None) -> None:
    """Notes the calls of a function. `applies` selects among them by their positional arguments."""
    detail = f"{module.__name__}.{name}"

    def watcher(original: Any, /, *arguments: Any, **keywords: Any) -> Any:
        result = original(*arguments, **keywords)
        if applies is None or applies(*arguments):
            note_call(kind, detail)
        return result

    replace(module, name, watcher)


def replace_imported(module: ModuleType) -> None:
    """Watches the functions that a module has imported by their names."""
    for name, value in list(vars(module).items()):
        if id(value) in _replacements:
            setattr(module, name, _replacements[id(value)][1])
