//! Tests cores for silent errors.
//!
//! | test | what it runs | reference |
//! |---|---|---|
//! | `fma-f32x1` to `fma-f64x8` | fused multiply-adds at each vector width | floats in integer arithmetic |
//! | `product-gmp` | GMP's products of 3 to 300 limbs | schoolbook |
//! | `product-ifma` | products of 52-bit digits in eight lanes | schoolbook |
//! | `transform` | our FFT's products | schoolbook |
//! | `hash-blake3` | BLAKE3 of 1 to 32 KiB | a scalar BLAKE3 |
//! | `copy-memcpy` | the C library's copies, of many sizes and alignments | the data before it is copied |
//! | `copy-vectors` | unaligned loads and stores at each vector width | the same |
//!
//! Results reach the words by addition, so the lowest bit in which the words differ is the bit that was wrong. That
//! does not hold for a fault in a float's sign or exponent, or inside a hash, a transform or a long product.

mod columns;
mod copies;
mod core_test;
mod core_tester;
mod floats;
mod hashes;
mod ifma;
mod injector;
mod products;
mod random;

pub use core_tester::CoreTester;
