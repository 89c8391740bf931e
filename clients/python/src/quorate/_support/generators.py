"""Notes the seeds that make runs repeat each other's samples, or draw other ones than a local call."""

from __future__ import annotations

import _random
import gc
import random
import sys
from collections.abc import Container
from types import CodeType, FrameType
from typing import Any
from weakref import WeakValueDictionary

from . import effects

_seeds: Any = sys.modules["_quorate.seeds"]
#: The generator behind the functions of `random`.
GLOBAL: random.Random = vars(random)["_inst"]


class Generators:
    def __init__(self) -> None:
        #: The `id`s of those that have a seed of their own in each run.
        self.reseeded = set(_seeds._unseeded)
        self.imports_open = 0
        #: Whether a call of this run has given the global generator a seed, and whether the present call has.
        self.is_global_seeded = False
        self._has_call_seeded = False
        self._state_after_call: object = None
        #: The others to which a call has given a seed, by their `id`s.
        self._seeded: WeakValueDictionary[int, random.Random] = WeakValueDictionary()

    def watch(self, cached_codes: Container[CodeType]) -> None:
        """`cached_codes` has the code of the functions that `functools.cache` wraps."""
        self._cached_codes = cached_codes
        _random.Random.seed = lambda generator, seed=None: self._seed(generator, seed)  # type: ignore[method-assign]

    def _seed(self, generator: object, seed: object) -> None:
        _seeds._seed(generator, seed)
        if isinstance(seed, float) and not (seed.is_integer() and 0 <= seed < sys.maxsize):
            effects.note("float_seed", "random.seed")
        if self.imports_open and seed is None:
            self.reseeded.add(id(generator))
        elif self.imports_open:
            self.reseeded.discard(id(generator))
        elif generator is GLOBAL:
            self.is_global_seeded = seed is not None
            self._has_call_seeded = True
            if self.is_global_seeded and self._is_within_cached_helper():
                effects.note("kept_generator", "random")
        elif seed is not None and isinstance(generator, random.Random) and id(generator) not in self.reseeded:
            self._seeded[id(generator)] = generator

    def _is_within_cached_helper(self) -> bool:
        frame: FrameType = sys._getframe()
        while frame.f_back:
            if frame.f_code in self._cached_codes and effects.package_of(frame.f_back) != "_quorate":
                return True
            frame = frame.f_back
        return False

    def end_call(self) -> None:
        """Notes a call that has drawn from the seed of an earlier one."""
        state = GLOBAL.getstate()
        if not self._has_call_seeded and state != self._state_after_call:
            effects.note("kept_generator", "random")
        self._state_after_call = state
        self._has_call_seeded = False

    def end_run(self) -> None:
        if self._seeded and "state" not in effects.found:
            gc.collect()
            if self._seeded:
                effects.note("kept_generator", "random.Random")
