//! Holds what the client knows about the files of one kind of job. No kind needs a module here.

pub mod digit_list;
pub mod runs;
