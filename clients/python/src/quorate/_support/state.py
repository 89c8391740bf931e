"""Finds the variables that a run has changed.

A snapshot keeps a shallow copy of each mutable object that the variables lead to. Python compares identical items without looking at
them, so a comparison of unchanged objects runs none of the job's code.
"""

from __future__ import annotations

import decimal
import gc
import io
import random
import re
import sys
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from functools import cached_property, partial
from itertools import chain
from types import (
    BuiltinMethodType,
    CellType,
    FunctionType,
    GeneratorType,
    MethodType,
    MethodWrapperType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any, NamedTuple

from .._objects.codec import LEAVES
from .effects import is_watched

#: The cost of an object, and of a row or an entry of a dictionary or set, in items of a list.
_OBJECT_COST = 128
_ENTRY_COST = 16
#: Some tens of milliseconds for each run.
BUDGET = 1 << 23
#: So many containers of one type are copied together, as the rows of a table.
_ROWS_MIN = 32
_CONSTANTS = LEAVES - {bytearray}
_HOLDERS = (MethodType, BuiltinMethodType, MethodWrapperType, partial, staticmethod, classmethod, property)
_COLLECTIONS = (list, dict, set, deque, tuple, frozenset)
#: Objects of these modules of the standard library hold the job's data in their attributes.
_RECORD_MODULES = ("argparse", "collections", "queue")
_CACHE_NAME = re.compile("(?i)(cache|memo)(?![a-z])")
_MISSING = object()


class _Root(NamedTuple):
    """The variable through which an object was found."""

    name: str
    #: An installed library fills dictionaries and sets, and creates objects, when it first needs them.
    is_of_library: bool = False


class Snapshot:
    """Objects beyond the `budget` are compared by their lengths, or not at all. The `id`s of `reseeded` generators are left out."""

    def __init__(self, budget: float, reseeded: Container[int] = ()) -> None:
        self._budget = budget
        self._reseeded = reseeded
        #: The code of the functions that `functools.cache` wraps.
        self.cached_codes: set[Any] = set()
        self._seen: dict[int, object] = {}
        self._pending: deque[tuple[_Root, Iterator[Any]]] = deque()
        self._live: list[Any] = []
        self._copies: list[Any] = []
        #: For each copy its root, and the object whose attributes it has, or None.
        self._origins: list[tuple[_Root, object]] = []
        #: For each object that has no copy: its root, a function that reads its state, and that state.
        self._readings: list[tuple[_Root, Callable[[], object], object]] = []

    def add(self, name: str, value: object) -> None:
        self._follow(_Root(name), [value])
        self._finish()

    def add_generator(self, name: str, generator: random.Random) -> None:
        """Also takes one that was left out while it counted as reseeded."""
        self._seen.pop(id(generator), None)
        self.add(name, generator)

    def add_modules(self, modules: Iterable[ModuleType], *, are_libraries: bool = False) -> None:
        for module in modules:
            self._add_attributes(_Root(module.__name__, are_libraries), module)
        self._finish()

    def changes(self) -> Iterator[str]:
        """The names of the variables that have changed."""
        for root, read, state in self._readings:
            if not _is_same(_attempt(read), state):
                yield root.name
        if _is_same(self._live, self._copies):
            return
        for live, copy, (root, owner) in zip(self._live, self._copies, self._origins):
            if not _is_same(live, copy):
                yield from [root.name] if owner is None else _changed_attributes(root, owner, live, copy)

    def _follow(self, root: _Root, values: Any) -> None:
        while not (kinds := set(map(type, values))) <= _CONSTANTS:
            kind = kinds.pop()
            if len(values) < _ROWS_MIN or kinds or kind not in (list, tuple, dict, set) or root.is_of_library:
                self._pending.append((root, iter(list(values))))
                return
            values = self._add_rows(root, kind, values)

    def _add_rows(self, root: _Root, kind: Any, values: Any) -> list[object]:
        """Returns their items."""
        cost = len(values) * _ENTRY_COST + sum(map(len, values)) * _item_cost(kind)
        if not self._affords(root, values, cost):
            return []
        rows = [row for row in values if id(row) not in self._seen]
        self._seen.update(zip(map(id, rows), rows))
        if kind is not tuple:
            self._add_copy(root, None, rows, list(map(kind.copy, rows)))
        return list(chain.from_iterable(map(dict.values, rows) if kind is dict else rows))

    def _finish(self) -> None:
        """Takes the containers in turns, so that a large one leaves budget for the others."""
        while self._pending and self._budget > 0:
            root, values = self._pending[0]
            value = next(values, _MISSING)
            if value is _MISSING:
                self._pending.popleft()
                continue
            self._pending.rotate(-1)
            if type(value) not in _CONSTANTS and id(value) not in self._seen:
                self._seen[id(value)] = value
                self._budget -= _OBJECT_COST
                self._visit(root, value)
        self._pending.clear()
        # A module that is imported later is not left out.
        self._budget = max(self._budget, BUDGET / 16)

    def _visit(self, root: _Root, value: Any) -> None:
        kind = type(value)
        if kind is FunctionType:
            self._visit_function(root, value)
        elif issubclass(kind, type):
            if is_watched(value.__module__):
                self._add_attributes(root, value)
                self._follow(root, value.__bases__)
        elif issubclass(kind, ModuleType):
            # A stand-in for a module of the user's own was never imported.
            if vars(value).get("__spec__") is None and value.__name__ != "__job__":
                self._add_attributes(root, value)
        elif kind in _HOLDERS:
            self._follow(root, gc.get_referents(value))
        elif kind.__name__ == "_lru_cache_wrapper":
            self.cached_codes.add(getattr(value.__wrapped__, "__code__", None))
            self._follow(root, [value.__wrapped__])
        elif issubclass(kind, random.Random):
            if id(value) not in self._reseeded:
                self._add_reading(root, value.getstate)
        else:
            self._visit_object(root, value)

    def _visit_function(self, root: _Root, function: FunctionType) -> None:
        if root.is_of_library or not is_watched(function.__globals__.get("__name__")):
            self._follow(root, [vars(function).get("__wrapped__")])
            return
        self._add_attributes(root, function)
        code = function.__code__
        defaults = zip(reversed(code.co_varnames[: code.co_argcount]), reversed(function.__defaults__ or ()))
        for name, value in (*defaults, *(function.__kwdefaults__ or {}).items(), *zip(code.co_freevars, function.__closure__ or ())):
            if not _is_cache(name, value):
                self._follow(_Root(f"{root.name}.{name}"), [value])

    def _visit_object(self, root: _Root, value: Any) -> None:
        kind = type(value)
        is_own = is_watched(kind.__module__)
        if kind.__dictoffset__ and (is_own or kind is SimpleNamespace or kind.__module__ in _RECORD_MODULES):
            self._add_attributes(root, value)
        if is_own:
            self._follow(root, [kind])
        if issubclass(kind, _COLLECTIONS):
            self._visit_collection(root, value)
        elif kind is CellType or kind is GeneratorType or (is_own and hasattr(kind, "__slots__")):
            self._add_references(root, value)
            if kind is GeneratorType and value.gi_frame:
                self._add_reading(root, lambda: value.gi_frame.f_lasti)
        elif is_own:
            return
        elif kind is bytearray or kind.__module__ == "array":
            if self._affords(root, value, memoryview(value).nbytes // 8):
                self._add_reading(root, partial(bytes, value))
        elif kind is io.StringIO or kind is io.BytesIO:
            self._add_reading(root, value.tell)
        elif hasattr(kind, "hexdigest"):
            self._add_reading(root, value.hexdigest)
        elif hasattr(kind, "tolist") and hasattr(kind, "__setitem__"):
            self._add_reading(root, value.tolist)
        elif hasattr(kind, "__next__") and not issubclass(kind, io.IOBase):
            self._add_reading(root, value.__reduce__)
            self._follow(root, gc.get_referents(value))

    def _visit_collection(self, root: _Root, value: Any) -> None:
        kind = type(value)
        is_hashed = issubclass(kind, (dict, set))
        if is_hashed and root.is_of_library:
            return
        length = next(base for base in _COLLECTIONS if issubclass(kind, base)).__len__(value)
        if not self._affords(root, value, length * _item_cost(kind)):
            return
        if kind not in _COLLECTIONS:
            self._add_references(root, value)
            return
        if kind is not tuple and kind is not frozenset:
            self._add_copy(root, None, value, value.copy())
        self._follow(root, value)
        if kind is dict:
            # Dictionaries are equal in any order.
            self._add_reading(root, partial(list, value))
            self._follow(root, value.values())

    def _affords(self, root: _Root, value: Any, cost: int) -> bool:
        if cost > self._budget * 0.75:
            self._add_reading(root, value.__len__)
            return False
        self._budget -= cost
        return True

    def _add_attributes(self, root: _Root, owner: object) -> None:
        live = vars(owner)
        self._seen[id(live)] = live
        self._add_copy(root, owner, live, dict(live))
        for name, value in live.items():
            if type(value) is FunctionType or not (type(value) in _CONSTANTS or _is_exempt(owner, name, value)):
                self._follow(_root_of(root, owner, name), [value])

    def _add_copy(self, root: _Root, owner: object, live: object, copy: object) -> None:
        self._live.append(live)
        self._copies.append(copy)
        self._origins.append((root, owner))

    def _add_references(self, root: _Root, value: Any) -> None:
        if type(value) is GeneratorType:
            # The first use of its frame adds a reference.
            _ = value.gi_frame
        self._add_reading(root, partial(gc.get_referents, value))
        self._follow(root, gc.get_referents(value))

    def _add_reading(self, root: _Root, read: Callable[[], object]) -> None:
        self._readings.append((root, read, _attempt(read)))


def settings() -> dict[str, object]:
    """A function may set these in each call. That does harm only if another call relies on it."""
    context = decimal.getcontext()
    mpmath = getattr(sys.modules.get("mpmath"), "mp", None)
    return {"decimal.getcontext()": (context.prec, context.rounding), "mpmath.mp.prec": getattr(mpmath, "prec", None)}


def _item_cost(kind: type) -> int:
    return 1 if kind is list or kind is tuple else _ENTRY_COST


def _attempt(read: Callable[[], object]) -> object:
    try:
        return read()
    except Exception:  # noqa: BLE001
        return _MISSING


def _is_same(one: object, other: object) -> bool:
    try:
        return one is other or bool(one == other)
    except Exception:  # noqa: BLE001
        return False


def _root_of(root: _Root, owner: object, attribute: str) -> _Root:
    """An attribute of a module or a class is a variable of its own."""
    if not issubclass(type(owner), (ModuleType, type)):
        return root
    return _Root(f"{owner.__name__}.{attribute}".removeprefix("__job__."), root.is_of_library)  # type: ignore[attr-defined]


def _is_cache(name: str, value: object) -> bool:
    contents = gc.get_referents(value) if type(value) is CellType else [value]
    return any(issubclass(type(content), dict) for content in contents) and _CACHE_NAME.search(name) is not None


def _is_exempt(owner: object, name: object, value: object) -> bool:
    """Whether an attribute is a cache, or belongs to Python itself."""
    if type(name) is not str or (name.startswith("_") and name.endswith("_")):
        return True
    return _is_cache(name, value) or any(type(vars(base).get(name)) is cached_property for base in type(owner).__mro__)


def _changed_attributes(root: _Root, owner: object, live: Mapping[str, Any], copy: Mapping[str, Any]) -> Iterator[str]:
    for name in {**copy, **live}:
        old = copy.get(name, _MISSING)
        new = live.get(name, _MISSING)
        if _is_same(old, new) or _is_exempt(owner, name, new) or type(new) is ModuleType:
            continue
        is_private_to_class = isinstance(owner, type) and "__" in name
        if not root.is_of_library or (type(old) in (int, float) and not is_private_to_class):
            yield _root_of(root, owner, name).name
