"""Turns NumPy's numbers into Python's, since the workers have no NumPy."""

from __future__ import annotations

import sys
from typing import Any

from .._errors import CannotSendError
from .context import Context

#: The kinds of `dtype` that Python has too: booleans, integers, floats, complex numbers, bytes and strings.
_KINDS = "biufcSU"
#: Python computes with these as NumPy does, except that its integers do not overflow.
_LIKE_PYTHON = ("bool", "int64", "float64", "complex128", "str", "bytes")


def without_numpy(context: Context, value: Any) -> Any:
    numpy = sys.modules.get("numpy")
    if numpy is None or not issubclass(type(value), (numpy.generic, numpy.ndarray)):
        return value
    if isinstance(value, numpy.ndarray):
        raise CannotSendError("the package numpy has compiled parts, so the workers have no arrays; convert this one with `.tolist()`")
    if value.dtype.kind not in _KINDS or isinstance(value.item(), numpy.generic):
        raise CannotSendError(f"the package numpy has compiled parts, so the workers have no {value.dtype.name}; convert it")
    if not value.dtype.name.startswith(_LIKE_PYTHON):
        context.cautions.widened_types.add(value.dtype.name)
    return value.item()
