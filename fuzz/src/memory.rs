//! Bounds the peak memory that a target may use: a fixed amount plus an amount per input byte.
//!
//! The bound never depends on lengths that the input declares. Serde preallocates up to 1 MiB for a declared
//! list (`serde_core::private::size_hint::cautious`), so each level of nested lists adds that amount. All
//! other memory is proportional to the input: a full list doubles its capacity, and both buffers exist during
//! the move.

use expression::{LogicFormula, PostfixStep};
use job::digits::graph::GraphNode;

/// Allows `fixed_bytes`, plus `bytes_per_byte` for each byte of input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBound {
    pub fixed_bytes: usize,
    pub bytes_per_byte: usize,
}

/// The most that serde preallocates for a declared length.
const PREALLOCATION_BYTES: usize = 1 << 20;
/// The deepest nesting of lists in any message: a verdict has a list of ballot pairs, and each ballot has a
/// list of path digests.
const LIST_DEPTH_MAX: usize = 3;
/// A growing list briefly holds its old buffer and a new one of twice the size.
const GROWTH: usize = 3;
/// The worst case per input byte: an empty string takes one byte on the wire and a `String` in memory.
const ELEMENT_BYTES: usize = size_of::<String>();
/// The most nodes that the graph of a closed form may have.
const GRAPH_NODES_MAX: usize = 16_384;
/// For buffers, error messages and the like.
const SLACK_BYTES: usize = 256 * 1024;

impl MemoryBound {
    /// For decoding `MessagePack`.
    pub(crate) const MESSAGE_PACK: Self = Self {
        fixed_bytes: LIST_DEPTH_MAX * PREALLOCATION_BYTES + SLACK_BYTES,
        bytes_per_byte: GROWTH * ELEMENT_BYTES + GROWTH,
    };

    /// For parsing an expression. Each byte yields at most one step and one formula.
    pub(crate) const EXPRESSION: Self = Self {
        fixed_bytes: SLACK_BYTES,
        bytes_per_byte: GROWTH * (size_of::<PostfixStep>() + size_of::<LogicFormula>()),
    };

    /// For parsing a closed form, which has a graph for each of two formulas. A short sum can fill a graph.
    pub(crate) const CLOSED_FORM: Self = Self::EXPRESSION
        .and(Self { fixed_bytes: 2 * GROWTH * GRAPH_NODES_MAX * size_of::<GraphNode>(), bytes_per_byte: 0 });

    /// For parsing TOML. In the worst case, the parser collects one error per byte.
    pub(crate) const TOML: Self = Self { fixed_bytes: SLACK_BYTES, bytes_per_byte: 1024 };

    /// For text that is converted lossily to UTF-8, quoted and written again. Each byte may become three, in
    /// several growing buffers.
    pub(crate) const TEXT: Self = Self { fixed_bytes: SLACK_BYTES, bytes_per_byte: 16 * GROWTH };

    /// For reading a file of digits, which gzip may make much longer than the input. The window of 2 MiB, its
    /// conversion from UTF-16, and the digits taken from it each grow in a list.
    pub(crate) const DIGIT_WINDOW: Self = Self { fixed_bytes: 3 * GROWTH * (2 << 20), bytes_per_byte: 0 };

    /// For the list of the numbers in a file of digits. The reader refuses more than 20,000, and each takes about 512 bytes.
    pub(crate) const FOUND_NUMBERS: Self = Self { fixed_bytes: GROWTH * 20_000 * 512, bytes_per_byte: 0 };

    /// For unpacking an archive, and packing its files as a piece. Deflate makes up to 1032 bytes of one.
    pub(crate) const DEFLATE: Self = Self { fixed_bytes: 8 << 20, bytes_per_byte: 3 * 1032 / 2 };

    /// For building a Merkle tree. An empty part takes three bytes of input, and yields one leaf and two
    /// nodes.
    pub(crate) const TREE: Self =
        Self { fixed_bytes: SLACK_BYTES, bytes_per_byte: GROWTH * (size_of::<Vec<u8>>() + 2 * 32) / 3 + 16 };

    /// For the host calls of a run with one MiB of scratch files, which grow in lists. Four bytes of input can create a
    /// folder.
    pub(crate) const HOST_CALLS: Self =
        Self { fixed_bytes: (GROWTH << 20) + SLACK_BYTES, bytes_per_byte: 256 };

    #[must_use]
    pub fn bytes_max(&self, input_bytes: usize) -> usize {
        self.fixed_bytes + self.bytes_per_byte * input_bytes
    }

    /// The sum of both bounds.
    pub(crate) const fn and(self, other: Self) -> Self {
        Self {
            fixed_bytes: self.fixed_bytes + other.fixed_bytes,
            bytes_per_byte: self.bytes_per_byte + other.bytes_per_byte,
        }
    }
}
