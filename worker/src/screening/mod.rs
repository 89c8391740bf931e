//! Runs the screenings that a coordinator leases: with the tests of the crate `screening`, or with the tasks of a
//! user's job (`workload`).

pub(crate) mod leased;
mod workload;
