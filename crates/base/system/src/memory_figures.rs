//! Defines the figures in which each system describes its memory.

/// The usage of a limited kind of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBound {
    /// The bytes still available.
    pub free: u64,
    /// The bytes that this process uses.
    pub own: u64,
}

/// What the system tells about the machine's memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MachineMemory {
    pub installed_bytes: u64,
    /// What this process can take before the system swaps out or compresses any program's memory.
    pub physical: MemoryBound,
    /// What this process can take at all. macOS gives all installed memory, because it compresses and swaps out what others
    /// use. Windows gives what it can still commit, and fails an allocation beyond that.
    pub allocatable: MemoryBound,
}
