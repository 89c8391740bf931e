"""Notes the files that a run misses, and those that it leaves."""

from __future__ import annotations

import builtins
import io
import os
from os import F_OK, access, getcwd, listdir
from typing import Any

from . import effects

#: What the working folder has before a run.
_FOLDERS = ("data", "input", "python", "tmp")


def watch() -> None:
    for module, name in ((builtins, "open"), (io, "open"), (os, "open"), (os, "stat"), (os, "lstat"), (os, "remove"), (os, "unlink")):
        effects.replace(module, name, _look_up)
    effects.replace(os, "access", _test)
    effects.replace(os, "listdir", _list)
    effects.replace(os, "scandir", _list)


def _look_up(original: Any, /, *arguments: Any, **keywords: Any) -> Any:
    try:
        return original(*arguments, **keywords)
    except OSError as error:
        if not isinstance(error, FileExistsError) and keywords.get("dir_fd") is None:
            _note_missing(error.filename)
        raise


def _test(original: Any, /, path: Any, *arguments: Any, **keywords: Any) -> Any:
    is_allowed = original(path, *arguments, **keywords)
    if not is_allowed:
        _note_missing(path)
    return is_allowed


def _list(original: Any, /, path: Any = None) -> Any:
    entries = _look_up(original, path)
    if not isinstance(path, int) and _absolute(path or ".") in ("/", "/tmp"):
        effects.note_call("missed_file", os.path.join(os.fsdecode(path or "."), "*"))
    return entries


def _absolute(path: Any) -> str:
    return os.path.normpath(os.path.join(getcwd(), os.fsdecode(path)))


def _note_missing(path: Any) -> None:
    """The sandbox knows all files of `data`, and of the temporary folders that the run has made."""
    if not path or isinstance(path, int):
        return
    _, top, *below = _absolute(path).split("/")
    is_known = (top == "data" and access("/data", F_OK)) or (top == "tmp" and below and access(f"/tmp/{below[0]}", F_OK))
    if not is_known:
        effects.note_call("missed_file", os.fsdecode(path))


def note_left() -> None:
    for name in listdir("/"):
        if name not in _FOLDERS:
            effects.note("left_file", name)
    for name in listdir("/tmp") if access("/tmp", F_OK) else ():
        effects.note("left_file", f"/tmp/{name}")
