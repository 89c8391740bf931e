"""Finds the arguments that several calls share, so that each is sent once, and a run notices if a call changes it."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from enum import Enum
from typing import Any

from .._objects import algebra, codec, instances
from .._plain import NotPlainError

#: The search takes this many first inputs and as many others, and ends early once it has seen this many objects.
_SAMPLES = 1024
_OBJECTS_MAX = 100_000
#: It goes down to this depth, within containers of at most this length.
_DEPTH = 4
_ITEMS_MAX = 256
_LONG_CHARACTERS = 256
#: Each run holds all shared arguments, so those that only some calls use have a bound.
_PARTLY_SHARED_CHARACTERS_MAX = 4 << 20


def shared_groups(inputs: list[Any], names: codec.Names) -> list[codec.SharedGroup]:
    """Arguments that have a mutable object in common are in one group."""
    samples, uses = _count_uses(inputs)
    groups: list[codec.SharedGroup] = []
    covered: set[int] = set()
    room = _PARTLY_SHARED_CHARACTERS_MAX
    level = samples
    for _ in range(_DEPTH + 1):
        values = {id(value): value for value in level}
        for identity, value in values.items():
            if uses[identity] < 2 or identity in covered:
                continue
            # The input that has the value reports the error.
            with suppress(NotPlainError):
                group = codec.encode_group([value], names)
                is_in_all = uses[identity] == len(samples)
                # Short lists in many combinations are much faster as plain data.
                is_watched = _may_change(value) and (is_in_all or type(value) not in instances.CONTAINERS)
                if (is_watched or len(group.line) >= _LONG_CHARACTERS) and (is_in_all or len(group.line) <= room):
                    room -= 0 if is_in_all else len(group.line)
                    groups.append(group)
                    covered.update(map(id, group.objects))
        level = [part for identity, value in values.items() if identity not in covered for part in _parts(value)]
    return _without_overlaps(groups, names)


def _without_overlaps(groups: list[codec.SharedGroup], names: codec.Names) -> list[codec.SharedGroup]:
    owners = Counter(identity for group in groups for identity in set(map(id, group.objects)))
    apart = []
    overlapping = []
    for group in groups:
        if any(owners[id(member)] > 1 for member in group.objects):
            overlapping.append(group.objects[0])
        else:
            apart.append(group)
    return [*apart, codec.encode_group(overlapping, names)] if overlapping else apart


def _count_uses(inputs: list[Any]) -> tuple[list[Any], Counter[int]]:
    """Some inputs, and in how many of them each `id` occurs."""
    positions = [*range(min(_SAMPLES, len(inputs))), *range(_SAMPLES, len(inputs), len(inputs) // _SAMPLES + 1)]
    samples: list[Any] = []
    uses: Counter[int] = Counter()
    objects = 0
    for position in positions:
        level = [inputs[position]]
        found: set[int] = set()
        for depth in range(_DEPTH + 1):
            objects += len(level)
            new = {id(value): value for value in level if id(value) not in found}
            found.update(new)
            level = [part for value in new.values() for part in _parts(value)] if depth < _DEPTH else []
        samples.append(inputs[position])
        uses.update(found)
        if objects > _OBJECTS_MAX and len(samples) > 1:
            break
    return samples, uses


def _may_change(value: object) -> bool:
    return type(value).__hash__ in (None, object.__hash__) and not (value is None or callable(value) or isinstance(value, Enum))


def _parts(value: Any) -> list[object]:
    if isinstance(value, (list, tuple, dict)):
        parts = value.values() if isinstance(value, dict) else value
    elif type(value) not in codec.LEAVES and instances.base_of(value.__class__) and not algebra.has_class(type(value)):
        parts = instances.attributes_of(value).values()
    else:
        return []
    return list(parts) if len(parts) <= _ITEMS_MAX else []
