"""Tells libraries, which the workers import, from the user's own modules, whose functions are sent."""

from __future__ import annotations

import functools
import importlib.util
import os
import site
import sys
import sysconfig
from dataclasses import dataclass
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any

from .._errors import CannotSendError
from .packages import Packages

#: Parts of the standard library that the sandbox cannot offer.
_UNAVAILABLE = frozenset({
    "bz2", "ctypes", "curses", "dbm", "fcntl", "lzma", "mmap", "multiprocessing", "readline", "resource", "socket", "sqlite3", "ssl",
    "subprocess", "termios", "tkinter", "turtle",
})  # fmt: skip
#: Well-known parts that are newer than the runtime. Any other raises an error in the first call that uses it.
_NEWER = frozenset({
    "annotationlib", "compression", "copy.replace", "itertools.batched", "math.fma", "math.sumprod", "random.binomialvariate",
    "statistics.kde", "statistics.kde_random", "string.templatelib",
})  # fmt: skip


@dataclass(frozen=True)
class Export:
    """Where a library has an object."""

    module: str
    name: str


class Libraries:
    """The libraries of one job."""

    def __init__(self, packages: Packages) -> None:
        self.packages = packages
        self._standard = Path(os.path.realpath(sysconfig.get_path("stdlib")))
        self._sites = {Path(os.path.realpath(path)) for path in (*site.getsitepackages(), site.getusersitepackages())}
        #: The top-level modules that the workers import.
        self.required: set[str] = set()
        self._is_library: dict[str, bool] = {}
        self._exports: dict[str, dict[int, Export]] = {}

    def has(self, module: object) -> bool:
        """Whether the module of this name is a library."""
        if not isinstance(module, str) or module in ("", "__main__", "__mp_main__"):
            return False
        top = module.partition(".")[0]
        if top not in self._is_library:
            self._is_library[top] = top in self.packages.named_modules or self._is_standard(top) or self._root_of(_place_of(top)) is not None
        return self._is_library[top]

    def is_own_package(self, top: str) -> bool:
        """Whether the user has written a module among the packages."""
        is_named_source = top in self.packages.named_modules - self.packages.given_modules and self._root_of(_place_of(top)) is None
        return top in self.packages.own_modules or is_named_source

    def _is_standard(self, top: str) -> bool:
        place = _place_of(top)
        if place is None:
            return top in sys.builtin_module_names or (top in sys.modules and top in getattr(sys, "stdlib_module_names", ()))
        return self._root_of(place) is None and (self._standard in place.parents or "lib-dynload" in place.parts)

    def _root_of(self, place: Path | None) -> Path | None:
        """The folder of installed packages in which a file is."""
        for folder in place.parents if place else ():
            if folder.name in ("site-packages", "dist-packages") or folder in self._sites:
                return folder
        return None

    def require(self, module: str, name: str = "") -> None:
        """Sees to it that the workers can import a library's module, and a name from it. Raises `CannotSendError`."""
        top = module.partition(".")[0]
        self.required.add(top)
        if top in self.packages.given_modules:
            return
        if self._is_standard(top):
            if top.lstrip("_") in _UNAVAILABLE:
                raise CannotSendError(f"the workers' Python has no module `{top.lstrip('_')}`")
            if newer := _NEWER.intersection((top, module, f"{module}.{name}")):
                raise CannotSendError(f"`{min(newer)}` is newer than the workers' Python")
            return
        place = _place_of(module) or _place_of(top)
        root = self._root_of(place)
        if place is not None and root is not None and place.is_file():
            self.packages.add_module(module, place, root)

    def refuse_patch(self, name: str, value: object) -> None:
        """Refuses a member of a library if this process has put the user's code there, or into the class that it is."""
        members = {f"{name}.{key}": member for key, member in vars(value).items()} if issubclass(type(value), type) else {}
        for dotted, member in {name: value, **members}.items():
            if self._is_own_code(member):
                raise CannotSendError(f"`{dotted}` was set in this process, and the workers' library lacks that change; use a function of your own")

    def _is_own_code(self, value: Any) -> bool:
        if type(value) is functools.partial:
            return self._is_own_code(value.func)
        if type(value) in (staticmethod, classmethod):
            return self._is_own_code(value.__func__)
        if type(value) is property:
            return self._is_own_code(value.fget)
        if type(value) is not FunctionType:
            return False
        # Libraries compile functions in namespaces that are no modules.
        module = value.__globals__.get("__name__")
        return (module == "__main__" or "__file__" in value.__globals__) and not self.has(module)

    def export_of(self, value: object) -> Export | None:
        """Finds an object in the libraries from which it or its class comes."""
        owners = [value, type(value)]
        if isinstance(value, (MethodType, BuiltinFunctionType)):
            owners.append(type(value.__self__))
        modules = [getattr(owner, "__module__", None) for owner in owners]
        if isinstance(value, FunctionType):
            modules.append(value.__globals__.get("__name__"))
        for module in filter(self.has, modules):
            top = str(module).partition(".")[0]
            # The public module of `_functools` is `functools`.
            for public in ("builtins", "types") if top == "builtins" else (top.lstrip("_"), top):
                if self.has(public) and (export := self._exports_of(public).get(id(value))):
                    return export
        return None

    def _exports_of(self, top: str) -> dict[int, Export]:
        """The objects of a package by their identity, each with its most public name."""
        if top not in self._exports:
            exports: dict[int, Export] = {}
            modules = sorted((name for name in list(sys.modules) if name.partition(".")[0] == top), key=lambda name: (len(name), name))
            for module in modules:
                members = list(getattr(sys.modules[module], "__dict__", {}).items())
                for name, value in sorted(members, key=lambda member: not _has_name(member[1], member[0])):
                    # A private variable may hold what this process has put there.
                    if not name.startswith("_") or type(value) is FunctionType or _has_name(value, name):
                        exports.setdefault(id(value), Export(module, name))
            self._exports[top] = exports
        return self._exports[top]


def _has_name(value: object, name: str) -> bool:
    return issubclass(type(value), (type, FunctionType, BuiltinFunctionType)) and getattr(value, "__name__", None) == name


def _place_of(name: str) -> Path | None:
    """The file of a module, or the first folder of a package that has none. Imports nothing."""
    module = sys.modules.get(name)
    if module is not None:
        places = [getattr(module, "__file__", None), *vars(module).get("__path__", ())]
    else:
        spec = importlib.util.find_spec(name) if name.isidentifier() else None
        places = [] if spec is None else [spec.origin if spec.has_location else None, *(spec.submodule_search_locations or ())]
    place = next(filter(None, places), None)
    # A file may be a link into a package manager's store.
    return None if place is None else Path(os.path.realpath(os.path.dirname(place)), os.path.basename(place))


def refuse_extension(name: str) -> None:
    """Refuses a module of the user's own that is compiled."""
    if str(_place_of(name)).endswith(tuple(EXTENSION_SUFFIXES)):
        raise CannotSendError(f"the module {name} is compiled, and the workers run only pure Python")
