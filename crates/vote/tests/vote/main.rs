//! The rules of the vote, seen from outside: what is announced, who is corrected, who is asked.

mod audits;
mod behaviour;
mod cluster;
mod corrections;
mod counting;
mod fairness;
mod finishing;
mod inputs;
mod kept;
mod leases;
mod liveness;
mod lots;
mod pace;
mod properties;
mod restarts;
mod spread;
mod stages;
mod standing;
