//! Lists the claims that no certificate proves, for `coordinator verify` and `report.html`.

use wire::conclusion::Conclusion;

const TRUE_VALUE: &str =
    "that the value is true: it is what these workers signed, and workers with the same fault agree";
const HONEST_REPORT: &str = "that a report is honest: a worker can sign what it likes, so a screening finds faulty hardware, and not liars";
const OF_EVERY_JOB: [&str; 3] = [
    "what operators, engines, devices and builds are: the coordinator assigned the operator names, and the workers reported the rest themselves",
    "when it happened: all times are by the coordinator's clock",
    "that nothing was left out: a coordinator can withhold ballots, but it cannot make them up",
];

/// Each claim goes on from the words "it is not proven".
#[must_use]
pub fn unproven_claims(conclusion: &Conclusion, is_screening: bool, is_running: bool) -> Vec<&'static str> {
    let mut claims = Vec::new();
    if !conclusion.bounds.is_empty() {
        claims.push("that a search has no further hit or counterexample beyond its bound");
        if is_running {
            claims.push("that no worker has objected since: the job was still running");
        }
    }
    if conclusion.answers.is_some_and(|answers| answers.agrees > 0) {
        claims.push("that sides which could not be told apart are equal: they may differ in a later digit");
    }
    if conclusion.answers.is_some_and(|answers| answers.probable_primes > 0) {
        claims.push("that a probable prime is prime");
    }
    claims.push(if is_screening { HONEST_REPORT } else { TRUE_VALUE });
    claims.extend(OF_EVERY_JOB);
    claims
}
