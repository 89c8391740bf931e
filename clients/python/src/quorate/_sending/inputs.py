"""Writes the inputs as lines. Their classes go into the function's module, and an argument that calls share is written once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from .._errors import CannotSendError
from .._objects import algebra, codec, instances
from .._plain import NotPlainError, encode_lines
from .context import Context
from .numpy_values import without_numpy

#: Shared arguments are looked for in this many first inputs, and in as many others.
_SAMPLES = 32
#: They are looked for down to this depth, within containers of at most this length.
_SEARCH_DEPTH = 4
_SEARCH_ITEMS_MAX = 32
_SHARED_CHARACTERS_MIN = 256
#: Each run holds all shared arguments, so those that only some calls use have a bound.
_PARTLY_SHARED_CHARACTERS_MAX = 4 << 20


@dataclass(frozen=True)
class SentInputs:
    lines: list[str] = field(default_factory=list)
    shared_lines: list[str] = field(default_factory=list)


class _InputNames(codec.Names):
    def __init__(self, context: Context) -> None:
        self._context = context
        self._libraries: dict[type, str | None] = {}

    def substitute(self, value: Any) -> Any:
        kind = type(value)
        if kind not in self._libraries:
            library = self._libraries[kind] = algebra.library_of(kind)
            if library is not None:
                self._context.imported(library)
        return without_numpy(self._context, value)

    def is_named(self, value: object) -> bool:
        """A copy would not equal the object that the function knows."""
        return type(value).__eq__ is object.__eq__ and self._context.has_seen(value)

    def name_of(self, value: Any) -> str:
        if type(value) is object and not self._context.has_seen(value):
            raise codec.refusal(object)
        return self._context.name_for_values(value)


def write_inputs(context: Context, inputs: list[Any]) -> SentInputs:
    """Raises `CannotSendError`."""
    names = _InputNames(context)
    shared = _shared_arguments(inputs, names)
    if not shared:
        with suppress(NotPlainError):
            return SentInputs(encode_lines(inputs).splitlines())
    names.shared_numbers = {identity: number for number, identity in enumerate(shared)}
    encode = codec.encode_tree if shared else codec.encode
    lines = []
    for position, value in enumerate(inputs):
        context.trail = (f"the input at index {position}",)
        try:
            lines.append(encode(value, names))
        except NotPlainError as error:
            raise CannotSendError(str(error)) from None
    return SentInputs(lines, list(shared.values()))


def _shared_arguments(inputs: list[Any], names: _InputNames) -> dict[int, str]:
    """The line of each, by its `id`. A short one counts if a call could change it, so that a run notices that."""
    positions = {*range(min(_SAMPLES, len(inputs))), *range(0, len(inputs), len(inputs) // _SAMPLES + 1)}
    samples = [inputs[position] for position in sorted(positions)]
    uses = Counter(identity for sample in samples for identity in set(map(id, _within(sample, _SEARCH_DEPTH))))
    shared = {}
    room = _PARTLY_SHARED_CHARACTERS_MAX
    for _ in range(_SEARCH_DEPTH + 1):
        unshared = []
        for identity, value in {id(value): value for value in samples if id(value) not in shared}.items():
            line = _line_or_nothing(value, names) if uses[identity] > 1 else ""
            is_long = len(line) >= _SHARED_CHARACTERS_MIN
            if line and uses[identity] == len(positions) and (is_long or _may_change(value)):
                shared[identity] = line
            elif line and len(line) <= room and (is_long or (_may_change(value) and type(value) not in instances.CONTAINERS)):
                room -= len(line)
                shared[identity] = line
            else:
                unshared.append(value)
        samples = [part for value in unshared for part in _parts(value)]
    return shared


def _line_or_nothing(value: object, names: _InputNames) -> str:
    """The input that has the value reports the error."""
    try:
        return codec.encode(value, names)
    except NotPlainError:
        return ""


def _may_change(value: object) -> bool:
    return type(value).__hash__ in (None, object.__hash__) and not (value is None or callable(value) or isinstance(value, Enum))


def _within(value: object, depth: int) -> Iterator[object]:
    yield value
    for part in _parts(value) if depth else ():
        yield from _within(part, depth - 1)


def _parts(value: Any) -> list[object]:
    if isinstance(value, (list, tuple, dict)):
        parts = value.values() if isinstance(value, dict) else value
    elif instances.base_of(value.__class__) and not algebra.has_class(type(value)):
        parts = instances.attributes_of(value).values()
    else:
        return []
    return list(parts) if len(parts) <= _SEARCH_ITEMS_MAX else []
