//! Names the commit from which an executable is built.
//!
//! This is a macro, and not a build script, because a script's output is an input of its whole package. Only
//! each executable's `main.rs` calls the macro, so a new commit compiles no library again.
#![forbid(unsafe_code)]

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use proc_macro::{Literal, TokenStream};

/// Expands to the text of `--version`, as a `&'static str`. After the package's version it says
/// `(commit 4d0b3932)`, `(commit 4d0b3932, modified)` if tracked files differ from that commit, or
/// `(commit unknown: built without git)`.
///
/// The calling package must lie directly below the top of the repository.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    let version = env::var("CARGO_PKG_VERSION").expect("Cargo names the package's version");
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("Cargo names the package's folder"));
    let repository = Repository { top: package.parent().unwrap_or(&package) };
    let commit = repository.commit().unwrap_or_else(|| "unknown: built without git".to_owned());
    let text = Literal::string(&format!("{version} (commit {commit})"));
    // Cargo compiles the caller again when an included file changes. Unused bytes stay out of the executable.
    let include = |file: &str| format!("const _: &[u8] = include_bytes!({});", Literal::string(file));
    let files = repository.files_that_a_commit_changes();
    let includes: Vec<String> = files.iter().filter_map(|file| file.to_str()).map(include).collect();
    format!("{{ {} {text} }}", includes.concat()).parse().expect("the expansion is a block")
}

struct Repository<'a> {
    top: &'a Path,
}

impl Repository<'_> {
    fn commit(&self) -> Option<String> {
        let id = self.git(&["rev-parse", "--short=8", "HEAD"])?;
        let changes = self.git(&["status", "--porcelain", "--untracked-files=no"])?;
        Some(if changes.is_empty() { id } else { format!("{id}, modified") })
    }

    fn files_that_a_commit_changes(&self) -> Vec<PathBuf> {
        let file = |name: &str| {
            let path = self.top.join(self.git(&["rev-parse", "--git-path", name])?);
            path.is_file().then_some(path)
        };
        let branch = self.git(&["rev-parse", "--symbolic-full-name", "HEAD"]);
        // A packed branch has no file. The index is the last choice, because `git status` rewrites it too.
        let tip = file("logs/HEAD").or_else(|| file(&branch?)).or_else(|| file("index"));
        [file("HEAD"), file("reftable/tables.list"), tip].into_iter().flatten().collect()
    }

    /// Returns the output of git, or `None` if git is missing or fails.
    fn git(&self, arguments: &[&str]) -> Option<String> {
        let mut git = Command::new("git");
        // An archive may be unpacked inside another repository, which git must not find.
        git.current_dir(self.top).args(["--no-optional-locks", "--git-dir=.git"]);
        let output = git.args(arguments).output().ok().filter(|output| output.status.success())?;
        Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
    }
}
