//! Reads users' files as people save them: [`text_file`] in any common encoding, [`job_file`] with the files that a
//! job names, and [`digit_file`] in any common layout. [`claim_file`] turns a file of digits into a claim, and
//! [`local_pieces`] finds the pieces of long files again.
#![forbid(unsafe_code)]

pub mod claim_file;
pub mod digit_file;
pub mod job_file;
pub mod local_pieces;
pub mod text_file;
