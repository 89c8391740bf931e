//! Extracts what the lints need from a Rust file: its functions, its imports, the paths that it mentions, and
//! which lines are test code.
//!
//! Paths are read from the token stream, so comments and strings never match, but macro arguments do. A group
//! such as `use std::{fs, time::Instant}` counts as `std::fs` and `std::time::Instant`.

use std::ops::RangeInclusive;

use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// A path as written in the source (`std::fs::read`, `todo`), with import groups expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mention {
    pub(crate) path: String,
    pub(crate) line: usize,
    /// Whether a `!` follows, as in a macro call.
    pub(crate) bang: bool,
}

impl Mention {
    /// Returns whether this is `path` or an item inside it.
    pub(crate) fn is_within(&self, path: &str) -> bool {
        self.path.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
    }

    /// Returns whether this ends in the segments of `path`.
    pub(crate) fn ends_with(&self, path: &str) -> bool {
        self.path.strip_suffix(path).is_some_and(|rest| rest.is_empty() || rest.ends_with("::"))
    }
}

/// What a `use` at the top level of a file brings into its module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UseBinding {
    /// The name in this module, or `None` for a glob.
    pub(crate) name: Option<String>,
    /// The imported item, or the module of a glob.
    pub(crate) path: String,
}

/// A function with a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourceFunction {
    pub(crate) name: String,
    pub(crate) line: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct RustSource {
    /// Relative to the repository, with `/` separators.
    pub(crate) file: String,
    /// Whether the whole file is test or benchmark code.
    pub(crate) is_test: bool,
    pub(crate) functions: Vec<SourceFunction>,
    /// The named items at the top level of the file, except modules.
    pub(crate) item_names: Vec<String>,
    pub(crate) bindings: Vec<UseBinding>,
    pub(crate) mentions: Vec<Mention>,
    pub(crate) strings: Vec<String>,
    pub(crate) forbids_unsafe: bool,
    test_lines: Vec<RangeInclusive<usize>>,
    loop_lines: Vec<RangeInclusive<usize>>,
    /// Modules declared by `#[cfg(test)] mod name;`.
    test_modules: Vec<String>,
}

impl RustSource {
    pub(crate) fn read(file: &str, text: &str) -> Result<Self, syn::Error> {
        let syntax = syn::parse_file(text)?;
        let mut source = Self {
            file: file.to_owned(),
            is_test: file.split('/').rev().skip(1).any(|folder| folder == "tests" || folder == "benches"),
            functions: Vec::new(),
            item_names: syntax.items.iter().filter_map(item_name).map(ToString::to_string).collect(),
            bindings: Vec::new(),
            mentions: Vec::new(),
            strings: Vec::new(),
            forbids_unsafe: syntax.attrs.iter().any(forbids_unsafe),
            test_lines: Vec::new(),
            loop_lines: Vec::new(),
            test_modules: Vec::new(),
        };
        for item in &syntax.items {
            if let syn::Item::Use(import) = item
                && !is_only_for_tests(&import.attrs)
            {
                collect_bindings(&import.tree, &[], &mut source.bindings);
            }
        }
        Items { source: &mut source }.visit_file(&syntax);
        let tokens: TokenStream = text.parse().map_err(|error| syn::Error::new(syntax.span(), error))?;
        source.read_tokens(tokens, "");
        Ok(source)
    }

    pub(crate) fn is_test_line(&self, line: usize) -> bool {
        self.is_test || self.test_lines.iter().any(|lines| lines.contains(&line))
    }

    pub(crate) fn is_loop_line(&self, line: usize) -> bool {
        self.loop_lines.iter().any(|lines| lines.contains(&line))
    }

    /// Returns the mentions outside of test code.
    pub(crate) fn non_test_mentions(&self) -> impl Iterator<Item = &Mention> {
        self.mentions.iter().filter(|mention| !self.is_test_line(mention.line))
    }

    fn read_tokens(&mut self, tokens: TokenStream, prefix: &str) {
        let trees: Vec<TokenTree> = tokens.into_iter().collect();
        let mut next = 0;
        while let Some(tree) = trees.get(next) {
            match tree {
                TokenTree::Ident(_) => next = self.read_path(&trees, next, prefix),
                TokenTree::Group(group) => {
                    self.read_tokens(group.stream(), "");
                    next += 1;
                }
                TokenTree::Literal(literal) => {
                    self.strings.push(literal.to_string());
                    next += 1;
                }
                TokenTree::Punct(_) => next += 1,
            }
        }
    }

