"""Counts in words, and users' text in a form that cannot act on a terminal."""

import re

_ACTING = re.compile("[\0-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Control characters, separators of lines, the marks that change the direction of text, and surrogates."""


def counted(count: int, noun: str) -> str:
    """Write `1 hit` or `2,000 hits`."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


def visible(text: str) -> str:
    """Write each character that would act, and not show, as an escape."""
    return _ACTING.sub(lambda found: f"\\u{{{ord(found[0]):x}}}", text)
