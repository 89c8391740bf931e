"""What the describers of functions, classes and values share while they follow a function's references."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from .cautions import Cautions
from .libraries import Libraries
from .module import Expression, Import, Module, Node, Piece, Stage, call, is_name
from .source import Sources

NodeType = TypeVar("NodeType", bound=Node)

#: Attributes of functions and classes that are sent only if a function names them.
_DESCRIPTIONS = ("__doc__", "__qualname__", "__module__", "__annotations__")


class Context:
    """The state of one capture."""

    def __init__(self, libraries: Libraries) -> None:
        self.libraries = libraries
        self.sources = Sources()
        self.module = Module()
        self.cautions = Cautions()
        #: The names through which the object at hand was reached. An error shows them.
        self.trail: tuple[str, ...] = ()
        #: The attribute names that occur in the functions.
        self.attributes: set[str] = set()
        #: The variables that functions read as attributes of their modules, with their dotted names.
        self.module_attributes: dict[tuple[int, str], str] = {}
        self._pending: deque[tuple[tuple[str, ...], Callable[[], None]]] = deque()
        self._undescribed: dict[str, list[tuple[Node, object]]] = {name: [] for name in _DESCRIPTIONS}
        self._imports: dict[tuple[str, str | None], Import] = {}

    def piece(self, value: object) -> Piece:
        """Describes any object."""
        raise NotImplementedError

    def has_seen(self, value: object) -> bool:
        """Whether an object has been described."""
        raise NotImplementedError

    def name_for_values(self, value: Any) -> str:
        """Describes an object, and returns the name by which inputs and results refer to it."""
        raise NotImplementedError

    def node(self, node: NodeType) -> NodeType:
        self.module.nodes.append(node)
        return node

    def imported(self, module: str, member: str | None = None) -> Import:
        if (module, member) not in self._imports:
            self.libraries.require(module, member or "")
            self._imports[module, member] = self.node(Import(module, member))
        return self._imports[module, member]

    def builtin(self, name: str) -> Import:
        return self.imported("builtins", name)

    @contextmanager
    def at(self, name: str) -> Iterator[None]:
        """Extends the trail. An error leaves it as it is."""
        outer = self.trail
        self.trail = (*outer, name)
        yield
        self.trail = outer

    def later(self, name: str | None, step: Callable[[], None]) -> None:
        """Defers a step that may lead back to an object whose description has begun."""
        self._pending.append((self.trail if name is None else (*self.trail, name), step))

    def set_attribute(self, owner: Node, name: str, value: object) -> None:
        def add() -> None:
            piece = self.piece(value)
            stage = Stage.OBJECT if isinstance(piece, Expression) and piece.stage is Stage.OBJECT else Stage.ATTRIBUTE
            if is_name(name):
                self.module.add(stage, [owner, f".{name} = ", piece])
            else:
                self.module.add(stage, call(self.builtin("setattr"), owner, repr(name), piece))

        owner.needs_name = True
        self.later(name, add)

    def describe_on_demand(self, owner: Node, value: object) -> None:
        for waiting in self._undescribed.values():
            waiting.append((owner, value))

    def finish(self) -> None:
        """Takes the deferred steps."""
        while self._pending:
            self.trail, step = self._pending.popleft()
            step()
            for name in filter(self.attributes.__contains__, _DESCRIPTIONS):
                while self._undescribed[name]:
                    owner, value = self._undescribed[name].pop(0)
                    if hasattr(value, name):
                        self.set_attribute(owner, name, getattr(value, name))
        self.trail = ()
