//! Cargo warns about a build dependency that no build script uses.

use hashbrown as _;

fn main() {}
