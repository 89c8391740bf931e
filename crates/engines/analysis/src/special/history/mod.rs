//! Holds the methods for special functions that only version 8 of answers uses. Their results and charges are frozen.

pub(super) mod bessel;
pub(super) mod elliptic;
pub(super) mod theta;
