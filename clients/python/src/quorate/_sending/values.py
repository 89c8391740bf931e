"""Describes data: as literals where Python has them, and else by the calls that `copy` would make."""

from __future__ import annotations

import abc
import collections.abc
import copyreg
import enum
import functools
import inspect
import json
import math
import random
import re
import struct
import sys
import typing
from collections.abc import Callable, Sequence
from types import MappingProxyType, MethodType
from typing import Any

from .._errors import CannotSendError
from .context import Context
from .module import Expression, Piece, Stage, call, is_name, joined

#: The type of a function that `functools.cache` has wrapped.
CachedFunction: Any = type(functools.cache(len))

#: Longer integers are written in hexadecimal, which Python reads at any length.
_DECIMAL_BITS_MAX = 2000
#: A longer sequence of numbers and strings is written as JSON. Compiling it would take far more memory.
_LITERAL_ITEMS_MAX = 256
_JSON_TYPES = {int, float, str, bool, type(None)}
_PICKLE_PROTOCOL = 4
_REDUCERS = ("__reduce__", "__reduce_ex__")
_COPY_HOOKS = (*_REDUCERS, "__getstate__", "__setstate__", "__getnewargs__", "__getnewargs_ex__")


def literal(value: Any) -> str | None:
    """The text of a value that has no parts and no identity."""
    kind = type(value)
    if kind is int:
        return repr(value) if value.bit_length() <= _DECIMAL_BITS_MAX else hex(value)
    if value is None or kind in (bool, str, bytes) or (kind is float and math.isfinite(value)):
        return repr(value)
    return None


def restore(instance: Any, state: Any = None, items: Any = (), pairs: Any = (), base: Any = None) -> Any:
    """Gives a new object the contents that it had at the client."""
    methods = base or type(instance)
    for item in items:
        methods.append(instance, item)
    for key, value in pairs:
        methods.__setitem__(instance, key, value)
    if state is not None and hasattr(type(instance), "__setstate__"):
        instance.__setstate__(state)
    elif state is not None:
        attributes, slots = state if isinstance(state, tuple) else (state, {})
        if attributes:
            vars(instance).update(attributes)
        for name, value in slots.items():
            object.__setattr__(instance, name, value)
    return instance


def construct(base: Any, kind: type, *arguments: Any) -> Any:
    """Makes an object of a subclass with the constructor of its base."""
    instance = base.__new__(kind, *arguments)
    if base.__init__ is not object.__init__:
        base.__init__(instance, *arguments)
    return instance


def apply(function: Any, arguments: Any, keywords: Any) -> Any:
    """Makes one of the different calls that an executor has gathered."""
    return function(*arguments, **keywords)


def cache_decorator(context: Context, function: Any) -> Sequence[Piece]:
    parameters = function.cache_parameters()
    if parameters == {"maxsize": None, "typed": False}:
        return [context.imported("functools", "cache")]
    return call(context.imported("functools", "lru_cache"), **{name: repr(value) for name, value in parameters.items()})


def container(context: Context, value: Any) -> Expression | None:
    """A list, tuple, set or dictionary."""
    kind = type(value)
    if kind is dict:
        keys = _as_json(context, list(value))
        values = _as_json(context, list(value.values()))
        if keys and values:
            return Expression([context.builtin("dict"), "(", context.builtin("zip"), "(", *keys, ", ", *values, "))"])
        return Expression(["{", *joined([context.piece(key), ": ", context.piece(item)] for key, item in list(value.items())), "}"])
    if kind not in (list, tuple, set, frozenset):
        return None
    items = list(value)
    if kind in (set, frozenset) and set(map(type, items)) in ({str}, {bytes}):
        # Their order changes with each process, and would make another module each time.
        items.sort()
    listed = _as_json(context, items)
    if listed is None:
        pieces = joined([context.piece(item)] for item in items)
        if kind is tuple:
            return Expression(["(", *pieces, ",)" if len(items) == 1 else ")"])
        listed = ["[", *pieces, "]"]
    return Expression(listed if kind is list else [context.builtin(kind.__name__), "(", *listed, ")"])


def _as_json(context: Context, items: list[Any]) -> list[Piece] | None:
    if len(items) <= _LITERAL_ITEMS_MAX or not set(map(type, items)) <= _JSON_TYPES:
        return None
    if any(type(item) is int and item.bit_length() > _DECIMAL_BITS_MAX for item in items):
        return None
    text = json.dumps(items)
    return call(context.imported("json", "loads"), repr(text)) if json.loads(text) == items else None


