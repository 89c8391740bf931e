//! Checks that an engine compares versions of answers, and dialects, only in its table `src/choices.rs`.
//!
//! Other code may pass a version on, and may name one as a field or an argument, as known answers do.

use std::collections::BTreeSet;

use syn::{
    BinOp, Expr, ExprBinary, ExprCall, ExprMethodCall, FieldValue, ImplItem, Item, Member, ReturnType, Type,
    spanned::Spanned,
    visit::{self, Visit},
};

use crate::{
    repository,
    rust_source::RustSource,
    violation::{LintViolation, assert_no_violations},
};

const TYPES: [&str; 2] = ["Version", "Dialect"];
/// The files with the methods of those types.
const DEFINITIONS: [&str; 3] = [
    "crates/model/job/src/answers.rs",
    "crates/model/job/src/answers/history.rs",
    "crates/model/expression/src/dialect.rs",
];
/// The names of variables, fields and methods that give a value of those types.
const HOLDERS: [&str; 3] = ["answers", "version", "dialect"];

/// Returns the names of the public methods that ask a version or a dialect a question.
fn questions() -> BTreeSet<String> {
    let mut questions = BTreeSet::new();
    for file in DEFINITIONS {
        for item in syn::parse_file(&repository::page(file)).unwrap().items {
            let Item::Impl(methods) = item else { continue };
            for method in methods.items {
                if let ImplItem::Fn(method) = method
                    && let syn::Visibility::Public(_) = method.vis
                    && let ReturnType::Type(_, result) = &method.sig.output
                    && matches!(&**result, Type::Path(result) if result.path.is_ident("bool"))
                {
                    questions.insert(method.sig.ident.to_string());
                }
            }
        }
    }
    questions
}

struct VersionUses<'q> {
    questions: &'q BTreeSet<String>,
    /// The lines that ask a question, or compare a holder.
    comparing_lines: Vec<usize>,
    /// The line of each path that is a whole field or argument.
    passed_paths: Vec<(usize, String)>,
}

impl VersionUses<'_> {
    fn note_passed(&mut self, value: &Expr) {
        let value = if let Expr::Call(call) = value { &call.func } else { value };
        if let Expr::Path(value) = value {
            let names: Vec<_> = value.path.segments.iter().map(|segment| segment.ident.to_string()).collect();
            self.passed_paths.push((value.span().start().line, names.join("::")));
        }
    }
}

impl Visit<'_> for VersionUses<'_> {
    fn visit_expr_method_call(&mut self, call: &ExprMethodCall) {
        let method = call.method.to_string();
        let is_comparison = ["number", "cmp", "partial_cmp", "min", "max"].contains(&method.as_str());
        if self.questions.contains(&method) || (is_comparison && is_holder(&call.receiver)) {
            self.comparing_lines.push(call.method.span().start().line);
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_binary(&mut self, binary: &ExprBinary) {
        let is_order = matches!(binary.op, BinOp::Lt(_) | BinOp::Le(_) | BinOp::Gt(_) | BinOp::Ge(_));
        if is_order && (is_holder(&binary.left) || is_holder(&binary.right)) {
            self.comparing_lines.push(binary.op.span().start().line);
        }
        visit::visit_expr_binary(self, binary);
    }

    fn visit_expr_call(&mut self, call: &ExprCall) {
        call.args.iter().for_each(|argument| self.note_passed(argument));
        visit::visit_expr_call(self, call);
    }

    fn visit_field_value(&mut self, field: &FieldValue) {
        self.note_passed(&field.expr);
        visit::visit_field_value(self, field);
    }
}

fn is_holder(value: &Expr) -> bool {
    let name = match value {
        Expr::Path(variable) => variable.path.get_ident(),
        Expr::Field(syn::ExprField { member: Member::Named(name), .. }) => Some(name),
        Expr::MethodCall(call) => Some(&call.method),
        Expr::Call(conversion) => return conversion.args.len() == 1 && is_holder(&conversion.args[0]),
        _ => None,
    };
    name.is_some_and(|name| HOLDERS.iter().any(|holder| name == holder))
}

fn comparisons(source: &RustSource, text: &str, questions: &BTreeSet<String>) -> Vec<LintViolation> {
    let mut uses = VersionUses { questions, comparing_lines: Vec::new(), passed_paths: Vec::new() };
    uses.visit_file(&syn::parse_file(text).unwrap());
    let mut lines: BTreeSet<usize> = uses.comparing_lines.into_iter().collect();
    // Any other path into these types is a pattern, an operand, or a token of a macro.
    for mention in &source.mentions {
        let is_of_version = mention.path.rsplit("::").nth(1).is_some_and(|owner| TYPES.contains(&owner));
        let is_question = mention.path.rsplit("::").next().is_some_and(|name| questions.contains(name));
        let is_passed = uses.passed_paths.contains(&(mention.line, mention.path.clone()));
        if is_of_version && (is_question || !is_passed) {
            lines.insert(mention.line);
        }
    }
    let message =
        "this asks for the version; add a named choice to the crate's src/choices.rs, and read that here";
    let lines = lines.into_iter().filter(|line| !source.is_test_line(*line));
    lines.map(|line| LintViolation::new(&source.file, line, message)).collect()
}

#[test]
fn engines_compare_versions_only_in_their_tables() {
    let questions = questions();
    let is_checked = |source: &&RustSource| {
        source.file.starts_with("crates/engines/")
            && !source.is_test
            && !source.file.ends_with("/src/choices.rs")
    };
    let sources = repository::rust_sources().iter().filter(is_checked);
    let found = sources.flat_map(|source| comparisons(source, &repository::page(&source.file), &questions));
    assert_no_violations("versions", found);
}

#[test]
fn every_form_of_a_comparison_is_caught() {
    let questions = questions();
    let is_caught = |body: &str| {
        let text = format!("fn f() {{ {body} }}");
        let source = RustSource::read("crates/engines/a/src/b.rs", &text).unwrap();
        !comparisons(&source, &text, &questions).is_empty()
    };
    for body in [
        "task.answers.has_scans()",
        "tasks.filter(Version::is_first)",
        "version >= Version::Ninth",
        "scan.dialect == expression::Dialect::Basic",
        "matches!(version, Version::First)",
        "match version { Version::Eighth => 1, _ => 2 }",
        "task.answers.number()",
        "u32::from(task.answers) > 8",
        "one.answers < other.answers",
        "use Version::Ninth;",
    ] {
        assert!(is_caught(body), "{body}");
    }
    for body in [
        "RangeTask { answers: Version::Third }",
        "parse(text, Dialect::default())",
        "Choices::of(task.answers).uses_gate",
        "answers.len() < 3",
    ] {
        assert!(!is_caught(body), "{body}");
    }
}
