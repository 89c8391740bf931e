//! Measures the rates of kernels, on the cores or in the process of a card.

pub(crate) mod kernels;
pub(crate) mod measure;
