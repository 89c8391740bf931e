//! Builds seeds for the messages about generations.

use wire::{
    digest::Digest,
    generation::{ForkNotice, Generation, GenerationClaim, GenerationReport, KeptEntries, KeyHolder},
    merkle::TreeRoot,
};

use super::worker;

/// Returns a report in which every field is set.
pub(super) fn report() -> Box<GenerationReport> {
    let founder = worker(1).node_id();
    let address = "a:1".to_owned();
    let members = vec![KeyHolder { member: founder.number(), address: address.clone(), peer: Some(founder) }];
    let base = TreeRoot { size: 7, root: Digest([1; 32]) };
    let signed =
        Generation { number: 1, founder, began_ms: 9, base, members: members.clone() }.sign(&worker(1));
    let copies = vec![signed.signature];
    let own = GenerationClaim { lineage: vec![signed], addresses: vec![address.clone()], members: vec![2] };
    let kept = Some(KeptEntries { from: 7, count: 3, is_upper_bound: true });
    Box::new(GenerationReport {
        instance: 5,
        address: address.clone(),
        member: Some(2),
        leads: true,
        entries: 10,
        successor: Some(own.clone()),
        own,
        notices: vec![ForkNotice { id: Digest([2; 32]), address, kept, is_acknowledged: false }],
        copies,
        key_holders: members,
    })
}
