//! Does nothing, because Windows compares the priorities of all threads of the machine.

pub(crate) fn begin_own() {}

#[derive(Debug, Default)]
pub(crate) struct LowSession;

impl LowSession {
    #[expect(clippy::unused_self, reason = "Unix has the same method")]
    pub(crate) fn review(&mut self) {}
}
