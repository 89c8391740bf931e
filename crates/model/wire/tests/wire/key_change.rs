//! Tests which changes of a cluster's key count, and how they form a chain.

use wire::{
    codec,
    identity::SecretKey,
    key_change::{KeyChain, KeyChange, KeyChangeFault},
    limits::{GROUP_MEMBERS_MAX, KEY_CHAIN_BYTES_MAX, KEY_CHANGES_MAX},
};

fn key(number: usize) -> SecretKey {
    let mut seed = [0; 32];
    seed[..8].copy_from_slice(&(number as u64).to_le_bytes());
    SecretKey::from_seed(&seed)
}

fn alone(old: usize, new: usize) -> KeyChange {
    KeyChange::new(&key(old), &key(new), [].into())
}

/// Returns the change from key 1 to key 2 in a group whose keys start at 100.
fn in_group(voters: usize, approvals: usize) -> KeyChange {
    let numbers = (100..100 + voters).map(|voter| key(voter).node_id().number()).collect();
    let mut change = KeyChange::new(&key(1), &key(2), numbers);
    change.approvals = (100..100 + approvals).map(|voter| change.succession.approve(&key(voter))).collect();
    change
}

#[test]
fn a_change_needs_more_than_half_of_the_voters() {
    for (voters, needed) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
        assert_eq!(in_group(voters, needed).check(), Ok(()));
        assert_eq!(in_group(voters, needed - 1).check(), Err(KeyChangeFault::NoMajority));
    }
}

#[test]
fn only_a_voter_approves_and_only_the_change_that_it_signed() {
    let moved = KeyChange { approvals: in_group(2, 2).approvals, ..in_group(3, 0) };
    for change in [in_group(3, 4), in_group(0, 1), moved, in_group(GROUP_MEMBERS_MAX + 1, 20)] {
        assert_eq!(change.check(), Err(KeyChangeFault::Signature));
    }
}

#[test]
fn a_chain_leads_forward_without_gaps_or_returns() {
    let mut chain = KeyChain::try_from(vec![alone(1, 2), alone(2, 3)]).expect("a chain");
    assert_eq!(chain.push(alone(2, 4)), Err(KeyChangeFault::Gap));
    assert_eq!(chain.push(alone(3, 1)), Err(KeyChangeFault::Reused));
    assert_eq!(chain.push(alone(3, 3)), Err(KeyChangeFault::Reused));
    for (from, to) in [(1, 3), (2, 3), (3, 3), (4, 4)] {
        assert_eq!(chain.follow(key(from).node_id()), key(to).node_id());
    }
}

#[test]
fn a_chain_with_any_changed_byte_does_not_decode() {
    let bytes = codec::encode(&vec![in_group(3, 2)]);
    let decode = |bytes: &[u8]| codec::decode::<KeyChain>("chain", bytes, KEY_CHAIN_BYTES_MAX);
    decode(&bytes).expect("a chain");
    for offset in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[offset] ^= 1;
        assert!(decode(&changed).is_err(), "byte {offset} may be changed");
    }
}

#[test]
fn the_longest_chain_fits_its_size_limit() {
    let largest = codec::encode(&in_group(GROUP_MEMBERS_MAX, GROUP_MEMBERS_MAX));
    assert!(largest.len() < KEY_CHAIN_BYTES_MAX / KEY_CHANGES_MAX);
    let changes: Vec<_> = (0..KEY_CHANGES_MAX).map(|old| alone(old, old + 1)).collect();
    let mut chain = KeyChain::try_from(changes).expect("a chain");
    assert_eq!(chain.push(alone(KEY_CHANGES_MAX, KEY_CHANGES_MAX + 1)), Err(KeyChangeFault::TooMany));
}
