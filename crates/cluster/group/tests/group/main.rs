//! Tests a Raft group with real disks and connections (`members`) and in a seeded simulation (`worlds`), and the
//! reading of earlier formats (`history`).

mod history;
mod members;
mod worlds;
