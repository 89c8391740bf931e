"""What the words of a statement say about the cost of its values."""

import re
from collections.abc import Iterable, Iterator
from enum import Enum, auto

_SIEVED_FUNCTIONS = frozenset(
    ["is_prime", "next_prime", "previous_prime", "totient", "sigma", "divisor_count", "moebius", "omega", "big_omega"]
)
_SLOW_WORDS = frozenset(
    ["integral", "hypergeometric", "zeta", "polygamma", "polylog", "bessel_i", "bessel_j", "bessel_k", "bessel_y", "struve_h"]
)
_GROWING_WORDS = frozenset(["!", "factorial", "binomial", "fib", "partitions", "bernoulli", "gamma", "product"])
_TESTING_WORDS = _SIEVED_FUNCTIONS | {"powmod", "multiplicative_order", "divisors", "prime_factors", "iterate", "steps"}
_PRIME_TESTING_WORDS = frozenset(["is_prime", "next_prime", "previous_prime", "powmod"])
_SHORT_EXPONENT_MAX = 20
_SHORT_BITS_MAX = 80
_SHORT_NUMBER_BYTES_MAX = 24
_LONG_BITS_MAX = 1024
_LONG_NUMBER_BYTES_MAX = 300
_NAME_BITS = 16
_DIGIT_BITS = 4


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
    tokens = _tokens(text)
    if not _SLOW_WORDS.isdisjoint(tokens) or any(_is_long_number(tokens, at) for at in _tested(tokens, _TESTING_WORDS)):
        return ValueCost.HIGH
    return ValueCost.MEDIUM if any(_is_long_number(tokens, at) for at in range(len(tokens))) else ValueCost.LOW


def has_long_tests(text: str) -> bool:
    """Say whether a statement may test very long numbers for primality, or raise to powers modulo them."""
    tokens = _tokens(text)
    return any(_is_very_long(tokens, at) for at in _tested(tokens, _PRIME_TESTING_WORDS))


def _tokens(text: str) -> list[str]:
    return re.findall(r"\w+|!=|[!-~]", text, re.ASCII)


def _tested(tokens: list[str], tests: frozenset[str]) -> Iterator[int]:
    """Yield the indices of the tokens that may be part of the argument of one of the tests."""
    tests_all = "let" in tokens and not tests.isdisjoint(tokens)
    depth = 0
    for at, token in enumerate(tokens):
        if token == "(" and (depth or (at and tokens[at - 1] in tests)):
            depth += 1
        elif token == ")":
            depth = max(depth - 1, 0)
        if tests_all or depth:
            yield at


def _is_very_long(tokens: list[str], at: int) -> bool:
    """Say whether a token may give a very long number."""
    before = tokens[max(at - 4, 0) : at]
    match tokens[at : at + 4]:
        case ["^", *_] if before == ["(", "-", "1", ")"]:
            return False
        case ["^", _, "^", *_]:
            return True
        case ["^", exponent, *_] if before:
            base = before[-1]
            base_bits = 1 if base == "2" else _DIGIT_BITS * len(base) if base[0].isdigit() else _NAME_BITS
            return not (re.fullmatch(r"\d{1,4}", exponent) and int(exponent) * base_bits <= _LONG_BITS_MAX)
        case ["!", *_] if before and re.fullmatch(r"\d\d?", before[-1]):
            return False
        case [_, "(", argument, ")"] if re.fullmatch(r"\d\d?", argument):
            return False
    return tokens[at] in _GROWING_WORDS or (len(tokens[at]) > _LONG_NUMBER_BYTES_MAX and tokens[at][0].isdigit())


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
