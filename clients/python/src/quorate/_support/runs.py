"""Extends the runtime's loop of calls (`sandbox/python/guest/_quorate/function.py`) with objects, shared arguments and effects.

`start` runs before the job's module, and `finish_loading` after it. Both are part of the preparation, which all runs share.
"""

from __future__ import annotations

import _random
import builtins
import gc
import json
import math
import os
import random
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from types import FunctionType, ModuleType
from typing import Any
from weakref import WeakValueDictionary

from .. import _plain
from .._objects import codec
from . import effects, files, machine, state, word_size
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
    names = _JobNames(named, shared_text.splitlines())
    loop = _Loop(names, returns_exceptions=returns_exceptions)
    function = _runtime.function
    function.decode = lambda line: codec.decode(line, names)
    function.decode_lines = names.decode_inputs
    function.encode = str if returns_exceptions else names.encode_result
    function.Function._call_on_inputs = lambda job, write: loop.run(job, write)
    _importing._load_unlocked = loop.load_module
    machine.watch_warnings()
    if "logging" in sys.modules:
        machine.watch_logging(sys.modules["logging"])


class _JobNames(codec.Names):
    def __init__(self, named: dict[str, object], shared_lines: list[str]) -> None:
        self._named = named
        self._names = {id(value): name for name, value in named.items()}
        self._shared_lines = shared_lines
        self.shared_values = {number: codec.decode(line, self) for number, line in enumerate(shared_lines)}
        #: Whether each call gets its own copies of the shared arguments.
        self.copies_shared = False

    def name_of(self, value: Any) -> str:
        if id(value) in self._names:
            return self._names[id(value)]
        if isinstance(value, type) and (value.__module__ == "__job__" or "<locals>" in value.__qualname__):
            raise codec.refusal(value, "define its class outside the function")
        if isinstance(value, FunctionType):
            raise codec.refusal(type(value), "return no function, and convert a `defaultdict` that has one with dict(...)")
        return super().name_of(value)

    def find(self, name: str) -> Any:
        return self._named[name]

    def shared(self, number: int) -> Any:
        return codec.decode(self._shared_lines[number], self) if self.copies_shared else self.shared_values[number]

    def decode_inputs(self, text: str) -> Iterable[object]:
        if codec.PREFIX not in text:
            return _plain.decode_lines(text)
        return (codec.decode(line, self) for line in text.splitlines())

    def encode_result(self, value: object) -> str:
        return codec.encode(value, self)


class _Loop:
    def __init__(self, names: _JobNames, *, returns_exceptions: bool) -> None:
        self._names = names
        self._returns_exceptions = returns_exceptions
        self._reseeded = set(_runtime.seeds._unseeded)
        #: The generators to which a call has given a seed, by their `id`s.
        self._seeded: WeakValueDictionary[int, random.Random] = WeakValueDictionary()
        self._settings = state.settings()
        self._imports_open = 0
        self._imported: list[ModuleType] = []
        self._variables = state.Snapshot(state.BUDGET, self._reseeded)
        self._watch_modules([sys.modules["__job__"], *_modules_of(effects.packages)])
        self._variables.add("os.environ", vars(os.environ)["_data"])
        self._shared = state.Snapshot(math.inf, self._reseeded)
        self._shared.add("shared", names.shared_values)

    def _watch_modules(self, modules: list[ModuleType]) -> None:
        own = [module for module in modules if module.__name__.partition(".")[0] in (*_own_packages, "__job__")]
        generator = vars(random)["_inst"]
        if id(generator) not in self._reseeded:
            self._variables.add_generator("random", generator)
        self._variables.add_modules(own)
        self._variables.add_modules([module for module in modules if module not in own], are_libraries=True)

    def load_module(self, spec: Any) -> Any:
        """Watches the modules that a call imports, once they have imported each other."""
        self._imports_open += 1
        try:
            module = _load_module(spec)
        finally:
            self._imports_open -= 1
        if effects.is_watched(spec.name) and isinstance(module, ModuleType):
            self._imported.append(module)
        elif spec.name == "logging":
            machine.watch_logging(module)
        if self._imported and not self._imports_open:
            self._watch_modules(self._imported)
            self._imported = []
        return module

    def _seed(self, generator: object, seed: object) -> None:
        _runtime.seeds._seed(generator, seed)
        if isinstance(seed, float) and not (seed.is_integer() and 0 <= seed < sys.maxsize):
            effects.note("float_seed", "random.seed")
        if self._imports_open and seed is None:
            self._reseeded.add(id(generator))
        elif self._imports_open:
            self._reseeded.discard(id(generator))
        elif seed is not None and isinstance(generator, random.Random) and id(generator) not in self._reseeded:
            self._seeded[id(generator)] = generator

    def run(self, job: Any, write: _Write) -> object:
        """Returns the description of the first failure, or None."""
        _random.Random.seed = lambda generator, seed=None: self._seed(generator, seed)  # type: ignore[method-assign]
        if self._returns_exceptions:
            job.call = partial(self._attempt, job.call)
        failure = self._run_with_shared(job, write) if self._names.shared_values else _call_on_inputs(job, write)
        if failure is None:
            self._report()
        return failure

    def _run_with_shared(self, job: Any, write: _Write) -> object:
        """If a call changes a shared argument, the calls are repeated with a copy each, as other arguments are."""
        data = _runtime.process.read_input()
        _runtime.process.read_input = lambda: data
        lines: list[str] = []
        failure = _call_on_inputs(job, lines.append)
        if any(self._shared.changes()):
            effects.note("shared_argument", "")
            self._names.copies_shared = True
            return _call_on_inputs(job, write)
        for line in lines:
            write(line)
        return failure

    def _attempt(self, call: Callable[[object], object], argument: object) -> str:
        """Returns the line of the result, or of the exception."""
        try:
            return self._names.encode_result(call(argument))
        except BaseException as error:  # noqa: BLE001
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            described = _runtime.function._describe(error, None, None)
            line = None
            with suppress(_plain.NotPlainError):
                line = self._names.encode_result(error)
            return codec.RAISED_PREFIX + _plain.encode([described["error"], described["traceback"], line]) + "}"

    def _report(self) -> None:
        for name in self._variables.changes():
            effects.note("state", name)
        if self._seeded and "state" not in effects.found:
            gc.collect()
            if self._seeded:
                effects.note("kept_generator", "random.Random")
        for name, value in state.settings().items():
            if value != self._settings[name]:
                effects.note("setting", name)
        files.note_left()
        if effects.found:
            with open(f"/{effects.FILE}", "w", encoding="utf-8") as file:
                file.write(json.dumps(effects.found))
