//! Tests products and residues against GMP.

mod products;
mod residues;
