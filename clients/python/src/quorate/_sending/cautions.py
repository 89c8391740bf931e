"""Finds what a function may do differently on the workers, although it can be sent."""

from __future__ import annotations

import ast
import os
import sys
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from types import ModuleType

_Parents = Mapping[ast.AST, ast.AST]

#: Methods whose effect depends on how often they were called. A cache that is filled by assignments does not.
_ACCUMULATING = frozenset({"add", "append", "appendleft", "extend", "insert", "pop", "popleft", "remove"})


class Cautions:
    """The findings of one capture."""

    def __init__(self) -> None:
        #: The globals and variables of closures whose contents the functions change.
        self.changed: set[str] = set()
        #: The variables of this process's environment that the functions read.
        self.environment: set[str] = set()
        #: The types of NumPy whose values go as wider numbers of Python.
        self.widened_types: set[str] = set()
        self.reads_arguments = False

    def note(self, value: object, place: ast.AST, parents: _Parents) -> None:
        """Looks at one use of a name that has this value."""
        if isinstance(place, ast.Name) and _accumulates(value, place, parents):
            self.changed.add(place.id)
        while isinstance(value, ModuleType) and isinstance(parent := parents.get(place), ast.Attribute):
            value = vars(value).get(parent.attr)
            place = parent
        self.reads_arguments |= value is sys.argv and isinstance(place, ast.Attribute)
        if value is os.environ or value is os.getenv:
            name = _key_at(place, parents)
            if name is not None and name in os.environ:
                self.environment.add(name)


def _accumulates(value: object, place: ast.AST, parents: _Parents) -> bool:
    """Whether a use is like `found.append(x)` or `counts[x] += 1`."""
    parent = parents.get(place)
    if type(value) in (list, set, deque) and isinstance(parent, ast.Attribute):
        return parent.attr in _ACCUMULATING
    while isinstance(parent, (ast.Attribute, ast.Subscript)) and parent.value is place:
        place = parent
        parent = parents.get(place)
    return isinstance(parent, ast.AugAssign) and parent.target is place and not isinstance(place, ast.Name)


def _key_at(place: ast.AST, parents: _Parents) -> str | None:
    """The constant in `X[KEY]`, `X(KEY)`, `X.get(KEY)` or `KEY in X`."""
    parent = parents.get(place)
    if isinstance(parent, ast.Attribute):
        parent = parents.get(parent)
    key: ast.AST | None = None
    if isinstance(parent, ast.Subscript):
        key = parent.slice
    elif isinstance(parent, ast.Call) and parent.args:
        key = parent.args[0]
    elif isinstance(parent, ast.Compare):
        key = parent.left
    return key.value if isinstance(key, ast.Constant) and isinstance(key.value, str) else None


def changed_constants(module: ModuleType) -> list[str]:
    """The dotted names to which a module's file assigns one number or string, and which have another value now."""
    try:
        with open(module.__file__ or "", "rb") as file:
            tree = ast.parse(file.read())
    except (AttributeError, OSError, SyntaxError, ValueError):
        return []
    stored = [node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)]
    changed = []
    for statement in tree.body:
        if not isinstance(statement, (ast.Assign, ast.AnnAssign)) or statement.value is None:
            continue
        target = statement.targets[0] if isinstance(statement, ast.Assign) else statement.target
        if isinstance(target, ast.Name) and stored.count(target.id) == 1:
            with suppress(TypeError, ValueError):
                written = ast.literal_eval(statement.value)
                if isinstance(written, (int, float, str)) and vars(module).get(target.id, written) != written:
                    changed.append(f"{module.__name__}.{target.id}")
    return changed
