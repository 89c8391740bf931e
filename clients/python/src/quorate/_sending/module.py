"""The generated module: it names the objects, orders the statements, and writes them."""

from __future__ import annotations

import builtins
import heapq
import itertools
import keyword
import re
import unicodedata
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Union

from .._errors import CannotSendError

_HEAD = "from __future__ import annotations"
#: The module's own globals, which no variable may replace.
_RESERVED = ("__annotations__", "__builtins__", "__doc__", "__file__", "__loader__", "__name__", "__package__", "__spec__")


class Stage(IntEnum):
    """The order of statements that do not need each other. Building an object may call code that reads anything earlier."""

    IMPORT = 0
    SETTING = 1
    DATA = 2
    DEFINITION = 3
    ATTRIBUTE = 4
    OBJECT = 5


class Node:
    """An object of the module."""

    stage = Stage.DEFINITION
    #: Whether it has a name of its own, which no variable of another name replaces.
    keeps_hint = False

    def __init__(self, hint: str) -> None:
        self.hint = hint
        #: None if it stands as an expression at its only use.
        self.name: str | None = None
        self.needs_name = True

    def expression(self, writer: Writer) -> str:
        raise NotImplementedError

    def statement(self, writer: Writer) -> str:
        return f"{self.name} = {self.expression(writer)}"

    def other_name(self, attempt: int) -> str:
        """A name for the case that its own is taken."""
        return _numbered(self.hint, attempt)


#: Source text, or an object.
Piece = Union[str, Node]


class Expression(Node):
    """An object that one expression builds."""

    def __init__(self, pieces: Sequence[Piece], stage: Stage = Stage.DATA, hint: str = "value") -> None:
        super().__init__(hint)
        self.pieces = pieces
        self.stage = max([stage, *(piece.stage for piece in pieces if isinstance(piece, Expression))])
        self.needs_name = False

    def expression(self, writer: Writer) -> str:
        return writer.text(self.pieces)


class Import(Node):
    """A module of a library, or one of its members."""

    stage = Stage.IMPORT

    def __init__(self, module: str, member: str | None = None) -> None:
        super().__init__(member or module.rpartition(".")[2])
        self._module = module
        self._member = member

    def statement(self, writer: Writer) -> str:
        if self._module == "builtins" and self.name == self._member:
            return ""
        alias = "" if self.name == (self._member or self._module) else f" as {self.name}"
        return f"from {self._module} import {self._member}{alias}" if self._member else f"import {self._module}{alias}"


@dataclass(eq=False)
class Variable:
    """A global or a variable of a closure."""

    hint: str
    #: None if it is not defined.
    value: Piece | None = None
    #: Whether a function assigns to it.
    is_assigned: bool = False
    name: str = ""


@dataclass(frozen=True)
class _Statement:
    text: str
    stage: Stage
    defines: Node | None
    needs: set[Node]


@dataclass
class Writer:
    """Writes one statement, and notes which named objects it reads when it is executed."""

    needs: set[Node] = field(default_factory=set)

    def text(self, pieces: Iterable[Piece]) -> str:
        return "".join(piece if isinstance(piece, str) else self._node(piece) for piece in pieces)

    def _node(self, node: Node) -> str:
        if node.name is None:
            return node.expression(self)
        self.needs.add(node)
        return node.name


