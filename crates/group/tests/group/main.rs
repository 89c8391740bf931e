//! Tests a Raft group with real disks and connections (`members`), and in a seeded simulation (`worlds`).

mod members;
mod worlds;
