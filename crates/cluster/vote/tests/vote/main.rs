//! Tests the vote through its public interface: which verdicts it announces, and which workers it leases to
//! and corrects.

mod audits;
mod behaviour;
mod card_slots;
mod cluster;
mod company;
mod corrections;
mod counting;
mod failures;
mod fairness;
mod fetches;
mod finishing;
mod formulas;
mod growth;
mod inputs;
mod leases;
mod liveness;
mod long_tasks;
mod objections;
mod pace;
mod pauses;
mod properties;
mod randomness;
mod restarts;
mod retention;
mod returning;
mod screening;
mod searches;
mod speculation;
mod spread;
mod stages;
mod standing;
mod units;
