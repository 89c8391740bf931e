//! Builds valid inputs with the project's encoders, as starting points for mutation.

pub mod digit_files;
mod generations;
pub mod live_work;
pub mod messages;
pub mod participants;
pub mod peers;
pub mod programs;
pub mod records;
pub mod screenings;
pub mod texts;

use wire::identity::SecretKey;

/// The coordinator's key in every seed. Targets also use it to sign false certificates.
#[must_use]
pub fn coordinator() -> SecretKey {
    SecretKey::from_seed(&[100; 32])
}

#[must_use]
pub fn worker(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}
