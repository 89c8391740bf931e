//! Generates nearly valid inputs by mutating seeds. The RNG is seeded, so an input's index always reproduces
//! it.
//!
//! Random bytes rarely pass a decoder's first check. The mutator therefore damages valid encodings as a
//! faulty peer or disk might: it flips bits, truncates, splices two inputs, inflates lengths, and nests
//! values deeply enough to overflow a recursive parser.

use vote::rng::ScheduleRng;

use crate::INPUT_BYTES_MAX;

/// `MessagePack` headers that declare a maximal length: 2^32 - 1 for strings, bytes, arrays, maps and
/// extensions, and 2^16 - 1 for arrays and strings. The last two entries are frame lengths.
const HUGE_LENGTHS: [&[u8]; 9] = [
    b"\xdb\xff\xff\xff\xff",
    b"\xc6\xff\xff\xff\xff",
    b"\xdd\xff\xff\xff\xff",
    b"\xdf\xff\xff\xff\xff",
    b"\xc9\xff\xff\xff\xff\x01",
    b"\xdc\xff\xff",
    b"\xda\xff\xff",
    b"\x00\x01\x00\x00",
    b"\xff\xff\xff\xff",
];
/// Prefixes that open a nested value: one-element `MessagePack` arrays and maps, and the brackets and prefix
/// operators of TOML, JSON and expressions.
const OPENINGS: [&[u8]; 17] = [
    b"\x91",
    b"\x81\x01",
    b"\xdc\x00\x01",
    b"(",
    b"[",
    b"{",
    b"-",
    b"not ",
    b"sqrt(",
    b"2^",
    b"let x=1:",
    b"let f(n)=",
    b"if(",
    b"sum(k in ",
    b"steps(x=",
    b"a.",
    b"{\"a\":",
];
/// Fragments that are significant to at least one parser.
const DICTIONARY: [&[u8]; 33] = [
    b"for n in 1..=",
    b"find ",
    b", k in 1..n",
    b" if n > 0",
    b"let n = 2: ",
    b"let f(n) = f(n) + f(n): ",
    b"f(n)",
    b"count",
    b"0x",
    b":",
    b"10^30",
    b"99999999999999999999",
    b"1e-9999999999",
    b"!",
    b"^^",
    b" and ",
    b" == ",
    b"pi",
    b"\"\"\"",
    b"'''",
    b"\n[policy]\n",
    b"distinct = [\"formula\"]",
    b"\\u0000",
    b"\xef\xbb\xbf",
    b"\xff\xfe",
    b"#",
    b"\r\n",
    b"=",
    b"quorate1.",
    b"\xcf\xff\xff\xff\xff\xff\xff\xff\xff",
    b"\xd3\x80\x00\x00\x00\x00\x00\x00\x00",
    b"\xc0",
    b"\xcb\x7f\xf8\x00\x00\x00\x00\x00\x00",
];
const NESTING_MAX: u64 = 20_000;

#[derive(Debug)]
pub struct Mutator {
    seeds: Vec<Vec<u8>>,
    rng: ScheduleRng,
}

impl Mutator {
    /// `number` seeds the RNG, so the same `seeds` and `number` always give the same sequence of inputs.
    #[must_use]
    pub fn new(seeds: Vec<Vec<u8>>, number: u64) -> Self {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&number.to_le_bytes());
        Self { seeds, rng: ScheduleRng::new(seed) }
    }

    /// Returns the next input, of at most [`INPUT_BYTES_MAX`] bytes.
    pub fn next_input(&mut self) -> Vec<u8> {
        if self.rng.below(64) == 0 {
            return self.noise();
        }
        let mut input = self.seed();
        for _ in 0..=self.rng.below(4) {
            self.mutate(&mut input);
        }
        input.truncate(INPUT_BYTES_MAX);
        input
    }

    fn seed(&mut self) -> Vec<u8> {
        let number = self.below(self.seeds.len());
        self.seeds.get(number).cloned().unwrap_or_default()
    }

    fn noise(&mut self) -> Vec<u8> {
        let length = self.below(300);
        (0..length).map(|_| self.byte()).collect()
    }

    fn mutate(&mut self, input: &mut Vec<u8>) {
        let (from, to) = self.random_range(input.len());
        match self.rng.below(160) {
            0..40 => self.flip_a_bit(input),
            40..60 => {
                let byte = self.byte();
                if let Some(position) = input.get_mut(from) {
                    *position = byte;
                }
            }
            60..72 => input.truncate(from),
            72..84 => drop(input.drain(from..to)),
            84..96 => {
                let again = input[from..to].to_vec();
                splice(input, to, to, &again);
            }
            96..108 => self.splice_from_seed(input, from, to),
            108..126 => self.write_one_of(input, &HUGE_LENGTHS),
            126..150 => self.write_one_of(input, &DICTIONARY),
            150..158 => self.off_by_one(input),
            158 => self.nest(input, from),
            _ => repeat(input, from, to),
        }
    }

    fn flip_a_bit(&mut self, input: &mut [u8]) {
        let position = self.below(input.len());
        let bit = self.rng.below(8);
        if let Some(byte) = input.get_mut(position) {
            *byte ^= 1 << bit;
        }
    }

    fn splice_from_seed(&mut self, input: &mut Vec<u8>, from: usize, to: usize) {
        let other = self.seed();
        let (first, last) = self.random_range(other.len());
        splice(input, from, to, &other[first..last]);
    }

    /// Inserts one of `words`, or overwrites the input with it.
    fn write_one_of(&mut self, input: &mut Vec<u8>, words: &[&[u8]]) {
        let word = words[self.below(words.len())];
        let position = self.below(input.len() + 1);
        let over = if self.rng.below(2) == 0 { word.len() } else { 0 };
        splice(input, position, position + over, word);
    }

    /// Makes a count or length off by one.
    fn off_by_one(&mut self, input: &mut [u8]) {
        let position = self.below(input.len());
        let difference = if self.rng.below(2) == 0 { 1 } else { 255 };
        if let Some(byte) = input.get_mut(position) {
            *byte = byte.wrapping_add(difference);
        }
    }

    fn nest(&mut self, input: &mut Vec<u8>, position: usize) {
        let opening = OPENINGS[self.below(OPENINGS.len())];
        let depth = self.below(NESTING_MAX.try_into().unwrap_or(usize::MAX));
        splice(input, position, position, &opening.repeat(depth.min(INPUT_BYTES_MAX / opening.len())));
    }

    fn byte(&mut self) -> u8 {
        self.rng.draw().to_le_bytes()[0]
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.rng.below(bound as u64)).unwrap_or(0)
    }

    /// Picks a random subrange of `0..length`, usually a short one.
    fn random_range(&mut self, length: usize) -> (usize, usize) {
        let from = self.below(length);
        let rest = length - from;
        let span = if self.rng.below(4) == 0 { rest } else { rest.min(16) };
        (from, from + self.below(span + 1))
    }
}

/// Replaces `from..to` with `bytes`, clamping the range to the input.
fn splice(input: &mut Vec<u8>, from: usize, to: usize, bytes: &[u8]) {
    let from = from.min(input.len());
    let to = to.clamp(from, input.len());
    drop(input.splice(from..to, bytes.iter().copied()));
}

/// Repeats `from..to` until the input reaches its maximum size.
fn repeat(input: &mut Vec<u8>, from: usize, to: usize) {
    let segment = input[from..to].to_vec();
    if let Some(times) = INPUT_BYTES_MAX.saturating_sub(input.len()).checked_div(segment.len()) {
        splice(input, to, to, &segment.repeat(times));
    }
}
