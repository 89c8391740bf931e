//! Tests BLAKE3, which uses the vector units' integer additions, rotations and shuffles.
//!
//! A round hashes messages of several lengths, each with the digest before it as its key. Its words are the digests.

use std::array;

use blake3::{BLOCK_LEN, CHUNK_LEN, KEY_LEN};
use job::drill::PlantedSite;

use super::{
    core_test::{CoreTest, PreparedRound, TestOffer, plain_shape},
    random::RandomWords,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

const NAME: &str = "hash-blake3";
/// The library hashes as many chunks at once as a vector has lanes, so these lengths reach each of its widths.
const MESSAGE_CHUNKS: [usize; 9] = [1, 2, 4, 8, 16, 32, 32, 32, 32];
const CHUNKS_MAX: usize = 32;

#[derive(Debug)]
struct HashTest(TestShape);

#[expect(clippy::unnecessary_wraps, reason = "all tests are offered alike")]
pub(super) fn offer() -> TestOffer {
    Ok(Box::new(HashTest(plain_shape(
        NAME,
        CHUNK_LEN * MESSAGE_CHUNKS.iter().sum::<usize>(),
        "hashed bytes",
    ))))
}

/// Each message is a beginning of this text.
fn text(round: RoundSeed) -> Vec<u8> {
    RandomWords::for_round(NAME, round).bytes(CHUNKS_MAX * CHUNK_LEN / 8)
}

impl ScreeningTest for HashTest {
    fn shape(&self) -> &TestShape {
        &self.0
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let text = text(round);
        let mut key = [0; 8];
        let mut words = Vec::new();
        for chunks in MESSAGE_CHUNKS {
            key = subtree(&key, &text[..chunks * CHUNK_LEN], 0, ROOT);
            words.extend(key.chunks(2).map(|halves| u64::from(halves[1]) << 32 | u64::from(halves[0])));
        }
        Some(words)
    }
}

impl CoreTest for HashTest {
    fn site(&self) -> PlantedSite {
        PlantedSite::Integers
    }

    fn prepare(&self, round: RoundSeed) -> PreparedRound {
        let text = text(round);
        Box::new(move |mut injector, words| {
            let mut key = [0; KEY_LEN];
            for chunks in MESSAGE_CHUNKS {
                let message = &text[..chunks * CHUNK_LEN];
                key = blake3::keyed_hash(&key, message).into();
                if let Some(injector) = &mut injector {
                    injector.bytes(&mut key, message.len() / (KEY_LEN / 8));
                }
                words.extend(key.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)));
            }
        })
    }
}

// The reference follows sections 2.1 to 2.5 of BLAKE3's specification.
const CHUNK_START: u32 = 1;
const CHUNK_END: u32 = 2;
const PARENT: u32 = 4;
const ROOT: u32 = 8;
const KEYED_HASH: u32 = 16;
const INITIAL_WORDS: [u32; 4] = [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a];
const PERMUTATION: [usize; 16] = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
/// The columns of the state, and then its diagonals.
const QUARTERS: [[usize; 4]; 8] = [
    [0, 4, 8, 12],
    [1, 5, 9, 13],
    [2, 6, 10, 14],
    [3, 7, 11, 15],
    [0, 5, 10, 15],
    [1, 6, 11, 12],
    [2, 7, 8, 13],
    [3, 4, 9, 14],
];

/// Returns the chaining value of whole chunks, whose number is a power of two.
fn subtree(key: &[u32; 8], message: &[u8], first_chunk: usize, root_flag: u32) -> [u32; 8] {
    if message.len() > CHUNK_LEN {
        let (left, right) = message.split_at(message.len() / 2);
        let children = [
            subtree(key, left, first_chunk, 0),
            subtree(key, right, first_chunk + left.len() / CHUNK_LEN, 0),
        ];
        return compress(key, array::from_fn(|index| children[index / 8][index % 8]), 0, PARENT | root_flag);
    }
    let mut value = *key;
    for (index, block) in message.chunks(BLOCK_LEN).enumerate() {
        let start = if index == 0 { CHUNK_START } else { 0 };
        let end = if index == CHUNK_LEN / BLOCK_LEN - 1 { CHUNK_END | root_flag } else { 0 };
        let block = array::from_fn(|word| u32::from_le_bytes(block.as_chunks().0[word]));
        value = compress(&value, block, first_chunk, start | end);
    }
    value
}

#[expect(clippy::cast_possible_truncation, reason = "chunks are few, and blocks short")]
fn compress(value: &[u32; 8], mut block: [u32; 16], chunk: usize, flags: u32) -> [u32; 8] {
    let mut state = [0; 16];
    state[..8].copy_from_slice(value);
    state[8..12].copy_from_slice(&INITIAL_WORDS);
    state[12..].copy_from_slice(&[chunk as u32, 0, BLOCK_LEN as u32, flags | KEYED_HASH]);
    for _ in 0..7 {
        for (index, [a, b, c, d]) in QUARTERS.into_iter().enumerate() {
            for (half, [first, second]) in [[16, 12], [8, 7]].into_iter().enumerate() {
                state[a] = state[a].wrapping_add(state[b]).wrapping_add(block[2 * index + half]);
                state[d] = (state[d] ^ state[a]).rotate_right(first);
                state[c] = state[c].wrapping_add(state[d]);
                state[b] = (state[b] ^ state[c]).rotate_right(second);
            }
        }
        block = PERMUTATION.map(|index| block[index]);
    }
    array::from_fn(|index| state[index] ^ state[index + 8])
}
