//! Puts the findings of a screening into words and into JSON.

mod fault;
mod folding;
mod headline;
mod json;
mod text;
