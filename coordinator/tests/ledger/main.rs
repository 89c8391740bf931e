//! Tests the ledger on disk. Whatever happens to the disk, reopening the ledger either returns everything
//! that was appended or reports what is missing.

mod archive;
mod certificate;
mod commands;
mod crash;
mod damage;
mod disk;
mod figures;
mod fixtures;
mod invalid_entry;
mod results;
mod retention;
mod retired;
mod state;
mod store;
mod verify;
mod writer;
