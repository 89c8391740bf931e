//! Checks that the reference evaluator shares nothing with the fast one but the parser and the crate `analysis`.

use crate::{
    repository,
    violation::{LintViolation, assert_no_violations},
};

const FOLDER: &str = "crates/engines/reference";
const DEPENDENCIES: [&str; 4] = ["expression", "analysis", "rug", "thiserror"];

/// The names that the crate `expression` exports for its syntax tree. All others belong to scans and their rewrites.
const SYNTAX: [&str; 17] = [
    "BinaryOperator",
    "Comparison",
    "Expression",
    "Form",
    "Function",
    "Header",
    "IterationResult",
    "LogicFormula",
    "NamedConstant",
    "Number",
    "PostfixStep",
    "Reducer",
    "StatementTree",
    "TreeRoot",
    "Values",
    "split_last_operand",
    "Dialect",
];
/// The files of the crate `expression` whose public methods the reference may call.
const SYNTAX_FILES: [&str; 2] = ["syntax.rs", "tree.rs"];

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_').filter(|word| !word.is_empty())
}

/// `rewrites` are the methods that other files add to the types of the syntax tree.
fn shared_code(file: &str, text: &str, rewrites: &[String]) -> Vec<LintViolation> {
    let code: Vec<&str> = text.lines().map(|line| line.split("//").next().unwrap_or(line)).collect();
    let code = code.join("\n");
    let imported = code.split("expression::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => words(group.split('}').next().unwrap_or(group)).collect(),
        None if rest.starts_with('*') => vec!["*"],
        None => Vec::from_iter(words(rest).next()),
    });
    let called = rewrites.iter().map(String::as_str).filter(|name| code.contains(&format!(".{name}(")));
    let shared = imported.filter(|name| !SYNTAX.contains(name)).chain(called);
    let message = |name| format!("`{name}` is no part of the syntax tree; the reference must do without it");
    shared.map(|name| LintViolation::new(file, 0, message(name))).collect()
}

/// Returns the public methods of `Expression`, `Form` and `Header` in `text`.
fn methods_of_syntax(text: &str) -> Vec<String> {
    let blocks =
        text.split("\nimpl ").filter(|block| words(block).next().is_some_and(|name| SYNTAX.contains(&name)));
    let blocks = blocks.map(|block| block.split("\n}").next().unwrap_or(block));
    let methods = blocks.flat_map(|block| block.split("pub fn ").skip(1));
    methods.filter_map(|method| words(method).next()).map(str::to_owned).collect()
}

#[test]
fn the_reference_uses_only_the_syntax_tree_rug_and_analysis() {
    let manifest = repository::page(&format!("{FOLDER}/Cargo.toml"));
    let (_, dependencies) = manifest.split_once("[dependencies]").expect("it has dependencies");
    let dependencies: Vec<&str> = dependencies.lines().filter_map(|line| words(line).next()).collect();
    assert_eq!(dependencies, DEPENDENCIES);

    let mut others = repository::files_under("crates/model/expression/src/", ".rs");
    others.retain(|file| !SYNTAX_FILES.iter().any(|name| file.ends_with(name)));
    let rewrites: Vec<String> =
        others.iter().flat_map(|file| methods_of_syntax(&repository::page(file))).collect();
    assert!(rewrites.iter().any(|name| name == "dividend_parts"), "{rewrites:?}");
    let files = repository::files_under(&format!("{FOLDER}/src/"), ".rs");
    assert!(!files.is_empty(), "{FOLDER} has moved");
    let violations = files.iter().flat_map(|file| shared_code(file, &repository::page(file), &rewrites));
    assert_no_violations("reference", violations);
}

#[test]
fn a_scan_a_glob_and_a_rewriting_method_are_caught() {
    let rewrites = ["dividend_parts".to_owned()];
    let text =
        "use expression::{Form,\n Scan};\nuse expression::*;\nexpression::parse(text)?.dividend_parts()";
    assert_eq!(shared_code("a.rs", text, &rewrites).len(), 4);
    assert!(shared_code("a.rs", "use expression::{Form, Header}; // expression::Scan", &rewrites).is_empty());
}
