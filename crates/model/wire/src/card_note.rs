//! Defines what a ballot says about the card that computed it.
//!
//! The note follows the version in the ballot's `build`, as in `quorate 0.3.0; card-percent=97; shared-card=0`. The worker
//! thus signs it, and coordinators and verifiers that know no notes pass it on unchanged.

use std::fmt;

use crate::domain::{Engine, FailureDomain};

const SEPARATOR: &str = "; ";
const PERCENT_KEY: &str = "card-percent=";
const SHARED_CARD_KEY: &str = "shared-card=";

/// It displays as the text that follows the version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CardNote {
    /// The card's share of the work, rounded down. `None` if it is unknown.
    pub percent: Option<u16>,
    /// The card's number, if the workers of an embedded cluster share their cards.
    pub shared_card: Option<u16>,
}

impl CardNote {
    /// Reads a ballot's note, and skips every part that it does not understand.
    #[must_use]
    pub fn of(domain: &FailureDomain) -> Self {
        if domain.engine == Engine::Cpu {
            return Self::default();
        }
        let number = |key: &str| -> Option<u16> {
            domain.build.split(SEPARATOR).skip(1).find_map(|part| part.strip_prefix(key)?.parse().ok())
        };
        Self {
            percent: number(PERCENT_KEY).filter(|percent| *percent <= 100),
            shared_card: number(SHARED_CARD_KEY),
        }
    }
}

impl fmt::Display for CardNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(percent) = self.percent {
            write!(f, "{SEPARATOR}{PERCENT_KEY}{percent}")?;
        }
        if let Some(card) = self.shared_card {
            write!(f, "{SEPARATOR}{SHARED_CARD_KEY}{card}")?;
        }
        Ok(())
    }
}

/// Returns the version in a ballot's `build`.
#[must_use]
pub fn without_note(build: &str) -> &str {
    build.split_once(SEPARATOR).map_or(build, |(version, _)| version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formula::Formula;

    fn read(engine: Engine, build: &str) -> CardNote {
        let formula = Formula::Direct;
        CardNote::of(&FailureDomain {
            operator: "".into(),
            engine,
            formula,
            device: "".into(),
            build: build.into(),
        })
    }

    #[test]
    fn a_note_follows_the_version_and_counts_only_for_a_gpu() {
        let note = CardNote { percent: Some(97), shared_card: Some(1) };
        let build = format!("quorate 0.3.0{note}");
        assert_eq!(build, "quorate 0.3.0; card-percent=97; shared-card=1");
        assert_eq!(without_note(&build), "quorate 0.3.0");
        assert_eq!(read(Engine::Gpu, &build), note);
        assert_eq!(read(Engine::Cpu, &build), CardNote::default());
    }

    #[test]
    fn a_missing_or_impossible_share_is_unknown() {
        for build in ["quorate 0.3.0", "1; card-percent=101", "1; card-percent=", "1; other=5"] {
            assert_eq!(read(Engine::Gpu, build), CardNote::default(), "{build}");
        }
    }
}
