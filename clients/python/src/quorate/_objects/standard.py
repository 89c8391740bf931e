"""Takes values of the standard library apart, and rebuilds them. A module is imported only once a value needs it."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any

from .._plain import NotPlainError

#: A `long` has 32 bits in the sandbox, so such arrays travel with items of 64 bits.
_WIDE_TYPE_CODES = {"l": "q", "L": "Q"}


def _day(value: Any) -> list[object]:
    return [value.year, value.month, value.day]


def _time_of_day(value: Any) -> list[object]:
    if type(value.tzinfo).__module__ not in _ARGUMENT_MODULES:
        raise NotPlainError(f"the workers know no time zone {value.tzinfo}: convert the time with `astimezone(datetime.timezone.utc)`")
    return [value.hour, value.minute, value.second, value.microsecond, value.tzinfo, value.fold]


#: The arguments of each constructor.
_ARGUMENTS: dict[str, Callable[[Any], list[object]]] = {
    "array.array": lambda value: [_WIDE_TYPE_CODES.get(value.typecode, value.typecode), value.tolist()],
    "builtins.slice": lambda value: [value.start, value.stop, value.step],
    "datetime.date": _day,
    "datetime.datetime": lambda value: _day(value) + _time_of_day(value),
    "datetime.time": _time_of_day,
    "datetime.timedelta": lambda value: [value.days, value.seconds, value.microseconds],
    "datetime.timezone": lambda value: list(value.__getinitargs__()),
    "pathlib.PosixPath": lambda value: [str(value)],
    "pathlib.PurePosixPath": lambda value: [str(value)],
    "pathlib.PureWindowsPath": lambda value: [str(value)],
    "random.Random": lambda value: [value.getstate()],
    "re.Pattern": lambda value: [value.pattern, int(value.flags)],
    "time.struct_time": lambda value: list(value.__reduce__()[1]),
    "uuid.UUID": lambda value: [value.hex],
}
#: A constructor would call methods of any other argument.
_ARGUMENT_MODULES = ("builtins", "datetime")


def parts_of(value: Any) -> list[object] | None:
    """The tag and the parts, or None for a value of another type."""
    kind = type(value)
    module = str(kind.__module__).partition(".")[0]
    tag = f"{module}.{kind.__name__}"
    if tag == "datetime.IsoCalendarDate":
        return [tag, *value]
    if tag not in _ARGUMENTS or getattr(sys.modules[module], kind.__name__, None) is not kind:
        return None
    return [tag, *_ARGUMENTS[tag](value)]


def _build(tag: str, *arguments: Any) -> object:
    module, name = tag.split(".")
    for argument in arguments:
        members = argument if type(argument) in (list, tuple) else [argument]
        if any(kind.__module__ not in _ARGUMENT_MODULES for kind in set(map(type, members))):
            raise ValueError(f"a {name} cannot have this {type(argument).__name__}")
    if name == "IsoCalendarDate":
        return import_module(module).date.fromisocalendar(*arguments).isocalendar()
    kind = getattr(import_module(module), "compile" if name == "Pattern" else name)
    if name == "Random":
        generator = kind(0)
        generator.setstate(*arguments)
        return generator
    if name in ("datetime", "time"):
        return kind(*arguments[:-1], fold=arguments[-1])
    return kind(*arguments)


BUILDERS: dict[str, Callable[..., object]] = {tag: partial(_build, tag) for tag in (*_ARGUMENTS, "datetime.IsoCalendarDate")}
