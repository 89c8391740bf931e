//! Tests products and residues against GMP.

mod long_numbers;
mod products;
mod residues;
