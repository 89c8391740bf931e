"""The points of a scan, and how answers name them."""

from .line_stages import number_of

Point = tuple[int, ...]


def point_of(encoded: list[bytes]) -> Point:
    """Decode a point."""
    return tuple(map(number_of, encoded))


def point_at(sides: list[range], position: int) -> Point:
    """Return the values of the box's variables at a position."""
    values: list[int] = []
    for side in reversed(sides):
        position, offset = divmod(position, side.stop - side.start)
        values.insert(0, side.start + offset)
    return tuple(values)


def bare(point: Point) -> str:
    """Write `5` or `(3, 4)`."""
    return str(point[0] if len(point) == 1 else point)


def named(variables: list[str], point: Point) -> str:
    """Write `n = 5` or `a = 3, b = 4`."""
    return ", ".join(f"{name} = {value}" for name, value in zip(variables, point, strict=False))
