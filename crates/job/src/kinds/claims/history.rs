//! Keeps manifests of version 1 valid, with the verdicts that they had.
//!
//! Such a manifest has no account of the file. It has one number in plain decimals or one table, and no line numbers.
//! Every digit must be the constant's, and the verdict has no remarks.

use super::{ClaimManifest, ClaimedNumber, NumberForm};

impl ClaimManifest {
    #[must_use]
    pub fn is_version_1(&self) -> bool {
        self.account.is_none()
    }

    /// Returns `false` if the manifest has version 1, and anything that this version lacks.
    pub(super) fn fits_its_version(&self) -> bool {
        let is_bare = |ClaimedNumber { form, .. }: &ClaimedNumber| {
            let integer_part = form.integer_part.clone();
            *form == NumberForm { integer_part, is_cut_short: form.is_cut_short, ..NumberForm::default() }
        };
        let parts = self.numbers.len() + usize::from(!self.spots.is_empty());
        !self.is_version_1() || parts == 1 && self.numbers.iter().all(is_bare)
    }
}
