"""Extends the runtime's loop of calls (`sandbox/python/guest/_quorate/function.py`) with objects, shared arguments and effects.

`start` runs before the job's module, and `finish_loading` after it. Both are part of the preparation, which all runs share.
"""

from __future__ import annotations

import builtins
import gc
import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import ModuleType
from typing import Any

from .. import _plain
from .._objects import codec
from . import effects, files, machine, state, word_size
from .generators import GLOBAL, Generators
from .job_names import JobNames
from .newer_sum import compensated_sum

_runtime: Any = sys.modules["_quorate"]
_importing: Any = sys.modules["_frozen_importlib"]
_load_module = _importing._load_unlocked
_call_on_inputs = _runtime.function.Function._call_on_inputs
_Write = Callable[[str], object]

#: The top-level modules among the packages that the user has written.
_own_packages: set[str] = set()


def start(*, python: tuple[int, int], has_utc: bool, own_packages: list[str]) -> None:
    """The arguments describe the client."""
    effects.packages.update(_runtime.imports._provided)
    _own_packages.update(filter(effects.is_watched, own_packages))
    files.watch()
    machine.watch(client_has_utc=has_utc)
    word_size.watch()
    if python >= (3, 12):
        effects.replace(builtins, "sum", partial(compensated_sum, python >= (3, 14)))
    for module in _modules_of(effects.packages - _own_packages):
        effects.replace_imported(module)
        word_size.note_constants(module)
    if "timeit" in sys.modules:
        # Its functions hold the clock as a default.
        del sys.modules["timeit"]
    _import_again(sorted(_own_packages.intersection(sys.modules)))


def _modules_of(packages: set[str]) -> list[ModuleType]:
    watched = set(filter(effects.is_watched, packages))
    return [module for name, module in sys.modules.items() if name.partition(".")[0] in watched and isinstance(module, ModuleType)]


def _import_again(packages: list[str]) -> None:
    """The runtime has imported these before anything was watched."""
    if not packages:
        return
    for name in [name for name in sys.modules if name.partition(".")[0] in packages]:
        del sys.modules[name]
    gc.unfreeze()
    gc.collect()
    for name in packages:
        _runtime.imports._try_import(name)


def finish_loading(*, variables: dict[str, str], shared_text: str, shared_file: str | None, returns_exceptions: bool) -> None:
    """`variables` has the global of the job's module for each name that inputs and results may have."""
    namespace = vars(builtins) | vars(sys.modules["__job__"])
    named = {name: namespace[variable] for name, variable in variables.items()}
    if shared_file is not None:
        with open(shared_file, encoding="ascii") as file:
            shared_text = file.read()
    if isinstance(sum, partial):
        # A recursion through `sum` takes more levels than with the builtin one.
        sys.setrecursionlimit(min(3 * sys.getrecursionlimit(), sys.maxsize))
    generators = Generators()
    names = JobNames(named, shared_text.splitlines(), generators.reseeded)
    loop = _Loop(names, generators, returns_exceptions=returns_exceptions)
    function = _runtime.function
    function.decode = names.decode_input
    function.decode_lines = names.decode_inputs
    function.encode = str if returns_exceptions else loop.end_call
    function.Function._call_on_inputs = lambda job, write: loop.run(job, write)
    _importing._load_unlocked = loop.load_module
    machine.watch_warnings()
    if "logging" in sys.modules:
        machine.watch_logging(sys.modules["logging"])


class _Loop:
    def __init__(self, names: JobNames, generators: Generators, *, returns_exceptions: bool) -> None:
        self._names = names
        self._returns_exceptions = returns_exceptions
        self._generators = generators
        self._settings = state.settings()
        self._imported: list[ModuleType] = []
        self._variables = state.Snapshot(state.BUDGET, self._generators.reseeded)
        self._watch_modules([sys.modules["__job__"], *_modules_of(effects.packages)])
        self._variables.add("os.environ", vars(os.environ)["_data"])

    def _watch_modules(self, modules: list[ModuleType]) -> None:
        own = [module for module in modules if module.__name__.partition(".")[0] in (*_own_packages, "__job__")]
        if id(GLOBAL) not in self._generators.reseeded:
            self._variables.add_generator("random", GLOBAL)
        self._variables.add_modules(own)
        self._variables.add_modules([module for module in modules if module not in own], are_libraries=True)

    def load_module(self, spec: Any) -> Any:
        """Watches the modules that a call imports, once they have imported each other."""
        self._generators.imports_open += 1
        try:
            module = _load_module(spec)
        finally:
            self._generators.imports_open -= 1
        if effects.is_watched(spec.name) and isinstance(module, ModuleType):
            self._imported.append(module)
        elif spec.name == "logging":
            machine.watch_logging(module)
        if self._imported and not self._generators.imports_open:
            self._watch_modules(self._imported)
            self._imported = []
        return module

    def run(self, job: Any, write: _Write) -> object:
        """Returns the description of the first failure, or None."""
        self._generators.watch(self._variables.cached_codes)
        if self._returns_exceptions:
            job.call = partial(self._attempt, job.call)
        failure = _call_on_inputs(job, write)
        if failure is None:
            self._report()
        return failure

    def end_call(self, result: object) -> str:
        """Returns the line of the result."""
        if self._generators.is_global_seeded:
            self._generators.end_call()
        return codec.encode(result, self._names)

    def _attempt(self, call: Callable[[object], object], argument: object) -> str:
        """Returns the line of the result, or of the exception."""
        try:
            return self.end_call(call(argument))
        except BaseException as error:  # noqa: BLE001
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            described = _runtime.function._describe(error, None, None)
            line = None
            with suppress(_plain.NotPlainError):
                line = self.end_call(error)
            return codec.RAISED_PREFIX + _plain.encode([described["error"], described["traceback"], line]) + "}"

    def _report(self) -> None:
        for name in self._variables.changes():
            effects.note("state", name)
        self._generators.end_run()
        for name, value in state.settings().items():
            if value != self._settings[name]:
                effects.note("setting", name)
        files.note_left()
        if effects.found:
            with open(f"/{effects.FILE}", "w", encoding="utf-8") as file:
                file.write(json.dumps(effects.found))
