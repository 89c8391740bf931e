//! Classifies a line at planning time: checks its syntax, and finds out whether the cluster shares it.
//!
//! A syntax error is an error in the job file. An expression that exceeds the length or depth limit, or has a
//! type error, is sent to the workers like any other. They all refuse it identically, and the refusal is
//! voted on. If the line uses definitions, these are errors in the job file too, because a refusal would count its
//! bytes from the first definition.

use std::sync::Arc;

use expression::{
    CompletedLine, ErrorKind, ParseError, ScanSource, Statement, is_integer_expression, needs_later_dialect,
    parse_basic, parse_scan,
};
use wire::limits::{QUICK_EXPRESSION_BYTES_MAX, TASK_BYTES_MAX};

use super::{
    fault::ExpressionsFault,
    history::RangeLine,
    scan_cut::{LinePlace, ScanSharing},
    shared_line::{PlanRules, SharedLine},
};

/// An upper bound on the encoding overhead of a task with one expression.
const TASK_FRAME_BYTES: usize = 1024;

/// How a line is assigned to tasks.
#[derive(Debug, Clone)]
pub(super) enum ExpressionClass {
    /// It shares a batch with adjacent expressions.
    Batched,
    /// It shares a batch, whose outcome may request a scan for it.
    Requesting,
    /// It shares a batch, whose outcome requests its long scan.
    Measured { has_kernel: bool },
    /// It shares a batch, and is refused there. The newest version of answers would take it.
    OfLaterVersion,
    /// It has tasks of its own.
    Shared(Arc<dyn SharedLine>),
}

/// An error, and its byte offset in the line.
pub(super) type LineFault = (usize, ExpressionsFault);

/// Returns whether evaluating `text` takes no longer than parsing it. Such an expression is short and has
/// only numbers, operators and parentheses, without powers, factorials or names. Its values are no longer
/// than its text.
pub(super) fn is_quick(text: &str) -> bool {
    // The range from `(` to `>` covers parentheses, digits, `* + - . / < = >`, and symbols that are valid
    // only together with a name.
    let is_plain = |byte: &u8| matches!(byte, b' ' | b'%' | b'('..=b'>');
    text.len() <= QUICK_EXPRESSION_BYTES_MAX && text.as_bytes().iter().all(is_plain)
}

/// Returns whether `text` has the word `in`. Only such a line may request a scan.
pub(super) fn has_header(text: &str) -> bool {
    let bytes = text.as_bytes();
    let is_in_word = |at: Option<usize>| {
        at.and_then(|at| bytes.get(at)).is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_')
    };
    memchr::memchr_iter(b'i', bytes).any(|at| {
        bytes.get(at + 1) == Some(&b'n') && !is_in_word(at.checked_sub(1)) && !is_in_word(Some(at + 2))
    })
}

/// Returns whether `text` searches a range without an end. Most lines need not be parsed for that.
pub(super) fn is_endless(text: &str) -> bool {
    let lacks_end =
        |rest: &str| [":", ",", "if", "with"].iter().any(|next| rest.trim_start().starts_with(next));
    text.split("..").skip(1).any(lacks_end)
        && ScanSource::parse(text).is_ok_and(|source| source.has_endless_search())
}

/// Renders the expression with the error marked, for display under the message.
pub(super) fn excerpt(error: &ParseError, text: &str) -> String {
    // Skip the first line, which repeats the message, and the second, which is the empty top of the frame.
    error.render(text).lines().skip(2).collect::<Vec<_>>().join("\n")
}

/// Turns an error in the line `written` into an error of the job.
pub(super) fn syntax_fault(error: ParseError, written: &str) -> LineFault {
    let excerpt = excerpt(&error, written);
    (error.span.start, ExpressionsFault::Syntax { message: error.message, excerpt })
}

/// Parses and classifies one line.
pub(super) fn classify(
    line: &CompletedLine<'_>,
    rules: PlanRules,
    place: LinePlace,
) -> Result<ExpressionClass, LineFault> {
    let text = &*line.statement;
    if text.len() > TASK_BYTES_MAX - TASK_FRAME_BYTES {
        return Err((0, ExpressionsFault::ExpressionTooLong { bytes: text.len() }));
    }
    if is_integer_expression(text) {
        return Ok(ExpressionClass::Batched);
    }
    let classified = if rules.answers.has_scans() {
        parse_scan(text, rules.answers.dialect()).map(|scan| match scan {
            Some(scan) => Ok(match ScanSharing::of(text, scan, rules, place)? {
                ScanSharing::Cut(cut) => shared(cut),
                ScanSharing::Measured { has_kernel } => ExpressionClass::Measured { has_kernel },
                ScanSharing::Batched => ExpressionClass::Batched,
            }),
            None => Ok(ExpressionClass::Batched),
        })
    } else {
        parse_basic(text).map(|statement| match statement {
            Statement::Range(range) => RangeLine::new(text, range, rules).map(shared),
            _ => Ok(ExpressionClass::Batched),
        })
    };
    match classified {
        Ok(Ok(ExpressionClass::Batched)) if rules.answers.has_searches() && has_header(text) => {
            Ok(ExpressionClass::Requesting)
        }
        Ok(class) => class.map_err(|fault| (0, fault)),
        Err(error) if error.kind == ErrorKind::Syntax || line.line_start > 0 => {
            let span = line.offset_in_line(error.span.start)..line.offset_in_line(error.span.end);
            Err(syntax_fault(ParseError { span, ..error }, &text[line.line_start..]))
        }
        Err(_) if needs_later_dialect(text, rules.answers.dialect()) => Ok(ExpressionClass::OfLaterVersion),
        Err(_) => Ok(ExpressionClass::Batched),
    }
}

fn shared(line: impl SharedLine + 'static) -> ExpressionClass {
    ExpressionClass::Shared(Arc::new(line))
}