    /// Reads the path that begins at `start`, and returns the index of the next token.
    fn read_path(&mut self, trees: &[TokenTree], start: usize, prefix: &str) -> usize {
        let line = trees[start].span().start().line;
        let mut path = prefix.to_owned();
        let mut next = start;
        loop {
            path.push_str(&trees[next].to_string());
            next += 1;
            if !is_path_separator(trees, next) {
                break;
            }
            match trees.get(next + 2) {
                Some(TokenTree::Ident(_)) => {
                    path.push_str("::");
                    next += 2;
                }
                Some(TokenTree::Group(group)) if group.delimiter() == Delimiter::Brace => {
                    path.push_str("::");
                    self.read_tokens(group.stream(), &path);
                    return next + 3;
                }
                _ => break,
            }
        }
        let bang = matches!(trees.get(next), Some(TokenTree::Punct(punct)) if punct.as_char() == '!');
        self.mentions.push(Mention { path, line, bang });
        next
    }
}

/// Marks the files that other files declare as `#[cfg(test)] mod name;`.
pub(crate) fn mark_test_modules(sources: &mut [RustSource]) {
    let test_modules: Vec<String> = sources
        .iter()
        .flat_map(|source| {
            let (folder, name) = source.file.rsplit_once('/').unwrap_or(("", &source.file));
            let folder = match name {
                "mod.rs" | "lib.rs" | "main.rs" => folder.to_owned(),
                _ => format!("{folder}/{}", name.trim_end_matches(".rs")),
            };
            source.test_modules.iter().map(move |module| format!("{folder}/{module}"))
        })
        .collect();
    for source in sources {
        source.is_test |= test_modules.iter().any(|module| {
            source
                .file
                .strip_prefix(module.as_str())
                .is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
        });
    }
}

fn collect_bindings(tree: &syn::UseTree, prefix: &[String], bindings: &mut Vec<UseBinding>) {
    let path_to = |ident: &syn::Ident| {
        let last = (ident != "self" || prefix.is_empty()).then(|| ident.to_string());
        prefix.iter().cloned().chain(last).collect::<Vec<_>>()
    };
    match tree {
        syn::UseTree::Path(step) => collect_bindings(&step.tree, &path_to(&step.ident), bindings),
        syn::UseTree::Name(item) => {
            let path = path_to(&item.ident);
            bindings.push(UseBinding { name: path.last().cloned(), path: path.join("::") });
        }
        syn::UseTree::Rename(item) => {
            let path = path_to(&item.ident);
            bindings.push(UseBinding { name: Some(item.rename.to_string()), path: path.join("::") });
        }
        syn::UseTree::Glob(_) => bindings.push(UseBinding { name: None, path: prefix.join("::") }),
        syn::UseTree::Group(group) => {
            for tree in &group.items {
                collect_bindings(tree, prefix, bindings);
            }
        }
    }
}

fn item_name(item: &syn::Item) -> Option<&syn::Ident> {
    match item {
        syn::Item::Const(item) => Some(&item.ident),
        syn::Item::Enum(item) => Some(&item.ident),
        syn::Item::Fn(item) => Some(&item.sig.ident),
        syn::Item::Static(item) => Some(&item.ident),
        syn::Item::Struct(item) => Some(&item.ident),
        syn::Item::Trait(item) => Some(&item.ident),
        syn::Item::Type(item) => Some(&item.ident),
        syn::Item::Union(item) => Some(&item.ident),
        _ => None,
    }
}

fn is_path_separator(trees: &[TokenTree], at: usize) -> bool {
    let colon = |index: usize| match trees.get(index) {
        Some(TokenTree::Punct(punct)) if punct.as_char() == ':' => Some(punct.spacing()),
        _ => None,
    };
    colon(at) == Some(Spacing::Joint) && colon(at + 1).is_some()
}

fn forbids_unsafe(attribute: &syn::Attribute) -> bool {
    attribute.path().is_ident("forbid")
        && attribute.parse_args::<syn::Path>().is_ok_and(|lint| lint.is_ident("unsafe_code"))
}

fn is_only_for_tests(attributes: &[syn::Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("test")
            || attribute.path().is_ident("cfg")
                && attribute.parse_args::<syn::Path>().is_ok_and(|condition| condition.is_ident("test"))
    })
}

