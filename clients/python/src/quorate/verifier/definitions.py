"""The lines of a list that define a name for the later lines."""

from contextlib import suppress

from .encoding import Fault, demand
from .grammar import (
    DEPTH_MAX,
    TEXT_BYTES_MAX,
    Dialect,
    Function,
    Meaning,
    Parser,
    Unanswerable,
)
from .tokens import BLANKS, require

_DEFINITIONS_MAX = 100_000


class Definitions:
    """The definitions so far."""

    def __init__(self, copies_bytes_max: int, dialect: Dialect) -> None:
        """Begin with none. The lines together may get copies of this length."""
        self._dialect = dialect
        self._texts: list[str] = []
        self._uses: list[set[int]] = []
        """The numbers of the definitions that each uses directly."""
        self._numbers: dict[str, int] = {}
        self._meanings: dict[str, Meaning] = {}
        self._copies_bytes_left = copies_bytes_max

    def take(self, line: str) -> bool:
        """Take a line if it is a definition, and say whether it is."""
        if len(line.encode()) > TEXT_BYTES_MAX:
            return False
        parser = Parser(line, self._meanings, self._dialect)
        if not parser.tokens.takes_word("let"):
            return False
        try:
            name, defined = parser.definition()
        except Unanswerable:
            raise Fault("the job has a definition that is ill-typed, or nested too deeply") from None
        if parser.tokens.sees(":"):
            return False
        require(parser.is_at_end)
        self._uses.append({self._numbers[used] for used in parser.used})
        self._numbers[name] = len(self._texts)
        self._texts.append(line.strip(BLANKS))
        # Slots count only in the statement that a line becomes, which is read anew.
        self._meanings[name] = defined if isinstance(defined, Function) else 0
        demand(len(self._texts) <= _DEFINITIONS_MAX, "the job has too many definitions")
        return True

    def complete(self, line: str) -> str:
        """Put the definitions that a line uses before it."""
        if not self._texts or len(line.encode()) > TEXT_BYTES_MAX:
            return line
        parser = Parser(line, self._meanings, self._dialect)
        with suppress(Unanswerable):
            parser.body(parser.head())
        pending = [self._numbers[name] for name in parser.used]
        used: set[int] = set()
        while pending:
            number = pending.pop()
            if number not in used:
                used.add(number)
                pending.extend(self._uses[number])
                require(len(used) <= DEPTH_MAX)
        copies = "".join(f"{self._texts[number]}: " for number in sorted(used))
        self._copies_bytes_left -= len(copies.encode())
        require(len((copies + line).encode()) <= TEXT_BYTES_MAX)
        demand(self._copies_bytes_left >= 0, "the copies of the job's definitions are too long")
        return copies + line