def instance(context: Context, value: Any) -> Expression:
    """Any other object."""
    kind = type(value)
    for stream in ("stdout", "stderr"):
        if value is getattr(sys, stream):
            return Expression([context.imported("sys"), f".{stream}"])
    if isinstance(value, random.Random) and not isinstance(value, random.SystemRandom):
        raise CannotSendError("every run would draw the same numbers from this generator; make it within the function, or use `random`")
    if isinstance(value, collections.abc.Iterator):
        raise CannotSendError(f"a {kind.__name__} is an iterator or an open file, which the runs cannot share; make a list of it")
    pieces = _by_constructor(context, value)
    if pieces is None:
        pieces = _by_reduction(context, value)
    return Expression(pieces, Stage.OBJECT, hint="function" if callable(value) else "value")


def _by_constructor(context: Context, value: Any) -> list[Piece] | None:
    kind = type(value)
    piece = context.piece
    if kind is float:
        return call(context.builtin("float"), repr("-nan" if math.isnan(value) and math.copysign(1, value) < 0 else repr(value)))
    if isinstance(value, enum.Enum):
        is_named = kind.__members__.get(value._name_) is value
        return [piece(kind), f"[{value._name_!r}]"] if is_named else call(piece(kind), piece(value._value_))
    if kind is functools.partial and not vars(value):
        return _call_with(context, [piece(kind)], (value.func, *value.args), value.keywords)
    if kind is MethodType:
        name = getattr(value.__func__, "__name__", "")
        if is_name(name) and getattr(value.__self__, name, None) == value:
            return [piece(value.__self__), f".{name}"]
        return call(piece(kind), piece(value.__func__), piece(value.__self__))
    if kind.__module__ == "decimal" and value is sys.modules["decimal"].getcontext():
        return call(context.imported("decimal", "getcontext"))
    if kind is re.Pattern:
        return call(context.imported("re", "compile"), piece(value.pattern), repr(int(value.flags)))
    if kind in _ARGUMENTS:
        return call(piece(kind), *map(piece, _ARGUMENTS[kind](value)))
    return None


#: The arguments of types that `copy` cannot rebuild.
_ARGUMENTS: dict[type, Callable[[Any], Sequence[object]]] = {
    MappingProxyType: lambda value: [dict(value)],
    classmethod: lambda value: [value.__func__],
    property: lambda value: [value.fget, value.fset, value.fdel],
    random.SystemRandom: lambda _: [],
    staticmethod: lambda value: [value.__func__],
    struct.Struct: lambda value: [value.format],
    typing.TypeVar: lambda value: [value.__name__],
}


def _by_reduction(context: Context, value: Any) -> list[Piece]:
    kind = type(value)
    piece = context.piece
    # A compiled package is refused by its name.
    if context.libraries.has(kind.__module__):
        context.libraries.require(kind.__module__)
    try:
        reducer = copyreg.dispatch_table.get(kind)
        reduced: Any = reducer(value) if reducer else value.__reduce_ex__(_PICKLE_PROTOCOL)
    except Exception as error:  # noqa: BLE001
        raise CannotSendError(f"a {kind.__name__} cannot be written as source ({error})") from None
    if isinstance(reduced, str) or any(reduced[5:]):
        raise CannotSendError(f"a {kind.__name__} cannot be written as source")
    parts: list[Any] = [*reduced, None, None, None]
    build, arguments, state, items, pairs = parts[:5]
    name = getattr(build, "__name__", None)
    base = _library_base(context, kind)
    if base is not None:
        # The methods of the subclass have shaped the contents once, and must not do so again.
        items = items and base.__iter__(value)
        pairs = pairs and base.items(value)
        if state is None and not hasattr(kind, "__setstate__") and not _has_own(context, kind, "__getstate__"):
            state = attributes_of(value) or None
    if base is not None and build is kind:
        made = call(piece(construct), piece(base), piece(kind), *map(piece, arguments))
    elif name == "__newobj__":
        made = _allocation(context, arguments[0], arguments[1:], {})
    elif name == "__newobj_ex__":
        made = _allocation(context, *arguments)
    else:
        made = call(piece(build), *map(piece, arguments))
    contents = {"items": list(items or ()), "pairs": list(pairs or ())}
    keywords = {name: piece(content) for name, content in contents.items() if content}
    if keywords and base is not None:
        keywords["base"] = piece(base)
    if state is not None:
        # An object's own dictionary is copied, and not shared.
        keywords = {"state": piece(dict(state) if type(state) is dict else state), **keywords}
    if keywords:
        return call(piece(restore), Expression(made), **keywords)
    # sympy, for one, simplifies an expression that it builds again.
    if inspect.getattr_static(kind, "__eq__") is not object.__eq__ and context.libraries.has(kind.__module__) and _is_changed(value, build(*arguments)):
        if kind.__module__.startswith("sympy.") and _is_kept_unevaluated(value):
            return call(piece(kind), *map(piece, value.args), evaluate="False")
        raise CannotSendError(f"this {kind.__name__} would change when it is built again; make it within the function")
    return made


