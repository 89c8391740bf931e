//! Tests what a valid job certificate proves, and that the verifier detects every change to one.

mod audits;
mod bounds;
mod falsified;
mod inputs;
mod key_changes;
mod line_stages;
mod retired;
mod retired_records;
mod scans;
mod scenario;
mod screenings;
mod searches;
mod size;
mod stages;
mod vectors;
mod verifier;

use std::{
    collections::BTreeSet,
    io::{self, Read},
};

use job::plan::ResultAssembler;
use record::certificate::{
    ABRIDGED_HEADER_BYTES, BuildError, CertificateBuilder, CertificateFault, CertificateReader, Completion,
    CompletionError, DigitsHasher, Findings, SIGNATURE_BYTES, preamble_bytes, verify,
};
use wire::{
    identity::{NodeId, Signature},
    status::JobState,
};

use scenario::{coordinator, digits, expressions, node};
use verifier::verify_in_python;

pub(crate) fn check(bytes: &[u8]) -> Result<Findings, CertificateFault> {
    verify(bytes, &[])
}

#[test]
fn findings_report_verdicts_workers_and_their_diversity() {
    let found = check(&expressions().certificate()).expect("a good certificate");
    assert_eq!((found.tasks, found.accepted, found.undecided, found.failed, found.open), (4, 3, 1, 0, 0));
    assert_eq!((found.disputed, found.corrections, found.ballots), (2, 1, 11));
    assert_eq!((found.quorum_min, found.wrong_together_min), (Some(2), Some(2)));
    assert_eq!((found.outcomes, found.outcomes_elsewhere), (3, 0));
    assert_eq!(found.over.map(|over| over.state), Some(JobState::Incomplete));
    assert_eq!(found.unaccepted_first[0].index, 3);
    let spread: Vec<_> = found.spread.iter().map(|spread| (spread.axis, spread.values_min)).collect();
    let expected = [("operator", 2), ("engine", 1), ("formula", 1), ("device", 1), ("build", 1)];
    assert_eq!(spread, expected);
    let liar = found.workers.iter().find(|found| found.worker == node(1)).expect("it signed");
    let counts = (liar.agreed, liar.dissented, liar.undecided, liar.corrected, liar.equivocated);
    assert_eq!(counts, (2, 1, 0, 1, 1));
    assert!(!found.trusted.coordinator && !found.trusted.workers);
}

#[test]
fn the_outcome_of_a_digits_job_is_not_in_the_certificate() {
    let bytes = digits().certificate();
    let reader = CertificateReader::open(&bytes[..], &[]).expect("a good certificate");
    assert!(!reader.holds_outcomes());
    let accepted = reader.accepted(0);
    let mut value = DigitsHasher::new(scenario::DIGITS_VALUE.len() as u64);
    value.update(scenario::DIGITS_VALUE.as_bytes());
    assert_eq!(accepted, Some(value.finish()));
    let found = reader.finish().expect("signed");
    assert_eq!((found.accepted, found.outcomes, found.outcomes_elsewhere), (1, 0, 1));
    assert_eq!(
        found.spread.iter().find(|spread| spread.axis == "formula").map(|spread| spread.values_min),
        Some(2)
    );
}

/// Completes an abridged certificate with the given file and outcomes.
fn completed(
    abridged: &[u8],
    file: Option<&str>,
    outcomes: &[Option<Vec<u8>>],
) -> Result<Vec<u8>, CompletionError> {
    let header_bytes = usize::try_from(ABRIDGED_HEADER_BYTES).expect("small");
    let preamble = preamble_bytes(&abridged[..header_bytes]).expect("a certificate");
    let (front, rest) = abridged.split_at(header_bytes + usize::try_from(preamble).expect("small"));
    let (entries, signature) = rest.split_at(rest.len() - usize::try_from(SIGNATURE_BYTES).expect("small"));
    let mut completion = Completion::begin(Vec::new());
    completion.bytes(front)?;
    completion.bytes(file.unwrap_or_default().as_bytes())?;
    completion.bytes(entries)?;
    for outcome in outcomes {
        match outcome {
            Some(bytes) => completion.outcome(bytes)?,
            None => completion.absent(1),
        }
    }
    completion.finish(coordinator().node_id(), Signature(signature.try_into().expect("64 bytes")))
}

