//! Repository lints: tests that read the source tree and enforce what ARCHITECTURE.md promises about the
//! code.
//!
//! Each rule is a pure function from text or metadata to [`violation::LintViolation`]s. One test runs the rule
//! over this repository, and another feeds it a sample that it must catch. Each violation says how to fix the
//! problem. An exception is an entry in `violation::EXCEPTIONS` with a reason, and fails the test once it is
//! unused.

mod arrows;
mod commit;
mod forks;
mod import_cycles;
mod job_page;
mod jobs;
mod kinds;
mod machine_paths;
mod manifests;
mod pages;
mod purity;
mod reference;
mod repository;
mod rust_source;
mod setup;
mod shaders;
mod sleeping;
mod test_scripts;
mod tiers;
mod toy_kind;
mod versions;
mod violation;
