//! Lowers the priority of this process's session. Only Linux gives a session one.
//!
//! With *autogroups*, Linux first divides the cores equally among the sessions, such as those of two terminals, and heeds
//! the nice value of a thread only within its session. See sched(7).

use crate::native::session as native;

/// Makes this process the leader of a new session on Unix, which no key of the terminal reaches. A process that leads a
/// process group stays in its session.
pub fn begin_own() {
    native::begin_own();
}

/// Keeps the session at a low priority while no other program runs in it. The session gets its priority back when this
/// is dropped.
#[derive(Debug, Default)]
pub struct LowSession(native::LowSession);

impl LowSession {
    /// Lowers or restores the priority. Call it about once a second, because programs come and go.
    pub fn review(&mut self) {
        self.0.review();
    }
}
