//! Reads users' files as people save them: [`text_file`] in any common encoding, [`job_file`] with the files that a
//! job names ([`sent_files`] if they are in memory), and [`digit_file`] in any common layout. [`kinds`] has the readers that belong to one kind of job, and
//! [`local_pieces`] finds the pieces of long files again.
#![forbid(unsafe_code)]

pub mod concatenation;
pub mod digit_file;
pub mod job_file;
pub mod kinds;
pub mod local_pieces;
pub mod sent_files;
pub mod text_file;
