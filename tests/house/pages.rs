//! Checks that the make targets, linked files and tests that the documentation names exist, and that
//! ARCHITECTURE.md lists every package.

use crate::{
    manifests, repository,
    violation::{LintViolation, assert_no_violations},
};

/// The pages that name tests as `path/of/file.rs::the_function`.
const NAMING_TESTS: &[&str] = &["docs/trust.md"];
/// The pages outside `docs/` and `examples/`.
const PAGES: &[&str] = &["README.md", "CONTRIBUTING.md", "ARCHITECTURE.md"];

fn pages() -> Vec<String> {
    let own = PAGES.iter().map(|page| (*page).to_owned());
    own.chain(repository::files_under("docs/", ".md")).collect()
}

fn unknown_targets(page: &str, text: &str, makefile: &str) -> Vec<LintViolation> {
    let is_target =
        |name: &str| makefile.lines().any(|line| line.split_once(':').is_some_and(|(left, _)| left == name));
    let mut violations = Vec::new();
    for (index, line) in text.lines().enumerate() {
        // A command may appear at the start of a line, after a prompt, or in a code span.
        let quoted = line.split('`').skip(1).step_by(2);
        for code in std::iter::once(line).chain(quoted) {
            let Some(arguments) = code.trim_start().trim_start_matches("$ ").strip_prefix("make ") else {
                continue;
            };
            let Some(target) = arguments.split_whitespace().next().filter(|target| is_word(target)) else {
                continue;
            };
            if !is_target(target) {
                let message = format!("the Makefile has no target `{target}`; add it, or correct the page");
                violations.push(LintViolation::new(page, index + 1, message));
            }
        }
    }
    violations
}

fn is_word(text: &str) -> bool {
    text.chars().all(|character| character.is_ascii_lowercase() || character == '-')
}

fn broken_links(page: &str, text: &str, exists: impl Fn(&str) -> bool) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for (index, line) in text.lines().enumerate() {
        for rest in line.split("](").skip(1) {
            let target = rest.split([')', '#']).next().unwrap_or_default();
            if !target.is_empty() && !target.contains("://") && !exists(target) {
                violations.push(LintViolation::new(
                    page,
                    index + 1,
                    format!("links to `{target}`, which is not there"),
                ));
            }
        }
    }
    violations
}

fn unknown_tests(page: &str, text: &str, source: impl Fn(&str) -> Option<String>) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let named = line.split('`').skip(1).step_by(2).filter_map(|code| code.split_once(".rs::"));
        for (file, function) in named {
            let is_there = source(&format!("{file}.rs")).is_some_and(|text| {
                let defined = format!("fn {function}(");
                text.lines().any(|line| line.trim_start().trim_start_matches("async ").starts_with(&defined))
            });
            if !is_there {
                let message = format!("names the test `{file}.rs::{function}`, which is not there");
                violations.push(LintViolation::new(page, index + 1, message));
            }
        }
    }
    violations
}

fn unlisted_packages(members: &[String], map: &str) -> Vec<LintViolation> {
    let missing = members.iter().filter(|member| !map.contains(&format!("`{member}/`")));
    let message = |member: &String| format!("the map does not name `{member}/`; say there what it is for");
    missing.map(|member| LintViolation::new("ARCHITECTURE.md", 0, message(member))).collect()
}

#[test]
fn commands_on_the_pages_exist() {
    let makefile = repository::page("Makefile");
    let found =
        pages().into_iter().flat_map(|page| unknown_targets(&page, &repository::page(&page), &makefile));
    assert_no_violations("commands", found);
}

#[test]
fn links_on_the_pages_lead_somewhere() {
    let found = pages().into_iter().chain(repository::files_under("examples/", ".md")).flat_map(|page| {
        // Links are relative to the page's directory.
        let path = repository::root().join(&page);
        broken_links(&page, &repository::page(&page), |target| path.with_file_name(target).exists())
    });
    assert_no_violations("links", found);
}

#[test]
fn tests_that_a_page_names_exist() {
    let source =
        |file: &str| repository::files().iter().any(|known| known == file).then(|| repository::page(file));
    assert_no_violations(
        "named-tests",
        NAMING_TESTS.iter().flat_map(|page| unknown_tests(page, &repository::page(page), source)),
    );
}

#[test]
fn the_map_names_every_package() {
    assert_no_violations(
        "map",
        unlisted_packages(&manifests::members(), &repository::page("ARCHITECTURE.md")),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: [usize; 0] = [];

    #[test]
    fn a_command_that_does_not_exist_is_caught() {
        let makefile = "test: ## all\n\tcargo test\n.PHONY: test\n";
        let lines = |text: &str| {
            unknown_targets("a.md", text, makefile)
                .into_iter()
                .map(|violation| violation.line)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            lines("    make test\n    $ make rocket   # up\nand `make rocket`, `make test`\n"),
            [2, 3]
        );
        assert_eq!(lines("what people make of it; they `make` much\n`make test`"), NONE);
    }

    #[test]
    fn a_link_to_nothing_is_caught() {
        let exists = |target: &str| target == "LICENSE";
        let text = "[a](LICENSE) [b](https://example.org) [c](#below)\n[d](docs/gone.md#top)\n";
        assert_eq!(broken_links("a.md", text, exists)[0].line, 2);
        assert_eq!(broken_links("a.md", text, exists).len(), 1);
    }

    #[test]
    fn a_test_that_does_not_exist_is_caught() {
        let source = |file: &str| (file == "a/b.rs").then(|| "    async fn it_is_so() {}\nfn it(".to_owned());
        let lines = |text: &str| -> Vec<usize> {
            unknown_tests("a.md", text, source).into_iter().map(|violation| violation.line).collect()
        };
        assert_eq!(
            lines("`a/b.rs::it_is_so`, `a/b.rs`\n`a/b.rs::it_is`\n`a/c.rs::it_is_so`, `a/b.rs::so`"),
            [2, 3, 3]
        );
    }

    #[test]
    fn a_package_missing_from_the_architecture_page_is_caught() {
        let members = ["worker".to_owned(), "crates/wire".to_owned()];
        assert_eq!(unlisted_packages(&members, "- `worker/` computes\n").len(), 1);
        assert_eq!(unlisted_packages(&members, "`worker/`, `crates/wire/`"), []);
    }
}