#[test]
fn an_abridged_certificate_completes_only_with_the_signed_file_and_outcomes() {
    let scenario = expressions();
    let abridged = scenario.abridged_certificate();
    let file = scenario.file.as_deref();
    let left_out = file.map_or(0, str::len) + scenario.outcomes.iter().flatten().map(Vec::len).sum::<usize>();
    assert!(left_out > 0 && abridged.len() + left_out < scenario.certificate().len());
    assert_eq!(
        completed(&abridged, file, &scenario.outcomes).expect("no part is missing"),
        scenario.certificate()
    );
    let other_file = file.map(|text| text.replace('1', "2"));
    let mut other_outcome = scenario.outcomes.clone();
    other_outcome[0].as_mut().expect("it is accepted")[20] ^= 1;
    let mut lost_outcome = scenario.outcomes.clone();
    lost_outcome[0] = None;
    for (file, outcomes) in [
        (other_file.as_deref(), &scenario.outcomes),
        (None, &scenario.outcomes),
        (file, &other_outcome),
        (file, &lost_outcome),
    ] {
        let wrong = completed(&abridged, file, outcomes).expect_err("the signature covers other bytes");
        assert!(matches!(wrong, CompletionError::Unsigned), "{wrong}");
    }
    // A digits job has neither a file nor outcomes to omit.
    let scenario = digits();
    assert_eq!(scenario.abridged_certificate(), scenario.certificate());
    assert_eq!(
        completed(&scenario.certificate(), None, &[]).expect("nothing is missing"),
        scenario.certificate()
    );
}

#[test]
fn an_invalid_header_has_no_preamble_length() {
    let good = digits().certificate();
    assert_eq!(preamble_bytes(&good[..16]), Some(150));
    let too_long = [&good[..12], &[0, 0, 32, 1]].concat();
    let other = [b"SOMETHIN", &good[8..16]].concat();
    for header in [&too_long[..], &other, &good[..15], b""] {
        assert_eq!(preamble_bytes(header), None, "{header:?}");
    }
}

#[test]
fn the_value_of_a_job_is_put_together_from_its_certificate() {
    let bytes = expressions().certificate();
    let mut reader = CertificateReader::open(&bytes[..], &[]).expect("a good certificate");
    let plan = reader.plan().clone();
    let mut assembler = ResultAssembler::new(&plan);
    let mut value = Vec::new();
    while let Some((_, outcome)) = reader.next_outcome().expect("good outcomes") {
        assembler.push(outcome.as_ref(), &mut value).expect("writing to memory succeeds");
    }
    assembler.finish(&mut value).expect("writing to memory succeeds");
    reader.finish().expect("signed");
    let value = String::from_utf8(value).expect("text");
    assert_eq!(
        value,
        "true\t2 * 2 * 2 * 2 == 16\nfalse\t1 + 1 == 3\ntrue\tfor n in 1..=10: n <= 10\nundecided\t2 ^ 8\n"
    );
}

