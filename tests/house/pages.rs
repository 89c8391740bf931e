//! Checks the documentation: the make targets, files and headings that it names exist, the README
//! repeats its figures truly, and ARCHITECTURE.md lists every package.

use crate::{
    manifests, repository,
    violation::{LintViolation, assert_no_violations},
};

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

/// Returns the anchors that GitHub gives to the headings of a page.
fn anchors(text: &str) -> Vec<String> {
    let prose = text.split("```").step_by(2).flat_map(str::lines);
    let headings = prose.filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim());
    let is_kept = |character: char| character.is_alphanumeric() || "-_".contains(character);
    headings.map(|heading| heading.to_lowercase().replace(' ', "-").replace(|c| !is_kept(c), "")).collect()
}

/// `linked` returns the text of a link's target, which is empty for the page itself.
fn broken_anchors(page: &str, text: &str, linked: impl Fn(&str) -> String) -> Vec<LintViolation> {
    let mut violations = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let links = line.split("](").skip(1).filter_map(|rest| rest.split(')').next()?.split_once('#'));
        for (target, anchor) in links.filter(|(target, _)| !target.contains("://")) {
            if !anchors(&linked(target)).iter().any(|known| known == anchor) {
                let message = format!("links to `{target}#{anchor}`, and there is no such heading");
                violations.push(LintViolation::new(page, index + 1, message));
            }
        }
    }
    violations
}

/// Returns the numbers in `text`, as they are written.
fn numbers(text: &str) -> impl Iterator<Item = &str> {
    let runs = text.split(|character: char| !character.is_ascii_digit() && !".,".contains(character));
    runs.map(|run| run.trim_matches(['.', ','])).filter(|number| !number.is_empty())
}

/// Finds the numbers in the README's list of figures that are not in the section to which their item links.
fn stray_figures(readme: &str, benchmarks: &str) -> Vec<LintViolation> {
    let figures = readme.split("\n## ").find(|section| section.starts_with("Figures")).expect("a section");
    let mut violations = Vec::new();
    for item in figures.split("\n- ").skip(1) {
        let is_linked = |section: &&str| {
            let anchor = anchors(&format!("# {section}")).swap_remove(0);
            item.contains(&format!("(docs/reference/figures.md#{anchor})"))
        };
        let method = benchmarks.split("\n## ").find(is_linked).unwrap_or_default();
        for figure in numbers(item).filter(|figure| !numbers(method).any(|known| known == *figure)) {
            let message =
                format!("{figure} is not in the section of docs/reference/figures.md that it links to");
            violations.push(LintViolation::new("README.md", 0, message));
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
    let found = repository::files_under("", ".md").into_iter().flat_map(|page| {
        // Links are relative to the page's directory.
        let path = repository::root().join(&page);
        let text = repository::page(&page);
        let linked = |target: &str| match target {
            "" => text.clone(),
            _ => std::fs::read_to_string(path.with_file_name(target)).unwrap_or_default(),
        };
        let mut found = broken_links(&page, &text, |target| path.with_file_name(target).exists());
        found.extend(broken_anchors(&page, &text, linked));
        found
    });
    assert_no_violations("links", found);
}

#[test]
fn the_figures_of_the_readme_are_those_of_the_benchmarks() {
    let found = stray_figures(&repository::page("README.md"), &repository::page("docs/reference/figures.md"));
    assert_no_violations("figures", found);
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
    fn a_link_to_a_missing_heading_is_caught() {
        let linked = |_: &str| "## The job's `[text]`\n```\n# comment\n```\n".to_owned();
        let text = "[a](b.md#the-jobs-text) [b](https://example.org#top)\n[c](#comment)\n";
        let found = broken_anchors("a.md", text, linked);
        assert_eq!(found.iter().map(|violation| violation.line).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn a_figure_that_differs_from_its_section_is_caught() {
        let readme =
            |figure: &str| format!("\n## Figures\n\n- [Pi](docs/reference/figures.md#digits): {figure}.");
        let benchmarks = "# Benchmarks\n## Digits\n| 0.83 |\n## Building\n| 2.9 |\n";
        assert_eq!(stray_figures(&readme("0.83"), benchmarks), []);
        assert_eq!(stray_figures(&readme("0.8"), benchmarks).len(), 1);
        assert_eq!(stray_figures(&readme("2.9"), benchmarks).len(), 1);
    }

    #[test]
    fn a_package_missing_from_the_architecture_page_is_caught() {
        let members = ["worker".to_owned(), "crates/model/wire".to_owned()];
        assert_eq!(unlisted_packages(&members, "- `worker/` computes\n").len(), 1);
        assert_eq!(unlisted_packages(&members, "`worker/`, `crates/model/wire/`"), []);
    }
}
