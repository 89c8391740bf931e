//! Reads what a request brings: its body, the files and the job in it, and its conditions.

pub(crate) mod body;
pub(crate) mod conditions;
pub(crate) mod sent_job;
mod submit_body;
pub(crate) mod upload;