#[test]
fn trusted_workers_must_make_up_the_quorum_themselves() {
    let bytes = expressions().certificate();
    let found =
        verify(&bytes[..], &[node(2), node(3), coordinator().node_id()]).expect("a quorum is trusted");
    assert!(found.trusted.coordinator && found.trusted.workers);
    assert!(
        found.workers.iter().all(|found_worker| found_worker.trusted == (found_worker.worker != node(1)))
    );
    let found = verify(&bytes[..], &[coordinator().node_id()]).expect("the coordinator is trusted");
    assert!(found.trusted.coordinator && !found.trusted.workers);
    let too_few = verify(&bytes[..], &[node(1), node(2)]);
    assert!(
        matches!(too_few, Err(CertificateFault::Untrusted { index: 1, trusted: 1, quorum: 2 })),
        "{too_few:?}"
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn cosignatures_of_members_are_verified_and_counted() {
    let certificate = |signers: &[u8]| digits().cosigned_certificate(signers);
    for (signers, liars_needed) in [(&[50, 51, 52][..], 3), (&[50, 52], 1), (&[51], 0)] {
        let keys: BTreeSet<NodeId> = signers.iter().copied().map(node).collect();
        let found = check(&certificate(signers)).expect("a good certificate");
        let cosigned = found.cosigned.expect("it has signatures");
        assert_eq!((cosigned.coordinators, cosigned.liars_needed), (3, liars_needed));
        assert_eq!(BTreeSet::from_iter(cosigned.signed), keys);
        verify_in_python(&certificate(signers)).expect("a good certificate");
    }
    // A signer that is not a member, and no signer at all.
    for signers in [&[50, 53][..], &[]] {
        let fault = check(&certificate(signers)).expect_err("the cosignatures are invalid");
        assert!(matches!(fault, CertificateFault::Cosignatures), "{fault}");
        verify_in_python(&certificate(signers)).expect_err("the cosignatures are invalid");
    }
    // A trusted key that only cosigned still counts as a trusted worker, so its ballots are required.
    let untrusted = verify(&certificate(&[50, 51])[..], &[node(50)]);
    assert!(matches!(untrusted, Err(CertificateFault::Untrusted { .. })), "{untrusted:?}");
}

#[test]
fn every_changed_byte_is_noticed() {
    // Change every byte of the short certificates, and every eleventh byte of the long one, which is slower
    // to verify.
    let cosigned = digits().cosigned_certificate(&[50, 52]);
    for (bytes, step) in [(digits().certificate(), 1), (cosigned, 1), (expressions().certificate(), 11)] {
        check(&bytes).expect("a good certificate");
        for offset in (0..bytes.len()).step_by(step) {
            let mut changed = bytes.clone();
            changed[offset] ^= 1 << (offset % 8);
            let fault = check(&changed).err().unwrap_or_else(|| panic!("byte {offset} may be changed"));
            assert!(!fault.to_string().is_empty());
        }
    }
}

#[test]
fn every_changed_bit_near_the_start_or_end_is_noticed() {
    let bytes = digits().certificate();
    for offset in (0..260).chain(bytes.len() - 80..bytes.len()) {
        for bit in 0..8 {
            let mut changed = bytes.clone();
            changed[offset] ^= 1 << bit;
            assert!(check(&changed).is_err(), "bit {bit} of byte {offset} may be changed");
        }
    }
}

#[test]
fn a_truncated_or_extended_certificate_is_refused() {
    let bytes = digits().certificate();
    for length in 0..bytes.len() {
        let fault = check(&bytes[..length]).expect_err("it is cut short");
        assert!(matches!(fault, CertificateFault::CutShort { .. }), "{length}: {fault}");
    }
    let mut longer = bytes;
    longer.push(0);
    assert!(matches!(check(&longer), Err(CertificateFault::Trailing)));
}

/// A reader that records the largest buffer that it was asked to fill.
struct RecordingReader<'b> {
    bytes: &'b [u8],
    largest: usize,
}

impl Read for RecordingReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.largest = self.largest.max(buffer.len());
        self.bytes.read(buffer)
    }
}

#[test]
fn a_false_length_allocates_no_memory() {
    let bytes = expressions().certificate();
    // Overwrite four bytes at every offset, which includes the length prefixes of the preamble and of the
    // following parts.
    for offset in 8..bytes.len().min(2000) {
        for claim in [[0xff; 4], [0, 0x7f, 0xff, 0xff], [0x0f, 0xff, 0xff, 0xff]] {
            let mut absurd = bytes.clone();
            let end = (offset + 4).min(absurd.len());
            absurd[offset..end].copy_from_slice(&claim[..end - offset]);
            let mut reader = RecordingReader { bytes: &absurd, largest: 0 };
            assert!(verify(&mut reader, &[]).is_err());
            assert!(reader.largest <= 4 * bytes.len(), "asked for {} bytes at once", reader.largest);
        }
    }
}

#[test]
fn a_builder_takes_as_many_entries_as_it_announced() {
    let (nodes, entries, head) = digits().ledger();
    let begin =
        |count| CertificateBuilder::begin(Vec::new(), head, count, None).expect("writing to memory succeeds");
    let add = |builder: &mut CertificateBuilder<Vec<u8>>, number: usize| {
        let (position, bytes) = &entries[number];
        builder.entry(*position, bytes.clone(), nodes.roots())
    };
    let mut short = begin(3);
    add(&mut short, 0).expect("a valid entry");
    assert!(matches!(short.finish(&coordinator()), Err(BuildError::Entries { given: 1, announced: 3 })));
    let mut long = begin(1);
    add(&mut long, 0).expect("a valid entry");
    assert!(matches!(add(&mut long, 1), Err(BuildError::Entries { given: 2, announced: 1 })));
    let mut reversed = begin(2);
    add(&mut reversed, 1).expect("a valid entry");
    assert!(matches!(add(&mut reversed, 0), Err(BuildError::Position { .. })));
}
