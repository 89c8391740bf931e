//! Lets a machine's owner pause its worker, resume it, and see what it does.
//!
//! The commands and the worker talk through files in the worker's state directory, so no port is open, and only a user
//! who may write there can pause the worker.
//!
//! | module | runs in | job |
//! |---|---|---|
//! | [`signals`] | both | keeps the pause, and the last question or answer, in the names of empty files |
//! | [`report`] | both | defines the details of an answer, and their file |
//! | [`presence`] | both | tells whether a worker runs, and where |
//! | [`contribution`] | both | counts and stores what the worker has contributed |
//! | [`attendant`] | the worker | obeys the pause, and answers questions |
//! | [`battery`] | the worker | finds out whether the machine runs on battery |
//! | [`search`] | a command | finds the workers of this machine |
//! | [`inquiry`] | a command | asks a worker, and waits for its answer |
//! | [`pause`], [`status`] | a command | are the commands |

pub(crate) mod attendant;
mod battery;
mod contribution;
mod inquiry;
pub(crate) mod pause;
mod presence;
mod report;
pub(crate) mod search;
mod signals;
pub(crate) mod status;
