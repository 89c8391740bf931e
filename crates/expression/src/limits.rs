//! Defines the limits that bound the cost of parsing an expression.

/// Every worker refuses a longer expression in the same way.
pub const EXPRESSION_BYTES_MAX: usize = 64 * 1024;
pub const EXPRESSION_DEPTH_MAX: usize = 128;
pub const VARIABLE_BYTES_MAX: usize = 64;
