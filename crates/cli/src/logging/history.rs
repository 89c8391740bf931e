//! Keeps the log filters of earlier versions working. A log line's target is the path of its module, so a filter
//! that names a module would select nothing after that module has moved.

use tracing_subscriber::filter::LevelFilter;

/// The earlier and the present path of each module that has moved, with its submodules.
const MOVED: &[(&str, &str)] = &[
    ("coordinator::ledger", "ledger"),
    ("coordinator::ledger::database", "ledger::disk::database"),
    ("coordinator::ledger::synced", "ledger::disk::synced"),
    ("program", "cli"),
    ("program", "user_files"),
];

/// The crates that earlier versions had. Filters may still name them.
pub(super) const RETIRED_TARGETS: [&str; 3] = ["program", "raft_log", "chunked_wal"];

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
    fn parse(text: &'f str) -> Option<Self> {
        let (target, rest) = text.split_at(text.find(['[', '=']).unwrap_or(text.len()));
        let (span, level) = rest.split_at(rest.rfind(']').map_or(0, |end| end + 1));
        let is_level = rest.is_empty() && target.parse::<LevelFilter>().is_ok();
        (!target.is_empty() && !is_level).then_some(Self { target, span, level })
    }
}

/// Extends a filter so that it selects each moved module as it would under its earlier path. A directive for the
/// present path takes precedence.
pub(super) fn with_moved_modules(filter: &str) -> String {
    let mut directives: Vec<_> = filter.split(',').filter_map(TargetDirective::parse).collect();
    // Of two directives for one target the later counts, and that must be the more specific one.
    directives.sort_by_key(|directive| directive.target.len());
    let mut extended = Vec::new();
    for (earlier, present) in MOVED {
        for &TargetDirective { target, span, level } in &directives {
            let is_named_anew = |other: &TargetDirective<'_>| {
                other.span == span && present.starts_with(other.target) && !earlier.starts_with(other.target)
            };
            if earlier.starts_with(target) {
                if !directives.iter().any(is_named_anew) {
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
