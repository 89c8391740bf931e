"""Decides which classes a result may have. Workers write the names, so nothing is imported for them."""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping, Sequence
from enum import Enum
from typing import Any

from .._sending.libraries import Libraries
from .._sending.packages import Packages
from .codec import LEAVES, Names, decode_group
from .instances import CONTAINERS

#: Objects of these classes of the standard library only hold data.
_RECORDS = ("argparse:Namespace", "collections:ChainMap", "collections:User", "ipaddress:IPv", "statistics:NormalDist")


class ResultNames(Names):
    """`sent` has what the job names, and `packages` its top-level modules. Both are unknown for a job of another process."""

    is_from_workers = True

    def __init__(self, sent: Mapping[str, object] | None = None, packages: Collection[str] = (), shared_lines: Sequence[str] = ()) -> None:
        #: Errors show inputs, which may refer to these.
        self._shared_lines = shared_lines
        self._shared: dict[int, list[Any]] = {}
        self._knows_job = sent is not None
        self._found = dict(sent or {})
        self._packages = packages

    def __reduce__(self) -> tuple[Any, ...]:
        """A result can be pickled, and a local class cannot."""
        return ResultNames, (None, self._packages, self._shared_lines)

    def shared(self, group: int) -> list[Any]:
        if group not in self._shared:
            self._shared[group] = decode_group(self._shared_lines[group], self)
        return self._shared[group]

    def find(self, name: str) -> Any:
        if name not in self._found:
            self._found[name] = self._loaded_class(name)
        return self._found[name]

    def _loaded_class(self, name: str) -> type:
        module, _, path = name.partition(":")
        kind: object = sys.modules.get(module)
        for part in path.split("."):
            kind = getattr(kind, "__dict__", {}).get(part)
        if not isinstance(kind, type):
            raise LookupError(f"this process has no class {module}.{path}; define or import it first")  # noqa: TRY004
        if not self._is_allowed(kind):
            raise ValueError(f"a result may not have the class {module}.{path}; return numbers, strings, containers or a dataclass")
        return kind

    def _is_allowed(self, kind: type) -> bool:
        """Judges a class by the module that defines it, since any module may import it."""
        module = str(kind.__module__)
        if kind in LEAVES or kind in CONTAINERS or f"{module}:{kind.__qualname__}".startswith(_RECORDS):
            return True
        is_in_package = module.partition(".")[0] in self._packages
        if not Libraries(Packages(())).has(module):
            return is_in_package or not self._knows_job
        is_named_tuple = issubclass(kind, tuple) and hasattr(kind, "_fields")
        # A set or a dictionary calls `__hash__`.
        has_builtin_hash = not hasattr(kind.__hash__, "__code__") or hasattr(kind, "__dataclass_fields__")
        return issubclass(kind, Enum) or (has_builtin_hash and (is_in_package or is_named_tuple or issubclass(kind, Exception)))
