"""Follows everything that a function uses, and chooses how each object is described."""

from __future__ import annotations

import builtins
import functools
import os
import sys
import warnings
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from types import FunctionType, ModuleType
from typing import Any

from .._errors import CannotSendError
from .._objects.codec import qualified_name
from .._objects.instances import HEAP_TYPE
from . import settings, values
from .answers import without_answers
from .cautions import Cautions, changed_constants
from .classes import ClassNode
from .context import Context
from .functions import FunctionNode
from .inputs import SentInputs, write_inputs
from .libraries import Libraries, refuse_extension
from .module import Expression, Node, Piece, Stage, call
from .numpy_values import without_numpy
from .own_modules import ModuleUses, whole_module_error
from .packages import Packages
from .values import CachedFunction

#: What `functools.cache` puts into the dictionary of its wrapper.
_CACHE_ATTRIBUTES = (*functools.WRAPPER_ASSIGNMENTS, "__wrapped__", "cache_parameters")


@dataclass(frozen=True)
class SentFunction:
    """A function as the workers get it."""

    #: The text of the module.
    source: str
    #: The name of the function in it.
    name: str
    #: The content of each package, by its file name.
    wheels: dict[str, bytes]
    #: The globals and variables of closures to which its code assigns.
    assigned: list[str]
    cautions: Cautions
    #: The constants of modules among `packages` that differ from their files.
    changed_constants: list[str]
    inputs: SentInputs
    #: The objects to which inputs and results can refer, and the global of the module that holds each, by their names.
    named: dict[str, object]
    variables: dict[str, str]
    #: The top-level modules of the wheels, and those among them that the user has written.
    packages: set[str]
    own_packages: set[str]


def send(function: Callable[..., Any], packages: Iterable[str | os.PathLike[str]] = (), inputs: list[Any] | None = None) -> SentFunction:
    """Writes a module with a function and all that it uses. Raises `CannotSendError`, which names what stands in the way."""
    capture = _Capture(Libraries(Packages(packages)))
    capture.trail = (name_of(function),)
    try:
        entry = capture.piece(function)
        assert isinstance(entry, Node)
        entry.needs_name = True
        capture.finish()
        capture.trail = ("the inputs",)
        sent_inputs = write_inputs(capture, inputs or [])
        capture.finish()
        capture.name_definitions()
        capture.refuse_shared_dictionaries()
        settings.carry_over(capture)
        variables = capture.module.variables
        for key, dotted in capture.module_attributes.items():
            if key in variables and variables[key].is_assigned:
                raise CannotSendError(f"one function assigns to `{key[1]}`, and another reads it as `{dotted}`")
        source = capture.module.write()
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            compile(source, "", "exec", dont_inherit=True)
    except (CannotSendError, RecursionError, SyntaxError) as error:
        reason = error if isinstance(error, CannotSendError) else f"it cannot be written as source ({error})"
        raise CannotSendError(f"cannot send {' -> '.join(capture.trail) or name_of(function)}: {reason}") from None
    assigned = [variable.hint for variable in variables.values() if variable.is_assigned]
    name = entry.name or ""
    # The job names a global of the module, which a builtin is not.
    if vars(builtins).get(name) is function:
        source += f"\nfrom builtins import {name}\n"
    libraries = capture.libraries
    given = libraries.required & libraries.packages.given_modules
    modules = [module for key, module in list(sys.modules.items()) if key.partition(".")[0] in given]
    constants = [constant for module in modules for constant in changed_constants(module)]
    return SentFunction(
        source=source,
        name=name,
        wheels=libraries.packages.wheels,
        assigned=assigned,
        cautions=capture.cautions,
        changed_constants=constants,
        inputs=sent_inputs,
        named={key: value for key, (value, _) in capture.named.items()},
        variables={key: node.name or "" for key, (_, node) in capture.named.items()},
        packages=libraries.packages.modules,
        own_packages={name for name in libraries.packages.modules if name.isidentifier() and libraries.is_own_package(name)},
    )


def name_of(function: object) -> str:
    while isinstance(function, functools.partial):
        function = function.func
    return str(getattr(function, "__name__", type(function).__name__))


