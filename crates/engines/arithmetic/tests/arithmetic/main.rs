//! Tests products, residues and modular powers against GMP.

mod card_powers;
mod long_numbers;
mod modular;
mod products;
mod residues;
