"""Takes an object apart into the items of its builtin base and its attributes, and rebuilds it.

Only the base's methods are called. So no `__new__`, `__init__`, `__setattr__` or `__setstate__` of the class itself runs.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from itertools import chain
from types import MemberDescriptorType, SimpleNamespace
from typing import Any

from .. import _plain

_SCALARS = (int, float, complex, str, bytes)
_IMMUTABLE = (tuple, frozenset, *_SCALARS)
_COLLECTIONS = (list, tuple, set, frozenset, dict, OrderedDict, defaultdict, deque, SimpleNamespace)
_BASES = (*_COLLECTIONS, *_SCALARS, object)
#: The classes that both sides know, with their names.
CONTAINERS: dict[type, str] = {kind: kind.__name__ for kind in (*_COLLECTIONS, Counter)}
CONTAINERS_BY_NAME = {name: kind for kind, name in CONTAINERS.items()}
#: The flag of a type that was made at run time, as every class in Python is.
HEAP_TYPE = 1 << 9
#: The flag that most compiled types among those have.
_IMMUTABLE_TYPE = 1 << 8


@lru_cache
def base_of(kind: Any) -> Any:
    """The builtin class that holds the items. None if an object has more than items and attributes, or runs code at its end."""
    if kind is object or hasattr(kind, "__del__") or issubclass(kind, Enum):
        return None
    for base in kind.__mro__:
        if base in _BASES or (issubclass(base, BaseException) and base.__module__ == "builtins"):
            with suppress(TypeError):
                # Python refuses this for a class with a compiled constructor of its own.
                base.__new__(kind)
                return base
            return None
        if not base.__flags__ & HEAP_TYPE or base.__flags__ & _IMMUTABLE_TYPE:
            return None
    return None


def is_mutable(kind: type) -> bool:
    return base_of(kind) not in _IMMUTABLE


def items_of(value: Any) -> Iterable[object]:
    base = base_of(value.__class__)
    if base is tuple or base is list:
        return list(base.__iter__(value))
    if base in _SCALARS:
        return list(base.__getnewargs__(value))
    if base is set or base is frozenset:
        return sorted(base.__iter__(value), key=_sorting_text)
    if base is deque:
        return [value.maxlen, *base.__iter__(value)]
    if issubclass(base, dict):
        factory = [value.default_factory] if base is defaultdict else []
        return chain(factory, *base.items(value))
    return list(base.__reduce__(value)[1]) if issubclass(base, BaseException) else ()


def _sorting_text(member: object) -> str:
    """The order of a set changes with each process, and would make another job each time."""
    return _plain.encode(member) if _is_plain(member) else repr(member)


def _is_plain(value: object) -> bool:
    try:
        _plain.encode(value)
    except _plain.NotPlainError:
        return False
    return True


@lru_cache
def _slots_of(kind: Any) -> dict[str, Any]:
    members = (member for base in reversed(kind.__mro__) if "__slots__" in vars(base) for member in vars(base).items())
    return {name: member for name, member in members if type(member) is MemberDescriptorType}


def attributes_of(value: Any) -> dict[str, Any]:
    kind: Any = type(value)
    attributes = dict(object.__getattribute__(value, "__dict__")) if kind.__dictoffset__ else {}
    # `Box[int](…)` records its annotation here.
    attributes.pop("__orig_class__", None)
    for name, slot in _slots_of(kind).items():
        with suppress(AttributeError):
            attributes[name] = slot.__get__(value)
    return attributes


def make_immutable(kind: Any, items: list[Any]) -> object:
    base = base_of(kind)
    if base in _SCALARS:
        if list(map(type, items)) != ([float, float] if base is complex else [base]):
            raise ValueError(f"{kind.__name__} needs a {base.__name__}")
        return base.__new__(kind, *items)
    if base is tuple and len(getattr(kind, "_fields", items)) != len(items):
        raise ValueError(f"{kind.__name__} has other fields")
    return base.__new__(kind, items)


def allocate(kind: Any) -> object:
    return base_of(kind).__new__(kind)


def fill(instance: Any, items: list[Any]) -> None:
    """The items of a `defaultdict` come without its factory."""
    base = base_of(instance.__class__)
    if base is list or base is set:
        base.__init__(instance, items)
    elif base is deque:
        base.__init__(instance, items[1:], items[0])
    elif issubclass(base, dict):
        for position in range(0, len(items), 2):
            base.__setitem__(instance, items[position], items[position + 1])
    elif issubclass(base, BaseException) and not _is_plain(items):
        # Other constructors call methods of their arguments.
        BaseException.__init__(instance, *items)
    elif issubclass(base, OSError):
        # Its `__new__` reads the arguments, and `__init__` does not.
        model = base(*items)
        for name in ("args", "errno", "strerror", "filename", "filename2"):
            if getattr(model, name) is not None:
                getattr(OSError, name).__set__(instance, getattr(model, name))
    elif issubclass(base, BaseException):
        base.__init__(instance, *items)
    elif items:
        raise ValueError(f"{type(instance).__name__} has no items")


def set_attribute(instance: object, name: str, value: object) -> None:
    kind: Any = type(instance)
    if slot := _slots_of(kind).get(name):
        slot.__set__(instance, value)
    else:
        object.__getattribute__(instance, "__dict__")[name] = value
