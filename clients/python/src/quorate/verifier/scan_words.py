"""What the words of a statement say about the cost of its values."""

import re
from collections.abc import Iterable
from enum import Enum, auto

_SIEVED_FUNCTIONS = frozenset(
    ["is_prime", "next_prime", "previous_prime", "totient", "sigma", "divisor_count", "moebius", "omega", "big_omega"]
)
_SLOW_WORDS = frozenset(
    ["integral", "hypergeometric", "zeta", "polygamma", "polylog", "bessel_i", "bessel_j", "bessel_k", "bessel_y", "struve_h"]
)
_GROWING_WORDS = frozenset(["!", "factorial", "binomial", "fib", "partitions", "bernoulli", "gamma", "product"])
_TESTING_WORDS = _SIEVED_FUNCTIONS | {"powmod", "multiplicative_order", "divisors", "prime_factors", "iterate", "steps"}
_SHORT_EXPONENT_MAX = 20
_SHORT_BITS_MAX = 80
_SHORT_NUMBER_BYTES_MAX = 24


class ValueCost(Enum):
    """What one value may cost."""

    LOW = auto()
    MEDIUM = auto()
    """It may have long numbers."""
    HIGH = auto()
    """It may test or factor them, or has a slow function."""


def may_be_sieved(words: Iterable[str]) -> bool:
    """Say whether one of the words names a function that a sieve may compute."""
    return not _SIEVED_FUNCTIONS.isdisjoint(words)


def value_cost(text: str) -> ValueCost:
    """Judge a statement by its tokens."""
    tokens = re.findall(r"\w+|!=|[!-~]", text, re.ASCII)
    tests_all = "let" in tokens and not _TESTING_WORDS.isdisjoint(tokens)
    cost = ValueCost.LOW
    tested_depth = 0
    for at, token in enumerate(tokens):
        if token == "(" and (tested_depth or (at and tokens[at - 1] in _TESTING_WORDS)):
            tested_depth += 1
        elif token == ")":
            tested_depth = max(tested_depth - 1, 0)
        elif token in _SLOW_WORDS:
            return ValueCost.HIGH
        elif _is_long_number(tokens, at):
            if tests_all or tested_depth:
                return ValueCost.HIGH
            cost = ValueCost.MEDIUM
    return cost


def _is_long_number(tokens: list[str], at: int) -> bool:
    """Say whether a token may give a long number."""
    before = tokens[max(at - 4, 0) : at]
    match tokens[at : at + 3]:
        case ["^", *_] if before == ["(", "-", "1", ")"]:
            return False
        case ["^", _, "^"]:
            return True
        case ["^", exponent, *_]:
            exponent_max = _SHORT_BITS_MAX if before[-1:] == ["2"] else _SHORT_EXPONENT_MAX
            return not (re.fullmatch(r"\d\d?", exponent) and int(exponent) <= exponent_max)
    return tokens[at] in _GROWING_WORDS or (len(tokens[at]) > _SHORT_NUMBER_BYTES_MAX and tokens[at][0].isdigit())
