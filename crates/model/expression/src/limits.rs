//! Defines the limits that bound the cost of parsing an expression.

/// The maximum length of an expression. Every worker refuses a longer one with the same message.
pub const EXPRESSION_BYTES_MAX: usize = 64 * 1024;
pub const EXPRESSION_DEPTH_MAX: usize = 128;
pub const VARIABLE_BYTES_MAX: usize = 64;
/// The maximum number of variables in a header and in its `with`, and of parameters of a function.
pub const BOUND_NAMES_MAX: usize = 16;
/// The maximum length of each list of `hypergeometric`.
pub const SERIES_PARAMETERS_MAX: usize = 16;
/// The maximum size of a hexadecimal or binary literal, whose conversion takes quadratic time.
pub const RADIX_LITERAL_BITS_MAX: usize = 16 * 1024;
/// How deeply `%` reaches into dividends that hold further such remainders. These levels come on top of
/// [`EXPRESSION_DEPTH_MAX`].
pub const REMAINDER_DEPTH_MAX: usize = 8;

/// The most rows of a table of values.
pub const TABLE_ROWS_MAX: usize = 1_000_000;
