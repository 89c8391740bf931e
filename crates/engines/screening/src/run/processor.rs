//! Gives a screening the cores of a machine, and says which of them it may not use.

use std::{fs, path::Path};

use job::{drill::PlantedFault, screening::UntestedPart};
use wire::topology::CoreTopology;

use crate::{
    core_tests::CoreTester,
    machine::cores,
    traits::{UnitTester, UnitTrouble},
};

/// The cores of a machine.
pub trait ScreenedProcessor: Send + Sync {
    fn model(&self) -> String;

    /// The cores to which a thread can be pinned, ascending. Empty if the system pins no threads.
    fn allowed_cores(&self) -> Vec<u16>;

    fn topology(&self) -> CoreTopology;

    /// The CPU quota in cores, if it is less than the allowed cores could use.
    fn quota(&self) -> Option<f64>;

    /// What the system withholds from this process.
    fn withheld(&self) -> Vec<UntestedPart>;

    /// Pins the calling thread.
    ///
    /// # Errors
    /// [`UnitTrouble`] if the system refuses.
    fn pin_to(&self, core: u16) -> Result<(), UnitTrouble>;

    /// The core on which the calling thread runs.
    fn current_core(&self) -> Option<u16>;

    /// Gives the calling thread the lowest priority, if the system allows it.
    fn lower_priority(&self);

    /// Returns the tester for the core of the calling thread.
    fn tester(&self, planted: Option<PlantedFault>) -> Box<dyn UnitTester>;
}

/// The cores of this machine.
pub struct LocalProcessor;

impl ScreenedProcessor for LocalProcessor {
    fn model(&self) -> String {
        arithmetic::cpu::cpu_name()
    }

    fn allowed_cores(&self) -> Vec<u16> {
        cores::allowed_cores()
    }

    fn topology(&self) -> CoreTopology {
        cores::topology().clone()
    }

    #[expect(clippy::cast_precision_loss, reason = "a count of cores is small")]
    fn quota(&self) -> Option<f64> {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        quota_cores(&groups, Path::new("/sys/fs/cgroup")).filter(|quota| *quota < cores::units().len() as f64)
    }

    fn withheld(&self) -> Vec<UntestedPart> {
        let allowed = cores::allowed_cores();
        let online = cores::listed_cores("online");
        let mut forbidden = online.clone();
        forbidden.retain(|core| !allowed.is_empty() && !allowed.contains(core));
        let mut offline = cores::listed_cores("present");
        offline.retain(|core| !online.is_empty() && !online.contains(core));
        let quota = self.quota().map(|quota| UntestedPart {
            part: "the full load".to_owned(),
            reason: format!("a CPU quota gives this process the time of {quota:.2} cores"),
        });
        let forbidden = untested_cores(&forbidden, "taskset or a cpuset does not allow this process there");
        [forbidden, untested_cores(&offline, "offline"), quota].into_iter().flatten().collect()
    }

    fn pin_to(&self, core: u16) -> Result<(), UnitTrouble> {
        cores::pin_to(core).map_err(|error| UnitTrouble(error.to_string()))
    }

    fn current_core(&self) -> Option<u16> {
        cores::current_core()
    }

    fn lower_priority(&self) {
        if let Err(error) = system::priority::OsThread::current().lower_priority() {
            tracing::debug!("a screening keeps its priority: {error}");
        }
    }

    fn tester(&self, planted: Option<PlantedFault>) -> Box<dyn UnitTester> {
        Box::new(CoreTester::new(planted))
    }
}

/// Names ascending cores, such as `core 3` or `cores 0-3,8`.
pub(super) fn core_list(cores: &[u16]) -> String {
    let range = |run: &[u16]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let ranges: Vec<String> =
        cores.chunk_by(|one, next| one.checked_add(1) == Some(*next)).map(range).collect();
    format!("{} {}", if cores.len() == 1 { "core" } else { "cores" }, ranges.join(","))
}

pub(super) fn untested_cores(cores: &[u16], reason: &str) -> Option<UntestedPart> {
    (!cores.is_empty()).then(|| UntestedPart { part: core_list(cores), reason: reason.to_owned() })
}

/// Returns the tightest CPU quota of the process's cgroups and their ancestors, in cores. `groups` holds the contents
/// of `/proc/self/cgroup`.
fn quota_cores(groups: &str, mount_point: &Path) -> Option<f64> {
    let quota_in = |directory: &Path| {
        let read = |name: &str| fs::read_to_string(directory.join(name)).ok();
        let text = read("cpu.max")
            .or_else(|| Some(read("cpu.cfs_quota_us")? + " " + &read("cpu.cfs_period_us")?))?;
        // Parsing fails for `max` and -1, which mean no quota.
        let mut numbers = text.split_whitespace().map(|number| number.parse::<u32>().ok().map(f64::from));
        Some(numbers.next()?? / numbers.next()??)
    };
    let directories = crate::machine::cgroups::cgroup_directories(groups, mount_point, "cpu");
    directories.iter().filter_map(|directory| quota_in(directory)).min_by(f64::total_cmp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_cores_are_read_and_written_as_the_kernel_does() {
        assert_eq!(cores::parse_cores("0-2,5,8-9\n"), [0, 1, 2, 5, 8, 9]);
        assert!(cores::parse_cores("\n").is_empty());
        assert_eq!(core_list(&[0, 1, 2, 5, 8, 9]), "cores 0-2,5,8-9");
        assert_eq!(core_list(&[7]), "core 7");
    }

    #[test]
    fn the_tightest_quota_of_either_version_of_cgroups_counts() {
        let top = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = top.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write("pod/own/cpu.max", "max 100000\n");
        assert_eq!(quota_cores("0::/pod/own\n", top.path()), None);
        write("pod/cpu.max", "150000 100000\n");
        assert_eq!(quota_cores("0::/pod/own\n", top.path()), Some(1.5));
        write("cpu/old/cpu.cfs_quota_us", "50000\n");
        write("cpu/old/cpu.cfs_period_us", "100000\n");
        assert_eq!(quota_cores("4:cpu,cpuacct:/old\n", top.path()), Some(0.5));
    }
}
