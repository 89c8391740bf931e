//! Keeps the log filters of earlier versions working. A log line's target is the path of its module, so a filter
//! that names a module would select nothing after that module has moved.

use tracing_subscriber::filter::LevelFilter;

/// The earlier and the present path of each module that has moved, with its submodules.
const MOVED: &[(&str, &str)] = &[
    ("coordinator::group::peer_service", "coordinator::group::member_service"),
    ("coordinator::ledger", "ledger"),
    ("coordinator::ledger::applied", "ledger::state_snapshot"),
    ("coordinator::ledger::database", "ledger::disk::database"),
    ("coordinator::ledger::synced", "ledger::disk::synced"),
    ("program", "cli"),
    ("program", "user_files"),
    ("worker::checkpoints", "worker::state::checkpoints"),
    ("worker::known_coordinator", "worker::link::known_coordinator"),
    ("worker::peers", "worker::pieces::sharing"),
    ("worker::screening::processor", "screening::run::processor"),
];

/// The modules that earlier versions had, and into which others have moved. A filter that names one does not select
/// those others.
const ENLARGED: [&str; 2] = ["worker::link", "worker::pieces"];

/// The crates that earlier versions had. Filters may still name them.
pub(super) const RETIRED_TARGETS: [&str; 3] = ["program", "raft_log", "chunked_wal"];

fn is_level(item: &str) -> bool {
    !item.is_empty() && item.parse::<LevelFilter>().is_ok()
}

/// One item of a filter that names a target.
#[derive(Clone, Copy)]
struct TargetDirective<'f> {
    target: &'f str,
    /// The span selector, if there is one.
    span: &'f str,
    /// The level with its `=`, if there is one.
    level: &'f str,
}

impl<'f> TargetDirective<'f> {
    /// Returns whether this directive selects a module only since it has moved.
    fn selects_anew(&self, earlier: &str, present: &str) -> bool {
        present.starts_with(self.target) && !earlier.starts_with(self.target)
    }

    fn names_enlarged_module(&self) -> bool {
        ENLARGED.iter().any(|module| module.starts_with(self.target))
    }
    fn parse(text: &'f str) -> Option<Self> {
        let (target, rest) = text.split_at(text.find(['[', '=']).unwrap_or(text.len()));
        let (span, level) = rest.split_at(rest.rfind(']').map_or(0, |end| end + 1));
        (!target.is_empty() && !is_level(text)).then_some(Self { target, span, level })
    }
}

/// Extends a filter so that it selects each moved module as it would under its earlier path. A directive for the
/// present path takes precedence.
pub(super) fn with_moved_modules(filter: &str) -> String {
    // This module has had two earlier paths.
    let filter = &filter.replace("worker::pieces::peers", "worker::pieces::sharing");
    let mut directives: Vec<_> = filter.split(',').filter_map(TargetDirective::parse).collect();
    // Of two directives for one target the later counts, and that must be the more specific one.
    directives.sort_by_key(|directive| directive.target.len());
    let default_level = filter.rsplit(',').find(|item| is_level(item)).unwrap_or("off");
    let mut extended = Vec::new();
    for (earlier, present) in MOVED {
        if directives
            .iter()
            .any(|other| other.selects_anew(earlier, present) && other.names_enlarged_module())
        {
            extended.push(format!("{present}={default_level}"));
        }
    }
    for &TargetDirective { target, span, level } in &directives {
        for (earlier, present) in MOVED {
            let names_present_path = |other: &TargetDirective<'_>| {
                other.span == span && other.selects_anew(earlier, present) && !other.names_enlarged_module()
            };
            if earlier.starts_with(target) {
                if !directives.iter().any(names_present_path) {
                    extended.push(format!("{present}{span}{level}"));
                }
            } else if let Some(submodule) = target.strip_prefix(earlier) {
                extended.push(format!("{present}{submodule}{span}{level}"));
            }
        }
    }
    extended.push(filter.to_owned());
    extended.join(",")
}
