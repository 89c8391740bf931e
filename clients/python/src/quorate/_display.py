"""Writes texts and tables for terminals and notebooks. Whatever a user or a worker has written stays text."""

from __future__ import annotations

import html
import re
from collections.abc import Mapping, Sequence
from typing import Any

#: The colour of each kind of conclusion. It only fills a bar beside the text, which keeps the colour of a light or dark theme.
COLOURS = {"holds": "#1a7f37", "does_not_hold": "#cf222e", "partly_failed": "#cf222e", "undecided": "#9a6700"}
_NEUTRAL = "#8c959f"
#: Control characters, line separators, surrogates, and the marks that change the direction of text.
_ACTIVE = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
#: MathJax finds no formula whose delimiters stand in elements of their own, even where it ignores `NO_FORMULAS`.
_DELIMITER = re.compile(r"[$\\]")
NO_FORMULAS = 'class="tex2jax_ignore mathjax_ignore"'
_CELL = "text-align: left; vertical-align: top"
#: A cell with such a word, which is mostly a number, may break it.
_LONG_WORD = re.compile(r"\S{41}")
_NAME = "text-align: left; vertical-align: top; white-space: nowrap; font-weight: normal; opacity: 0.75"


def visible(text: str) -> str:
    """Writes each character that would act as an escape, such as `\\u{202e}`."""
    return _ACTIVE.sub(lambda found: f"\\u{{{ord(found[0]):x}}}", text)


def visible_lines(text: str) -> str:
    """Like `visible`, for a text whose lines and tabs are meant."""
    return _ACTIVE.sub(lambda found: found[0] if found[0] in "\n\t" else visible(found[0]), text)


def escaped(text: str) -> str:
    """The HTML that shows a text."""
    return _DELIMITER.sub(r"<span>\g<0></span>", html.escape(visible(text)))


def shortened(text: str, characters_max: int) -> str:
    """Leaves out the middle, so that an exponent or a mark at the end stays."""
    if len(text) <= characters_max:
        return text
    kept = characters_max // 2
    return f"{text[:kept]}[{len(text) - 2 * kept:,} more characters]{text[-kept:]}"


def cell(text: str, kind: str | None = None) -> str:
    """With a kind of conclusion, the cell has its bar."""
    bar = "" if kind is None else f"; font-weight: bold; border-left: 4px solid; border-left-color: {COLOURS.get(kind, _NEUTRAL)}"
    wrap = "; overflow-wrap: anywhere" if _LONG_WORD.search(text) else ""
    return f'<td style="{_CELL}{wrap}{bar}">{escaped(text)}</td>'


def card(rows: Sequence[tuple[str, str]], kinds: Mapping[str, str]) -> str:
    """A table of names and texts. `kinds` has the kind of conclusion of each row that gets a bar."""
    lines = (f'<tr><th style="{_NAME}">{escaped(name)}</th>{cell(text, kinds.get(name))}</tr>' for name, text in rows)
    return f"<table {NO_FORMULAS}>{''.join(lines)}</table>"


def grid(heads: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """A table with a head. Its rows consist of what `cell` returns."""
    head = "".join(f'<th style="{_CELL}">{escaped(text)}</th>' for text in heads)
    body = "".join(f"<tr>{''.join(cells)}</tr>" for cells in rows)
    return f"<table {NO_FORMULAS}><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


class Shown:
    """Has IPython print the `repr` of a class that derives from `dict` or `list`."""

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(repr(self))