def _has_own(context: Context, kind: type, *names: str) -> bool:
    """Whether the user has given a class one of these members."""
    return any(name in vars(base) for base in kind.__mro__ if not context.libraries.has(base.__module__) for name in names)


def _library_base(context: Context, kind: type) -> Any:
    """The library's class that says how objects of the user's class are copied. None if the user says so, or the class is a library's."""
    if context.libraries.has(kind.__module__) or kind in copyreg.dispatch_table or _has_own(context, kind, *_REDUCERS):
        return None
    bases = [base for base in kind.__mro__ if context.libraries.has(base.__module__)]
    reducer = next(base for base in bases if base in (list, dict) or any(name in vars(base) for name in _REDUCERS))
    return next(base for base in bases if issubclass(base, reducer))


def attributes_of(value: object) -> dict[str, Any] | None:
    """An object's own dictionary. Its `__getattr__` is not asked."""
    return vars(value) if type(value).__dictoffset__ else None


def allocation_alone(context: Context, value: object) -> Expression | None:
    """An empty object of the user's class, if it can get its attributes later. Those may then lead back to it."""
    kind = type(value)
    bases = {base for base in kind.__mro__ if context.libraries.has(base.__module__)}
    if kind in bases or not bases <= {object, abc.ABC, typing.Generic} or kind in copyreg.dispatch_table:
        return None
    has_own_hash = inspect.getattr_static(kind, "__hash__") not in (None, object.__hash__)
    if has_own_hash or _has_own(context, kind, *_COPY_HOOKS, "__slots__"):
        return None
    return Expression(_allocation(context, kind, (), {}), Stage.OBJECT, hint="function" if callable(value) else "value")


def _is_kept_unevaluated(expression: Any) -> bool:
    """Whether `evaluate=False` builds an expression of sympy as it is, such as the `2*(x + 1)` that `factor` returns."""
    try:
        return bool(type(expression)(*expression.args, evaluate=False) == expression)
    except Exception:  # noqa: BLE001
        return False


def _is_changed(value: object, rebuilt: object) -> bool:
    try:
        return bool(rebuilt != value) and repr(rebuilt) != repr(value)
    except ArithmeticError:
        # A signalling NaN refuses comparisons.
        return False


def _allocation(context: Context, kind: type, arguments: Sequence[object], keywords: dict[str, object]) -> list[Piece]:
    """A call of `__new__`. The user's own one is passed by, unless the arguments are meant for it: it would change them again."""
    names = {"__getnewargs__", "__getnewargs_ex__"}
    maker = next((base for base in kind.__mro__ if names & set(vars(base))), None)
    if maker is None:
        maker = next(base for base in kind.__mro__ if context.libraries.has(base.__module__))
    if not context.libraries.has(kind.__module__):
        return _call_with(context, [context.piece(maker), ".__new__"], (kind, *arguments), keywords)
    is_same_as_call = inspect.getattr_static(kind, "__init__") is object.__init__ and type(kind) is type
    if is_same_as_call:
        return _call_with(context, [context.piece(kind)], arguments, keywords)
    return _call_with(context, [context.piece(kind), ".__new__"], (kind, *arguments), keywords)


def _call_with(context: Context, function: list[Piece], arguments: Sequence[object], keywords: dict[str, object]) -> list[Piece]:
    parts = [[context.piece(argument)] for argument in arguments]
    for name, argument in keywords.items():
        piece = context.piece(argument)
        parts.append([f"{name}=", piece] if is_name(name) else [f"**{{{name!r}: ", piece, "}"])
    return [*function, "(", *joined(parts), ")"]
