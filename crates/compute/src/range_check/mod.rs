//! Compiles the body of a range to code on fixed-width integers for the GPU, and provides the CPU
//! reference of the kernel that runs it.
//!
//! [`RangeCode::compile`] turns the body of `for n in A..=B: BODY` into instructions for an accumulator and a
//! stack. Whether the kernel supports a body is a pure function of the expression
//! ([`Expression::has_kernel`](expression::Expression::has_kernel)), so the planner, the dispatcher and the
//! worker agree.
//!
//! Running the code at one value of the variable yields the boolean result and the value's contribution to
//! the checksum, exactly as [`crate::expression`] does. The code instead *defers* the value to that module
//! if:
//!
//! - an integer overflows the width of 64, 128 or 256 bits;
//! - an operation is undefined, or `/` has a remainder;
//! - an operand is out of bounds: a divisor or an argument of `is_prime` of 2^64 or more, an exponent outside
//!   0 to 2^32 - 1, or a modulus of `powmod` outside 1 to 2^63 - 1.
//!
//! Nothing is rounded or wrapped, so whether a value is deferred depends only on the body and the value.
//! Deferring costs time but never changes the answer. A power with a constant exponent up to 64, reduced by a
//! constant, is computed as a modular power: `x^e` may overflow 256 bits, but only the remainder is compared.
//!
//! `and` and `or` short-circuit as in `crate::expression`, so the same sides enter the checksum. All jumps go
//! forwards, so each instruction runs at most once.
//!
//! The kernel is `shaders/range_check.wgsl`.

mod code;
mod compile;
mod reference;
mod wide;

pub use code::{LISTED_MAX, RangeCode, halves, reciprocal};
pub use reference::range_check;
pub use wide::{Int256, Width, shift_left, shift_right};