fn item_attributes(item: &syn::Item) -> &[syn::Attribute] {
    match item {
        syn::Item::Const(item) => &item.attrs,
        syn::Item::Enum(item) => &item.attrs,
        syn::Item::Fn(item) => &item.attrs,
        syn::Item::Impl(item) => &item.attrs,
        syn::Item::Macro(item) => &item.attrs,
        syn::Item::Mod(item) => &item.attrs,
        syn::Item::Static(item) => &item.attrs,
        syn::Item::Struct(item) => &item.attrs,
        syn::Item::Trait(item) => &item.attrs,
        syn::Item::Type(item) => &item.attrs,
        syn::Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

/// Collects the facts that need the syntax tree: functions, test modules, and the line ranges of test code
/// and of loops.
struct Items<'a> {
    source: &'a mut RustSource,
}

impl Items<'_> {
    fn function(&mut self, signature: &syn::Signature) {
        let line = signature.span().start().line;
        self.source.functions.push(SourceFunction { name: signature.ident.to_string(), line });
    }
}

impl<'ast> Visit<'ast> for Items<'_> {
    fn visit_item(&mut self, item: &'ast syn::Item) {
        if is_only_for_tests(item_attributes(item)) {
            let span = item.span();
            self.source.test_lines.push(span.start().line..=span.end().line);
        }
        visit::visit_item(self, item);
    }

    fn visit_expr(&mut self, expression: &'ast syn::Expr) {
        if let syn::Expr::While(_) | syn::Expr::Loop(_) | syn::Expr::ForLoop(_) = expression {
            let span = expression.span();
            self.source.loop_lines.push(span.start().line..=span.end().line);
        }
        visit::visit_expr(self, expression);
    }

    fn visit_item_mod(&mut self, module: &'ast syn::ItemMod) {
        if module.content.is_none() && is_only_for_tests(&module.attrs) {
            self.source.test_modules.push(module.ident.to_string());
        }
        visit::visit_item_mod(self, module);
    }

    fn visit_item_fn(&mut self, function: &'ast syn::ItemFn) {
        self.function(&function.sig);
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast syn::ImplItemFn) {
        self.function(&function.sig);
        visit::visit_impl_item_fn(self, function);
    }

    fn visit_trait_item_fn(&mut self, function: &'ast syn::TraitItemFn) {
        if function.default.is_some() {
            self.function(&function.sig);
        }
        visit::visit_trait_item_fn(self, function);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(text: &str) -> Vec<String> {
        let source = RustSource::read("sample.rs", text).unwrap();
        source.mentions.into_iter().map(|mention| mention.path).collect()
    }

    #[test]
    fn grouped_imports_are_spelled_out() {
        let found = paths("use std::{fs, time::{Duration, Instant as Now}};");
        for path in ["std::fs", "std::time::Duration", "std::time::Instant"] {
            assert!(found.iter().any(|known| known == path), "{path} not in {found:?}");
        }
    }

    #[test]
    fn comments_and_strings_are_no_mentions_and_macro_arguments_are() {
        let found = paths("/* std::fs */ fn f() { g!(a, std::net::UdpSocket::bind(\"std::thread\")); }");
        assert!(found.contains(&"std::net::UdpSocket::bind".to_owned()));
        assert!(!found.iter().any(|path| path.contains("std::fs") || path.contains("std::thread")));
    }

    #[test]
    fn lines_of_test_modules_are_known() {
        let text = "//! Doc.\nfn f() {\n}\n\n/// Tests.\n#[cfg(test)]\nmod tests {\n    fn g() {}\n}\n";
        let source = RustSource::read("crates/a/src/lib.rs", text).unwrap();
        assert!(source.is_test_line(8) && !source.is_test_line(2));
        let lines: Vec<_> = source.functions.iter().map(|found| (found.name.as_str(), found.line)).collect();
        assert_eq!(lines, [("f", 2), ("g", 8)]);
    }

    #[test]
    fn a_file_declared_as_a_test_module_is_a_test() {
        let read = |file: &str, text: &str| RustSource::read(file, text).unwrap();
        let mut sources = [
            read("a/src/lib.rs", "#[cfg(test)] mod checks; mod other;"),
            read("a/src/checks.rs", "mod inner;"),
            read("a/src/checks/inner.rs", ""),
            read("a/src/other.rs", "#[cfg(test)] mod deep;"),
            read("a/src/other/deep.rs", ""),
            read("a/src/deep.rs", ""),
            read("a/tests/whole.rs", ""),
        ];
        mark_test_modules(&mut sources);
        let tests: Vec<bool> = sources.iter().map(|source| source.is_test).collect();
        assert_eq!(tests, [false, true, true, false, true, false, true]);
    }

    #[test]
    fn forbidding_unsafe_code_is_seen() {
        assert!(RustSource::read("a.rs", "#![forbid(unsafe_code)]").unwrap().forbids_unsafe);
        assert!(!RustSource::read("a.rs", "#![deny(unsafe_code)]").unwrap().forbids_unsafe);
    }
}
