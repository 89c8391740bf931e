//! Tests the certificates of a cluster that has changed its key. Key 100 founded it, and the voters are 50 to 52.

use record::certificate::{CertificateFault, TrustedKeys, preamble_bytes, verify};
use wire::{
    digest::{Digest, Domain},
    key_change::KeyChange,
};

use crate::{
    check,
    scenario::{digits, node, worker},
    verifier::verify_in_python,
};

fn approved(old: u8, new: u8, signers: &[u8]) -> KeyChange {
    let voters = (50..53).map(|number| node(number).number()).collect();
    let mut change = KeyChange::new(&worker(old), &worker(new), voters);
    change.approvals = signers.iter().map(|signer| change.succession.approve(&worker(*signer))).collect();
    change
}

fn alone(old: u8, new: u8) -> KeyChange {
    KeyChange::new(&worker(old), &worker(new), [].into())
}

fn certificate(signer: u8, changes: Vec<KeyChange>) -> Vec<u8> {
    digits().certificate_of(&worker(signer), None, changes)
}

/// Returns a cosigned certificate of key 102, after two changes.
pub(crate) fn rotated() -> Vec<u8> {
    digits().certificate_of(
        &worker(102),
        Some(&[50, 51]),
        vec![alone(100, 101), approved(101, 102, &[50, 52])],
    )
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_accept_a_chain_and_name_the_retired_keys() {
    for (bytes, changes) in [(rotated(), 2), (certificate(102, vec![alone(100, 102)]), 1)] {
        assert_eq!(bytes[11], 3);
        let found = check(&bytes).expect("a good certificate");
        assert_eq!(found.coordinator, node(102));
        assert_eq!(found.key_changes.len(), changes);
        let said = verify_in_python(&bytes).expect("a good certificate");
        assert!(said.contains(&format!("has retired {}", node(100))), "{said}");
    }
}

#[test]
fn a_long_chain_exceeds_the_preamble_of_earlier_versions() {
    let bytes = certificate(150, (100..150).map(|old| alone(old, old + 1)).collect());
    assert!(preamble_bytes(&bytes[..16]) > Some(8192));
    check(&bytes).expect("a good certificate");
}

#[test]
fn an_earlier_key_is_followed_but_does_not_count_as_the_signer() {
    let trusting = |keys: &[u8]| {
        let keys: Vec<_> = keys.iter().copied().map(node).collect();
        verify(&rotated()[..], &keys).ok().map(|found| found.trusted)
    };
    let earlier = |key| TrustedKeys { coordinator: false, workers: false, retired_key: Some(node(key)) };
    assert_eq!(trusting(&[100]), Some(earlier(100)));
    assert_eq!(trusting(&[100, 101]), Some(earlier(101)));
    assert_eq!(
        trusting(&[100, 102]),
        Some(TrustedKeys { coordinator: true, workers: false, retired_key: None })
    );
    assert_eq!(trusting(&[100, 1, 2]), Some(TrustedKeys { workers: true, ..earlier(100) }));
    assert_eq!(trusting(&[100, 1]), None, "one trusted worker is no quorum");
    assert_eq!(trusting(&[50, 52]), None, "a voter's own key is not a key of the cluster");
}

#[test]
fn trust_in_the_new_key_covers_nothing_that_a_retired_key_signed() {
    let side_branch = certificate(66, vec![alone(100, 101), alone(101, 66)]);
    for bytes in [digits().certificate(), certificate(101, vec![alone(100, 101)]), side_branch] {
        for trust in [&[node(102)][..], &[node(100), node(102)]] {
            let fault = verify(&bytes[..], trust).expect_err("key 102 has signed nothing");
            assert!(fault.to_string().contains("if the cluster has changed its key"), "{fault}");
        }
        let found = verify(&bytes[..], &[node(102), node(1), node(2)]).expect("the workers are trusted");
        assert_eq!(found.trusted, TrustedKeys { coordinator: false, workers: true, retired_key: None });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_refuse_a_falsified_chain() {
    let good = || approved(100, 102, &[50, 51]);
    let other = approved(100, 101, &[50, 51]);
    let mut without_voters = approved(100, 102, &[]);
    without_voters.succession.voters.clear();
    for (what, changes) in [
        ("the signer is retired", vec![good(), alone(102, 103)]),
        ("the signer is not reached", vec![alone(100, 101)]),
        ("a gap", vec![alone(99, 100), alone(101, 102)]),
        ("a return", vec![alone(102, 100), good()]),
        ("the same key", vec![alone(102, 102)]),
        ("a minority", vec![approved(100, 102, &[50])]),
        ("a stranger", vec![approved(100, 102, &[50, 53])]),
        ("voters left out", vec![without_voters]),
        ("no old signature", vec![KeyChange { old_signature: other.old_signature, ..good() }]),
        ("no new signature", vec![KeyChange { new_signature: other.new_signature, ..good() }]),
        ("approvals of another change", vec![KeyChange { approvals: other.approvals, ..good() }]),
    ] {
        let bytes = certificate(102, changes);
        let fault = check(&bytes).expect_err(what);
        assert!(
            matches!(fault, CertificateFault::KeyChange(_) | CertificateFault::KeyChainEnd { .. }),
            "{what}: {fault}"
        );
        let reason = verify_in_python(&bytes).expect_err(what);
        assert!(reason.contains("of the key"), "{what}: {reason}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_refuse_a_version_that_does_not_fit_the_preamble() {
    let cosigned = digits().certificate_of(&worker(102), Some(&[50]), Vec::new());
    for (own, original) in [(1, certificate(102, Vec::new())), (2, cosigned), (3, rotated())] {
        for version in 1..=4 {
            let mut bytes = original[..original.len() - 64].to_vec();
            bytes[11] = version;
            bytes.extend(worker(102).sign(&Digest::of(Domain::JobCertificate, &bytes)).0);
            assert_eq!(check(&bytes).is_ok(), version == own, "{own} as {version}");
            assert_eq!(verify_in_python(&bytes).is_ok(), version == own, "{own} as {version}");
        }
    }
}
