"""Writes a value as a line of text, and reads it.

Plain data has the text that `_plain` specifies. Any other value is `{"objects":TREE}`. A tree is plain data without items, or a list:

| list | value |
|---|---|
| `["MODULE:CLASS", [NAME, …], ITEM, …, ATTRIBUTE, …]` | a container or an object, with an attribute for each name |
| `["same", N]` | the mutable one among those that began as number N, from 0 |
| `["member", "MODULE:CLASS", NAME]` | a constant of an enumeration; flags have their integer in place of a name |
| `["named", NAME]` | something that both sides have, such as a function of the job |
| `["shared", GROUP, N]` | an object of a `SharedGroup` |
| `[TAG, PART, …]` | a value of `standard` or `algebra` |
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from decimal import Decimal
from enum import Enum, Flag
from fractions import Fraction
from functools import partial
from typing import Any, NamedTuple

from .. import _plain
from .._plain import DEPTH_MAX, NotPlainError
from . import algebra, instances, standard

PREFIX = '{"objects":'
#: In a job of an executor, a call that raised has the line `{"raised":[ERROR, TRACEBACK, LINE]}`. The last is the exception's, or null.
RAISED_PREFIX = '{"raised":'
LEAVES = frozenset({type(None), bool, int, float, complex, str, bytes, bytearray, range, Fraction, Decimal})
_BUILDERS = {**standard.BUILDERS, **algebra.BUILDERS}


class SharedGroup(NamedTuple):
    """Arguments that calls share."""

    #: The list of their trees.
    line: str
    #: The arguments, and then all mutable objects within them, which an input may have too.
    objects: list[Any]


class Names:
    """How one side refers to classes, and to other objects that both sides have."""

    #: Whether workers have written the text.
    is_from_workers = False
    #: The group of each shared object and its number there, by its `id`.
    shared_places: Mapping[int, tuple[int, int]] = {}

    def substitute(self, value: Any) -> Any:
        """The value that travels in place of this one."""
        return value

    def is_named(self, value: object) -> bool:
        """Whether an object goes by its name although it could be copied."""
        return False

    def name_of(self, value: Any) -> str:
        """Raises `NotPlainError` if the other side cannot have it."""
        if not isinstance(value, type):
            raise refusal(type(value))
        return qualified_name(value)

    def find(self, name: str) -> Any:
        raise ValueError(f"nothing has the name {name}")

    def shared(self, group: int) -> list[Any]:
        raise ValueError("no argument is shared")


def qualified_name(named: Any) -> str:
    return f"{named.__module__}:{named.__qualname__}"


def refusal(kind: type, advice: str = "convert it to numbers, strings, containers or a dataclass") -> NotPlainError:
    name = qualified_name(kind).removeprefix("builtins:").replace(":", ".")
    return NotPlainError(f"a value of type {name} is not plain data: {advice}")


def encode(value: object, names: Names) -> str:
    """Raises `NotPlainError`."""
    try:
        return _plain.encode(value)
    except NotPlainError:
        return encode_tree(value, names)


def encode_tree(value: object, names: Names) -> str:
    """Also looks for shared arguments within plain data."""
    tree = _TreeWriter(names).write(value, 1)
    return f"{PREFIX}{_plain.encode(tree)}}}" if type(tree) is list else _plain.encode(tree)


def decode(text: str, names: Names) -> Any:
    """Raises `ValueError`."""
    if not (text.startswith(PREFIX) and text.endswith("}")):
        return _plain.decode(text)
    tree = _plain.decode(text[len(PREFIX) : -1])
    try:
        return _TreeReader(names).read_whole([tree])[0]
    except Exception as error:  # noqa: BLE001
        raise ValueError(f"not a value that can be rebuilt here: {str(error)[:300]}") from None


def decode_lines(text: str, names: Names) -> list[Any]:
    """Raises `ValueError`."""
    if PREFIX not in text:
        return _plain.decode_lines(text)
    return [decode(line, names) for line in text.removesuffix("\n").split("\n")]


def encode_group(values: list[Any], names: Names) -> SharedGroup:
    writer = _TreeWriter(names)
    line = _plain.encode([writer.write(value, 2) for value in values])
    return SharedGroup(line, values + [value for _, value in writer.written.values()])


def decode_group(line: str, names: Names) -> list[Any]:
    reader = _TreeReader(names)
    return reader.read_whole(_plain.decode(line)) + reader.mutable


class _Inert:
    """Stands for a callable attribute until a result is whole. A set calls the `__hash__` of its members, which could call that."""

    def __init__(self, value: object) -> None:
        self._value = value

    def __hash__(self) -> int:
        return hash(self._value)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Inert) and self._value is other._value


class _TreeWriter:
    def __init__(self, names: Names) -> None:
        self._names = names
        #: The number of each mutable object. Holding the object keeps its identity unique.
        self.written: dict[int, tuple[int, object]] = {}

    def write(self, value: Any, depth: int) -> Any:
        names = self._names
        if id(value) in names.shared_places:
            return ["shared", *names.shared_places[id(value)]]
        if type(value) in LEAVES:
            return value
        if id(value) in self.written:
            return ["same", self.written[id(value)][0]]
        if depth >= DEPTH_MAX:
            raise NotPlainError(f"a {type(value).__name__} is nested more than {DEPTH_MAX} deep")
        if type(value) in instances.CONTAINERS:
            return self._instance(value, depth)
        value = names.substitute(value)
        kind: Any = type(value)
        if kind in LEAVES:
            return value
        if isinstance(value, Enum):
            return ["member", names.name_of(kind), value._value_ if isinstance(value, Flag) else value._name_]
        if not names.is_named(value):
            if parts := standard.parts_of(value) or algebra.parts_of(value):
                return [self.write(part, depth + 1) for part in parts]
            if instances.base_of(kind) and not algebra.has_class(kind):
                return self._instance(value, depth)
        return ["named", names.name_of(value)]

    def _instance(self, value: object, depth: int) -> list[Any]:
        kind = type(value)
        name = instances.CONTAINERS.get(kind) or self._names.name_of(kind)
        if instances.is_mutable(kind):
            self.written[id(value)] = (len(self.written), value)
        attributes = instances.attributes_of(value)
        parts = [*instances.items_of(value), *attributes.values()]
        if not (LEAVES.issuperset(map(type, parts)) and self._names.shared_places.keys().isdisjoint(map(id, parts))):
            parts = [self.write(part, depth + 1) for part in parts]
        return [name, list(attributes), *parts]


class _TreeReader:
    def __init__(self, names: Names) -> None:
        self._names = names
        self.mutable: list[object] = []
        self._deferred: list[Callable[[], None]] = []

    def read_whole(self, trees: list[Any]) -> list[Any]:
        values = list(map(self.read, trees))
        for step in self._deferred:
            step()
        return values

    def read(self, tree: Any) -> Any:
        if type(tree) is not list:
            return tree
        tag, *parts = tree
        if tag == "same":
            return self.mutable[parts[0]]
        if tag == "shared":
            return self._names.shared(parts[0])[parts[1]]
        if tag == "named":
            return self._names.find(*parts)
        if tag == "member":
            return self._member(*parts)
        if tag in _BUILDERS:
            return _BUILDERS[tag](*map(self.read, parts))
        return self._instance(instances.CONTAINERS_BY_NAME.get(tag) or self._names.find(tag), *parts)

    def _member(self, name: str, key: Any) -> object:
        kind = self._names.find(name)
        return kind(key) if issubclass(kind, Flag) and type(key) is int else kind.__members__[key]

    def _instance(self, kind: type, names: list[str], *parts: Any) -> object:
        if not isinstance(kind, type) or not instances.base_of(kind) or algebra.has_class(kind) or len(names) > len(parts):
            raise ValueError(f"no object of {kind} can be made from its parts")
        item_count = len(parts) - len(names)
        items = map(self.read, parts[:item_count]) if list in map(type, parts) else parts[:item_count]
        if instances.is_mutable(kind):
            instance = instances.allocate(kind)
            self.mutable.append(instance)
            contents = list(items)
            if isinstance(instance, defaultdict):
                self._deferred.append(partial(defaultdict.__init__, instance, contents.pop(0)))
            instances.fill(instance, contents)
        else:
            instance = instances.make_immutable(kind, list(items))
        for name, part in zip(names, parts[item_count:]):
            value = self.read(part)
            if callable(value) and self._names.is_from_workers:
                self._deferred.append(partial(instances.set_attribute, instance, name, value))
                value = _Inert(value)
            instances.set_attribute(instance, name, value)
        return instance
