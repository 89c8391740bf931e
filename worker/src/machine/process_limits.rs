//! Reads the limits that `ulimit` sets for this process and its sandboxes, and names them in messages.

use std::fs;

pub(crate) struct ProcessLimit {
    /// Its line in `/proc/self/limits` has this name after "Max".
    name: &'static str,
    flag: char,
    /// A limit from this value on is usual, and hinders no sandbox.
    ample: u64,
}

pub(crate) const ADDRESS_SPACE: ProcessLimit =
    ProcessLimit { name: "address space", flag: 'v', ample: u64::MAX };
pub(crate) const DATA_SIZE: ProcessLimit = ProcessLimit { name: "data size", flag: 'd', ample: u64::MAX };
const ALL: [ProcessLimit; 6] = [
    ADDRESS_SPACE,
    DATA_SIZE,
    ProcessLimit { name: "file size", flag: 'f', ample: u64::MAX },
    ProcessLimit { name: "cpu time", flag: 't', ample: u64::MAX },
    ProcessLimit { name: "open files", flag: 'n', ample: 1024 },
    ProcessLimit { name: "processes", flag: 'u', ample: 4096 },
];

/// The limits of this process. Only Linux tells them.
#[derive(Debug)]
pub(crate) struct ProcessLimits(String);

impl ProcessLimits {
    pub(crate) fn read() -> Self {
        Self(fs::read_to_string("/proc/self/limits").unwrap_or_default())
    }

    /// Returns the soft limit and its unit, or `None` if there is no limit.
    pub(crate) fn get(&self, limit: &ProcessLimit) -> Option<(u64, &str)> {
        let line = self.0.lines().find_map(|line| line.strip_prefix("Max ")?.strip_prefix(limit.name))?;
        let mut words = line.split_whitespace();
        // Parsing fails for `unlimited`.
        Some((words.next()?.parse().ok()?, words.last()?))
    }

    /// Adds the limits that may have caused a sandbox's failure to its `reason`.
    pub(crate) fn explain(&self, reason: String) -> String {
        let describe = |limit: &ProcessLimit| {
            let amount = match self.get(limit).filter(|(value, _)| *value < limit.ample)? {
                (bytes @ 0..0x10_0000, "bytes") => format!("{bytes} bytes"),
                (bytes, "bytes") => format!("{} MiB", bytes >> 20),
                (seconds, "seconds") => format!("{seconds} s"),
                (count, _) => count.to_string(),
            };
            Some(format!("{} to {amount} (`ulimit -{}`)", limit.name, limit.flag))
        };
        let tight: Vec<String> = ALL.iter().filter_map(describe).collect();
        if tight.is_empty() {
            return reason;
        }
        format!(
            "{reason}; this machine limits {}: if that is the cause, raise the limit in the shell, service or batch job \
             that starts Quorate",
            tight.join(" and ")
        )
    }
}
