"""Canonical MessagePack, as much of it as certificates have, and faults."""

from typing import Any


class Fault(Exception):
    """Why the certificate is not accepted."""


class NotCompared(Fault):
    """This verifier cannot derive the value, so it says neither that the file is right nor that it is wrong."""

    def __init__(self, what: str) -> None:
        """Name what cannot be derived."""
        super().__init__(f"this verifier does not derive {what}; compare the value with `coordinator verify --value`")
        self.what = what


def demand(condition: object, reason: str) -> None:
    """Refuse the certificate unless the condition holds."""
    if not condition:
        raise Fault(reason)


def encode(value: Any) -> bytes:
    """Encode a value in its shortest form."""
    match value:
        case None:
            return b"\xc0"
        case bool():
            return b"\xc3" if value else b"\xc2"
        case int():
            return _number(value)
        case str():
            text = value.encode()
            return _text_header(len(text)) + text
        case bytes():
            return _length(len(value), {1: 0xC4, 2: 0xC5, 4: 0xC6}) + value
        case list():
            return _several(len(value), 0x90, {2: 0xDC, 4: 0xDD}) + b"".join(
                encode(item) for item in value
            )
        case dict():
            return _several(len(value), 0x80, {2: 0xDE, 4: 0xDF}) + b"".join(
                encode(key) + encode(item) for key, item in value.items()
            )
    raise TypeError(f"{type(value)} has no encoding")


def digits_header(length: int) -> bytes:
    """Encode what precedes a value of this many bytes in its outcome."""
    return b"\x81" + encode("Digits") + _text_header(length)


def _text_header(length: int) -> bytes:
    """MessagePack has no marker for 2^32 bytes or more, so a value takes the one that is unused."""
    return bytes([0xA0 + length]) if length < 32 else _length(length, {1: 0xD9, 2: 0xDA, 4: 0xDB, 8: 0xC1})


def decode(data: bytes) -> Any:
    """Decode one value, which has to be all of the data and in its shortest form."""
    try:
        value, end = _decode(data, 0)
    except (IndexError, UnicodeDecodeError, RecursionError) as error:
        raise Fault("a part is not MessagePack") from error
    is_canonical = end == len(data) and encode(value) == data
    demand(is_canonical, "a part is not in its canonical encoding")
    return value


def _length(count: int, markers: dict[int, int]) -> bytes:
    size = next(size for size in markers if count < 1 << 8 * size)
    return bytes([markers[size]]) + count.to_bytes(size, "big")


def _several(count: int, short: int, markers: dict[int, int]) -> bytes:
    return bytes([short + count]) if count < 16 else _length(count, markers)


def _number(value: int) -> bytes:
    if -32 <= value < 128:
        return value.to_bytes(1, "big", signed=value < 0)
    if value > 0:
        return _length(value, {1: 0xCC, 2: 0xCD, 4: 0xCE, 8: 0xCF})
    size = next(size for size in (1, 2, 4, 8) if value >= -1 << 8 * size - 1)
    marker = {1: 0xD0, 2: 0xD1, 4: 0xD2, 8: 0xD3}[size]
    return bytes([marker]) + value.to_bytes(size, "big", signed=True)


_SIZES = {
    **{0xC4 + place: ("bytes", 1 << place) for place in range(3)},
    **{0xCC + place: ("unsigned", 1 << place) for place in range(4)},
    **{0xD0 + place: ("signed", 1 << place) for place in range(4)},
    **{0xD9 + place: ("text", 1 << place) for place in range(3)},
    **{0xDC + place: ("list", 2 << place) for place in range(2)},
    **{0xDE + place: ("map", 2 << place) for place in range(2)},
}


def _decode(data: bytes, at: int) -> tuple[Any, int]:
    first = data[at]
    at += 1
    if first < 0x80 or first >= 0xE0:
        return first - (256 if first >= 0xE0 else 0), at
    if first in (0xC0, 0xC2, 0xC3):
        return {0xC0: None, 0xC2: False, 0xC3: True}[first], at
    if first < 0xC0:
        if first >= 0xA0:
            kind, count = "text", first - 0xA0
        else:
            kind, count = ("list" if first >= 0x90 else "map"), first % 16
    else:
        demand(first in _SIZES, "a part has a value of an unknown type")
        kind, size = _SIZES[first]
        count = int.from_bytes(data[at : at + size], "big", signed=kind == "signed")
        at += size
    match kind:
        case "unsigned" | "signed":
            return count, at
        case "bytes" | "text":
            piece = data[at : at + count]
            return (piece if kind == "bytes" else piece.decode()), at + count
    values = []
    for _ in range(count if kind == "list" else 2 * count):
        value, at = _decode(data, at)
        values.append(value)
    if kind == "list":
        return values, at
    demand(all(isinstance(key, str) for key in values[::2]), "a choice has no name")
    return dict(zip(values[::2], values[1::2], strict=True)), at
