//! Joins generated code with the templates in `shaders/`, and leaves out the functions that it does not call.

use std::collections::BTreeMap;

use super::{
    history,
    schedule::LaneSchedule,
    steps::counting_code,
    words::{EVALUATE, LOOP_KEYWORDS, SCREEN, identifiers},
};
use crate::shader::{Variant, expand_includes};

const TEMPLATES: [&str; 7] = [
    "//!include shared/word64.wgsl\n//!include shared/montgomery.wgsl\n//!include shared/montgomery32.wgsl\n\
     //!include shared/receipt.wgsl\n",
    include_str!("../../../../../../shaders/scan/division.wgsl"),
    include_str!("../../../../../../shaders/scan/double_division.wgsl"),
    include_str!("../../../../../../shaders/scan/gcd.wgsl"),
    include_str!("../../../../../../shaders/scan/primes.wgsl"),
    history::TEMPLATE,
    include_str!("../../../../../../shaders/scan/kernel.wgsl"),
];
const STRIDED: &str = include_str!("../../../../../../shaders/scan/strided.wgsl");
const REFILLED: &str = include_str!("../../../../../../shaders/scan/refilled.wgsl");
const QUEUED: &str = concat!(
    include_str!("../../../../../../shaders/scan/queue.wgsl"),
    include_str!("../../../../../../shaders/scan/sieve.wgsl"),
    include_str!("../../../../../../shaders/scan/counts.wgsl"),
    include_str!("../../../../../../shaders/scan/windows.wgsl"),
    include_str!("../../../../../../shaders/scan/queued.wgsl"),
);
const ENTRY_POINT: &str = "main";

/// The size of a function once its calls are inlined, as drivers do.
#[derive(Debug, Clone, Copy, Default)]
struct InlinedSize {
    lines: usize,
    loops: usize,
}

#[derive(Debug)]
pub(super) struct LinkedShader {
    pub(super) source: String,
    /// The inlined lines of the functions `evaluate` and `screen`.
    pub(super) lines: usize,
    /// The inlined loops of `evaluate`.
    pub(super) loops: usize,
}

/// A function begins with `fn` in the first column, and ends with a brace there.
pub(super) fn link(generated: &str, schedule: LaneSchedule, variant: Variant) -> LinkedShader {
    let schedule = match schedule {
        LaneSchedule::Strided => STRIDED,
        LaneSchedule::Refilled => REFILLED,
        LaneSchedule::Queued => QUEUED,
    };
    let text = expand_includes(&TEMPLATES.concat(), variant) + schedule + generated;
    let mut functions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    // Each line, with the function that it belongs to.
    let mut lines = Vec::new();
    let mut function = None;
    for line in text.lines().filter(|line| !line.is_empty() && !line.trim_start().starts_with("//")) {
        if let Some(signature) = line.strip_prefix("fn ") {
            function = identifiers(signature).next();
        } else if let Some(name) = function {
            functions.entry(name).or_default().push(line);
        }
        lines.push((function, line));
        function = function.filter(|_| line != "}");
    }
    let mut called = BTreeMap::new();
    measure(ENTRY_POINT, &functions, &mut called);
    let kept =
        lines.into_iter().filter(|(function, _)| function.is_none_or(|name| called.contains_key(name)));
    let counting = counting_code(&functions);
    let [evaluate, screen] = [EVALUATE, SCREEN].map(|name| called.get(name).copied().unwrap_or_default());
    let constants = [
        ("POINT_STEPS", counting.point_steps),
        ("SCREEN_STEPS", counting.screen_steps),
        ("POINT_LOOPS", evaluate.loops),
        ("SCREEN_LOOPS", screen.loops),
    ];
    let mut source = constants.map(|(name, value)| format!("const {name}: u32 = {value}u;\n")).concat();
    for (function, line) in kept {
        match function.and_then(|name| counting.bodies.get(name)) {
            Some(body) if line.starts_with("fn ") => source.extend([line, "\n", body]),
            Some(_) => {}
            None => source.extend([line, "\n"]),
        }
    }
    LinkedShader { source, lines: evaluate.lines + screen.lines, loops: evaluate.loops }
}

/// Returns the size of `name`, which is zero unless it is a function. Records it and all that it calls in `called`.
fn measure<'a>(
    name: &'a str,
    functions: &BTreeMap<&'a str, Vec<&'a str>>,
    called: &mut BTreeMap<&'a str, InlinedSize>,
) -> InlinedSize {
    let Some(body) = functions.get(name) else { return InlinedSize::default() };
    if let Some(size) = called.get(name) {
        return *size;
    }
    let mut size = InlinedSize { lines: body.len() - 1, loops: 0 };
    for word in body.iter().flat_map(|line| identifiers(line)) {
        let inner = measure(word, functions, called);
        size.lines += inner.lines;
        size.loops += inner.loops + usize::from(LOOP_KEYWORDS.contains(&word));
    }
    called.insert(name, size);
    size
}
