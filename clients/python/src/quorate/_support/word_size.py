"""Notes when a value depends on the sandbox's words of 32 bits."""

from __future__ import annotations

import builtins
import struct
import sys
from functools import cache
from opcode import opmap
from types import CodeType, FrameType, ModuleType
from typing import Any

from . import effects

#: The builtin `hash` also has this name, under which nothing watches it.
_UNWATCHED_HASH = "_quorate_hash"

_methods_seen: dict[int, CodeType] = {}


def watch() -> None:
    vars(builtins)[_UNWATCHED_HASH] = hash
    effects.replace(builtins, "hash", _hash)
    effects.watch(sys, "getsizeof", "word_size")
    for name in ("calcsize", "pack", "iter_unpack"):
        effects.watch(struct, name, "word_size", _has_native_words)


def note_constants(module: ModuleType) -> None:
    """Looks at a module that was imported before anything was watched."""
    largest = sys.maxsize
    for name, value in vars(module).items():
        if value is largest:
            effects.note("word_size", f"{module.__name__}.{name}")


def _has_native_words(layout: Any, *_: object) -> bool:
    text = layout if isinstance(layout, str) else layout.decode()
    return text[:1] not in "<>=!" and any(code in text for code in "lLnNP")


def _hash(original: Any, value: object, /) -> Any:
    """A caller whose hashes do no harm gets the builtin function back, so that it stays fast."""
    result = original(value)
    if type(value) in (int, bool) and result == value:
        return result
    caller = sys._getframe(1)
    # A library may also consume the job's `map(hash, …)`.
    if not effects.is_watched(effects.package_of(caller)) and "hash" in caller.f_code.co_names:
        caller.f_globals.setdefault("hash", original)
    elif _only_returns_hash(caller.f_code):
        if id(caller.f_code) not in _methods_seen:
            _methods_seen[id(caller.f_code)] = caller.f_code
            _stop_watching(caller)
    else:
        effects.note_call("hash", "hash")
        if "hash" in effects.found:
            vars(builtins)["hash"] = original
    return result


@cache
def _only_returns_hash(code: CodeType) -> bool:
    """A hash that an object keeps may meet one that the client has computed."""
    stores = {opmap["STORE_ATTR"], opmap["STORE_SUBSCR"]}.intersection(code.co_code[::2])
    return "__hash__" in code.co_qualname.split(".") and not stores and {"setattr", "__setattr__"}.isdisjoint(code.co_names)


def _stop_watching(caller: FrameType) -> None:
    code = caller.f_code
    instance = caller.f_locals.get(code.co_varnames[0]) if code.co_varnames else None
    method: Any = type(instance).__hash__
    # An attribute `hash` shares its entry in `co_names` with the builtin.
    steps = zip(code.co_code[::2], code.co_code[1::2])
    attributes = [code.co_names[index] for step, index in steps if step in (opmap["LOAD_ATTR"], opmap["LOAD_METHOD"])]
    if getattr(method, "__code__", None) is code and "hash" not in attributes and "hash" not in caller.f_globals:
        method.__code__ = code.replace(co_names=tuple(_UNWATCHED_HASH if name == "hash" else name for name in code.co_names))
