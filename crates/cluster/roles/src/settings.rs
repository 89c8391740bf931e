//! Defines the policy's two settings, and the waits that follow from them.

/// The number of strikes at which a peer's wait stops doubling.
pub(crate) const STRIKES_MAX: u32 = 6;
/// A stopping voter waits this long for a reserve, which may be restarting, before a spare fetches the ledger.
pub(crate) const RESTART_MS: u64 = 5000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoleSettings {
    /// The number of voters to keep. An even number counts as the next odd one.
    pub voters: u8,
    /// How long a member may stay away before another peer takes its place.
    pub replace_after_ms: u64,
}

impl Default for RoleSettings {
    fn default() -> Self {
        Self { voters: 3, replace_after_ms: 15_000 }
    }
}

impl RoleSettings {
    /// The time that peers get to reach a new leader, and that a change gets to show in the observations. A change that
    /// failed is not repeated within it.
    pub(crate) fn pause_ms(self) -> u64 {
        self.replace_after_ms / 4
    }

    /// How long a peer is passed over after its latest strike: from a quarter of `replace_after_ms` to eight times it.
    pub(crate) fn passed_over_ms(self, strikes: u32) -> u64 {
        self.pause_ms().saturating_mul(1 << (strikes.clamp(1, STRIKES_MAX) - 1))
    }

    /// A peer loses one strike for each such time after its wait has ended. It is never 0.
    pub(crate) fn strike_life_ms(self) -> u64 {
        self.replace_after_ms.saturating_mul(4).max(1)
    }

    /// A vacancy waits this long for a new reserve to catch up, before another spare is recruited as well.
    pub(crate) fn catch_up_ms(self) -> u64 {
        self.replace_after_ms.saturating_mul(2)
    }

    /// How long a reserve that was stopped keeps its place. The default is enough for a reboot.
    pub(crate) fn stop_grace_ms(self) -> u64 {
        self.replace_after_ms.saturating_mul(20)
    }

    /// How long the keeper remembers a peer that the observations no longer list.
    pub(crate) fn memory_ms(self) -> u64 {
        self.strike_life_ms().saturating_mul(u64::from(STRIKES_MAX))
    }
}
