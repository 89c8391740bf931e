"""Checks that the blocks of an outcome fit their task, as far as an answer depends on that. A correct outcome always passes."""

from typing import Any

from .encoding import NotCompared
from .line_stages import block_positions
from .points import Point, point_at, point_of
from .scan_answers import Statement
from .scans import TASK_POSITIONS_MAX
from .totals import Block

_COUNTING = ("find", "count")
_ARITHMETIC = ("sum", "product", "min", "max")


def check_blocks(statement: Statement, positions: range, blocks: list[Block], hits_max: int) -> None:
    """Refuse to derive an answer from blocks that no worker can have computed. `hits_max` is the job's key `hits`."""
    earlier_hits = 0
    for block, own in zip(blocks, block_positions(positions), strict=False):
        listed_max = {"find": max(hits_max - earlier_hits, 0), "count": 1}.get(statement.form, 0)
        probable_listed_max = hits_max if statement.form == "find" else 0
        _require(len(block.listed) == min(block.hits, listed_max))
        _require(len(block.probable_listed) == min(block.probable_hits, probable_listed_max))
        _require(statement.form in _COUNTING or not (block.hits or block.probable_hits))
        _require(statement.form in _ARITHMETIC or block.value is None)
        _require(block.extras[1] is None)
        _check_counts(statement, own, block)
        _check_points(statement, own, block)
        earlier_hits += block.hits


def check_end(statement: Statement, positions: range, end: dict[str, Any]) -> None:
    """Check that an end lies at one of these positions. A refused bound has fewer values than a point."""
    if "Counterexample" in end:
        point = point_of(end["Counterexample"])
        _require(statement.form not in _COUNTING + _ARITHMETIC and len(point) == len(statement.variables))
    else:
        point = point_of(end["Refused"][0])
        _require(len(point) <= len(statement.variables))
    _require(_contains(statement.sides, positions, point))


def _check_counts(statement: Statement, positions: range, block: Block) -> None:
    points_max = len(positions) if len(statement.sides) == len(statement.variables) else TASK_POSITIONS_MAX
    unsettled = block.unsettled[0] if block.unsettled else 0
    _require(block.unsettled is None or unsettled > 0)
    _require(0 <= block.probable_hits <= unsettled and 0 <= block.hits <= points_max - unsettled)


def _check_points(statement: Statement, positions: range, block: Block) -> None:
    unsettled = [block.unsettled[1]] if block.unsettled else []
    for point in map(point_of, [*block.listed, *block.probable_listed, *unsettled]):
        _require(len(point) == len(statement.variables) and _contains(statement.sides, positions, point))
    if block.end:
        check_end(statement, positions, block.end)


def _contains(sides: list[range], positions: range, values: Point) -> bool:
    """Say whether some point at these positions begins with `values`."""
    length = min(len(values), len(sides))
    first = point_at(sides, positions[0])[:length]
    last = point_at(sides, positions[-1])[:length]
    return all(value in side for value, side in zip(values, sides, strict=False)) and first <= values[:length] <= last


def _require(fits: bool) -> None:
    if not fits:
        raise NotCompared("an answer from an outcome that does not fit its task")
