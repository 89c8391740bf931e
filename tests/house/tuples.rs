//! Checks that a line does one thing: few assignments are tuples, and no function hides several parameters in one.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::{
    spanned::Spanned,
    visit::{self, Visit},
};

use crate::{
    repository,
    violation::{LintViolation, assert_no_violations},
};

/// The tuple assignments that the whole repository may have, for values that belong together.
const TUPLE_ASSIGNMENTS_MAX: usize = 80;

/// The tuples of one file, by line.
#[derive(Default)]
struct TupleLines {
    /// Assignments of a tuple expression to a tuple pattern, as in `let (a, b) = (x, y);`.
    assignments: Vec<usize>,
    /// Parameters of functions that are tuple patterns. Those of closures do not count.
    parameters: Vec<usize>,
}

impl TupleLines {
    fn read(text: &str) -> Result<Self, syn::Error> {
        let mut lines = Self::default();
        // Parsing is slow, and rustfmt leaves one of these after every tuple pattern that counts.
        if [") = (", ") =\n", "): "].iter().any(|mark| text.contains(mark)) {
            lines.visit_file(&syn::parse_file(text)?);
        }
        Ok(lines)
    }

    /// Visits the blocks among the arguments of a macro, such as the tests within `proptest!`.
    fn visit_blocks_in(&mut self, tokens: TokenStream) {
        for tree in tokens {
            let TokenTree::Group(group) = &tree else { continue };
            let is_braced = group.delimiter() == Delimiter::Brace;
            match is_braced.then(|| syn::parse2::<syn::Block>(tree.clone().into())) {
                Some(Ok(block)) => self.visit_block(&block),
                _ => self.visit_blocks_in(group.stream()),
            }
        }
    }
}

fn is_tuple_pattern(pattern: &syn::Pat) -> bool {
    match pattern {
        syn::Pat::Tuple(tuple) => tuple.elems.len() > 1,
        syn::Pat::Type(typed) => is_tuple_pattern(&typed.pat),
        syn::Pat::Reference(reference) => is_tuple_pattern(&reference.pat),
        _ => false,
    }
}

fn is_tuple(expression: &syn::Expr) -> bool {
    matches!(expression, syn::Expr::Tuple(tuple) if tuple.elems.len() > 1)
}

impl<'ast> Visit<'ast> for TupleLines {
    fn visit_local(&mut self, local: &'ast syn::Local) {
        // With `else`, the statement is a test of several values, like `match`.
        let assigns_tuple =
            local.init.as_ref().is_some_and(|init| is_tuple(&init.expr) && init.diverge.is_none());
        if assigns_tuple && is_tuple_pattern(&local.pat) {
            self.assignments.push(local.let_token.span.start().line);
        }
        visit::visit_local(self, local);
    }

    fn visit_expr_assign(&mut self, assignment: &'ast syn::ExprAssign) {
        if is_tuple(&assignment.left) && is_tuple(&assignment.right) {
            self.assignments.push(assignment.left.span().start().line);
        }
        visit::visit_expr_assign(self, assignment);
    }

    fn visit_fn_arg(&mut self, parameter: &'ast syn::FnArg) {
        if let syn::FnArg::Typed(typed) = parameter
            && is_tuple_pattern(&typed.pat)
        {
            self.parameters.push(typed.pat.span().start().line);
        }
    }

    fn visit_macro(&mut self, call: &'ast syn::Macro) {
        self.visit_blocks_in(call.tokens.clone());
    }
}

/// Reports every tuple parameter, and every tuple assignment if there are more than `assignments_max`.
fn tuple_violations(files: &[(String, TupleLines)], assignments_max: usize) -> Vec<LintViolation> {
    let count: usize = files.iter().map(|(_, lines)| lines.assignments.len()).sum();
    let of_parameter =
        "this parameter is a tuple; make its values separate parameters, or a struct with names";
    let of_assignment = format!(
        "this is one of {count} tuple assignments, and the limit is {assignments_max}; give each value a line of its \
         own, unless they belong together like a quotient and its remainder"
    );
    let mut violations = Vec::new();
    for (file, lines) in files {
        violations.extend(lines.parameters.iter().map(|line| LintViolation::new(file, *line, of_parameter)));
        if count > assignments_max {
            violations
                .extend(lines.assignments.iter().map(|line| LintViolation::new(file, *line, &of_assignment)));
        }
    }
    violations
}

#[test]
fn few_assignments_and_no_parameters_are_tuples() {
    let read = |file: String| {
        let lines = TupleLines::read(&repository::page(&file));
        let lines = lines.unwrap_or_else(|error| panic!("{file} does not parse: {error}"));
        (file, lines)
    };
    let files: Vec<_> = repository::files_under("", ".rs").into_iter().map(read).collect();
    assert_no_violations("tuples", tuple_violations(&files, TUPLE_ASSIGNMENTS_MAX));
}

fn count_violations(text: &str, assignments_max: usize) -> usize {
    let lines = TupleLines::read(text).expect("valid Rust");
    tuple_violations(&[("a.rs".to_owned(), lines)], assignments_max).len()
}

#[test]
fn only_a_tuple_that_is_built_to_be_taken_apart_counts_as_an_assignment() {
    let count = |body: &str| count_violations(&format!("fn f() {{ {body} }}"), 0);
    for body in [
        "let (a, b) = (1, 2);",
        "let (a, b): (u8, u8) = (1, 2);",
        "(self.a, b) = (1, 2);",
        "g(|| { let (a, b) = (1, 2); });",
        "proptest! { fn g(x in 0..9) { let (a, b) = (x, 2); } }",
    ] {
        assert_eq!(count(body), 1, "{body}");
    }
    for body in ["let (a, b) = g();", "let pair = (1, 2);", "let (Some(a), 0) = (x, y) else { return };"] {
        assert_eq!(count(body), 0, "{body}");
    }
}

#[test]
fn assignments_are_reported_only_beyond_the_limit() {
    let text = "fn f() { let (a, b) = (1, 2); (a, b) = (b, a); }";
    assert_eq!(count_violations(text, 2), 0);
    assert_eq!(count_violations(text, 1), 2);
}

#[test]
fn a_tuple_pattern_is_refused_as_a_parameter_of_a_function_but_not_of_a_closure() {
    for text in ["fn f((a, b): (u8, u8)) {}", "impl A { fn f(&self, &(a, b): &Pair) {} }"] {
        assert_eq!(count_violations(text, TUPLE_ASSIGNMENTS_MAX), 1, "{text}");
    }
    for text in ["fn f() { g(|(a, b): (u8, u8)| a); }", "fn f((): ()) {}"] {
        assert_eq!(count_violations(text, TUPLE_ASSIGNMENTS_MAX), 0, "{text}");
    }
}
