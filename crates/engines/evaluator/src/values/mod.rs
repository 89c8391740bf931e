//! Defines the values of an evaluation, and every operation on them.
//!
//! A value is a word, an exact number or an enclosed one (`value`). An operation belongs here if it needs nothing but
//! its operands and the budget: operators and functions (`term`, `exact_function`), comparisons (`relation`,
//! `predicate`), and printing (`digits`). This room knows no variables and no loops.
//!
//! # Exact and enclosed values
//!
//! An equality is proven only if both sides are *exact*. Checksums depend on which values are exact, so this list is part
//! of the language:
//!
//! - numbers as they are written, and `+ - * / // %` and unary minus of exact values;
//! - `x ^ y` with an integer y, and with a fraction y where x is not negative and the root is rational; `0^0` is 1;
//! - `sqrt` and `root` where they are rational; `log(x)` and `log(x, b)` where they are integers; `ln(1)`;
//! - exp, cos, cosh at 0 (1), sin, tan, asin, atan, sinh, tanh at 0 and acos at 1 (0);
//! - abs, floor, ceil, round, min, max, and every function of integers, of exact values;
//! - gamma at positive integers, zeta at integers up to 0, erf and li at 0, and agm of equal values or of 0;
//! - floor, ceil, round, `prime_pi` and `//` of any value, once an enclosure leaves only one integer;
//! - min and max of an exact and an enclosed value, if 128 bits prove that the exact one is the result;
//! - `count`, `steps`, and every other form whose terms, branch or last value are exact;
//! - the parts of a complex value under `+ - * /`, integer powers, `conj`, `re` and `im`, and `sqrt` and `abs` where they
//!   are rational.
//!
//! Everything else is *enclosed* in an interval ([`crate::reals`]): constants, real functions, and any value computed
//! from an enclosed value.

pub(crate) mod closed;
pub(crate) mod digits;
pub(crate) mod exact_function;
pub(crate) mod fixed;
mod history;
mod long;
pub(crate) mod predicate;
pub(crate) mod quick;
pub(crate) mod radix;
pub(crate) mod relation;
pub(crate) mod remainder;
pub(crate) mod term;
pub(crate) mod truth;
pub(crate) mod value;
mod wide;
pub(crate) mod work_bounds;
