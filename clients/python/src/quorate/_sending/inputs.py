"""Writes the inputs as lines. Their classes go into the function's module, and an argument that calls share is written once."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from .._errors import CannotSendError
from .._objects import algebra, codec
from .._plain import NotPlainError, encode_lines
from .answers import without_answers
from .context import Context
from .numpy_values import without_numpy
from .sharing import shared_groups


@dataclass(frozen=True)
class SentInputs:
    lines: list[str] = field(default_factory=list)
    shared_lines: list[str] = field(default_factory=list)


class _InputNames(codec.Names):
    def __init__(self, context: Context) -> None:
        self._context = context
        self._libraries: dict[type, str | None] = {}

    def substitute(self, value: Any) -> Any:
        value = without_answers(value)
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
    shared = shared_groups(inputs, names)
    if not shared:
        with suppress(NotPlainError):
            return SentInputs(encode_lines(inputs).splitlines())
    names.shared_places = {id(member): (number, place) for number, group in enumerate(shared) for place, member in enumerate(group.objects)}
    encode = codec.encode_tree if shared else codec.encode
    lines = []
    for position, value in enumerate(inputs):
        context.trail = (f"the input at index {position}",)
        try:
            lines.append(encode(value, names))
        except NotPlainError as error:
            raise CannotSendError(str(error)) from None
    return SentInputs(lines, [group.line for group in shared])
