//! Parses the placeholders in `arguments`, such as `{line}`, and fills them in. `{{` and `}}` are braces.

use wire::limits::PROGRAM_FILLED_ARGUMENT_BYTES_MAX;

use crate::file::quoted;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placeholder {
    /// The number of the run, counted from 1.
    Run,
    First,
    Last,
    /// The run's line, without its end.
    Line,
    /// The path of the run's input.
    File,
    /// The name of the run's file.
    Name,
}

impl Placeholder {
    const ALL: [Self; 6] = [Self::Run, Self::First, Self::Last, Self::Line, Self::File, Self::Name];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::First => "first",
            Self::Last => "last",
            Self::Line => "line",
            Self::File => "file",
            Self::Name => "name",
        }
    }
}

/// Why arguments cannot be parsed or filled in.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidArguments {
    #[error(
        "`{{{0}}}` is no placeholder; use {{run}}, {{first}}, {{last}}, {{line}}, {{file}} or {{name}}, and write a \
         brace twice to get one"
    )]
    Unknown(String),
    #[error("the argument `{0}` has a brace that belongs to no placeholder; write it twice to get one")]
    LoneBrace(String),
    #[error(
        "the arguments have more than {PROGRAM_FILLED_ARGUMENT_BYTES_MAX} bytes once they are filled in; pass a long \
         input as {{file}}"
    )]
    TooLong,
    #[error("an argument has a NUL character once it is filled in; pass such an input as {{file}}")]
    Nul,
}

#[derive(Debug, Clone, Copy)]
enum ArgumentPart<'a> {
    Text(&'a str),
    Placeholder(Placeholder),
}

/// The arguments of a job, split at their placeholders.
#[derive(Debug)]
pub(super) struct ArgumentTemplate<'a>(Vec<Vec<ArgumentPart<'a>>>);

impl<'a> ArgumentTemplate<'a> {
    /// Without `has_placeholders`, braces are ordinary characters.
    pub(super) fn parse(arguments: &'a [String], has_placeholders: bool) -> Result<Self, InvalidArguments> {
        let split = |argument: &'a String| {
            if has_placeholders { parts_of(argument) } else { Ok(vec![ArgumentPart::Text(argument)]) }
        };
        arguments.iter().map(split).collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn placeholders(&self) -> impl Iterator<Item = Placeholder> {
        self.0.iter().flatten().filter_map(|part| match part {
            ArgumentPart::Text(_) => None,
            ArgumentPart::Placeholder(placeholder) => Some(*placeholder),
        })
    }

    pub(super) fn uses_any(&self, wanted: &[Placeholder]) -> bool {
        self.placeholders().any(|placeholder| wanted.contains(&placeholder))
    }

    pub(super) fn fill(
        &self,
        value_of: impl Fn(Placeholder) -> String,
    ) -> Result<Vec<String>, InvalidArguments> {
        let mut left = PROGRAM_FILLED_ARGUMENT_BYTES_MAX;
        let mut arguments = Vec::new();
        for parts in &self.0 {
            let mut argument = String::new();
            for part in parts {
                let text = match part {
                    ArgumentPart::Text(text) => (*text).to_owned(),
                    ArgumentPart::Placeholder(placeholder) => value_of(*placeholder),
                };
                left = left.checked_sub(text.len()).ok_or(InvalidArguments::TooLong)?;
                argument.push_str(&text);
            }
            if argument.contains('\0') {
                return Err(InvalidArguments::Nul);
            }
            arguments.push(argument);
        }
        Ok(arguments)
    }
}

fn parts_of(argument: &str) -> Result<Vec<ArgumentPart<'_>>, InvalidArguments> {
    let mut parts = Vec::new();
    let mut rest = argument;
    while let Some(brace) = rest.find(['{', '}']) {
        parts.push(ArgumentPart::Text(&rest[..brace]));
        rest = &rest[brace..];
        if rest.starts_with("{{") || rest.starts_with("}}") {
            parts.push(ArgumentPart::Text(&rest[..1]));
            rest = &rest[2..];
            continue;
        }
        let enclosed = rest.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let (name, after) = enclosed.ok_or_else(|| InvalidArguments::LoneBrace(quoted(argument)))?;
        let known = Placeholder::ALL.into_iter().find(|placeholder| placeholder.name() == name);
        parts.push(ArgumentPart::Placeholder(known.ok_or_else(|| InvalidArguments::Unknown(quoted(name)))?));
        rest = after;
    }
    parts.push(ArgumentPart::Text(rest));
    Ok(parts)
}
