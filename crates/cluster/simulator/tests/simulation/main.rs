//! Tests that the invariants hold in every simulated world, that they catch planted bugs, and that a seed
//! reproduces its world.

mod campaigns;
mod disk;
mod fleets;
mod peers;
mod planted;
mod statistics;
mod worlds;
