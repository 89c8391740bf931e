//! The table of built-in functions.
//!
//! A row begins with the name, the number of arguments, the dialect that brought the function, and what it takes and
//! gives. [`FunctionRow`] explains the rest. Two rows of one name take one argument and two, and the first has the help.
//!
//! Add a row at the end, because a hint for a misspelt name prefers the earlier row.

use super::{
    library::LibraryFunction,
    row::{
        FunctionRow,
        Gives::{Argument, Fraction, Integer, Natural, Real, Truth},
        Takes::{Fractions, Integers, Numbers},
        Topic::{Arithmetic, Elementary, Primes, Special, Trigonometry},
        WordCost::{Divisions, Factoring, Loop, ModularPower, Order, Powers, PrimeSearch, Root, Short},
        row,
    },
};
use crate::Dialect::{Analysis, Basic, Forms, Searches};

/// Defines the enum [`Function`], the list `BUILT_IN` of its variants, and `row_of`.
macro_rules! functions {
    ($($(#[$doc:meta])* $function:ident = $row:expr,)*) => {
        /// A function with numeric arguments and a numeric result.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Function {
            $($(#[$doc])* $function,)*
            Library(LibraryFunction),
        }

        pub(super) const BUILT_IN: &[Function] = &[$(Function::$function),*];

        #[inline]
        pub(super) fn row_of(function: Function) -> &'static FunctionRow {
            match function {
                $(Function::$function => &const { $row },)*
                Function::Library(function) => &function.row().function,
            }
        }
    };
}

functions! {
    Sqrt = row("sqrt", 1, Basic, Numbers, Real).cost(Short).in_balls()
        .help(Elementary, 1, "sqrt(x)", "The square root. For that of a negative number, write `x + 0*i`.")
        .example("sqrt(2)", "1.41421356…"),
    Root = row("root", 2, Basic, Numbers, Real).in_balls()
        .help(Elementary, 2, "root(x, n)", "The n-th root.")
        .example("root(2, 3)", "1.25992104…"),
    Exp = row("exp", 1, Basic, Numbers, Real).in_balls()
        .help(Elementary, 3, "exp(x)", "The exponential function.")
        .example("exp(pi)", "23.14069263…"),
    Ln = row("ln", 1, Basic, Numbers, Real).in_balls()
        .help(Elementary, 4, "ln(x)", "The natural logarithm.")
        .example("ln(10)", "2.30258509…"),
    /// `log(x)`, to base 10.
    Log10 = row("log", 1, Basic, Numbers, Real).in_balls().interval_cost(10)
        .help(Elementary, 5, "log(x), log(x, base)", "The logarithm to base 10, or to the given base.")
        .example("log(8, 2)", "3"),
    /// `log(x, base)`.
    LogBase = row("log", 2, Basic, Numbers, Real).in_balls(),
    Sin = row("sin", 1, Basic, Numbers, Real).in_balls().interval_cost(9)
        .help(Trigonometry, 1, "sin(x)", "The sine. Angles are in radians.")
        .example("sin(1)", "0.84147098…"),
    Cos = row("cos", 1, Basic, Numbers, Real).in_balls().interval_cost(9)
        .help(Trigonometry, 2, "cos(x)", "The cosine.")
        .example("cos(1)", "0.54030230…"),
    Tan = row("tan", 1, Basic, Numbers, Real).in_balls().interval_cost(18)
        .help(Trigonometry, 3, "tan(x)", "The tangent.")
        .example("tan(1)", "1.55740772…"),
    Asin = row("asin", 1, Basic, Numbers, Real).in_balls().interval_cost(13)
        .help(Trigonometry, 8, "asin(x)", "The inverse sine (arcsin).")
        .example("asin(1)", "1.57079632…"),
    Acos = row("acos", 1, Basic, Numbers, Real).in_balls().interval_cost(13)
        .help(Trigonometry, 9, "acos(x)", "The inverse cosine (arccos).")
        .example("acos(1/2)", "1.04719755…"),
    Atan = row("atan", 1, Basic, Numbers, Real).in_balls().interval_cost(8)
        .help(Trigonometry, 10, "atan(x)", "The inverse tangent (arctan).")
        .example("atan(1)", "0.78539816…"),
    Sinh = row("sinh", 1, Basic, Numbers, Real).in_balls()
        .help(Trigonometry, 14, "sinh(x)", "The hyperbolic sine.")
        .example("sinh(1)", "1.17520119…"),
    Cosh = row("cosh", 1, Basic, Numbers, Real).in_balls()
        .help(Trigonometry, 15, "cosh(x)", "The hyperbolic cosine.")
        .example("cosh(1)", "1.54308063…"),
    Tanh = row("tanh", 1, Basic, Numbers, Real).in_balls()
        .help(Trigonometry, 16, "tanh(x)", "The hyperbolic tangent.")
        .example("tanh(1)", "0.76159415…"),
    Abs = row("abs", 1, Basic, Numbers, Argument).quick_in_lanes().kernel(0).quick_in_kernels()
        .help(Elementary, 6, "abs(z)", "The absolute value.")
        .example("abs(3 + 4*i)", "5"),
    Floor = row("floor", 1, Basic, Numbers, Integer).quick_in_lanes().kernel(0)
        .help(Elementary, 7, "floor(x)", "Rounds down.")
        .example("floor(-pi)", "-4"),
    Ceil = row("ceil", 1, Basic, Numbers, Integer).quick_in_lanes().kernel(0)
        .help(Elementary, 8, "ceil(x)", "Rounds up (the ceiling).")
        .example("ceil(pi)", "4"),
    Gcd = row("gcd", 2, Basic, Integers, Natural).cost(Divisions).folded().kernel(0)
        .help(Arithmetic, 1, "gcd(a, b, ...)", "The greatest common divisor.")
        .example("gcd(84, 120)", "12"),
    Lcm = row("lcm", 2, Basic, Integers, Natural).cost(Divisions).folded().kernel(0)
        .help(Arithmetic, 2, "lcm(a, b, ...)", "The least common multiple.")
        .example("lcm(4, 6, 10)", "60"),
    Factorial = row("factorial", 1, Basic, Integers, Natural).cost(Loop(1)).long().modular()
        .help(Arithmetic, 7, "factorial(n), n!", "The product of the numbers from 1 to n.")
        .example("10!", "3628800"),
    Binomial = row("binomial", 2, Basic, Integers, Integer).cost(Loop(4)).long()
        .help(Arithmetic, 8, "binomial(n, k)",
            "The binomial coefficient, n choose k. It also takes real and complex numbers.")
        .example("binomial(10, 3)", "120"),
    PowMod = row("powmod", 3, Basic, Integers, Natural).cost(ModularPower).kernel(0)
        .help(Arithmetic, 3, "powmod(a, b, m)",
            "a to the power b, modulo m. The exponent -1 gives the modular inverse.")
        .example("powmod(2, -1, 7)", "4"),
    Fib = row("fib", 1, Basic, Integers, Integer).cost(Loop(1)).long().modular()
        .help(Arithmetic, 9, "fib(n)", "The n-th Fibonacci number.")
        .example("fib(50)", "12586269025"),
    Zeta = row("zeta", 1, Basic, Numbers, Real)
        .help(Special, 5, "zeta(s), zeta(s, a)", "Riemann's zeta function, or that of Hurwitz.")
        .example("zeta(3)", "1.20205690…"),
    Totient = row("totient", 1, Forms, Integers, Natural).cost(Factoring).sieved().kernel(0)
        .help(Primes, 8, "totient(n)",
            "Euler's phi function: how many numbers up to n have no factor in common with it.")
        .example("totient(100)", "40"),
    Sigma = row("sigma", 2, Forms, Integers, Fraction).cost(Factoring).second_is_one().sieved().kernel(0)
        .help(Primes, 6, "sigma(n), sigma(n, k)", "The sum of the divisors of n, or of their k-th powers.")
        .example("sigma(6, 2)", "50"),
    DivisorCount = row("divisor_count", 1, Forms, Integers, Natural).cost(Factoring).sieved().kernel(0)
        .help(Primes, 7, "divisor_count(n)", "The number of divisors of n (tau).")
        .example("divisor_count(360)", "24"),
    Moebius = row("moebius", 1, Forms, Integers, Integer).cost(Factoring).sieved().kernel(0)
        .help(Primes, 9, "moebius(n)", "The Möbius function (mu).")
        .example("moebius(30)", "-1"),
    NextPrime = row("next_prime", 1, Forms, Integers, Natural).cost(PrimeSearch).sieved().kernel(0)
        .help(Primes, 4, "next_prime(n)", "The smallest prime above n.")
        .example("next_prime(100)", "101"),
    PrimePi = row("prime_pi", 1, Forms, Numbers, Natural).cost(Short)
        .help(Primes, 3, "prime_pi(x)", "The number of primes up to x.")
        .example("prime_pi(10^6)", "78498"),
    Isqrt = row("isqrt", 1, Forms, Integers, Natural).cost(Short).quick_in_lanes().kernel(0)
        .help(Arithmetic, 14, "isqrt(n)", "The square root, rounded down.")
        .example("isqrt(99)", "9"),
    Jacobi = row("jacobi", 2, Forms, Integers, Integer).cost(Divisions).kernel(0)
        .help(Arithmetic, 5, "jacobi(a, n)",
            "The Jacobi symbol, for odd positive n. For a prime, it is the Legendre symbol.")
        .example("jacobi(2, 7)", "1"),
    /// The sum of the decimal digits of the magnitude.
    DigitSum = row("digit_sum", 1, Forms, Integers, Natural).cost(Short).kernel(0).quick_in_kernels()
        .help(Arithmetic, 17, "digit_sum(n), digit_sum(n, base)", "The sum of the digits.")
        .example("digit_sum(2^100)", "115"),
    Bernoulli = row("bernoulli", 1, Forms, Integers, Fraction).tabulated()
        .help(Arithmetic, 10, "bernoulli(n)", "The n-th Bernoulli number. That of 1 is -1/2.")
        .example("bernoulli(12)", "-691/2730"),
    /// It is `floor(x + 1/2)`.
    Round = row("round", 1, Forms, Numbers, Integer).kernel(0)
        .help(Elementary, 9, "round(x)", "The nearest integer. A half rounds up.")
        .example("round(-2.5)", "-2"),
    /// The guide explains `min` and `max` with the reducers.
    Min = row("min", 2, Forms, Numbers, Argument).folded().quick_in_lanes().kernel(0).quick_in_kernels(),
    Max = row("max", 2, Forms, Numbers, Argument).folded().quick_in_lanes().kernel(0).quick_in_kernels(),
    BitAnd = row("bit_and", 2, Forms, Integers, Integer).quick_in_lanes().kernel(0).quick_in_kernels()
        .help(Arithmetic, 20, "bit_and(a, b)", "The bitwise and, in two's complement.")
        .example("bit_and(-1, 0xFF)", "255"),
    BitOr = row("bit_or", 2, Forms, Integers, Integer).quick_in_lanes().kernel(0).quick_in_kernels()
        .help(Arithmetic, 21, "bit_or(a, b)", "The bitwise or, in two's complement.")
        .example("bit_or(0b1010, 0b0110)", "14"),
    BitXor = row("bit_xor", 2, Forms, Integers, Integer).quick_in_lanes().kernel(0).quick_in_kernels()
        .help(Arithmetic, 22, "bit_xor(a, b)", "The bitwise exclusive or, in two's complement.")
        .example("bit_xor(0b1010, 0b0110)", "12"),
    Gamma = row("gamma", 1, Forms, Numbers, Real)
        .help(Special, 1, "gamma(x)", "The gamma function. It is exact for integers.")
        .example("gamma(1/2)", "1.77245385…"),
    Erf = row("erf", 1, Forms, Numbers, Real)
        .help(Special, 7, "erf(x)", "The error function.")
        .example("erf(1)", "0.84270079…"),
    Digamma = row("digamma", 1, Forms, Numbers, Real)
        .help(Special, 2, "digamma(x)", "The logarithmic derivative of the gamma function (psi).")
        .example("digamma(1)", "-0.57721566…"),
    Li = row("li", 1, Forms, Numbers, Real).in_balls()
        .help(Special, 12, "li(x)", "The logarithmic integral, from 0.")
        .example("li(10^6)", "78627.54915946…"),
    Agm = row("agm", 2, Forms, Numbers, Real)
        .help(Special, 19, "agm(a, b)", "The arithmetic-geometric mean.")
        .example("agm(1, sqrt(2))", "1.19814023…"),
    Prime = row("prime", 1, Searches, Integers, Natural).cost(Short)
        .help(Primes, 2, "prime(n)", "The n-th prime. The first is 2.")
        .example("prime(1000)", "7919"),
    PreviousPrime = row("previous_prime", 1, Searches, Integers, Natural).cost(PrimeSearch).sieved().kernel(8)
        .help(Primes, 5, "previous_prime(n)", "The largest prime below n.")
        .example("previous_prime(100)", "97"),
    Omega = row("omega", 1, Searches, Integers, Natural).cost(Factoring).sieved().kernel(8)
        .help(Primes, 10, "omega(n)", "The number of different prime factors.")
        .example("omega(12)", "2"),
    BigOmega = row("big_omega", 1, Searches, Integers, Natural).cost(Factoring).sieved().kernel(8)
        .help(Primes, 11, "big_omega(n)", "The number of prime factors, each as often as it divides.")
        .example("big_omega(12)", "3"),
    /// How often p divides the numerator of x, less how often it divides the denominator.
    Valuation = row("valuation", 2, Searches, Fractions, Integer).cost(Powers).kernel(8)
        .help(Primes, 12, "valuation(x, p)", "The exponent of p in the integer or fraction x.")
        .example("valuation(3/8, 2)", "-3"),
    Numerator = row("numerator", 1, Searches, Fractions, Integer).kernel(0)
        .help(Arithmetic, 18, "numerator(x)", "The numerator of a fraction in lowest terms, with its sign.")
        .example("numerator(-6/4)", "-3"),
    Denominator = row("denominator", 1, Searches, Fractions, Natural).kernel(0)
        .help(Arithmetic, 19, "denominator(x)", "The denominator of a fraction in lowest terms.")
        .example("denominator(-6/4)", "2"),
    MultiplicativeOrder = row("multiplicative_order", 2, Searches, Integers, Natural).cost(Order)
        .help(Arithmetic, 4, "multiplicative_order(a, m)", "The least positive k for which a^k is 1 modulo m.")
        .example("multiplicative_order(10, 7)", "6"),
    Kronecker = row("kronecker", 2, Searches, Integers, Integer).cost(Divisions).kernel(8)
        .help(Arithmetic, 6, "kronecker(a, n)", "The Kronecker symbol, for all integers.")
        .example("kronecker(5, 8)", "-1"),
    Partitions = row("partitions", 1, Searches, Integers, Natural).cost(Short).tabulated()
        .help(Arithmetic, 11, "partitions(n)", "The number of partitions of n.")
        .example("partitions(100)", "190569292"),
    Iroot = row("iroot", 2, Searches, Integers, Integer).cost(Root).kernel(8)
        .help(Arithmetic, 15, "iroot(n, k)", "The k-th root, rounded down.")
        .example("iroot(1000, 4)", "5"),
    Ilog = row("ilog", 2, Searches, Integers, Integer).cost(Powers).kernel(8)
        .help(Arithmetic, 16, "ilog(n, base)", "The logarithm, rounded down.")
        .example("ilog(999, 10)", "2"),
    /// `digit_sum(n, base)`.
    DigitSumBase = row("digit_sum", 2, Searches, Integers, Natural).cost(Divisions).kernel(8),
    Re = row("re", 1, Analysis, Numbers, Real).analytic()
        .help(Elementary, 10, "re(z)", "The real part.")
        .example("re((2 + i)^2)", "3"),
    Im = row("im", 1, Analysis, Numbers, Real).analytic()
        .help(Elementary, 11, "im(z)", "The imaginary part.")
        .example("im((2 + i)^2)", "4"),
    Conj = row("conj", 1, Analysis, Numbers, Real).analytic()
        .help(Elementary, 12, "conj(z)", "The complex conjugate.")
        .example("conj(2 + 3*i)", "2 - 3*i"),
    Asinh = row("asinh", 1, Analysis, Numbers, Real).in_balls()
        .help(Trigonometry, 20, "asinh(x)", "The inverse hyperbolic sine.")
        .example("asinh(1)", "0.88137358…"),
    /// `zeta(s, a)`.
    HurwitzZeta = row("zeta", 2, Analysis, Numbers, Real).analytic(),
    EllipticK = row("elliptic_k", 1, Analysis, Numbers, Real).analytic()
        .help(Special, 20, "elliptic_k(m)", "The complete elliptic integral of the first kind, with m = k^2.")
        .example("elliptic_k(1/2)", "1.85407467…"),
    EllipticE = row("elliptic_e", 1, Analysis, Numbers, Real).analytic()
        .help(Special, 21, "elliptic_e(m)", "The complete elliptic integral of the second kind, with m = k^2.")
        .example("elliptic_e(1/2)", "1.35064388…"),
    CarlsonRf = row("carlson_rf", 3, Analysis, Numbers, Real).analytic()
        .help(Special, 22, "carlson_rf(x, y, z)", "Carlson's symmetric elliptic integral of the first kind.")
        .example("carlson_rf(0, 1, 2)", "1.31102877…"),
    CarlsonRd = row("carlson_rd", 3, Analysis, Numbers, Real).analytic()
        .help(Special, 23, "carlson_rd(x, y, z)", "Carlson's elliptic integral of the second kind.")
        .example("carlson_rd(0, 2, 1)", "1.79721035…"),
    CarlsonRj = row("carlson_rj", 4, Analysis, Numbers, Real).analytic()
        .help(Special, 24, "carlson_rj(x, y, z, p)", "Carlson's symmetric elliptic integral of the third kind.")
        .example("carlson_rj(0, 1, 2, 3)", "0.77688623…"),
    JacobiTheta = row("jacobi_theta", 3, Analysis, Numbers, Real).analytic()
        .help(Special, 25, "jacobi_theta(j, z, tau)",
            "Jacobi's theta functions, for j from 1 to 4. The third adds up exp(pi*i*n^2*tau + 2*pi*i*n*z).")
        .example("re(jacobi_theta(3, 0, i))", "1.08643481…"),
    DedekindEta = row("dedekind_eta", 1, Analysis, Numbers, Real).analytic()
        .help(Special, 26, "dedekind_eta(tau)", "Dedekind's eta function, for tau above the real axis.")
        .example("re(dedekind_eta(i))", "0.76822542…"),
    BesselJ = row("bessel_j", 2, Analysis, Numbers, Real).analytic()
        .help(Special, 13, "bessel_j(order, x)", "Bessel's function of the first kind.")
        .example("bessel_j(0, 1)", "0.76519768…"),
}

// These give a truth, so a call is a `LogicFormula` and no `Function`.
pub(crate) const IS_PRIME: FunctionRow = row("is_prime", 1, Basic, Integers, Truth)
    .help(Primes, 1, "is_prime(n)", "Whether n is prime. A very long prime may be only probable.")
    .example("is_prime(2^61 - 1)", "true");
pub(crate) const IS_SQUARE: FunctionRow = row("is_square", 1, Forms, Fractions, Truth)
    .help(Arithmetic, 12, "is_square(x)", "Whether an integer or a fraction is a square.")
    .example("is_square(9/4)", "true");
pub(crate) const IS_POWER: FunctionRow = row("is_power", 2, Searches, Fractions, Truth)
    .help(Arithmetic, 13, "is_power(x, k)", "Whether an integer or a fraction is a k-th power.")
    .example("is_power(243, 5)", "true");
