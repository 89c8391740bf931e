"""Notes when a run asks for the time, a variable or a fact about the machine, and when it warns."""

from __future__ import annotations

import gc
import os
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from importlib import import_module
from typing import Any

from . import effects

_CLOCKS = ("time", "monotonic", "perf_counter", "process_time", "thread_time", "clock_gettime")
#: The kind of effect that reading an attribute of `sys` has.
_ATTRIBUTES = {"maxsize": "word_size", "hash_info": "word_size", "argv": "machine"}


def watch(*, client_has_utc: bool) -> None:
    _watch_clock()
    if not client_has_utc:
        _watch_time_zone()
    for name in ("getpid", "getcwd", "cpu_count", "uname"):
        effects.watch(os, name, "machine")
    _watch_attributes()
    _watch_environment()


def _watch_clock() -> None:
    for name in _CLOCKS:
        effects.watch(time, name, "clock")
        effects.watch(time, f"{name}_ns", "clock")
    for name in ("gmtime", "localtime", "ctime", "asctime"):
        effects.watch(time, name, "clock", lambda moment=None: moment is None)
    effects.watch(time, "strftime", "clock", lambda _, moment=None: moment is None)
    effects.watch(os, "times", "clock")
    for name in ("now", "utcnow"):
        _watch_method("datetime", name, "clock", lambda *_, **__: True)


def _watch_time_zone() -> None:
    for name in ("localtime", "ctime", "mktime"):
        effects.watch(time, name, "time_zone")
    for owner in ("date", "datetime"):
        _watch_method(owner, "fromtimestamp", "time_zone", lambda _, timestamp, tz=None: tz is None)
    _watch_method("datetime", "timestamp", "time_zone", lambda moment: moment.tzinfo is None)
    _watch_method("datetime", "astimezone", "time_zone", lambda moment, tz=None: moment.tzinfo is None or tz is None)


def _watch_method(owner: str, name: str, kind: str, applies: Callable[..., bool]) -> None:
    # A compiled class refuses assignments, so this changes the dictionary behind its read-only view.
    (members,) = gc.get_referents(vars(getattr(import_module("_datetime"), owner)))
    original = members[name]

    def watcher(*arguments: Any, **keywords: Any) -> Any:
        result = original(*arguments, **keywords)
        if applies(*arguments, **keywords):
            effects.note_call(kind, f"{owner}.{name}")
        return result

    members[name] = classmethod(watcher) if type(original).__name__ == "classmethod_descriptor" else watcher
    sys._clear_type_cache()


def _watch_attributes() -> None:
    members = vars(sys)
    members["__all__"] = [name for name in members if not name.startswith("_")]
    hidden = {name: members.pop(name) for name in _ATTRIBUTES}

    def read(name: str) -> object:
        if name not in hidden:
            raise AttributeError(f"module 'sys' has no attribute {name!r}")
        reader = sys._getframe(1)
        if effects.is_watched(effects.package_of(reader)) or reader.f_code.co_name == "parse_known_args":
            effects.note(_ATTRIBUTES[name], f"sys.{name}")
        return hidden[name]

    members["__getattr__"] = read


def _watch_environment() -> None:
    class Variables(dict[bytes, bytes]):
        def __missing__(self, name: bytes) -> bytes:
            effects.note_call("environment", os.fsdecode(name))
            raise KeyError(name)

        def __iter__(self) -> Iterator[bytes]:
            effects.note_call("machine", "os.environ")
            return super().__iter__()

    variables = Variables(vars(os.environ)["_data"])
    vars(os.environ)["_data"] = variables
    vars(os.environb)["_data"] = variables


def watch_warnings() -> None:
    def show(message: Any, category: type, *_: Any, **__: Any) -> None:
        builtin = next(base for base in category.__mro__ if base.__module__ == "builtins")
        effects.note("warning", f"{builtin.__name__}: {message}")

    warnings.showwarning = show
    # Python shows these for `__main__`, whose functions are in this module.
    warnings.filterwarnings("default", category=DeprecationWarning, module="__job__")


def watch_logging(logging: Any) -> None:
    original = logging.Logger.callHandlers

    def call_handlers(logger: Any, record: Any) -> None:
        original(logger, record)
        # A handler has formatted the message, unless the logger is silenced.
        if record.levelno >= logging.WARNING and hasattr(record, "message"):
            effects.note("log", record.message)

    logging.Logger.callHandlers = call_handlers
