"""Turns answers into the plain dictionaries, lists and strings that they are, since the workers do not have this package."""

from __future__ import annotations

from typing import Any

from .._answers.answer import Items
from .._answers.convertible import Convertible


def without_answers(value: Any) -> Any:
    kind = type(value)
    if not issubclass(kind, (Convertible, Items)):
        return value
    plain: Any = next((base for base in (dict, list, str) if issubclass(kind, base)), None)
    return value if plain is None else plain(value)
