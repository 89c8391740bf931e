//! Wraps the files of a ledger, so that damage and failed writes become errors.

pub(crate) mod archive_file;
pub(crate) mod attached_files;
pub(crate) mod ballast;
pub(crate) mod database;
pub(crate) mod free_lists;
mod holes;
pub(crate) mod mark;
pub(crate) mod overlay;
pub(crate) mod patient;
pub(crate) mod synced;
