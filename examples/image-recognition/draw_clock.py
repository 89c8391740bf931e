"""Draws pictures/clock.ppm, a first picture for the network."""

import math
from pathlib import Path

SIDE = 300
WALL, WOOD, FACE, INK = b"\xc8\xd2\xd7", b"\x6e\x41\x1e", b"\xfa\xf8\xf0", b"\x14\x14\x14"
# Each stroke points away from the centre: the minute at which it points, its start, its end, and half its width.
MARKS = [(minute, 96, 104, 0.8) if minute % 5 else (minute, 84, 104, 2.5) for minute in range(60)]
HANDS = [(51, -12, 58, 4), (10, -12, 88, 2.5)]


def colour(x: float, y: float) -> bytes:
    radius = math.hypot(x, y)
    if radius > 110:
        return WALL if radius > 124 else WOOD
    nearest_mark = MARKS[round(math.atan2(x, y) / math.tau * 60)]
    for minute, start, end, half_width in [nearest_mark, *HANDS]:
        sine, cosine = math.sin(minute / 60 * math.tau), math.cos(minute / 60 * math.tau)
        if start < x * sine + y * cosine < end and abs(x * cosine - y * sine) < half_width:
            return INK
    return FACE


if __name__ == "__main__":
    pixels = b"".join(colour(column - SIDE / 2, SIDE / 2 - row) for row in range(SIDE) for column in range(SIDE))
    Path("pictures").mkdir(exist_ok=True)
    Path("pictures/clock.ppm").write_bytes(f"P6\n{SIDE} {SIDE}\n255\n".encode() + pixels)
