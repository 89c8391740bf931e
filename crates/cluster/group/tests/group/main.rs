//! Tests a Raft group in a seeded simulation (`worlds`), and the reading of earlier formats (`history`).

mod history;
mod worlds;
