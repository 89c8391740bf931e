//! Shows what Quorate is for, with the real `coordinator` and `worker`.
//!
//! No assertion here depends on which worker answers first, so these tests also pass on a busy machine.

mod embedded;
mod workers;
