//! Tests the ledger on disk. Whatever happens to the disk, reopening the ledger either returns everything
//! that was appended or reports what is missing.

mod archive;
mod certificate;
mod crash;
mod damage;
mod disk;
mod expiry;
mod fixtures;
mod keys;
mod participants;
mod retired;
mod state;
mod store;
mod units;
mod verify;
mod writer;
