"""Combines the blocks of a requested reducer into the result with which its line is evaluated again."""

import math
from typing import Any, NamedTuple

from .encoding import demand

_PRODUCT_BITS_MAX = 1 << 23
_EXPONENT_LIMIT = 1 << 63


class Block(NamedTuple):
    """The fields of a block. The last two may be left out."""

    checksum: int
    hits: int
    listed: list[Any]
    value: list[Any] | None
    unsettled: list[Any] | None
    end: dict[str, Any] | None
    coverage: int = 0
    extras: tuple[Any, ...] = ((0, ()), None, ())

    @property
    def probable_hits(self) -> int:
        """The number of points that are hits if every probable prime is prime."""
        return int(self.extras[0][0])

    @property
    def probable_listed(self) -> list[Any]:
        """The first of the probable hits."""
        return list(self.extras[0][1])

    @property
    def carried(self) -> list[Any]:
        """The values that pass to the next position, or the sums of its terms."""
        return list(self.extras[2])


class Enclosure(NamedTuple):
    """A number between `low` and `high`, each divided by the denominator and multiplied by a power of two."""

    low: int
    high: int
    denominator: int
    exponent: int

    @classmethod
    def read(cls, value: list[Any]) -> "Enclosure":
        """Decode one."""
        low, width, denominator = map(_integer, value[:3])
        demand(width >= 0 and denominator > 0, "an outcome has a value that is none")
        return cls(low, low + width, denominator, value[3])

    def written(self) -> list[Any]:
        """Encode it."""
        return [_signed(self.low), _signed(self.high - self.low), _signed(self.denominator), self.exponent]

    def negated(self) -> "Enclosure":
        """Mirror it at zero."""
        return self._replace(low=-self.high, high=-self.low)


def _integer(signed: list[Any]) -> int:
    is_negative, magnitude = signed
    return int.from_bytes(magnitude, "little") * (-1 if is_negative else 1)


def _signed(value: int) -> list[Any]:
    return [value < 0, abs(value).to_bytes((value.bit_length() + 7) // 8, "little")]


def added_sums(sums: list[Any], block: Block) -> list[Any]:
    """Add the terms of a block to the running sums before it, which are empty at first. The first refusal of each stays."""

    def added(earlier: dict[str, Any], later: dict[str, Any]) -> dict[str, Any]:
        if "Value" not in earlier or "Value" not in later:
            return later if "Value" in earlier else earlier
        low, *rest = earlier["Value"]
        return {"Value": [_signed(_integer(low) + _integer(later["Value"][0])), *rest]}

    return [added(*pair) for pair in zip(sums, block.carried, strict=True)] if sums else block.carried


def integers_of(blocks: list[Block]) -> list[int]:
    """Return the value of each block that has one."""
    return [_integer(block.value) for block in blocks if block.value is not None]


def known_scan(request: list[Any], form: str, blocks: list[Block], agree_digits: int) -> list[Any]:
    """Combine the blocks of a reducer. Only the last may have an end."""
    end = blocks[-1].end
    integers = integers_of(blocks)
    enclosures = [Enclosure.read(block.extras[1]) for block in blocks if block.extras[1] is not None]
    total = None
    if end is None and integers:
        value = integer_total(form, integers, _PRODUCT_BITS_MAX)
        if value is None:
            end = {"Refused": [[], ["size", ["too-large-product", [str(_PRODUCT_BITS_MAX)]]]]}
        else:
            total = Enclosure(value, value, 1, 0)
    elif end is None and enclosures:
        scale = math.lcm(*range(1, 101)) * 10 ** (max(agree_digits, 100) + 40)
        total = enclosures[0]
        for later in enclosures[1:]:
            total = _combined(form, total, later, scale)
    checksum = sum(block.checksum for block in blocks) % (1 << 64)
    hits = sum(block.hits for block in blocks) % (1 << 64)
    return [request, checksum, hits, total and total.written(), unsettled_of(blocks), end, coverage_of(blocks)]


def coverage_of(blocks: list[Block]) -> int:
    """Unite the coverage of the blocks."""
    coverage = 0
    for block in blocks:
        coverage |= block.coverage
    return coverage


def integer_total(form: str, values: list[int], product_bits_max: int) -> int | None:
    """Combine the values of a reducer's blocks. Return None if a product is too large."""
    match form:
        case "product" if 0 in values:
            return 0
        case "product" if sum(value.bit_length() - 1 for value in values) >= product_bits_max:
            return None
        case "product":
            product = _product(values)
            return product if product.bit_length() <= product_bits_max else None
        case "min":
            return min(values)
        case "max":
            return max(values)
    return sum(values)


def _product(values: list[int]) -> int:
    """Multiply the halves, so that thousands of long factors do not take quadratic time."""
    middle = len(values) // 2
    return _product(values[:middle]) * _product(values[middle:]) if middle else math.prod(values)


def _combined(form: str, earlier: Enclosure, later: Enclosure, scale: int) -> Enclosure:
    match form:
        case "sum":
            return later._replace(low=earlier.low + later.low, high=earlier.high + later.high)
        case "product":
            low, *_, high = sorted(one * other for one in earlier[:2] for other in later[:2])
            dropped = max(0, max(low.bit_length(), high.bit_length()) - scale.bit_length())
            exponent = max(-_EXPONENT_LIMIT, earlier.exponent + later.exponent) + dropped
            return Enclosure(low >> dropped, -(-high >> dropped), 1, min(exponent, _EXPONENT_LIMIT - 1))
        case "max":
            return _maximum(earlier, later, scale)
        case "min":
            return _maximum(earlier.negated(), later.negated(), scale).negated()
    return later


def _maximum(earlier: Enclosure, later: Enclosure, scale: int) -> Enclosure:
    for one, other in ((earlier, later), (later, earlier)):
        if one.low * other.denominator >= other.high * one.denominator:
            return one
    low = max(value.low * scale // value.denominator for value in (earlier, later))
    high = max(-(-value.high * scale // value.denominator) for value in (earlier, later))
    return Enclosure(low, high, scale, 0)


def unsettled_of(blocks: list[Block]) -> list[Any] | None:
    """Count the unsettled points, and name the first with the weakest reason."""

    def weakness(unsettled: list[Any]) -> tuple[int, int]:
        match unsettled[2]:
            case {"NearZero": int(exponent)}:
                return 2, exponent
            case {"WideDigits": int(digits)}:
                return 2, -digits
            case {"FewerDigits": int(digits)}:
                return 1, -digits
        return 0, 0

    found = [block.unsettled for block in blocks if block.unsettled is not None]
    return [min(sum(count for count, *_ in found), (1 << 64) - 1), *max(found, key=weakness)[1:]] if found else None
