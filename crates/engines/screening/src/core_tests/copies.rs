//! Tests copies, by the C library and by vector loads and stores.
//!
//! A round copies random data back and forth between two buffers, and sums it at the end. Each pass puts it at another
//! offset, so the copies have many alignments, and one that is skipped leaves wrong bytes behind.

use std::hint::black_box;

use job::drill::PlantedSite;

use super::{
    columns::{COLUMNS, add_rows},
    core_test::{CoreTest, PreparedRound, TestOffer, plain_shape, untested},
    random::RandomWords,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

/// The size of a cache line, and of the widest vector.
const LINE_BYTES: usize = 64;
/// More than a first-level cache holds.
const DATA_BYTES: usize = 64 * 1024;
/// The longest copy of each pass. The C library chooses its method by the length.
const MEMCPY_BYTES_MAX: [usize; 7] = [32, 128, 512, 2_048, 8_192, 32_768, DATA_BYTES];
/// Both numbers of passes are odd, so that a fault in every pass does not cancel.
const VECTOR_PASSES: usize = 15;

/// Copies between slices of the same length. It is unsafe to call on a CPU without its instructions.
type CopyBytes = unsafe fn(&mut [u8], &[u8]);

#[derive(Debug, Clone, Copy)]
struct CopyMethod {
    copy: CopyBytes,
    /// The data is cut into pieces of random lengths up to this, or copied at once.
    piece_bytes_max: Option<usize>,
}

#[derive(Debug)]
struct CopyTest {
    shape: TestShape,
    /// One for each pass.
    methods: Vec<CopyMethod>,
}

struct CopyPass {
    copy: CopyBytes,
    piece_lengths: Vec<usize>,
    /// Where the data goes in the target buffer.
    offset: usize,
}

#[expect(clippy::unnecessary_wraps, reason = "all tests are offered alike")]
pub(super) fn by_memcpy() -> TestOffer {
    let methods = MEMCPY_BYTES_MAX.map(|bytes| CopyMethod { copy: memcpy, piece_bytes_max: Some(bytes) });
    Ok(CopyTest::boxed("copy-memcpy", methods.to_vec()))
}

pub(super) fn by_vectors() -> TestOffer {
    const NAME: &str = "copy-vectors";
    let widths = vector_copies();
    if widths.is_empty() {
        return Err(untested(NAME, "there is no such test for this architecture"));
    }
    let methods = widths.iter().cycle().map(|copy| CopyMethod { copy: *copy, piece_bytes_max: None });
    Ok(CopyTest::boxed(NAME, methods.take(VECTOR_PASSES).collect()))
}

/// The compiler calls the C library, because it does not know the length.
fn memcpy(to: &mut [u8], from: &[u8]) {
    to.copy_from_slice(from);
}

/// Defines a copy in assembly, which the compiler cannot turn into a call of `memcpy`.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
macro_rules! vector_copy {
    ($feature:literal, $class:ident, $bytes:literal, $load:literal, $store:literal) => {{
        #[target_feature(enable = $feature)]
        fn copy(to: &mut [u8], from: &[u8]) {
            for (to, from) in to.as_chunks_mut::<$bytes>().0.iter_mut().zip(from.as_chunks::<$bytes>().0) {
                // SAFETY: the instructions read one chunk and write the other, at any alignment.
                unsafe {
                    std::arch::asm!(
                        $load,
                        $store,
                        from = in(reg) from.as_ptr(),
                        to = in(reg) to.as_mut_ptr(),
                        vector = out($class) _,
                        options(nostack, preserves_flags),
                    );
                }
            }
        }
        copy as CopyBytes
    }};
}

/// Returns a copy for each vector width of this CPU.
fn vector_copies() -> Vec<CopyBytes> {
    let copies: [Option<CopyBytes>; _] = [
        #[cfg(target_arch = "x86_64")]
        Some(vector_copy!("sse2", xmm_reg, 16, "movdqu {vector}, [{from}]", "movdqu [{to}], {vector}")),
        #[cfg(target_arch = "x86_64")]
        arithmetic::cpu::features::has_avx().then_some(vector_copy!(
            "avx",
            ymm_reg,
            32,
            "vmovdqu {vector}, [{from}]",
            "vmovdqu [{to}], {vector}"
        )),
        #[cfg(target_arch = "x86_64")]
        arithmetic::cpu::features::has_avx512_foundation().then_some(vector_copy!(
            "avx512f",
            zmm_reg,
            64,
            "vmovups {vector}, [{from}]",
            "vmovups [{to}], {vector}"
        )),
        #[cfg(target_arch = "aarch64")]
        Some(vector_copy!("neon", vreg, 16, "ldr {vector:q}, [{from}]", "str {vector:q}, [{to}]")),
    ];
    copies.into_iter().flatten().collect()
}

impl CopyTest {
    fn boxed(name: &'static str, methods: Vec<CopyMethod>) -> Box<dyn CoreTest> {
        Box::new(Self { shape: plain_shape(name, methods.len() * DATA_BYTES, "copied bytes"), methods })
    }

    fn passes(&self, random: &mut RandomWords) -> Vec<CopyPass> {
        let mut offsets: Vec<usize> = (0..LINE_BYTES).collect();
        let pass = |method: &CopyMethod| {
            let mut piece_lengths = Vec::new();
            let mut left = DATA_BYTES;
            while left > 0 {
                let length = method.piece_bytes_max.map_or(left, |most| left.min(1 + random.below(most)));
                piece_lengths.push(length);
                left -= length;
            }
            let offset = offsets.swap_remove(random.below(offsets.len()));
            CopyPass { copy: method.copy, piece_lengths, offset }
        };
        self.methods.iter().map(pass).collect()
    }
}

impl ScreeningTest for CopyTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let mut random = RandomWords::for_round(self.shape.name, round);
        let mut sums = vec![0_u64; COLUMNS];
        for column in (0..COLUMNS).cycle().take(DATA_BYTES / 8) {
            sums[column] = sums[column].wrapping_add(random.word());
        }
        Some(sums)
    }
}

impl CoreTest for CopyTest {
    fn site(&self) -> PlantedSite {
        PlantedSite::Memory
    }

    fn prepare(&self, round: RoundSeed) -> PreparedRound {
        let mut random = RandomWords::for_round(self.shape.name, round);
        let data = random.bytes(DATA_BYTES / 8);
        let passes = self.passes(&mut random);
        let mut source = vec![0; DATA_BYTES + LINE_BYTES];
        let mut target = source.clone();
        Box::new(move |mut injector, sums| {
            let mut offset = None;
            for pass in &passes {
                let from = offset.map_or(&data[..], |offset| &source[offset..]);
                let to = &mut target[pass.offset..][..DATA_BYTES];
                let mut at = 0;
                for length in &pass.piece_lengths {
                    // SAFETY: a test has only copies whose instructions the CPU has.
                    unsafe { (pass.copy)(&mut to[at..][..*length], &from[at..][..*length]) };
                    at += length;
                }
                if let Some(injector) = &mut injector {
                    injector.bytes(to, 8);
                }
                std::mem::swap(&mut source, black_box(&mut target));
                offset = Some(pass.offset);
            }
            let copied = &source[offset.unwrap_or(0)..][..DATA_BYTES];
            add_rows(sums, copied.as_chunks().0, u64::from_le_bytes);
        })
    }
}
