//! Computes powers and Lucas sequences modulo one long number.
//!
//! A [`LongModulus`] multiplies with the products of [`crate::product`]. It reduces with shifts and short factors if the
//! number has a [`Form`], and otherwise by Barrett's method. GMP divides where the number is too short for a transform.
//!
//! A [`Power`] may run for hours. So it checks itself, mends an error, reports its progress, can be cancelled, and
//! resumes from a checkpoint. So does [`lucas_term`]. If a check fails twice, the computation notes a
//! [fault](crate::control::Control::fault), and ends as if it were cancelled.

mod barrett;
pub mod card;
mod chain;
mod form;
mod modulus;
mod power;
mod sequences;
mod states;
mod windows;

pub use self::{
    form::Form,
    modulus::{LongModulus, Residue},
    power::{DivisorSearch, Power, PowerEngine, TestOracle},
    sequences::{lucas_term, squaring_meets},
};
