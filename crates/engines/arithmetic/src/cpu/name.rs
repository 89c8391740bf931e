//! Determines the CPU name that ballots record as their device.

use std::{env::consts::ARCH, fs, sync::OnceLock};

use wire::limits::NAME_BYTES_MAX;

/// Returns the CPU model if the system reports one, and otherwise the architecture. The name is cached,
/// because every ballot needs it.
pub fn cpu_name() -> String {
    static NAME: OnceLock<String> = OnceLock::new();
    NAME.get_or_init(read_cpu_name).clone()
}

fn read_cpu_name() -> String {
    let model = if cfg!(target_os = "linux") {
        fs::read_to_string("/proc/cpuinfo").ok().and_then(|text| model_name(&text))
    } else {
        system::machine::processor_model().and_then(|name| with_single_spaces(&name))
    };
    let mut name = model.unwrap_or_else(|| ARCH.to_owned());
    name.retain(|character| !character.is_control());
    name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
    name
}

/// Finds the model in the contents of `/proc/cpuinfo`. ARM's kernels give numbers in place of a name.
fn model_name(cpuinfo: &str) -> Option<String> {
    let field = |name: &str| {
        let mut fields = cpuinfo.lines().filter_map(|line| line.split_once(':'));
        with_single_spaces(fields.find(|(key, _)| key.trim() == name)?.1)
    };
    let numbers =
        || Some(format!("{ARCH}, implementer {}, part {}", field("CPU implementer")?, field("CPU part")?));
    field("model name").or_else(numbers)
}

fn with_single_spaces(text: &str) -> Option<String> {
    let name = text.split_whitespace().collect::<Vec<_>>().join(" ");
    (!name.is_empty()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_model_name_is_read_with_single_spaces() {
        let text = "processor\t: 0\nmodel name\t: Some  CPU @ 2 GHz\nflags\t: x\n";
        assert_eq!(model_name(text).as_deref(), Some("Some CPU @ 2 GHz"));
        assert_eq!(model_name("nothing"), None);
        let arm = model_name("CPU implementer\t: 0x41\nCPU part\t: 0xd0c\n");
        assert_eq!(arm, Some(format!("{ARCH}, implementer 0x41, part 0xd0c")));
    }

    #[test]
    fn a_machine_always_has_a_name_within_the_limit() {
        let name = cpu_name();
        assert!(!name.is_empty() && name.len() <= NAME_BYTES_MAX);
    }
}
