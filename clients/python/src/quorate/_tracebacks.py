"""Leaves the client's own frames out of the traceback of a `QuorateError`, whose cause lies in the user's line."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from functools import wraps
from types import FrameType
from typing import Any, TypeVar, cast

from ._errors import QuorateError

Function = TypeVar("Function", bound=Callable[..., Any])
Class = TypeVar("Class", bound=type)

#: Before Python 3.11, a bare `raise` restores the traceback that the error had when it was caught.
_RAISE_RESTORES_FRAMES = sys.version_info < (3, 11)


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def is_own(frame: FrameType) -> bool:
    return module_of(frame).startswith(f"{__package__}.")


def _shorten(error: QuorateError) -> None:
    """An error that has come through a callback of the user keeps its frames."""
    last = error.__traceback__
    while last is not None and last.tb_next is not None:
        last = last.tb_next
    if last is not None and is_own(last.tb_frame):
        error.__traceback__ = None
        error.__suppress_context__ = True


def short_traceback(function: Function) -> Function:
    """Decorates a function or a coroutine function that users call."""

    def call(*arguments: Any, **keywords: Any) -> Any:
        try:
            return function(*arguments, **keywords)
        except QuorateError as error:
            _shorten(error)
            if _RAISE_RESTORES_FRAMES:
                raise error  # noqa: TRY201
            raise

    async def wait(*arguments: Any, **keywords: Any) -> Any:
        try:
            return await function(*arguments, **keywords)
        except QuorateError as error:
            _shorten(error)
            if _RAISE_RESTORES_FRAMES:
                raise error  # noqa: TRY201
            raise

    return cast(Function, wraps(function)(wait if inspect.iscoroutinefunction(function) else call))


def short_tracebacks(kind: Class) -> Class:
    """Decorates the public methods of a class."""
    for name, member in list(vars(kind).items()):
        if inspect.isfunction(member) and not name.startswith("_"):
            setattr(kind, name, short_traceback(member))
    return kind
