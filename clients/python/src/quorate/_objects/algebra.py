"""Takes numbers and matrices of mpmath, and expressions of sympy, apart. Rebuilds them without rounding or evaluating.

sympy evaluates a string that it gets in place of an expression, so each builder checks the types of its arguments.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from importlib import import_module
from typing import Any

LIBRARIES = ("mpmath", "sympy")
#: Beside its functions, these classes of sympy can be built without evaluation.
_OPERATIONS = ("Add", "Mul", "Pow", "Rel", "Function", "Min", "Max", "And", "Or", "Not", "FiniteSet", "Union", "Tuple")
#: These take no `evaluate`, and only put their arguments in order.
_FORMS = ("ComplexRootOf", "Derivative", "Integral", "Interval", "Order", "Poly", "Product", "PurePoly", "Sum")
_MATRICES = ("MutableDenseMatrix", "ImmutableDenseMatrix")


def has_class(kind: type) -> bool:
    return library_of(kind) is not None


def library_of(kind: type) -> str | None:
    packages = (str(base.__module__).partition(".")[0] for base in kind.__mro__)
    return next((package for package in packages if package in LIBRARIES), None)


def parts_of(value: object) -> list[Any] | None:
    """The tag and the parts, or None unless they give this value again."""
    library = library_of(type(value))
    if library == "mpmath":
        return _mpmath_parts(value)
    if library == "sympy":
        with suppress(AttributeError, KeyError, TypeError, ValueError):
            tag, *parts = _sympy_parts(value)
            rebuilt = BUILDERS[tag](*parts)
            if type(rebuilt) is type(value) and rebuilt == value:
                return [tag, *parts]
    return None


def _mpmath_parts(value: Any) -> list[Any] | None:
    mpmath = import_module("mpmath")
    if type(value) is mpmath.mpf:
        return ["mpmath.mpf", *map(int, value._mpf_)]
    if type(value) is mpmath.mpc:
        return ["mpmath.mpc", value.real, value.imag]
    if type(value) is mpmath.matrix:
        return ["mpmath.matrix", value.rows, value.cols, *value]
    if type(value) is type(mpmath.pi):
        return next((["mpmath.constant", name] for name, constant in vars(mpmath).items() if constant is value), None)
    return None


def _sympy_parts(value: Any) -> list[Any]:
    sympy = import_module("sympy")
    name = type(value).__name__
    if isinstance(value, sympy.Rational):
        return ["sympy.Rational", int(value.p), int(value.q)]
    if isinstance(type(value), sympy.core.singleton.Singleton):
        return ["sympy.constant", name]
    if name == "Float":
        return ["sympy.Float", value._prec, *map(int, value._mpf_)]
    if name == "Symbol":
        return ["sympy.Symbol", value.name, dict(sorted(value.assumptions0.items()))]
    if name in _MATRICES:
        return ["sympy.matrix", name, value.rows, value.cols, *value]
    return ["sympy.operation", name, *value.args]


def _check(values: Iterable[object], *kinds: type) -> None:
    if not all(type(value) in kinds for value in values):
        raise TypeError(f"expected only {kinds[0].__name__}")


def _check_expressions(values: Iterable[object]) -> None:
    if not all(isinstance(value, import_module("sympy").Basic) for value in values):
        raise TypeError("expected only expressions")


def _binary_float(*parts: int) -> Any:
    _check(parts, int)
    libmp = import_module("mpmath").libmp
    for special in (libmp.finf, libmp.fninf, libmp.fnan):
        if parts == special:
            return special
    is_negative, mantissa, exponent, _ = parts
    return libmp.from_man_exp(-mantissa if is_negative else mantissa, exponent)


def _mpf(*parts: int) -> object:
    return import_module("mpmath").mp.make_mpf(_binary_float(*parts))


def _mpc(real: Any, imaginary: Any) -> object:
    mpmath = import_module("mpmath")
    _check([real, imaginary], mpmath.mpf)
    return mpmath.mp.make_mpc((real._mpf_, imaginary._mpf_))


def _mpmath_constant(name: str) -> object:
    mpmath = import_module("mpmath")
    _check([vars(mpmath)[name]], type(mpmath.pi))
    return vars(mpmath)[name]


def _mpmath_matrix(rows: int, columns: int, *entries: object) -> object:
    mpmath = import_module("mpmath")
    _check([rows, columns], int)
    _check(entries, mpmath.mpf, mpmath.mpc, type(mpmath.pi))
    matrix = mpmath.matrix(rows, columns)
    for position in range(rows * columns):
        matrix[divmod(position, columns)] = entries[position]
    return matrix


def _rational(numerator: int, denominator: int) -> object:
    _check([numerator, denominator], int)
    return import_module("sympy").Rational(numerator, denominator)


def _sympy_constant(name: str) -> object:
    constant = getattr(import_module("sympy").S, name)
    _check_expressions([constant])
    return constant


def _sympy_float(precision: int, *parts: int) -> object:
    _check([precision], int)
    return import_module("sympy").Float._new(_binary_float(*parts), precision, zero=False)


def _symbol(name: str, assumptions: dict[str, bool]) -> object:
    _check([assumptions], dict)
    _check([name, *assumptions], str)
    _check(assumptions.values(), bool)
    return import_module("sympy").Symbol(name, **assumptions)


def _sympy_matrix(name: str, rows: int, columns: int, *entries: object) -> object:
    _check([rows, columns], int)
    _check_expressions(entries)
    if name not in _MATRICES:
        raise TypeError("expected a matrix")
    return getattr(import_module("sympy"), name)(rows, columns, list(entries))


def _operation(name: str, *arguments: object) -> object:
    members = vars(import_module("sympy"))
    kind: Any = members["functions"].elementary.piecewise.ExprCondPair if name == "ExprCondPair" else members[name]
    _check_expressions(arguments)
    if name in (*_FORMS, "ExprCondPair"):
        return kind(*arguments)
    if not issubclass(kind, tuple(members[base] for base in _OPERATIONS)):
        raise TypeError("expected an operation")
    return kind._from_args(arguments) if name in ("Add", "Mul") else kind(*arguments, evaluate=False)


BUILDERS: dict[str, Callable[..., object]] = {
    "mpmath.constant": _mpmath_constant,
    "mpmath.matrix": _mpmath_matrix,
    "mpmath.mpc": _mpc,
    "mpmath.mpf": _mpf,
    "sympy.Float": _sympy_float,
    "sympy.Rational": _rational,
    "sympy.Symbol": _symbol,
    "sympy.constant": _sympy_constant,
    "sympy.matrix": _sympy_matrix,
    "sympy.operation": _operation,
}
