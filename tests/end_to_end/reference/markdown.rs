//! Turns the parts of a help into Markdown.

use super::help::Argument;

/// The width at which paragraphs are wrapped.
const LINE_CHARS_MAX: usize = 120;

/// Ends `text` with a full stop, which clap leaves out, and sets its flags as code.
pub(super) fn sentence(text: &str) -> String {
    format!("{}.", with_flags_as_code(text.trim_end_matches('.')))
}

pub(super) fn with_flags_as_code(text: &str) -> String {
    let mut is_in_code = false;
    let words = text.split(' ').map(|word| {
        let is_flag = !is_in_code && word.starts_with("--");
        is_in_code ^= word.matches('`').count() % 2 == 1;
        let flag = word.trim_end_matches([',', '.', ':', ';']);
        if is_flag { format!("`{flag}`{}", &word[flag.len()..]) } else { word.to_owned() }
    });
    words.collect::<Vec<_>>().join(" ")
}

pub(super) fn paragraph(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut is_in_code = false;
    let is_break = |character| {
        is_in_code ^= character == '`';
        character == ' ' && !is_in_code
    };
    for word in text.split(is_break) {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < LINE_CHARS_MAX => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}

/// Lists names as code: "`a`, `b` and `c`".
pub(super) fn enumeration<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    match &names[..] {
        [earlier @ .., last] if !earlier.is_empty() => format!("{} and {last}", earlier.join(", ")),
        _ => names.concat(),
    }
}

/// Links to the section of a command on the same page.
pub(super) fn link(text: &str, command: &str) -> String {
    format!("[`{text}`](#{})", command.replace(' ', "-"))
}

pub(super) fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let line = |cells: [String; N]| format!("| {} |", cells.map(|cell| cell.replace('|', "\\|")).join(" | "));
    let head = [line(head.map(str::to_owned)), format!("{}|", "|---".repeat(N))];
    head.into_iter().chain(rows.into_iter().map(line)).collect::<Vec<_>>().join("\n")
}

/// Returns the table cell with an argument's meaning and its possible values.
pub(super) fn meaning(argument: &Argument) -> String {
    if argument.values.iter().any(|(_, meaning)| meaning.is_empty()) {
        let values = enumeration(argument.values.iter().map(|(value, _)| value.as_str()));
        return format!("{} The possible values are {values}.", sentence(&argument.meaning));
    }
    let values =
        argument.values.iter().map(|(value, meaning)| format!("<br>`{value}`: {}", sentence(meaning)));
    std::iter::once(sentence(&argument.meaning)).chain(values).collect()
}

/// Returns the table cell with an argument's default. Only a value that can be typed is set as code.
pub(super) fn default(argument: &Argument) -> String {
    match argument.default.as_deref() {
        None => String::new(),
        Some(word @ ("all" | "nowhere" | "random")) => word.to_owned(),
        Some(words) if words.contains(' ') => with_flags_as_code(words),
        Some(value) => format!("`{value}`"),
    }
}

/// Formats the default of an argument that several commands share. Each further default is followed by the first command
/// that has it.
pub(super) fn defaults<'a>(uses: impl IntoIterator<Item = (&'a str, &'a Argument)>) -> String {
    let mut distinct: Vec<(&str, String)> = Vec::new();
    for (command, argument) in uses {
        let default = default(argument);
        if distinct.iter().all(|(_, known)| *known != default) {
            distinct.push((command, default));
        }
    }
    let others = distinct[1..].iter().map(|(command, default)| format!(", or {default} for `{command}`"));
    std::iter::once(distinct[0].1.clone()).chain(others).collect()
}