class Module:
    """All that is sent."""

    def __init__(self) -> None:
        self.nodes: list[Node] = []
        self.variables: dict[Hashable, Variable] = {}
        #: Every name in the functions. A renamed variable must not be hidden by a local one.
        self.identifiers: set[str] = set()
        #: The names in the bodies of classes, which hide globals from decorators and defaults.
        self.members: set[str] = set()
        self._statements: list[tuple[Stage, Sequence[Piece]]] = []
        self._taken: dict[str, Variable | None] = dict.fromkeys(_RESERVED)
        #: The numbers that have not been tried behind each name. Thousands of closures may have the same names.
        self._attempts: dict[str, Iterator[int]] = defaultdict(lambda: itertools.count(2))

    def add(self, stage: Stage, pieces: Sequence[Piece]) -> None:
        """Adds a statement that defines no object."""
        self._statements.append((stage, pieces))

    def write(self) -> str:
        """Gives the names, and returns the source."""
        for variable in self.variables.values():
            self._name_variable(variable)
        for node in self.nodes:
            if node.needs_name and node.name is None:
                self._name_node(node)
        statements = []
        for node in self.nodes:
            if node.name is not None:
                writer = Writer()
                statements.append(_Statement(node.statement(writer), node.stage, node, writer.needs))
        for stage, pieces in self._statements:
            writer = Writer()
            statements.append(_Statement(writer.text(pieces), stage, None, writer.needs))
        return _laid_out([statement for statement in _ordered(statements) if statement.text])

    def _name_variable(self, variable: Variable) -> None:
        value = variable.value
        holder = self._taken.get(variable.hint)
        if holder is not None and holder.value == value and not holder.is_assigned and not variable.is_assigned:
            variable.name = holder.name
            return
        name = variable.hint
        if name in self._taken or (value is None and hasattr(builtins, name)):
            name = self._free(_numbered(variable.hint, attempt) for attempt in self._attempts[variable.hint])
        variable.name = name
        self._taken[name] = variable
        if isinstance(value, Node) and value.name is None and not variable.is_assigned and (not value.keeps_hint or value.hint == name):
            value.name = name
        elif value is not None:
            self.add(max(Stage.DATA, value.stage) if isinstance(value, Node) else Stage.DATA, [f"{name} = ", value])

    def _name_node(self, node: Node) -> None:
        name = node.hint
        is_hidden = name in self.members and not node.keeps_hint
        is_builtin = hasattr(builtins, name) and not isinstance(node, Import)
        if name in self._taken or is_hidden or is_builtin or not is_name(name):
            name = self._free(map(node.other_name, self._attempts[node.hint]))
        node.name = name
        self._taken[name] = None

    def _free(self, names: Iterable[str]) -> str:
        return next(name for name in names if name not in self._taken and name not in self.identifiers and name not in self.members)


def is_name(text: str) -> bool:
    """Whether a text can stand as a name. Python normalises names."""
    return text.isidentifier() and not keyword.iskeyword(text) and unicodedata.is_normalized("NFKC", text)


def _numbered(hint: str, attempt: int) -> str:
    stem = re.sub(r"\W", "_", hint).strip("_")
    return f"{stem if is_name(stem) else 'value'}_{attempt}"


def _ordered(statements: list[_Statement]) -> list[_Statement]:
    """Orders statements by their stages, each after the definitions that it needs."""
    missing = [len(statement.needs) for statement in statements]
    waiting: dict[Node | None, list[int]] = {}
    for index, statement in enumerate(statements):
        for node in statement.needs:
            waiting.setdefault(node, []).append(index)
    ready = sorted((statement.stage, index) for index, statement in enumerate(statements) if not statement.needs)
    ordered = []
    while ready:
        statement = statements[heapq.heappop(ready)[1]]
        ordered.append(statement)
        for index in waiting.get(statement.defines, ()):
            missing[index] -= 1
            if missing[index] == 0:
                heapq.heappush(ready, (statements[index].stage, index))
    if stuck := [statement.defines.hint for statement, count in zip(statements, missing) if count and statement.defines]:
        raise CannotSendError(f"the definition of `{stuck[0]}` needs itself, through a default or a base class")
    return ordered


def _laid_out(statements: list[_Statement]) -> str:
    parts = [_HEAD]
    stage = None
    follows_block = False
    for statement in statements:
        is_block = statement.text.startswith(("def ", "async def ", "class ", "@"))
        blank_lines = 2 if is_block or follows_block else int(statement.stage is not stage)
        parts += ["\n" * (blank_lines + 1), statement.text]
        stage = statement.stage
        follows_block = is_block
    return "".join([*parts, "\n"])


def call(function: Piece, *arguments: Piece, **keywords: Piece) -> list[Piece]:
    """The pieces of a call."""
    parts = [*([argument] for argument in arguments), *([f"{name}=", value] for name, value in keywords.items())]
    return [function, "(", *joined(parts), ")"]


def joined(parts: Iterable[Sequence[Piece]]) -> list[Piece]:
    """The parts with commas between them."""
    return [piece for part in parts for piece in (", ", *part)][1:]
