//! Defines the violations that the repository lints report, and the list of granted exceptions.

use std::fmt;

/// One violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LintViolation {
    /// A file of the repository, with `/` separators, or the name of a package.
    pub(crate) location: String,
    /// The 1-based line, or 0 for the whole file or package.
    pub(crate) line: usize,
    /// What is wrong, and how to fix it.
    pub(crate) message: String,
}

impl LintViolation {
    pub(crate) fn new(location: impl Into<String>, line: usize, message: impl Into<String>) -> Self {
        Self { location: location.into(), line, message: message.into() }
    }
}

impl fmt::Display for LintViolation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(formatter, "{}: {}", self.location, self.message),
            line => write!(formatter, "{}:{line}: {}", self.location, self.message),
        }
    }
}

/// A file or package that is deliberately exempt from a rule.
pub(crate) struct Exception {
    /// The name that the rule's test passes to [`assert_no_violations`].
    pub(crate) rule: &'static str,
    pub(crate) location: &'static str,
    /// Why the exception is needed. It is shown when the exception becomes unused.
    pub(crate) reason: &'static str,
}

/// The granted exceptions. Keep this list short: most violations should be fixed instead.
pub(crate) const EXCEPTIONS: &[Exception] = &[
    Exception {
        rule: "kinds",
        location: "coordinator/src/arguments.rs",
        reason: "the flags of `coordinator verify FILE` are the keys of a claim",
    },
    Exception {
        rule: "kinds",
        location: "coordinator/src/commands/verify.rs",
        reason: "`coordinator verify FILE` writes a claim's job from those flags",
    },
    Exception {
        rule: "kinds",
        location: "coordinator/src/commands/screen/series.rs",
        reason: "`coordinator screen` writes a screening's job from its flags",
    },
    Exception {
        rule: "sleep",
        location: "crates/base/system/tests/system/children.rs",
        reason: "a child plays a stuck process, which its test kills",
    },
];

/// Fails the test if a violation has no exception for `rule`, or if an exception is unused.
pub(crate) fn assert_no_violations(rule: &'static str, violations: impl IntoIterator<Item = LintViolation>) {
    let violations: Vec<LintViolation> = violations.into_iter().collect();
    if let Err(report) = check_rule(rule, &violations, EXCEPTIONS) {
        panic!("{report}");
    }
}

fn check_rule(rule: &str, violations: &[LintViolation], exceptions: &[Exception]) -> Result<(), String> {
    let granted: Vec<&Exception> = exceptions.iter().filter(|exception| exception.rule == rule).collect();
    let mut lines: Vec<String> = granted
        .iter()
        .filter(|exception| !violations.iter().any(|violation| violation.location == exception.location))
        .map(|exception| {
            let Exception { location, reason, .. } = exception;
            format!("{location}: this exception is unused; remove it from EXCEPTIONS ({reason})")
        })
        .collect();
    lines.extend(
        violations
            .iter()
            .filter(|violation| !granted.iter().any(|exception| exception.location == violation.location))
            .map(ToString::to_string),
    );
    if lines.is_empty() {
        Ok(())
    } else {
        Err(format!("{rule}: {} found\n  {}", lines.len(), lines.join("\n  ")))
    }
}

#[test]
fn a_violation_fails_its_rule_unless_an_exception_names_its_location() {
    let violation = || vec![LintViolation::new("a.rs", 3, "shorten it")];
    let exception = |rule, location| [Exception { rule, location, reason: "generated" }];
    assert_eq!(check_rule("length", &violation(), &[]).unwrap_err(), "length: 1 found\n  a.rs:3: shorten it");
    assert!(check_rule("length", &violation(), &exception("length", "a.rs")).is_ok());
    assert!(check_rule("length", &violation(), &exception("length", "b.rs")).is_err());
    assert!(check_rule("length", &violation(), &exception("purity", "a.rs")).is_err());
}

#[test]
fn an_unused_exception_fails() {
    let exceptions = [Exception { rule: "length", location: "a.rs", reason: "generated" }];
    assert!(
        check_rule("length", &[], &exceptions).unwrap_err().contains("remove it from EXCEPTIONS (generated)")
    );
    assert!(check_rule("purity", &[], &exceptions).is_ok());
}
