//! Keeps the fencing numbers rising when the ledger has lost its last entries.
//!
//! A leader cannot tell whether its ledger was restored. So before the first number of each term, it records the date in
//! microseconds as a *floor*, from which the numbers count on. No cluster uses a million numbers a second, so they stay
//! behind the clock, and a later floor exceeds them all.

use ledger::unix_now_ms;
use record::participation::{FLOOR_MAX, Participation};
use tracing::warn;

use crate::server::core::Core;

const NUMBERS_PER_MS: u64 = 1000;
/// A clock that is set forward by more than this gives a new floor, because the last one may have been too low.
const CLOCK_STEP_MS_MIN: u64 = 1000;

impl Core {
    /// Call this before each entry that uses a fencing number.
    pub(super) fn raise_floor_if_due(&mut self) {
        let start_ms = self.clock.start_date_ms();
        let is_due =
            self.participants.floor_start_ms.is_none_or(|last_ms| start_ms > last_ms + CLOCK_STEP_MS_MIN);
        if is_due && !self.followers_read_floors() {
            warn!(
                "a member or standby is older or has not answered, so this lock number or epoch may repeat after a restore"
            );
        } else if is_due {
            self.participants.floor_start_ms = Some(start_ms);
            let floor = unix_now_ms().saturating_mul(NUMBERS_PER_MS);
            if (self.next_number()..=FLOOR_MAX).contains(&floor) {
                self.record(Participation::Floor(floor).into());
            } else {
                warn!(
                    "a clock is or was wrong, so lock numbers and epochs may repeat if this ledger is or gets restored"
                );
            }
        }
    }

    pub(super) fn next_number(&self) -> u64 {
        self.state().participants().next_number(self.state().size())
    }
}