class _Capture(Context):
    def __init__(self, libraries: Libraries) -> None:
        super().__init__(libraries)
        self._modules = ModuleUses(self)
        #: The node of each object, or None while its parts are described. Holding the object keeps its identity unique.
        self._seen: dict[int, tuple[object, Node | None]] = {}
        #: The `__dict__` of each object of the user's classes, with the trail to that object.
        self._dictionaries: list[tuple[tuple[str, ...], dict[str, Any]]] = []
        #: The objects to which inputs and results can refer, by their names.
        self.named: dict[str, tuple[object, Node]] = {}
        self._names: dict[int, str] = {}

    def has_seen(self, value: object) -> bool:
        return id(value) in self._seen

    def name_for_values(self, value: Any) -> str:
        if id(value) not in self._names:
            node = self.piece(value)
            assert isinstance(node, Node)
            node.needs_name = True
            name = qualified_name(value if isinstance(value, (type, FunctionType)) else type(value))
            # Only a class has its plain name, by which another process can find it.
            if name in self.named or not isinstance(value, type):
                name += f"#{len(self.named)}"
            self._names[id(value)] = name
            self.named[name] = (value, node)
        return self._names[id(value)]

    def name_definitions(self) -> None:
        """Lets results refer to the classes and functions that the module defines."""
        for value, node in list(self._seen.values()):
            if isinstance(node, (ClassNode, FunctionNode)):
                self.name_for_values(value)

    def piece(self, value: object) -> Piece:
        value = without_numpy(self, without_answers(value))
        text = values.literal(value)
        if text is not None:
            return text
        if type(value) is tuple and not value:
            return "()"
        if id(value) in self._seen:
            node = self._seen[id(value)][1]
            if node is None:
                raise CannotSendError(f"a {type(value).__name__} contains itself; build it within the function")
            node.needs_name = True
            return node
        self._seen[id(value)] = (value, None)
        node = self._describe(value)
        self._seen[id(value)] = (value, node)
        return node

    def _describe(self, value: Any) -> Node:
        if expression := values.container(self, value):
            return self.node(expression)
        if isinstance(value, ModuleType):
            if self._modules.is_own(value):
                raise whole_module_error(value)
            return self._modules.node(value)
        is_function = type(value) is FunctionType
        is_own = is_function and (value in (values.restore, values.construct, values.apply) or not self.libraries.has(value.__globals__.get("__name__")))
        if is_function and not is_own and getattr(value, "__wrapped__", None) is open:
            # IPython guards its own descriptors in this way.
            return self.builtin("open")
        if not is_own and (export := self.libraries.export_of(value)):
            if issubclass(type(value), type):
                self.libraries.refuse_patch(f"{export.module}.{export.name}", value)
            return self.imported(export.module, export.name)
        if is_function and value.__globals__ is vars(functools) and hasattr(value, "registry"):
            return self._single_dispatch(value)
        if is_function:
            return self._function(value, value, [], ())
        if type(value) is CachedFunction:
            return self._cached_function(value)
        if isinstance(value, type) and issubclass(type(value), type):
            return self._class(value)
        return self._instance(value)

    def _instance(self, value: object) -> Node:
        attributes = None if self.libraries.has(type(value).__module__) else values.attributes_of(value)
        if attributes is not None:
            self._dictionaries.append((self.trail, attributes))
        node = values.allocation_alone(self, value)
        if node is None:
            return self.node(values.instance(self, value))
        self._seen[id(value)] = (value, node)
        if attributes:
            filled = call(self.piece(values.restore), node, state=self.piece(dict(attributes)))
            if node.needs_name:
                # One of its attributes leads back to it.
                self.module.add(Stage.OBJECT, filled)
            else:
                filled[filled.index(node)] = Expression(node.pieces)
                node.pieces = filled
        return self.node(node)

    def refuse_shared_dictionaries(self) -> None:
        """Each object gets a new `__dict__`, so nothing else may refer to its present one."""
        used = set(self._seen)
        for trail, attributes in self._dictionaries:
            if id(attributes) in used:
                self.trail = trail
                raise CannotSendError("its `__dict__` is shared with another object or variable; give it a copy")
            used.add(id(attributes))

    def _function(self, value: object, function: FunctionType, decorators: list[Any], automatic: Iterable[str]) -> Node:
        node = self.node(FunctionNode(function, decorators))
        self._seen[id(value)] = (value, node)
        self.later(None, lambda: node.describe(self, self._modules))
        self._add_attributes(node, value, automatic)
        self.describe_on_demand(node, value)
        return node

    def _add_attributes(self, node: Node, value: object, automatic: Iterable[str]) -> None:
        for name, attribute in vars(value).items():
            if name not in automatic:
                self.set_attribute(node, name, attribute)

    def _cached_function(self, value: Any) -> Node:
        decorator = values.cache_decorator(self, value)
        wrapped = value.__wrapped__
        if type(wrapped) is FunctionType and not vars(wrapped) and not self.libraries.has(wrapped.__globals__.get("__name__")):
            return self._function(value, wrapped, [decorator], _CACHE_ATTRIBUTES)
        node = self.node(Expression([*decorator, "(", self.piece(wrapped), ")"], Stage.DEFINITION, hint="function"))
        self._add_attributes(node, value, _CACHE_ATTRIBUTES)
        return node

    def _single_dispatch(self, value: Any) -> Node:
        pieces = call(self.imported("functools", "singledispatch"), self.piece(value.registry[object]))
        node = self.node(Expression(pieces, Stage.DEFINITION, hint="function"))
        node.needs_name = True

        def register() -> None:
            for kind, function in value.registry.items():
                if kind is not object:
                    self.module.add(Stage.ATTRIBUTE, [node, *call(".register", self.piece(kind), self.piece(function))])

        self.later(None, register)
        return node

    def _class(self, kind: type) -> Node:
        for constant in (None, ..., NotImplemented):
            # Before Python 3.10, `types` has no names for these.
            if kind is type(constant):
                return self.node(Expression(call(self.builtin("type"), self.piece(constant))))
        if (type(kind).__module__, type(kind).__name__) == ("sympy.core.function", "UndefinedFunction") and not hasattr(kind, "_imp_"):
            assumptions = {name: self.piece(value) for name, value in vars(kind)["_kwargs"].items()}
            return self.node(Expression(call(self.imported("sympy", "Function"), repr(kind.__name__), **assumptions), Stage.OBJECT))
        if self.libraries.has(kind.__module__):
            self.libraries.require(kind.__module__)
            outer, _, name = kind.__qualname__.rpartition(".")
            owner = functools.reduce(lambda owner, part: getattr(owner, part, None), outer.split("."), sys.modules.get(kind.__module__))
            if getattr(owner, name, None) is kind:
                return self.node(Expression([self.piece(owner), f".{name}"]))
        else:
            refuse_extension(str(kind.__module__))
        if not kind.__flags__ & HEAP_TYPE:
            raise CannotSendError(f"the type {kind.__name__} has no name under which the workers could import it")
        node = self.node(ClassNode(kind))
        self._seen[id(kind)] = (kind, node)
        self.later(None, lambda: node.describe(self, self._modules))
        self.describe_on_demand(node, kind)
        return node
