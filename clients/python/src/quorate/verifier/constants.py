"""What is known of a term without an engine: its value if it is constant, and whether it is an integer."""

import math
from collections.abc import Callable
from enum import Enum, IntEnum

from .grammar import GENERAL_BINOMIAL, SIGN_POWER, Reducer, Step, Term, Variable

_STEPS_MAX = 4096
_LIMIT = 1 << 127
_EXPONENT_MAX = 38
_FACTORIAL_MAX = 33
_FOLDED = {"negate", "factorial", "isqrt", "min", "max", "+", "-", "*", "^", "//", "%", "/"}
_NATURAL_CALLS = {
    *("gcd", "lcm", "factorial", "powmod", "totient", "divisor_count", "next_prime", "prime_pi", "isqrt", "digit_sum"),
    *("prime", "previous_prime", "omega", "big_omega", "denominator", "multiplicative_order", "partitions"),
}
_INTEGER_CALLS = {
    *("floor", "ceil", "round", "binomial", "fib", "moebius", "jacobi", "bit_and", "bit_or", "bit_xor"),
    *("valuation", "numerator", "kronecker", "iroot", "ilog"),
}


class Unknown(Enum):
    """Why a term has no constant value."""

    OVERFLOW = "a step is beyond 128 bits"
    NOT_CONSTANT = "a step is of another kind, undefined, or no integer"


Folded = int | Unknown


def fold(term: Term, known: list[Folded]) -> Folded:
    """Evaluate a term. `known` has the values of the first slots."""
    stack: list[Folded] = []
    for step in term.steps:
        rest = len(stack) - step.operands
        value = _folded_step(step, stack[rest:], known)
        is_too_large = isinstance(value, int) and not -_LIMIT <= value < _LIMIT
        stack[rest:] = [Unknown.OVERFLOW if is_too_large else value]
    return stack[0]


def _folded_step(step: Step, operands: list[Folded], known: list[Folded]) -> Folded:
    if step.name == "number" and step.detail.exponent >= 0:
        digits, exponent, _ = step.detail
        return Unknown.OVERFLOW if exponent > _EXPONENT_MAX else int(digits * 10**exponent)
    if step.name == "variable" and step.detail < len(known):
        return known[int(step.detail)]
    if step.name not in _FOLDED or Unknown.NOT_CONSTANT in operands:
        return Unknown.NOT_CONSTANT
    values = [operand for operand in operands if isinstance(operand, int)]
    if len(values) < len(operands):
        return Unknown.OVERFLOW
    return _unary(step.name, *values) if len(values) == 1 else _binary(step.name, *values)


def _unary(name: str, value: int) -> Folded:
    if name == "negate":
        return -value
    if value < 0:
        return Unknown.NOT_CONSTANT
    if name == "isqrt":
        return math.isqrt(value)
    return Unknown.OVERFLOW if value > _FACTORIAL_MAX else math.factorial(value)


def _binary(name: str, left: int, right: int) -> Folded:
    if name == "^":
        if right < 0:
            return Unknown.NOT_CONSTANT
        return Unknown.OVERFLOW if right >= (128 if abs(left) > 1 else 1 << 32) else int(left**right)
    if name in ("//", "%", "/"):
        if right == 0 or (name == "/" and left % right):
            return Unknown.NOT_CONSTANT
        if left // right == _LIMIT:
            return Unknown.OVERFLOW
        return left % right if name == "%" else left // right
    return {"+": left + right, "-": left - right, "*": left * right, "min": min(left, right), "max": max(left, right)}[name]


def values_of(variable: Variable, known: list[Folded]) -> range | None:
    """Return the values of a variable, if its bounds are constant."""
    if variable.first is None or variable.end is None:
        return None
    first = fold(variable.first, known)
    end = fold(variable.end, known)
    if isinstance(first, Unknown) or isinstance(end, Unknown):
        return None
    return range(first, end + variable.includes_end)


class Class(IntEnum):
    """A set of numbers. Each lies within the next."""

    NATURAL = 0
    INTEGER = 1
    REAL = 2


def is_integer(body: Term, header: list[Variable], constants: list[Term], known: list[Folded]) -> bool:
    """Say whether the body of a reducer is an integer by its form. `known` has the values of the `constants`."""
    slots: list[Class] = []
    for constant, value in zip(constants, known, strict=True):
        if isinstance(value, Unknown):
            slots.append(bounded_class(constant, slots))
        else:
            slots.append(Class.NATURAL if value >= 0 else Class.INTEGER)
    return bounded_class(body, with_variables(header, slots, bounded_class)) != Class.REAL


def bounded_class(term: Term, slots: list[Class]) -> Class:
    """Return the set of a term whose variables are in the sets `slots`. A long term is taken to be real."""
    if term.steps[-1].name in ("floor", "ceil"):
        return Class.INTEGER
    return _class_of(term, slots) if term.size <= _STEPS_MAX else Class.REAL


def with_variables(header: list[Variable], slots: list[Class], class_of: Callable[[Term, list[Class]], Class]) -> list[Class]:
    """Append the sets of a header's variables."""
    for variable in header:
        if variable.first is not None:
            own = min(class_of(variable.first, slots), Class.INTEGER)
        elif variable.is_carried:
            own = Class.REAL
        else:
            own = max((class_of(item, slots) for item in variable.items), default=Class.NATURAL)
        slots = [*slots, own]
    return slots


def _class_of(term: Term, slots: list[Class]) -> Class:
    stack: list[Class] = []
    for step in term.steps:
        rest = len(stack) - step.operands
        stack[rest:] = [_class_of_call(step, stack[rest:]) if step.operands else _class_of_leaf(step, slots)]
    return stack[0]


def _class_of_call(step: Step, operands: list[Class]) -> Class:
    name = step.name
    widest = max(operands)
    if name in _NATURAL_CALLS or (name, operands[-1]) == ("sigma", Class.NATURAL) or (name == "abs" and widest != Class.REAL):
        return Class.NATURAL
    if name in _INTEGER_CALLS:
        return max(widest, Class.INTEGER) if step.detail == GENERAL_BINOMIAL else Class.INTEGER
    match name:
        case "+" | "*" | "%" | "min" | "max":
            return widest
        case "-" | "negate":
            return max(widest, Class.INTEGER)
        case "//":
            return min(widest, Class.INTEGER)
        case "^" if operands[1] == Class.NATURAL:
            return operands[0]
        case "^" if operands[1] == Class.INTEGER and step.detail == SIGN_POWER:
            return Class.INTEGER
    return Class.REAL


def _class_of_leaf(step: Step, slots: list[Class]) -> Class:
    match step.name, step.detail:
        case ("number", (_, exponent, _)) if exponent >= 0:
            return Class.NATURAL
        case ("steps", _) | ("reducer", ("count" | "count_distinct", *_)):
            return Class.NATURAL
        case ("variable", int(slot)):
            return slots[slot]
        case ("let", (value, body)):
            return _class_of(body, [*slots, _class_of(value, slots)])
        case ("call", (function, arguments)):
            return _class_of(function.body, slots[: function.captured] + [_class_of(argument, slots) for argument in arguments])
        case ("if", branches):
            return max(_class_of(branch, slots) for branch in branches)
        case ("reducer", Reducer(name, header, body)):
            inner = with_variables(header, slots, _class_of)
            return inner[len(slots)] if name == "first" else _class_of(body, inner)
        case ("iterate", (start, following)):
            return max(Class.INTEGER, _class_of(start, slots), _class_of(following, [*slots, Class.INTEGER]))
    return Class.REAL
